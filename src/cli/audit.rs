//! `kassa audit`: checks that the books of a cluster or a backup balance. [`kassa_books::audit`] lists the checks.

use super::books::verdict;
use super::period::PeriodArgs;
use super::time;
use clap::Args;
use kassa_client::operate::Cluster;
use kassa_maintenance::live::LiveBooks;
use kassa_maintenance::target::Location;
use kassa_terminal::fail::Exit;
use kassa_terminal::print;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa audit                      checks the cluster in ./kassa-data
  kassa audit --from yesterday     checks only the entries since then, and says what it takes as given
  kassa audit s3://shop/kassa      checks a backup, and says which times it can restore
  kassa audit s3://shop/kassa --from \"10min ago\"
                                   also fails if the backup has stopped

Every balance must be the sum of its entries, and every checkout must have taken its money and its units exactly once.
The cluster sells meanwhile. A large shop is sorted in TMPDIR. With tokens, KASSA_TOKEN needs the right `operate`.
A backup's files are compared with their checksums. Then the backup is restored into TMPDIR, which needs room for one copy.
Exit codes: 0 the books balance; 1 they do not, or a file is damaged; 3 the audit could not be finished, or the backup ends before --from.")]
pub struct AuditArgs {
    /// A backup, in place of a cluster: a directory, or s3://BUCKET/PREFIX
    #[arg(value_name = "BACKUP", conflicts_with_all = ["url", "data"])]
    backup: Option<String>,
    /// Check the backup as of this time [default: the latest time in the backup]
    #[arg(long, value_name = "TIME", requires = "backup")]
    at: Option<String>,
    #[command(flatten)]
    period: PeriodArgs,
    /// Print the verdict as one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the cluster or the backup cannot be read to the end.
pub fn run(args: &AuditArgs) -> anyhow::Result<Exit> {
    let at = || args.at.as_deref().map(|text| time::read("--at", text)).transpose();
    let period = args.period.read()?;
    let verdict = match &args.backup {
        Some(url) => kassa_maintenance::backup::audit::run(Location::parse(url)?, at()?, period)?,
        None => LiveBooks::connect(&args.cluster)?.audit(period)?,
    };
    if args.json {
        print::line(&verdict::as_json(&verdict));
    } else {
        print::prose(&verdict::as_text(&verdict));
    }
    Ok(if verdict.is_clean() { Exit::Done } else { Exit::Wrong })
}
