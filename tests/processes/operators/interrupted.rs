//! A command that creates, replaces or deletes several files is cut off between two of them, and is then repeated.

use super::strace::Strace;
use kassa_maintenance::certificates::days_left;
use kassa_testkit::{
    KILLED, Process, Up, ask, eventually, expect, good, heavy_turn, kassa, read, run, scratch,
};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// kassa with the words of `line`, in which `~` stands for `dir`.
fn command(dir: &Path, line: &str) -> Command {
    let mut command = kassa();
    command.args(line.split(' ').map(|word| word.replace('~', dir.to_str().unwrap())));
    command
}

fn up(data: &Path, flags: &[&str]) -> Up {
    let mut command = Up::command(data, flags);
    command.env("PATH", "");
    Up::start_with(command, data)
}

fn write_few_shards(dir: &Path) -> String {
    let file = dir.join("kassa.toml");
    fs::write(&file, "cluster.shards = 2").unwrap();
    format!("--config={}", file.display())
}

/// Leaves the stopped pod of a shop with two shards and the user 0 in `dir/data`, and its backup in `dir/backup`.
fn back_up_a_shop(dir: &Path) {
    let up = up(&dir.join("data"), &["--pods=1", &write_few_shards(dir)]);
    good(up.port, "POST", "/payment/batch_init/1/7");
    expect(0, &mut command(dir, "backup ~/backup --data ~/data"));
    up.stop();
}

#[test]
fn certs_finishes_a_pair_wherever_it_was_cut_off() {
    let Some(strace) = Strace::find() else { return };
    let due = ["certs init ~", "certs leaf ~ --days 10"];
    for (before, cut_off, repeated) in [
        (&[][..], "certs ensure ~", "certs ensure ~"),
        (&due, "certs ensure ~", "certs ensure ~"),
        (&["certs ensure ~"], "certs leaf ~ --replace", "certs ensure ~"),
        (&[], "certs init ~", "certs init ~"),
        (&due[..1], "certs leaf ~", "certs leaf ~"),
    ] {
        for nth in 1.. {
            let dir = scratch();
            let dir = dir.path();
            for line in before {
                expect(0, &mut command(dir, line));
            }
            if run(&mut strace.killing(&command(dir, cut_off), "/^rename", nth)).code == Some(0) {
                assert!(nth > 2, "`{cut_off}` has placed fewer than two files");
                break;
            }
            let kept =
                ["ca.crt", "ca.key"].map(|name| dir.join(name)).into_iter().filter(|file| file.exists());
            let kept: Vec<(String, PathBuf)> = kept.map(|file| (read(&file), file)).collect();
            expect(0, &mut command(dir, repeated));
            if repeated == "certs init ~" {
                expect(0, &mut command(dir, "certs leaf ~"));
            }
            assert!(days_left(dir).unwrap() > Some(300), "`{cut_off}`, before rename {nth}");
            assert!(kept.iter().all(|(text, file)| read(file) == *text), "`{cut_off}`, before rename {nth}");
        }
    }
}

#[test]
fn certs_leaves_alone_what_no_cut_explains() {
    let dir = scratch();
    let (dir, file) = (dir.path(), |name: &str| dir.path().join(name));
    for line in ["certs ensure ~/ours", "certs ensure ~/theirs"] {
        expect(0, &mut command(dir, line));
    }
    fs::copy(file("theirs/tls.key"), file("ours/tls.key")).unwrap();
    fs::copy(file("theirs/tls.crt"), file("ours/tls.crt.kassa-new")).unwrap();
    let pair = || ["ours/tls.crt", "ours/tls.key"].map(|name| read(&file(name)));
    let before = pair();
    run(&mut command(dir, "certs ensure ~/ours")).expect(2, "ours --replace`");
    assert_eq!(pair(), before);
    expect(0, &mut command(dir, "certs leaf ~/ours --replace"));

    // Pods trust this CA, although its key is kept elsewhere.
    fs::remove_file(file("ours/ca.key")).unwrap();
    expect(0, &mut command(dir, "certs ensure ~/ours"));
    let authority = read(&file("ours/ca.crt"));
    fs::remove_file(file("ours/tls.crt")).unwrap();
    run(&mut command(dir, "certs ensure ~/ours")).expect(2, "put that file back");
    assert_eq!(read(&file("ours/ca.crt")), authority);
}

#[test]
fn up_starts_all_founders_until_the_cluster_has_formed() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    fs::create_dir_all(data.join("pod-0")).unwrap();
    fs::write(data.join("cluster.toml"), "# Made by `kassa up`\npods = 4\nforming = true\n").unwrap();
    fs::write(data.join("pod-0/kassa.toml"), "").unwrap();
    let config = write_few_shards(dir.path());
    let first = up(&data, &["--pods=4", &config]);

    // A founder that has left stays away.
    first.operate(&["scale", "3", "--wait"]);
    eventually("the directory of pod 3 is deleted", || !data.join("pod-3").exists());
    first.stop();
    let (code, lines) = up(&data, &[&config]).process.terminate();
    assert_eq!(code, Some(0));
    assert!(!data.join("pod-3").exists() && !lines.concat().contains("pod 3 has left"), "{lines:#?}");
}

/// A scale-down deletes a pod in the same way as `--fresh`.
#[test]
fn up_finishes_the_deletion_of_a_pod() {
    let Some(strace) = Strace::find() else { return };
    let dir = scratch();
    let data = dir.path().join("data");
    back_up_a_shop(dir.path());
    let config = write_few_shards(dir.path());
    let fresh = Up::command(&data, &["--pods=1", "--fresh", &config]);
    assert_eq!(Process::start(strace.killing(&fresh, "unlinkat", 12), 0).wait().0, None);
    assert!(["order", "stock", "payment"].iter().any(|store| data.join("pod-0").join(store).exists()));

    run(&mut Up::command(&data, &[&config])).expect(3, "to begin an empty shop instead, add --fresh");

    expect(0, &mut command(dir.path(), "restore ~/backup --into ~/restored --pods 1"));
    let restored = dir.path().join("restored");
    fs::rename(data.join("pod-0"), restored.join("pod-1")).unwrap();
    let up = up(&restored, &[]);
    assert!(!restored.join("pod-1").exists());
    assert_eq!(ask(up.port, "GET", "/payment/find_user/0").unwrap().0, 200);
}

#[test]
fn a_restore_into_a_volume_deletes_only_what_it_has_left_unfinished() {
    if !cfg!(debug_assertions) {
        return;
    }
    let dir = scratch();
    let dir = dir.path();
    back_up_a_shop(dir);
    let restore = |into: &str| command(dir, &format!("restore ~/backup --into ~/{into} --pod 0 --name test"));
    // The fifth move is that of the identity.
    for moves in [1, 4, 5] {
        let volume = format!("volume-{moves}");
        expect(KILLED, restore(&volume).env("KASSA_FAILPOINT", format!("restore.moved:{moves}")));
        expect(0, &mut restore(&volume));
        expect(0, &mut command(dir, &format!("check ~/{volume}")));
        assert!(!dir.join(volume).join(".kassa-unfinished").exists(), "after {moves} moves");
    }

    // These stores are a shop's, which has sold beside an old workspace and has then lost its identity.
    let pod = dir.join("data/pod-0");
    fs::create_dir_all(pod.join(".kassa-unfinished/new")).unwrap();
    fs::rename(pod.join("identity"), dir.join("identity")).unwrap();
    run(&mut restore("data/pod-0")).expect(2, "holds a pod already");
    fs::rename(dir.join("identity"), pod.join("identity")).unwrap();
    expect(0, &mut command(dir, "check ~/data"));
}

#[test]
fn restore_and_recover_name_the_workspace_that_a_cut_has_left() {
    let dir = scratch();
    let dir = dir.path();
    for line in ["restore ~/backup --into ~/new", "recover ~/data --into ~/new"] {
        fs::create_dir_all(dir.join("new.kassa-unfinished/copies")).unwrap();
        fs::create_dir_all(dir.join("new")).unwrap();
        run(&mut command(dir, line)).expect(2, &format!("delete {}/new.kassa-unfinished,", dir.display()));
        fs::remove_dir_all(dir.join("new.kassa-unfinished")).unwrap();
        assert!(!expect(2, &mut command(dir, line)).contains("delete"));
    }
}

#[test]
fn a_restored_cluster_is_recovered_with_its_settings() {
    let dir = scratch();
    let dir = dir.path();
    back_up_a_shop(dir);
    expect(0, &mut command(dir, "restore ~/backup --into ~/restored --shards 3 --without-carts"));
    expect(0, &mut command(dir, "recover ~/restored --into ~/recovered"));
    let up = up(&dir.join("recovered"), &[]);
    assert!(good(up.port, "GET", "/payment/find_user/0").contains(r#""credit":7"#));
}
