//! `kassa certs`: the certificates by which pods know each other.
//!
//! A CA signs them, all for the same name; a pod accepts whoever shows one of a CA in its `ca.crt`. The files
//! are named as Kubernetes and cert-manager name them.

use clap::{Args, Subcommand};
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_maintenance::certificates;
use std::path::{Path, PathBuf};

const CA_DAYS: u16 = 3_650;
const LEAF_DAYS: u16 = 365;
/// A certificate that ends sooner than this is replaced where kassa takes care of it.
const RENEW_DAYS: u16 = 30;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs init certs            once: a CA, in certs/ca.crt and certs/ca.key
  kassa certs leaf certs            a certificate of it for the pods, in certs/tls.crt and certs/tls.key

Every pod gets ca.crt, tls.crt and tls.key, and is told of them:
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
`kassa status` warns of a certificate that ends within 14 days, and of files that a pod does not use.")]
pub struct CertsArgs {
    #[command(subcommand)]
    command: CertsCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum CertsCommand {
    /// Make a CA
    Init(InitArgs),
    /// Make a certificate for pods
    Leaf(LeafArgs),
    /// Make whatever is missing, or ends within 30 days: what scripts and `kassa up --tls` use
    Ensure(EnsureArgs),
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs init certs
  kassa certs init certs --kubernetes | kubectl apply -n kassa -f -    for cert-manager, as a CA issuer")]
struct InitArgs {
    /// Where ca.crt and ca.key go; neither may be there yet
    dir: PathBuf,
    /// How long it is valid
    #[arg(long, default_value_t = CA_DAYS, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Print it as the Secret kassa-ca, too
    #[arg(long)]
    kubernetes: bool,
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs leaf certs --replace
  kassa certs leaf certs --replace --kubernetes | kubectl apply -n kassa -f -")]
struct LeafArgs {
    /// Where the CA is: ca.crt and ca.key
    dir: PathBuf,
    /// Where tls.crt and tls.key go, and ca.crt if there is none [default: beside the CA]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// How long it is valid
    #[arg(long, default_value_t = LEAF_DAYS, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Replace the certificate that is there
    #[arg(long)]
    replace: bool,
    /// Print it as the Secret kassa-tls, too, with ca.crt
    #[arg(long)]
    kubernetes: bool,
}

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa certs ensure certs          the second time it finds all in order and does nothing")]
struct EnsureArgs {
    /// Where the CA and the certificate are, or go
    dir: PathBuf,
    /// Print the certificate as the Secret kassa-tls, too, with ca.crt
    #[arg(long)]
    kubernetes: bool,
}

/// # Errors
/// If a file is there already, or cannot be read or written.
pub fn run(args: &CertsArgs) -> anyhow::Result<Exit> {
    match &args.command {
        CertsCommand::Init(InitArgs { dir, days, kubernetes }) => {
            certificates::authority(dir, *days)?;
            say(&format!("a new CA is in {}; keep ca.key safe. Next: `kassa certs leaf`", dir.display()));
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

/// Makes what is missing in `dir`, or ends soon.
///
/// # Errors
/// If a file cannot be read or written.
pub fn ensure(dir: &Path) -> anyhow::Result<()> {
    if !dir.join("ca.crt").exists() && !dir.join("ca.key").exists() {
        certificates::authority(dir, CA_DAYS)?;
        say(&format!("a new CA is in {}", dir.display()));
    }
    if certificates::days_left(dir)?.is_none_or(|days| days < u64::from(RENEW_DAYS)) {
        certificates::leaf(dir, dir, LEAF_DAYS, true)?;
        say(&format!("a new certificate for pods is in {}", dir.display()));
    }
    Ok(())
}

fn print_leaf(dir: &Path) -> anyhow::Result<()> {
    print_secret("kassa-tls", &["ca.crt", "tls.crt", "tls.key"].map(|name| (name, dir.join(name))))
}

/// Files as a Secret of the type that cert-manager makes, too.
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
