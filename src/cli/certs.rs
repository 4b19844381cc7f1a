//! `kassa certs`: makes the TLS certificates with which pods authenticate each other.
//!
//! All certificates are for the same host name. A pod accepts any peer whose certificate is signed by a CA in the pod's `ca.crt`.
//! The files have the names that Kubernetes and cert-manager use.

use clap::{Args, Subcommand};
use kassa_maintenance::certificates;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::path::{Path, PathBuf};

/// How long a CA and a certificate last by default. A shorter time would protect nothing, since a stolen key needs a new CA in
/// any case. Pods ignore the dates of a CA, so an older CA does not shorten a new certificate.
const DAYS: u16 = 3_650;
/// [`ensure`] replaces a certificate that expires within this many days.
const RENEW_DAYS: u16 = 30;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs init certs            once: a CA, in certs/ca.crt and certs/ca.key
  kassa certs leaf certs            a certificate for the pods, in certs/tls.crt and certs/tls.key

Every pod gets ca.crt, tls.crt and tls.key, and names them in its configuration:
  [tls]
  ca = \"certs/ca.crt\"
  cert = \"certs/tls.crt\"
  key = \"certs/tls.key\"
One certificate will do for all pods, or each may have its own. No pod needs ca.key: anyone who has it can
join the cluster. Keep it somewhere safe.

Pods read the files again every ten seconds, so that none has to be restarted. To replace the certificate:
  kassa certs leaf certs --replace  then copy tls.crt and tls.key to the pods

To replace the CA, wait after each step until all pods have the new files:
  kassa certs init next
  cat next/ca.crt >> certs/ca.crt   1. pods trust both CAs: copy ca.crt
  kassa certs leaf next --out certs --replace
                                    2. pods show certificates of the new one: copy tls.crt and tls.key
  cp next/ca.crt next/ca.key certs  3. pods trust the new one alone: copy ca.crt
The pods' logs and `kassa status` warn of a certificate that expires within 14 days, and of files that a pod does not use.")]
pub struct CertsArgs {
    #[command(subcommand)]
    command: CertsCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum CertsCommand {
    /// Make a certificate authority (CA)
    Init(InitArgs),
    /// Make a certificate for pods
    Leaf(LeafArgs),
    /// Make the CA and the certificate if they are missing, and renew a certificate that expires within 30 days
    Ensure(EnsureArgs),
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs init certs
  kassa certs init certs --kubernetes | kubectl apply -n kassa -f -    for cert-manager, as a CA issuer")]
struct InitArgs {
    /// The directory for ca.crt and ca.key. It must not have a CA yet
    dir: PathBuf,
    /// For how many days the CA is valid
    #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Also print the CA as the Kubernetes Secret kassa-ca
    #[arg(long)]
    kubernetes: bool,
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs leaf certs --replace
  kassa certs leaf certs --replace --kubernetes | kubectl apply -n kassa -f -")]
struct LeafArgs {
    /// The directory with the CA's files, ca.crt and ca.key
    dir: PathBuf,
    /// The directory for tls.crt and tls.key. It also gets ca.crt if that is missing [default: the CA's directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// For how many days the certificate is valid
    #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Overwrite an existing certificate
    #[arg(long)]
    replace: bool,
    /// Also print the certificate and ca.crt as the Kubernetes Secret kassa-tls
    #[arg(long)]
    kubernetes: bool,
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs ensure certs          safe to repeat: valid files are left as they are")]
struct EnsureArgs {
    /// The directory of the CA and the certificate
    dir: PathBuf,
    /// Also print the certificate and ca.crt as the Kubernetes Secret kassa-tls
    #[arg(long)]
    kubernetes: bool,
}

/// # Errors
/// If a file is there already, or cannot be read or written.
pub fn run(args: &CertsArgs) -> anyhow::Result<Exit> {
    match &args.command {
        CertsCommand::Init(InitArgs { dir, days, kubernetes }) => {
            say(&format!("{}; keep ca.key safe. Next: `kassa certs leaf`", make_authority(dir, *days)?));
            if *kubernetes {
                print_secret(
                    "kassa-ca",
                    &[("tls.crt", dir.join("ca.crt")), ("tls.key", dir.join("ca.key"))],
                )?;
            }
        }
        CertsCommand::Leaf(LeafArgs { dir, out, days, replace, kubernetes }) => {
            let out = out.as_deref().unwrap_or(dir);
            certificates::leaf(dir, out, *days, *replace)?;
            say(&format!("a new certificate for pods is in {}: ca.crt, tls.crt, tls.key", out.display()));
            if *kubernetes {
                print_leaf(out)?;
            }
        }
        CertsCommand::Ensure(EnsureArgs { dir, kubernetes }) => {
            ensure(dir)?;
            if *kubernetes {
                print_leaf(dir)?;
            }
        }
    }
    Ok(Exit::Done)
}

/// Makes the CA and the pods' certificate in `dir` if they are missing. Renews the certificate if it expires soon.
/// Finishes what an interrupted command has begun.
///
/// # Errors
/// If a file cannot be read or written.
pub fn ensure(dir: &Path) -> anyhow::Result<()> {
    let is_new = ["ca.crt", "ca.key"].iter().all(|name| !dir.join(name).exists());
    if is_new || certificates::has_unfinished_authority(dir) {
        say(&make_authority(dir, DAYS)?);
    }
    if certificates::finish_leaf(dir)? {
        say(&format!("the certificate of an interrupted command is now in place in {}", dir.display()));
    }
    if certificates::days_left(dir)?.is_none_or(|days| days < u64::from(RENEW_DAYS)) {
        certificates::leaf(dir, dir, DAYS, true)?;
        say(&format!("a new certificate for pods is in {}", dir.display()));
    }
    Ok(())
}

/// Returns what to tell the user.
fn make_authority(dir: &Path, days: u16) -> anyhow::Result<String> {
    let had_key = certificates::has_unfinished_authority(dir);
    certificates::authority(dir, days)?;
    let shown = dir.display();
    Ok(if had_key {
        format!("{shown} had a CA's key but no certificate, so ca.crt was made for that key")
    } else {
        format!("a new CA is in {shown}")
    })
}

fn print_leaf(dir: &Path) -> anyhow::Result<()> {
    print_secret("kassa-tls", &["ca.crt", "tls.crt", "tls.key"].map(|name| (name, dir.join(name))))
}

/// Prints the files as a Kubernetes Secret, of the same type that cert-manager uses.
fn print_secret(name: &str, files: &[(&str, PathBuf)]) -> anyhow::Result<()> {
    let mut yaml = format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  name: {name}\ntype: kubernetes.io/tls\nstringData:\n"
    );
    for (key, file) in files {
        let text = std::fs::read_to_string(file)
            .map_err(|error| fail::impossible(format!("{}: {error}", file.display())))?;
        yaml.push_str(&format!("  {key}: |\n"));
        yaml.extend(text.lines().map(|line| format!("    {line}\n")));
    }
    print::line(yaml.trim_end());
    Ok(())
}
