//! What the commands do when a signal comes.

use super::Shop;
use crate::operators::proxy::{self, Fate};
use kassa_testkit::{
    Process, Up, eventually, expect, files, good, kassa, kill, limit_files, ports_of_up, spawn,
};
use rustix::process::Signal;
use serde_json::json;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The steps of "Move to a new cluster" in docs/backup.md.
#[test]
fn a_planned_move_loses_nothing() {
    let mut shop = Shop::start(1);
    let follower = shop.follow();
    (0..11).for_each(|id| shop.buy(&id.to_string()));
    let cart = shop.cart();

    shop.buy("last");
    assert_eq!(follower.terminate().0, Some(0));
    assert_eq!(shop.backed_up(), 12);
    expect(0, &mut shop.backup(&["--full"]));
    shop.pods.remove(0).terminate();
    expect(0, &mut shop.restore("new", &[]));

    // The restored cluster has 2 shards, which is not the default. A file of the user's own need not repeat that.
    fs::write(shop.path("own.toml"), "stop_delay_s = 0\n").unwrap();
    let (port, restored) = (ports_of_up(), shop.path("new/restored.toml"));
    shop.plan.first_port = port;
    for flags in [&[][..], &["--config", &restored], &["--config", &shop.path("own.toml")]] {
        let data = shop.dir.path().join("new");
        let mut without_nginx = Up::command(&data, flags);
        without_nginx.env("PATH", "");
        let up = Up::start_with(without_nginx, &data);
        assert_eq!(shop.get("customers/ann/orders?limit=100")["data"].as_array().unwrap().len(), 12);
        assert_eq!(shop.get("customers/ann")["balance"], json!("988"));
        assert!(good(port, "GET", &format!("/orders/find/{cart}")).contains("MUG"));
        up.stop();
    }
}

#[test]
fn a_follower_that_cannot_make_its_last_run_says_what_is_missing() {
    let shop = Shop::start(1);
    let mut follower = shop.follow();
    let until = super::last_time(&follower.lines().join("\n"));
    limit_files(follower.pid(), Some(10));
    shop.buy("1");
    kill(follower.pid(), Signal::TERM);
    let (code, lines) = follower.wait();
    let told = lines.join("\n");
    assert_eq!(code, Some(1), "{told}");
    assert!(told.contains(&format!("lacks what has happened since {until}")), "{told}");
    assert!(told.contains("File too large"), "{told}");
}

/// The first address freezes in the middle of a run. The second then has no leader for a moment, as after a real freeze.
#[test]
fn the_last_run_turns_from_a_frozen_pod_to_another() {
    let shop = Shop::start(1);
    let [may_freeze, is_frozen] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
    let (may, is) = (may_freeze.clone(), is_frozen.clone());
    let freezing = proxy::start(shop.plan.operator(0), move |request| {
        is.fetch_or(may.load(Ordering::Relaxed) && request.contains("/ledger/ask"), Ordering::Relaxed);
        if is.load(Ordering::Relaxed) { Fate::Held } else { Fate::Forwarded }
    });
    let (is, mut refusals) = (is_frozen.clone(), 0..30);
    let other = proxy::start(shop.plan.operator(0), move |_| {
        let is_refused = is.load(Ordering::Relaxed) && refusals.next().is_some();
        if is_refused { Fate::Answered(503) } else { Fate::Forwarded }
    });
    let mut command = kassa();
    command.args(["backup", &shop.path("backup"), "--follow", "--url", &freezing, "--url", &other]);
    let follower = Process::start_parent(command, 0);
    follower.wait_line("it can be restored to any time");

    may_freeze.store(true, Ordering::Relaxed);
    eventually("a run waits for the frozen pod", || is_frozen.load(Ordering::Relaxed));
    shop.buy("1");
    let (code, lines) = follower.terminate();
    assert!(code == Some(0) && lines.contains(&"copied the carts".to_owned()), "{code:?}: {lines:#?}");
    assert_eq!(shop.backed_up(), 1);
}

/// Sends the signal once the command has files in a directory below `parent`. Gives the exit code, unless the command was faster.
fn interrupt(command: &mut Command, parent: &Path, signal: Signal) -> Option<i32> {
    let mut child = spawn(command.env("TMPDIR", parent));
    let mut mode = None;
    eventually("the command has files, or ends", || {
        let mut below = fs::read_dir(parent).unwrap().flatten().filter(|it| it.file_name() != "result");
        mode = below
            .find(|it| has_files(&it.path()))
            .and_then(|it| it.metadata().ok())
            .map(|it| it.permissions().mode());
        mode.is_some() || child.try_wait().unwrap().is_some()
    });
    if let Some(mode) = mode {
        kill(i32::try_from(child.id()).unwrap(), signal);
        assert_eq!(mode & 0o077, 0, "{command:?}: others can enter its directory");
    }
    let code = child.wait().unwrap().code();
    let _ = fs::remove_dir_all(parent.join("result"));
    assert_eq!(fs::read_dir(parent).unwrap().count(), 0, "{command:?} leaves {:?}", files(parent));
    code
}

fn has_files(path: &Path) -> bool {
    path.is_file() || fs::read_dir(path).is_ok_and(|below| below.flatten().any(|it| has_files(&it.path())))
}

#[test]
fn an_interrupted_command_leaves_no_copy_of_the_shop_and_others_cannot_read_one() {
    let mut shop = Shop::start(1);
    expect(0, &mut shop.backup(&[]));
    shop.pods.remove(0).terminate();
    let (parent, backup, pod, result) =
        (shop.path("work"), shop.path("backup"), shop.path("pod-0"), shop.path("work/result"));
    fs::create_dir(&parent).unwrap();
    for (arguments, signal) in [
        (&["audit", &backup][..], Signal::INT),
        (&["restore", &backup, "--into", &result], Signal::TERM),
        (&["recover", &pod, "--into", &result], Signal::INT),
        (&["check", &pod], Signal::TERM),
    ] {
        eventually("the signal comes in time", || {
            interrupt(kassa().args(arguments), Path::new(&parent), signal) == Some(128 + signal.as_raw())
        });
    }

    let told = expect(3, shop.audit_backup().env("TMPDIR", shop.path("none")));
    assert!(told.contains("none: it does not exist") && told.contains("set TMPDIR"), "{told}");
}
