//! `/status` and `/replace` on the shops' port of a pod that runs by itself.

use crate::surface::shop::{SMALL, credit, done, sell, status_code};
use kassa_testkit::{Plan, eventually, eventually_some, field, kassa, printed, run, scratch};

#[test]
fn without_tokens_shops_see_the_status_and_replace_nothing() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    assert_eq!(field(&done(pods[0].http, "GET /status"), "pod"), "0");
    assert_eq!(status_code(pods[0].http, "POST /replace/0", ""), 403);
}

#[test]
fn with_tokens_an_operator_replaces_a_disk_on_the_shops_port() {
    let dir = scratch();
    let store = dir.path().join("tokens");
    let [shop, read, operate] = ["shop", "read", "operate"].map(|right| {
        let (_, token) =
            printed(kassa().args(["token", "new", "--right", right, "--name", right, "--dir"]).arg(&store));
        token.trim().to_owned()
    });
    let bearer = |token: &str| format!("Authorization: Bearer {token}\r\n");
    let open = Plan::new(dir.path(), 3, &SMALL);
    let user = sell(open.start_all()[0].http);
    let mut locked = open.clone();
    locked.more.push(format!("--set=api.tokens={}", store.display()));
    let mut pods = locked.start_all();
    let port = open.http(0);

    eventually("the status is there", || status_code(port, "GET /status", &bearer(&read)) == 200);
    for (request, headers, status) in [
        ("GET /status", String::new(), 401),
        ("GET /status", bearer(&shop), 403),
        ("POST /replace/2", String::new(), 401),
        ("POST /replace/2", bearer(&shop), 403),
        ("POST /replace/2", bearer(&read), 403),
        ("POST /replace/2", bearer(&operate) + "Origin: http://other.example\r\n", 403),
        ("POST /replace/2", bearer(&operate) + "Kassa-Request-Id: of-nginx\r\n", 404),
        ("GET /replace/2", bearer(&operate), 405),
    ] {
        assert_eq!(status_code(port, request, &headers), status, "{request} with {headers:?}");
    }

    pods[2].kill();
    std::fs::remove_dir_all(open.data(2)).unwrap();
    pods[2] = locked.start(2);
    let url = format!("127.0.0.1:{port}");
    // It is refused until the others have heard that the empty pod waits.
    eventually_some("the disk is replaced", || {
        let ended = run(kassa().env("KASSA_TOKEN", &operate).args(["replace", "--pod", "2", "--url", &url]));
        if ended.code == Some(0) { Ok(()) } else { Err(ended) }
    });
    drop(pods);
    assert_eq!(credit(open.start_all()[2].http, &user), "7");
}
