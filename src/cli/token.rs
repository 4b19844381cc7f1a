//! `kassa token`: makes, lists and revokes access tokens.

use anyhow::Context;
use clap::{Args, Subcommand};
use kassa_api::access::{EXTENSIONS, Grant, Grants, Right};
use kassa_contract::text::escape;
use kassa_storage::durable;
use kassa_supervisor::files::write_whole;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa token new --right shop --name webshop     prints the token once, and stores its hash in ./tokens
  kassa token new --right warehouse --name packer-2
  kassa token new --right operate --name anna
  kassa token revoke anna

Every pod gets a copy of the directory, and names it in its configuration:
  [api]
  tokens = \"tokens\"
Pods read the directory again every second. To replace a token, make a new one, give it to the client, and revoke the old one.

Clients send `Authorization: Bearer TOKEN`. kassa's own commands take it from the variable KASSA_TOKEN.")]
pub struct TokenArgs {
    /// The directory that holds the hashes of the tokens
    #[arg(long, global = true, default_value = "tokens")]
    dir: PathBuf,
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum TokenCommand {
    /// Make a token, and print it
    New {
        /// A right that the token grants; may be given several times
        #[arg(long = "right", value_name = "RIGHT", required = true)]
        rights: Vec<Right>,
        /// The token's name, such as packer-2. The ledger keeps it for good with the token's changes [default: its first right, and some digits of its hash]
        #[arg(long, value_parser = name)]
        name: Option<String>,
    },
    /// Show the names and rights of all tokens
    List,
    /// Make a token invalid
    Revoke {
        #[arg(value_parser = name)]
        name: String,
    },
}

/// Checks a token's name, which must also be valid as a key of a Kubernetes Secret.
fn name(text: &str) -> Result<String, &'static str> {
    let is_good =
        (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if is_good { Ok(text.to_owned()) } else { Err("a name has 1 to 64 letters, digits and hyphens") }
}

/// # Errors
/// If a name is taken or unknown, or the directory cannot be used.
pub fn run(TokenArgs { dir, command }: &TokenArgs) -> anyhow::Result<Exit> {
    match command {
        TokenCommand::New { rights, name } => {
            let (token, grant) = Grant::new(rights.clone());
            let name =
                name.clone().unwrap_or_else(|| format!("{}-{}", rights[0], hex::encode(&grant.sha256[..4])));
            if files(dir, &name).any(|file| file.exists()) {
                return Err(fail::usage(format!(
                    "there is a token `{name}` already: revoke it, or choose another name"
                ))
                .into());
            }
            durable::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
            let file = store(dir, &name, &grant)?;
            say(&format!("this token is shown only once; its hash is in {}", file.display()));
            print::line(&token);
        }
        TokenCommand::List => return list(dir),
        TokenCommand::Revoke { name } => {
            let mut found: Vec<PathBuf> = files(dir, name).filter(|file| file.exists()).collect();
            if found.is_empty() {
                found.extend(files(dir, name).next());
            }
            for file in found {
                durable::remove_file(&file).map_err(|error| {
                    fail::usage(format!("{}: {error}\n`kassa token list` shows the names", file.display()))
                })?;
            }
            say(&format!("`{name}` is revoked; remove its file from every copy of {} too", dir.display()));
        }
    }
    Ok(Exit::Done)
}

fn list(dir: &Path) -> anyhow::Result<Exit> {
    let grants =
        Grants::read(dir).map_err(|error| fail::usage(format!("--dir {}: {error}", dir.display())))?;
    // Escape the names, since they come from file names, which anyone may have chosen.
    let names = || grants.by_name.keys().map(|name| escape(name));
    let width = names().map(|name| name.chars().count()).max().unwrap_or_default();
    for (name, grant) in names().zip(grants.by_name.values()) {
        let rights: Vec<String> = grant.rights.iter().map(Right::to_string).collect();
        print::line(&format!("{name:width$}  {}", rights.join(", ")));
    }
    Ok(grants.problem.inspect(|problem| say(problem)).map_or(Exit::Done, |_| Exit::Wrong))
}

/// The files that a token of this name may have.
fn files(dir: &Path, name: &str) -> impl Iterator<Item = PathBuf> {
    EXTENSIONS.iter().map(move |extension| dir.join(name).with_extension(extension))
}

/// Writes a token's hash and rights to a file in `dir`, and returns the file's path.
pub(super) fn store(dir: &Path, name: &str, grant: &Grant) -> anyhow::Result<PathBuf> {
    let file = dir.join(name).with_extension(grant.extension());
    write_whole(&file, &toml::to_string(grant)?)?;
    Ok(file)
}
