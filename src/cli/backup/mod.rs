//! `kassa backup`, and the other commands that work with a backup: [`restore`] and [`trim`].

pub mod restore;
pub mod trim;

use clap::Args;
use kassa_client::operate::Cluster;
use kassa_contract::fail::Exit;
use kassa_maintenance::target::Location;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa backup /mnt/backups/shop           the cluster in ./kassa-data; a later run copies only what is new
  kassa backup s3://shop/kassa --follow    stays at most 10 s behind, until it is stopped

The cluster sells meanwhile. `kassa restore` makes a new cluster as of any time between the first run and the last.
S3 takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
With tokens, KASSA_TOKEN needs the right `operate`.
On TERM or INT, --follow makes a last run, within 20 s.
Exit codes: 0 all is copied; 1 files were found damaged and a new range of times has begun, or the last run of --follow has failed;
3 the backup could not be made.")]
pub struct BackupArgs {
    /// A directory, or s3://BUCKET/PREFIX. Each cluster needs a place of its own
    #[arg(value_name = "URL")]
    target: String,
    /// Go on: copy what is new every five seconds, and scan all records once a day
    #[arg(long)]
    follow: bool,
    /// Scan all records again. That makes later restores faster, and their unpaid carts newer
    #[arg(long)]
    full: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the cluster or the target fails, or the manifest there is damaged or of another cluster.
pub fn run(args: &BackupArgs) -> anyhow::Result<Exit> {
    kassa_maintenance::backup::run(&args.cluster, Location::parse(&args.target)?, args.follow, args.full)
}
