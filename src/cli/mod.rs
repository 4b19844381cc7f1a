//! The command line: parses the arguments, runs the command, and prints its result.
//!
//! # Layout
//! Each command has one file or folder, with its arguments and its output. [`up`] runs a whole cluster on this machine. Commands such
//! as [`status`] ask a running cluster through [`kassa_client`]. [`check`] and [`recover`] work on data directories through
//! [`kassa_maintenance`]. `serve`, `import`, `webhooks` and `convert` are defined in other crates, and so are the four commands of
//! [`kassa_lab`].

mod audit;
mod backup;
mod books;
pub mod certs;
pub mod check;
mod doctor;
mod drain;
mod forget;
pub mod health;
mod help;
mod import;
mod init;
mod manual;
pub mod nginx_config;
mod period;
pub mod recover;
pub mod replace;
mod scale;
pub mod status;
mod time;
mod token;
mod trace;
pub mod up;
mod upgrade;

use clap::error::ContextValue;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use kassa_client::Token;
use kassa_lab::{bench, compare, http, torture, verify};
use kassa_maintenance::{convert, data};
use kassa_server::serve;
use kassa_supervisor::parent;
use kassa_supervisor::prepared::{Preparing, Wanted};
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::{password, print};
use std::sync::LazyLock;

static VERSION: LazyLock<String> = LazyLock::new(|| crate::version::build().to_string());

/// A web shop's orders, stock and payment: replicated, and never blocked by a pod that dies.
///
/// Without a command, `kassa` is `kassa up`: a cluster of three pods on this machine.
#[derive(Debug, Parser)]
#[command(
    name = "kassa",
    version = VERSION.as_str(),
    after_help = "\
Example:
  kassa                            three pods, nginx in front if there is one, data in ./kassa-data

`kassa COMMAND --help` tells about each command, with an example.
Exit codes: 0 good, 1 found something wrong, 2 wrong use, 3 could not be done, 4 disk refused, 70 broken invariant."
)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a whole cluster on this machine: pods, and nginx in front (the default)
    Up {
        #[command(flatten)]
        args: up::UpArgs,
        #[command(flatten)]
        zones: up::ZoneArgs,
        #[command(flatten)]
        fixture: up::FixtureArgs,
    },
    /// Run one pod
    Serve(serve::ServeArgs),
    /// Begin a new shop: let pods with empty disks form a cluster
    Init(init::InitArgs),
    /// Show the pods, their shards and leaders, and any problems
    Status(status::StatusArgs),
    /// Find what is wrong with disks, links, clocks, certificates and settings, and say what to do
    Doctor(doctor::DoctorArgs),
    /// Show where the time of a slow or failed request went
    Trace(trace::TraceArgs),
    /// Deliver the events of the feed to a URL, as signed webhooks
    Webhooks(kassa_webhooks::WebhooksArgs),
    /// Make a pod hand the shards that it leads to other pods
    Drain(drain::DrainArgs),
    /// Refill a pod whose disk is lost, from the other pods
    Replace(replace::ReplaceArgs),
    /// Choose how many pods hold data, while customers buy
    Scale(scale::ScaleArgs),
    /// Remove a pod that died for good during a scale-down
    Forget(forget::ForgetArgs),
    /// Raise the cluster level, once every pod runs the new build
    Upgrade(upgrade::UpgradeArgs),
    /// Copy a cluster to a directory or to S3, while it sells
    Backup(backup::BackupArgs),
    /// Make a new cluster from a backup, as of any time in it
    Restore(backup::restore::RestoreArgs),
    /// Drop old entries of the ledger
    Trim(backup::trim::TrimArgs),
    /// Prove that the books of a running cluster or of a backup balance
    Audit(audit::AuditArgs),
    /// Sum one day's sales, refunds and changes of wallets
    Report(books::report::ReportArgs),
    /// Write all items, customers, orders or ledger entries as CSV or JSON Lines
    Export(books::export::ExportArgs),
    /// Load items or customers from a CSV file
    Import(import::ImportArgs),
    /// Make a new cluster from the remaining disks, if most disks are lost
    Recover(recover::RecoverArgs),
    /// Convert the data directories of release e732328 to the current format
    Convert(convert::ConvertArgs),
    /// Check out test orders, and compare the answers with the stored data
    Verify(verify::VerifyArgs),
    /// Measure how many checkouts are committed a second
    Bench(bench::BenchArgs),
    /// Compare the ways to commit and to replicate: how fast they are, and what happens when pods die
    Compare(compare::CompareArgs),
    /// Start a test cluster, break it under load, and check that no data is lost and no answer is wrong
    Torture(torture::TortureArgs),
    /// Check the data directory of a stopped pod for damage
    Check(check::CheckArgs),
    /// Make the TLS certificates with which pods authenticate each other
    Certs(certs::CertsArgs),
    /// Make, list and revoke the tokens of shops and operators
    Token(token::TokenArgs),
    /// Say whether one pod is ready, for health checks
    Health(health::HealthArgs),
    /// Print the configuration of the nginx in front of the pods
    NginxConfig(nginx_config::NginxConfigArgs),
    /// Print the HTTP interface as an OpenAPI 3.1 document
    #[command(after_help = "\
Example:
  kassa openapi > kassa.json\n\nA running pod serves the same at /openapi.json, and a page to read and try it at /docs.")]
    Openapi,
    /// Print a script with which a shell completes commands and flags
    Completions(manual::CompletionsArgs),
    /// Write the manual pages, one for each command
    Man(manual::ManArgs),
    /// Run a program that is stopped when the parent process ends
    #[command(hide = true)]
    RunWithParent(parent::WithParentArgs),
    /// Delete the temporary directories of an interrupted command
    #[command(hide = true)]
    CleanUp(data::interrupt::CleanUpArgs),
}

impl Command {
    /// Whether the command may make a temporary copy of a shop's data, which must be deleted if a signal interrupts the command.
    /// `kassa up` may make one too, but is not listed, because it handles signals itself.
    const fn copies_the_shop(&self) -> bool {
        matches!(
            self,
            Self::Restore(_) | Self::Audit(_) | Self::Recover(_) | Self::Convert(_) | Self::Check(_)
        ) || matches!(self, Self::Export(args) if args.source.is_backup())
            || matches!(self, Self::Report(args) if args.source.is_backup())
    }
}

/// Parses the process's arguments, and runs the command that they name. `purge` makes the program's allocator give its unused
/// memory back to the kernel.
///
/// # Errors
/// If the command fails. The message has one or two lines, and [`fail::exit_of`] gives the exit code.
pub fn run(purge: Option<fn()>) -> anyhow::Result<Exit> {
    crate::version::register_commit();
    let exit = run_command(purge)?;
    match print::error() {
        Some(error) => Err(fail::impossible(format!("the output cannot be written: {error}")).into()),
        None => Ok(exit),
    }
}

fn run_command(purge: Option<fn()>) -> anyhow::Result<Exit> {
    let matches = help::with_groups(Cli::command()).try_get_matches();
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() => {
            let mut words = std::env::args_os().skip(1).filter_map(|word| word.into_string().ok());
            let named = words.find(|word| Cli::command().find_subcommand(word).is_some());
            return Err(fail::usage(shorten(&without_passwords(&error), named.as_deref())).into());
        }
        Err(help) => {
            print::line(help.render().to_string().trim_end());
            return Ok(Exit::Done);
        }
    };
    // Pass `KASSA_TOKEN` to the commands of `kassa_lab`, such as `bench`. A malformed token fails here for all other commands
    // too.
    give_to_laboratory(Token::from_env()?)?;
    let command =
        cli.command.or_else(|| Cli::parse_from(["kassa", "up"]).command).expect("`up` is a command");
    if command.copies_the_shop() {
        data::interrupt::listen()?;
    }
    match command {
        Command::Up { args, zones, fixture } => up::run_with(&args, zones, fixture).map(|()| Exit::Done),
        Command::Serve(args) => serve::run(&args, purge),
        Command::Init(args) => init::run(&args),
        Command::Status(args) => status::run(&args),
        Command::Doctor(args) => doctor::run(&args),
        Command::Trace(args) => trace::run(&args),
        Command::Webhooks(args) => kassa_webhooks::run(&args),
        Command::Drain(args) => drain::run(&args),
        Command::Replace(args) => replace::run(&args),
        Command::Scale(args) => scale::run(&args),
        Command::Forget(args) => forget::run(&args),
        Command::Upgrade(args) => upgrade::run(&args),
        Command::Backup(args) => backup::run(&args),
        Command::Restore(args) => backup::restore::run(&args),
        Command::Trim(args) => backup::trim::run(&args),
        Command::Audit(args) => audit::run(&args),
        Command::Report(args) => books::report::run(&args),
        Command::Export(args) => books::export::run(&args),
        Command::Import(args) => import::run(&args),
        Command::Recover(args) => recover::run(&args),
        Command::Convert(args) => convert::run(&args),
        Command::Verify(args) => verify::run(&args),
        Command::Bench(args) => bench::run(&args),
        Command::Compare(args) => compare::run(&args, prepare_for_laboratory),
        Command::Torture(args) => torture::run(&args, prepare_for_laboratory),
        Command::Check(args) => check::run(&args),
        Command::Certs(args) => certs::run(&args),
        Command::Token(args) => token::run(&args),
        Command::Health(args) => health::run(&args),
        Command::NginxConfig(args) => nginx_config::run(&args).map(|()| Exit::Done),
        Command::Openapi => {
            print::line(&kassa_api::document().to_pretty_json()?);
            Ok(Exit::Done)
        }
        Command::Completions(args) => manual::complete(&args, &mut Cli::command()),
        Command::Man(args) => manual::write(&args, Cli::command()),
        Command::RunWithParent(args) => parent::run(&args).map(|()| Exit::Done),
        Command::CleanUp(args) => data::interrupt::clean_up(&args),
    }
}

/// Prepares a cluster that `compare` or `torture` starts.
pub fn prepare_for_laboratory(wanted: Wanted) -> Preparing {
    Box::pin(async {
        let (cluster, token) = up::prepare_with_token(wanted).await?;
        give_to_laboratory(token)?;
        Ok(cluster)
    })
}

fn give_to_laboratory(token: Option<Token>) -> Result<(), fail::Failure> {
    token.map_or(Ok(()), |token| http::send_token(token.secret()))
}

/// The text of an error of clap, which quotes the argument that it refuses.
fn without_passwords(error: &clap::Error) -> String {
    error.context().fold(error.to_string(), |text, (_, quoted)| {
        let ContextValue::String(value) = quoted else { return text };
        text.replace(value, &password::hide_in_value(value))
    })
}

/// Shortens an error of clap to two lines: the mistake, and the command that shows the help.
fn shorten(error: &str, command: Option<&str>) -> String {
    let text = error.strip_prefix("error: ").unwrap_or(error);
    let what: Vec<&str> = text.lines().map(str::trim).take_while(|line| !line.is_empty()).collect();
    let tip = text.lines().map(str::trim).find(|line| line.starts_with("tip: "));
    let help =
        command.map_or_else(|| "`kassa --help`".to_owned(), |command| format!("`kassa {command} --help`"));
    let tip = tip.map_or_else(String::new, |tip| format!("{tip}; "));
    format!("{}\n{tip}see {help}", what.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_tree_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_teaches_with_an_example() {
        for command in Cli::command().get_subcommands_mut().filter(|command| !command.is_hide_set()) {
            let help = command.render_help().to_string();
            assert!(help.contains("Example:") && help.contains("kassa "), "{}: {help}", command.get_name());
        }
    }

    #[test]
    fn the_help_lists_each_command_in_one_group() {
        let help = help::with_groups(Cli::command()).render_help().to_string();
        assert_eq!(help.lines().find(|line| line.starts_with("Commands")), Some("Commands for a shop:"));
        for command in Cli::command().get_subcommands() {
            let listed = help.matches(&format!("\n  {}  ", command.get_name())).count();
            assert_eq!(listed, usize::from(!command.is_hide_set()), "{}", command.get_name());
        }
    }

    #[test]
    fn wrong_use_is_told_in_two_lines() {
        for arguments in
            [vec!["kassa", "upp"], vec!["kassa", "up", "--pods", "0"], vec!["kassa", "up", "--pod"]]
        {
            let error = Cli::try_parse_from(&arguments).expect_err("wrong use");
            let text = shorten(&error.to_string(), Some("up"));
            assert_eq!(text.lines().count(), 2, "{text}");
            assert!(text.contains("--help`"), "{text}");
        }
    }
}
