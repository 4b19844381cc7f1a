//! Gives the program its commit, as `GIT_COMMIT`. A build without the repository, as in the image, sets the variable itself.

use std::path::Path;
use std::process::Command;

fn main() {
    // The tests of this package mostly wait for processes, so more of them run at once than two cores would get. Cargo passes
    // the variable to these tests alone, while `.cargo/config.toml` would also crowd those of other crates, which compute.
    println!("cargo::rustc-env=RUST_TEST_THREADS=4");
    println!("cargo::rerun-if-env-changed=GIT_COMMIT");
    // Without a repository of its own, git would name the commit of one that surrounds the sources.
    if std::env::var_os("GIT_COMMIT").is_some() || !Path::new(".git").exists() {
        return;
    }
    if let Some(commit) = git(&["rev-parse", "--short=7", "HEAD"]) {
        println!("cargo::rustc-env=GIT_COMMIT={commit}");
    }
    // The reflog grows with each commit and each checkout.
    if let Some(reflog) =
        git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists())
    {
        println!("cargo::rerun-if-changed={reflog}");
    }
}

fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
