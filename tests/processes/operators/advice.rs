//! What a pod advises when it cannot open its data fits its cluster, and following the advice loses nothing.

use super::strace::Strace;
use kassa_testkit::{Plan, Up, expect, good, kassa, run, scratch};
use std::fs;
use std::path::Path;

/// A stopped cluster whose user 0 has a credit of 7.
fn stopped_shop(dir: &Path, pods: u16) -> Plan {
    let plan = Plan::new(dir, pods, &["--set=cluster.shards=1"]);
    let _pods = plan.start_all();
    good(plan.http(0), "POST", "/payment/batch_init/1/7");
    plan
}

#[track_caller]
fn assert_has_user(plan: &Plan) {
    assert!(good(plan.http(0), "GET", "/payment/find_user/0").contains(r#""credit":7"#));
}

#[test]
fn a_failed_system_call_is_not_called_damage() {
    let Some(strace) = Strace::find() else { return };
    let dir = scratch();
    let root = dir.path().canonicalize().unwrap();
    let plan = stopped_shop(&root, 1);
    let failing = |command, path: &str, calls: &str, error: &str| {
        let (path, inject) = (root.join(path), format!("--inject={calls}:error={error}"));
        run(&mut strace.around(&command, &["-fqq", "-o/dev/null", "-P", path.to_str().unwrap(), &inject]))
    };
    for (path, calls, error, code, cause) in [
        // This is how a file system answers that has shut down.
        ("pod-0", "%%stat", "EIO", 70, "Input/output error"),
        ("pod-0/identity", "/^open", "EIO", 70, "Input/output error"),
        ("pod-0/stock", "/^open", "EIO", 70, "Input/output error"),
        ("pod-0/journal/records", "/^open", "EIO", 70, "Input/output error"),
        ("pod-0/stock/kassa.new", "/^open", "EROFS", 70, "Read-only file system"),
        ("pod-0/stock", "/^open", "EACCES", 4, "Permission denied"),
    ] {
        let ended = failing(plan.command(0), path, calls, error);
        ended.expect(code, cause);
        let last = ended.said.lines().last().unwrap();
        assert!(last.contains("no sign of damaged data") && !last.contains("refill"), "{path}: {last}");
    }
    let mut recover = kassa();
    recover.arg("recover").arg(plan.data(0)).arg("--into").arg(root.join("new"));
    failing(recover, "pod-0/stock/version", "/^open", "EIO").expect(3, "it may have the newest data");
    fs::write(root.join("cluster.toml"), "# Made by `kassa up`\npods = 1\n").unwrap();
    failing(Up::command(&root, &[]), "cluster.toml", "/^open", "EIO").expect(3, "Input/output error");

    let _pods = plan.start_all();
    assert_has_user(&plan);
}

#[test]
fn a_refill_is_advised_only_where_other_pods_can_give_one() {
    for (pods, advice) in [(1, "Restore a backup"), (2, "`kassa recover"), (3, "`kassa replace --pod 0`")] {
        let dir = scratch();
        let mut plan = stopped_shop(&dir.path().join("old"), pods);
        fs::write(plan.data(0).join("stock/version"), "rot").unwrap();
        let said = expect(4, &mut plan.command(0));
        assert!(said.contains("Keep ") && said.contains(advice), "{said}");
        assert_eq!(said.contains("away"), pods == 3, "{said}");
        if pods == 2 {
            let new = dir.path().join("new");
            expect(0, kassa().arg("recover").arg(plan.data(1)).arg("--into").arg(&new));
            plan.dir = new;
            let _pods = plan.start_all();
            assert_has_user(&plan);
        }
    }
}
