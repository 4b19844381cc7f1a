//! Generates the table of keys in `docs/reference.md` from their definitions.

use crate::config::{Config, Setting, toml_value, wrong};
use clap::{Arg, CommandFactory};

const HEADER: &str = "| key | default | allowed values | meaning |\n|---|---|---|---|\n";

fn row(key: &Arg) -> String {
    let name = key.get_long().unwrap();
    let default = match key.get_default_values().first() {
        Some(value) => format!("`{}`", toml_value(&value.to_string_lossy())),
        None if key.is_required_set() => "required".to_owned(),
        None => "none".to_owned(),
    };
    // Provoke a parse error, because its message says which values the key allows. "? ?" is invalid for most keys. Keys that take a
    // file path accept "? ?", but refuse the empty text.
    let error = ["? ?", ""].into_iter().find_map(|value| wrong(&Setting::new("", name, value))).unwrap();
    let (allowed, help) = (error.trim_start_matches("is not "), key.get_help().unwrap());
    format!("| `{name}` | {default} | {allowed} | {help} |\n")
}

#[test]
fn the_manual_lists_every_key() {
    let rows: String = Config::command().get_arguments().map(row).collect();
    crate::manual::assert_table(HEADER, &rows);
}
