//! `kassa completions` and `kassa man`: generate shell completions and manual pages from the definition of the command line.

use anyhow::Context;
use clap::{Args, Command};
use clap_complete::Shell;
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use std::path::PathBuf;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa completions bash > ~/.local/share/bash-completion/completions/kassa
  kassa completions zsh > ~/.zfunc/_kassa         with ~/.zfunc in fpath")]
pub struct CompletionsArgs {
    pub shell: Shell,
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa man ~/.local/share/man/man1               then `man kassa`, `man kassa-bench`")]
pub struct ManArgs {
    /// The directory for the pages; it is created if necessary
    pub dir: PathBuf,
}

/// # Errors
/// None.
pub fn complete(args: &CompletionsArgs, command: &mut Command) -> anyhow::Result<Exit> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, command, "kassa", &mut script);
    print::line(String::from_utf8_lossy(&script).trim_end());
    Ok(Exit::Done)
}

/// # Errors
/// If a file cannot be written.
pub fn write(args: &ManArgs, command: Command) -> anyhow::Result<Exit> {
    let shown = args.dir.display();
    std::fs::create_dir_all(&args.dir).with_context(|| format!("cannot make {shown}"))?;
    clap_mangen::generate_to(command, &args.dir)
        .with_context(|| format!("cannot write manual pages to {shown}"))?;
    Ok(Exit::Done)
}
