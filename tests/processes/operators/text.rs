//! Text that others chose does not act on a terminal, and forges no line.

use crate::operators::FEW_SHARDS;
use kassa_testkit::{Plan, kassa, printed, run, scratch};
use serde_json::Value;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

/// Clears the screen in two ways, reverses what follows, and begins a line of its own.
const ODD: &str = "a\u{1b}[2J\u{9b}2J\u{202e}\r\nforged";
const ESCAPED: &str = r"a\u001b[2J\u009b2J\u202e\u000d\u000aforged";

#[track_caller]
fn assert_inert(text: &str) {
    assert!(!text.contains(['\u{1b}', '\u{9b}', '\u{202e}', '\r']), "{text:?}");
}

#[test]
fn names_of_token_files_are_escaped_in_the_list_the_log_and_the_findings() {
    let dir = scratch();
    let tokens = dir.path().join("tokens");
    let token = |arguments: &[&str]| {
        let mut command = kassa();
        command.arg("token").args(arguments).arg("--dir").arg(&tokens);
        command
    };
    let (_, secret) = printed(&mut token(&["new", "--right", "read", "--name", "good"]));
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS, &format!("--set=api.tokens={}", tokens.display())]);
    let pods = plan.start_all();
    std::fs::copy(tokens.join("good.token"), tokens.join(format!("{ODD}.token"))).unwrap();
    std::fs::write(tokens.join(format!("{ODD}-broken.token")), "no token").unwrap();
    pods[0].wait_line("-broken.token");

    let list = run(&mut token(&["list"])).all();
    assert!(list.starts_with(&format!("{ESCAPED}  read\ngood ")), "{list}");
    let doctor = run(plan.operate(0, &["doctor"]).env("KASSA_TOKEN", secret.trim())).all();
    for text in [list, doctor, pods[0].lines().join("\n")] {
        assert_inert(&text);
        assert!(text.contains(&format!("{ESCAPED}-broken.token")) && !text.contains("\nforged"), "{text}");
    }
}

#[test]
fn right_to_left_text_keeps_its_place_in_a_message_and_json_gets_no_mark() {
    let dir = scratch();
    let file = dir.path().join("prices.csv");
    std::fs::write(&file, "sku,מחיר\nA,אבג\nدبي 2,5\n").unwrap();
    let flags = ["--dry-run", "--print", "--skip-bad-rows", "--column=price=מחיר"];
    let said = run(kassa().arg("import").arg(file).args(flags)).all();
    // Without the first mark, the column's name and the cell would swap places.
    assert!(said.contains("column \"מחיר\": \u{200e}\"אבג\" \u{200e}is not a number"), "{said}");
    assert!(said.contains(r#"{"sku":"دبي 2","price":"5","stock":null}"#), "{said}");
}

/// Gives the address of a server that answers every request alike.
fn server(status: u16, body: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            BufReader::new(&client).lines().map_while(Result::ok).find(String::is_empty);
            let length = body.len();
            let _ = write!(
                client,
                "HTTP/1.1 {status} X\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
            );
        }
    });
    address
}

#[test]
fn answers_of_a_server_are_escaped_and_json_keeps_its_value() {
    let problem = serde_json::json!({"detail": ODD});
    let refusing = server(400, problem.to_string());
    for command in ["status", "trace", "drain --pod 0", "verify --orders 10"] {
        let said = run(kassa().args(command.split(' ')).args(["--url", &refusing])).all();
        assert!(said.contains(ESCAPED), "{command}: {said:?}");
    }
    let said = run(kassa().args(["health", "--url", &server(503, ODD.to_owned())])).all();
    assert!(said.contains("forged"), "{said}");
    assert_inert(&said);

    let json = run(kassa().args(["trace", "--json", "--url", &server(200, problem.to_string())])).all();
    assert_inert(&json);
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), problem);
}
