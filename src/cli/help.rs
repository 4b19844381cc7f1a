//! Lists the commands in `kassa --help` by group. clap itself can only print one flat list.

use clap::Command;

/// Each heading with its commands, in the order of the help.
const GROUPS: [(&str, &[&str]); 6] = [
    ("a shop", &["up", "import", "export", "report", "audit", "webhooks", "token", "openapi"]),
    ("watching a cluster", &["status", "doctor", "trace", "health"]),
    (
        "running pods",
        &["serve", "init", "scale", "drain", "replace", "forget", "upgrade", "certs", "nginx-config"],
    ),
    ("backups and stored data", &["backup", "restore", "trim", "check", "recover", "convert"]),
    ("testing and measuring", &["verify", "bench", "compare", "torture"]),
    ("your shell", &["completions", "man"]),
];

pub fn with_groups(kassa: Command) -> Command {
    let width = GROUPS.iter().flat_map(|(_, names)| *names).map(|name| name.len()).max().unwrap_or_default();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template += &format!("\nCommands for {heading}:\n");
        for name in names {
            let about = kassa.find_subcommand(name).and_then(Command::get_about);
            template += &format!("  {name:width$}  {}\n", about.expect("each command has a summary"));
        }
    }
    kassa.help_template(template + "\nOptions:\n{options}{after-help}")
}
