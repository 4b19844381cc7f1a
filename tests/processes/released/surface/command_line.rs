//! Each flag and each configuration key still takes the values that it took, whether or not the help shows it.

use kassa_testkit::released::assert_kept;
use kassa_testkit::{is_long_run, output};
use std::collections::BTreeSet;
use std::process::{Command, Output};

fn kassa() -> Command {
    let mut command = kassa_testkit::kassa();
    command.env_clear();
    command
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).trim().replace('\n', "; ")
}

/// The help, or why the arguments are refused. clap checks each argument as it comes to it, so this runs nothing.
fn help_after(arguments: &str) -> Result<String, String> {
    let output = output(kassa().args(arguments.split_whitespace()).arg("--help"));
    if output.status.success() { Ok(String::from_utf8(output.stdout).unwrap()) } else { Err(stderr(&output)) }
}

#[test]
fn commands_take_their_released_flags() {
    for wrong in ["upp", "up --no-such-flag", "up --pods many", "up --pods 3 --pods 3"] {
        assert!(help_after(wrong).is_err(), "--help hides what is wrong with `{wrong}`");
    }
    let problem = |line: &str| match line.strip_prefix("usage: ") {
        Some(usage) => requires_no_more(usage).err(),
        None => help_after(line).err(),
    };
    assert_kept("surface/commands.txt", |text| {
        text.lines().filter_map(|line| Some(format!("{line}: {}", problem(line)?))).collect()
    });
}

/// A usage such as `replace [OPTIONS] --pod <N>` names what must be given.
fn requires_no_more(released: &str) -> Result<(), String> {
    let command: Vec<&str> =
        released.split(' ').take_while(|word| word.starts_with(char::is_alphabetic)).collect();
    let help = help_after(&command.join(" "))?;
    let today = help.lines().find(|line| line.starts_with("Usage: ")).unwrap();
    let flags = |usage: &str| {
        usage.split(' ').filter(|word| word.starts_with("--")).map(str::to_owned).collect::<BTreeSet<_>>()
    };
    let values = |usage: &str| usage.matches(" <").count();
    if flags(today).is_subset(&flags(released)) && values(today) <= values(released) {
        Ok(())
    } else {
        Err(today.to_owned())
    }
}

/// `serve` reads each setting before it misses those that must be set. So nothing starts.
fn read_by(serve: &mut Command) -> Result<(), String> {
    let said = stderr(&output(serve));
    if said.contains("it must be set") { Ok(()) } else { Err(said) }
}

fn by_flag(key: &str, value: &str) -> Result<(), String> {
    read_by(kassa().args(["serve", "--set", &format!("{key}={value}")]))
}

fn by_variable(key: &str, value: &str) -> Result<(), String> {
    read_by(kassa().arg("serve").env(format!("KASSA_{}", key.replace('.', "_").to_uppercase()), value))
}

fn by_file(line: &str) -> Result<(), String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, line).unwrap();
    read_by(kassa().args(["serve", "--config"]).arg(file.path()))
}

fn takes(key: &str, value: &str) -> Result<(), String> {
    by_flag(key, value)?;
    by_variable(key, value)?;
    let is_bare = value.parse::<u64>().is_ok() || value.parse::<bool>().is_ok();
    by_file(&if is_bare { format!("{key} = {value}") } else { format!("{key} = {value:?}") })?;
    // An unknown variable is no error. One that is read is refused with a value that the flag refuses.
    if by_flag(key, "?").is_err() && by_variable(key, "?").is_ok() {
        return Err("its variable is not read".to_owned());
    }
    Ok(())
}

#[test]
fn keys_take_their_released_values() {
    assert!(takes("cluster.no_such_key", "1").is_err() && takes("cluster.shards", "many").is_err());
    by_file(r#"peers = [{ pod = 0, fabric = "127.0.0.1:8200" }]"#).unwrap();
    // A short run tries each value as a flag, and only a key's first value in the other ways.
    let mut keys = BTreeSet::new();
    let mut problem = |line: &str| {
        let (key, value) = line.split_once('=').unwrap();
        let check = if keys.insert(key.to_owned()) || is_long_run() { takes } else { by_flag };
        Some(format!("{line}: {}", check(key, value).err()?))
    };
    assert_kept("surface/keys.txt", |text| text.lines().filter_map(&mut problem).collect());
}
