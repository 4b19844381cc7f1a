//! What several of these tests do.

use kassa_testkit::{eventually, field, kassa, send};
use std::io::Read;
use std::path::Path;
use std::process::Command;

/// Few shards start faster.
pub const SMALL: [&str; 2] = ["--set", "cluster.shards=2"];

/// The body of the first 200. A busy machine may fail an attempt, and the key makes repeating it safe.
pub fn done(port: u16, request: &str) -> String {
    let key = format!("Idempotency-Key: {:x}\r\n", rand::random::<u128>());
    let mut body = String::new();
    eventually(request, || {
        body.clear();
        send(port, request, &key)
            .is_some_and(|(status, _, mut rest)| status == 200 && rest.read_to_string(&mut body).is_ok())
    });
    body
}

/// Makes an order that costs 3, of a user who has 10. Gives both ids.
pub fn order(port: u16) -> (String, String) {
    let user = field(&done(port, "POST /payment/create_user"), "user_id");
    let item = field(&done(port, "POST /stock/item/create/3"), "item_id");
    let order = field(&done(port, &format!("POST /orders/create/{user}")), "order_id");
    done(port, &format!("POST /payment/add_funds/{user}/10"));
    done(port, &format!("POST /stock/add/{item}/1"));
    done(port, &format!("POST /orders/addItem/{order}/{item}"));
    (order, user)
}

/// Sells something, and gives the user who has 7 left.
pub fn sell(port: u16) -> String {
    let (order, user) = order(port);
    done(port, &format!("POST /orders/checkout/{order}"));
    assert_eq!(credit(port, &user), "7");
    user
}

pub fn credit(port: u16, user: &str) -> String {
    field(&done(port, &format!("GET /payment/find_user/{user}")), "credit")
}

pub fn status_code(port: u16, request: &str, headers: &str) -> u16 {
    send(port, request, headers).unwrap_or_else(|| panic!("{request} on {port}: no answer")).0
}

/// `kassa serve --print-config` for a file with these bytes.
pub fn print_config(dir: &Path, bytes: impl AsRef<[u8]>) -> Command {
    let file = dir.join("pod.toml");
    std::fs::write(&file, bytes).unwrap();
    let mut command = kassa();
    command.current_dir(dir).args(["serve", "--print-config", "--config", "pod.toml"]);
    command
}

/// The keys without a default.
pub const LEAST: &str = "pod = 0\ndata = \"data\"\npeers = \"0=127.0.0.1:8200\"\n";

/// Each key of a configuration file with its value.
pub fn keys(file: &str) -> Vec<(String, toml::Value)> {
    let mut keys = Vec::new();
    for (name, value) in file.parse::<toml::Table>().unwrap() {
        if let toml::Value::Table(section) = value {
            keys.extend(section.into_iter().map(|(key, value)| (format!("{name}.{key}"), value)));
        } else {
            keys.push((name, value));
        }
    }
    keys
}

pub fn value(file: &str, key: &str) -> Option<toml::Value> {
    keys(file).into_iter().find_map(|(name, value)| (name == key).then_some(value))
}
