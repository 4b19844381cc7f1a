//! Only their owner can enter the directories that kassa makes for a shop's data.

use super::FEW_SHARDS;
use kassa_testkit::{Plan, Process, Up, eventually, expect, heavy_turn, kassa, put, scratch};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

/// Makes a directory that every user can enter.
fn create_open(dir: &Path) {
    fs::create_dir(dir).unwrap();
    fs::set_permissions(dir, Permissions::from_mode(0o755)).unwrap();
}

#[track_caller]
fn assert_has_only_private_folders(dir: &Path) {
    let entries = dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let folders: Vec<_> = entries.filter(|path| path.is_dir()).map(|path| (mode(&path), path)).collect();
    assert!(!folders.is_empty() && folders.iter().all(|(mode, _)| *mode == 0o700), "{folders:?}");
}

#[test]
fn new_directories_are_private_but_not_their_parents_and_existing_ones_keep_their_mode() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let at = |path: &str| dir.path().join(path);
    let command = |line: &str| {
        let mut command = kassa();
        command.current_dir(dir.path()).args(line.split(' '));
        command
    };
    let up = |data: &str| {
        let mut command = Up::command(&at(data), &["--pods=1", "--tls"]);
        command.env("KASSA_CLUSTER_SHARDS", "2");
        Up::start_with(command, &at(data))
    };
    let existing = ["data", "backup", "volume", "pod-0"];
    existing.into_iter().for_each(|name| create_open(&at(name)));

    let shop = up("a/data");
    // If root has started nginx, its workers cannot enter the data directory.
    put(shop.shop, "customers/anna", &format!("{{}}{}", " ".repeat(900_000)));
    expect(0, &mut command("backup b/backup --data a/data"));
    expect(0, &mut command("backup backup --data a/data"));
    let url = format!("http://127.0.0.1:{}", shop.port);
    let config = format!(
        "state = 'c/state'\nfeed = {{ url = '{url}', from = 'start' }}\nreceiver = {{ url = '{url}', secret_file = 'secret' }}"
    );
    fs::write(at("webhooks.toml"), config).unwrap();
    fs::write(at("secret"), format!("whsec_{}", "A".repeat(32))).unwrap();
    let webhooks = Process::start(command("webhooks --config webhooks.toml"), 0);
    eventually("the state's directory is there", || at("c/state").exists());
    drop(webhooks);
    shop.stop();
    expect(0, &mut command("restore backup --into d/restored"));
    expect(0, &mut command("restore backup --into e/volume --pod 0 --name test"));
    expect(0, &mut command("restore backup --into volume --pod 0 --name test"));
    expect(0, &mut command("recover a/data --into f/recovered"));
    up("data").stop();
    drop([dir.path(), &at("g")].map(|dir| Plan::new(dir, 1, &[FEW_SHARDS]).start_all()));

    fs::create_dir(at("usual")).unwrap();
    for new in ["a/data", "b/backup", "c/state", "d/restored", "e/volume", "f/recovered", "g/pod-0"] {
        assert_eq!([mode(&at(new)), mode(&at(&new[..1]))], [0o700, mode(&at("usual"))], "{new}");
    }
    for name in existing {
        assert_eq!(mode(&at(name)), 0o755, "{name}");
        assert_has_only_private_folders(&at(name));
    }
    assert_has_only_private_folders(&at("backup/files"));
}
