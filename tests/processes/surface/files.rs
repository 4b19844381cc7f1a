//! `--print-config`, and configuration files as editors save them.

use crate::surface::shop::{LEAST, keys, print_config, value};
use kassa_testkit::{kassa, run, scratch};

const FIVE: &str = "pod = 1\ndata = \"007\"\npeers = \"0=h:1,1=h:2,2=h:3,3=h:4,4=h:5\"\n\n[cluster]\nshards = 7\nreplicas = 5\n";

#[test]
fn a_file_is_shown_with_all_that_is_in_effect() {
    let dir = scratch();
    let mut command = print_config(dir.path(), FIVE);
    let ended = run(command.env("KASSA_CLUSTER_SHARDS", "8").args(["--set", "timing.election_ms=400"]));
    assert_eq!((ended.code, &*ended.said), (Some(0), ""));
    for line in [
        "data = \"007\"   # pod.toml, line 2",
        "shards = 8   # KASSA_CLUSTER_SHARDS",
        "election_ms = 400   # --set timing.election_ms",
        "write_quorum = 3   # default",
        "protocol = \"paxos\"   # default",
    ] {
        assert!(ended.printed.lines().any(|printed| printed == line), "{line}: {}", ended.printed);
    }
    let again = run(&mut print_config(dir.path(), &ended.printed));
    assert_eq!(keys(&again.printed), keys(&ended.printed), "{}", again.said);
}

#[test]
fn a_file_that_no_pod_could_start_with_is_refused() {
    let dir = scratch();
    for (file, why) in [
        (b"this is no TOML".to_vec(), "pod.toml, line 1"),
        (b"pod = 0\n# caf\xE9\n".to_vec(), "pod.toml, line 2: this is not UTF-8"),
        (b"[cluster]\nshard = 4\n".to_vec(), "the nearest is `cluster.shards`"),
        (b"[cluster]\ndata = \"here\"\n".to_vec(), "the nearest is `data`"),
        (format!("{LEAST}cluster.replicas = 3").into(), "3 replicas need as many pods"),
        (format!("{LEAST}limits.memory_mb = 1").into(), "may use 1 MiB of memory"),
    ] {
        let ended = run(&mut print_config(dir.path(), file));
        assert!(
            ended.code == Some(2) && ended.said.contains(why) && ended.printed.is_empty(),
            "{why}: {ended:?}"
        );
    }
    let missing = run(kassa().args(["serve", "--print-config", "--config"]).arg(dir.path().join("none")));
    assert_eq!(missing.code, Some(2), "{missing:?}");
}

#[test]
fn the_template_has_all_sections_and_is_told_what_it_lacks() {
    let dir = scratch();
    let template = run(kassa().args(["serve", "--print-config"])).printed;
    assert_eq!(value(&template, "timing.election_ms"), Some(250.into()));
    let ended = run(&mut print_config(dir.path(), &template));
    assert!(ended.code == Some(0) && ended.said.contains("needs `pod`, `data`, `peers`"), "{ended:?}");
    assert_eq!(keys(&ended.printed), keys(&template));
}

#[test]
fn a_file_means_the_same_however_it_was_saved() {
    let dir = scratch();
    let expected = run(&mut print_config(dir.path(), FIVE)).printed;
    let windows = format!("\u{feff}{}", FIVE.replace('\n', "\r\n"));
    for (how, bytes) in [
        ("by Notepad", windows.clone().into_bytes()),
        ("by PowerShell", windows.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("big-endian", windows.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ("with a binary number", FIVE.replace("shards = 7", "shards = 0b111").into_bytes()),
    ] {
        let ended = run(&mut print_config(dir.path(), bytes));
        assert_eq!(ended.printed, expected, "{how}: {}", ended.said);
    }
}

#[test]
fn a_file_has_at_most_64_kib() {
    let dir = scratch();
    let of_size = |bytes: usize| {
        run(&mut print_config(dir.path(), LEAST.to_owned() + &"#".repeat(bytes - LEAST.len())))
    };
    of_size(64 << 10).expect(0, "The settings in effect");
    of_size((64 << 10) + 1).expect(2, "may have at most 64 KiB");
}
