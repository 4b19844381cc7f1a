//! A command that lacks its token says so.

use crate::operators::FEW_SHARDS;
use kassa_testkit::{Plan, kassa, scratch, told};

#[test]
fn no_command_takes_a_missing_token_for_a_missing_cluster() {
    let dir = scratch();
    let tokens = dir.path().join("tokens");
    assert_eq!(told(kassa().args(["token", "new", "--right", "operate", "--dir"]).arg(&tokens)).0, Some(0));
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS, &format!("--set=api.tokens={}", tokens.display())]);
    let _pods = plan.start_all();
    // Bound, so that nobody else takes the port, and not listening: as a pod that is down.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let down = socket.local_addr().unwrap().port();

    let (operators, shops) = (plan.operator(0), plan.http(0));
    for (command, port) in [
        ("status", operators),
        ("doctor", operators),
        ("trace", operators),
        ("drain --pod 0", operators),
        ("scale 1 --wait", operators),
        ("replace --pod 0", operators),
        ("forget --pod 1", operators),
        ("forget --pod 1 --yes", operators),
        ("verify --orders 10", shops),
        ("bench --seconds 1", shops),
    ] {
        // A benchmark needs every address that it is given, and rightly names the one that is down.
        let down = if command.starts_with("bench") { port } else { down };
        for ports in [[port, down], [down, port]] {
            let urls = ports.map(|port| format!("--url=127.0.0.1:{port}"));
            let (code, said) = told(kassa().env_remove("KASSA_TOKEN").args(command.split(' ')).args(urls));
            let names_the_cause = said.contains("KASSA_TOKEN") && !said.contains("no cluster");
            assert!(code == Some(3) && names_the_cause, "{command} at {ports:?}: {code:?} {said}");
        }
    }
}
