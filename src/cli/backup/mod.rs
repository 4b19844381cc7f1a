//! `kassa backup`, and the other commands that work with a backup: [`restore`] and [`trim`].

pub mod restore;
pub mod trim;

use clap::Args;
use kassa_books::backup::retention::{Keep, Policy};
use kassa_client::operate::Cluster;
use kassa_maintenance::backup;
use kassa_maintenance::target::Location;
use kassa_terminal::fail::Exit;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa backup /mnt/backups/shop           backs up ./kassa-data; a later run copies the new entries and the carts
  kassa backup s3://shop/kassa --follow    stays at most 10 s behind, until it is stopped
  kassa backup s3://shop/kassa --keep 90d  also drops what no restore of the last 90 days needs

The cluster keeps selling. `kassa restore` makes a new cluster as of any time between the first run and the last.
For S3, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
With tokens, KASSA_TOKEN needs the right `operate`.
On TERM or INT, --follow copies the new entries and then the carts, within 20 s.
--keep drops files too early if the clocks of both this machine and the cluster are ahead. On one machine, they are one clock.
Exit codes: 0 the backup is up to date; 1 files were found damaged and a new range of times has begun, or the last run of --follow has failed;
3 the backup could not be made, or --keep has not finished.")]
pub struct BackupArgs {
    /// A directory, or s3://BUCKET/PREFIX. Each cluster needs a place of its own
    #[arg(value_name = "URL")]
    target: String,
    /// Keep running: copy new ledger entries every five seconds, the carts once a day, and all records when much has changed
    #[arg(long)]
    follow: bool,
    /// Copy all records again. That makes later restores faster
    #[arg(long)]
    full: bool,
    /// Keep the last PERIOD restorable, such as 90d, 12h, 6mo or 10y, and drop the files that only older restores need
    #[arg(long, value_name = "PERIOD", value_parser = parse_period_ms, allow_hyphen_values = true)]
    keep: Option<u64>,
    /// Let --keep also drop entries that the cluster has trimmed. The backup may have their only copy
    #[arg(long, requires = "keep")]
    drop_trimmed: bool,
    /// Let --keep also drop times that the cluster did not continue, as after a return to older disks. They may have the only copy of lost orders
    #[arg(long, requires = "keep", conflicts_with = "follow")]
    drop_abandoned: bool,
    /// Say what --keep would drop, and change nothing. Another backup may run meanwhile
    #[arg(long, requires = "keep", conflicts_with_all = ["follow", "full"])]
    dry_run: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the cluster or the target fails, or the manifest there is damaged or belongs to another cluster.
pub fn run(args: &BackupArgs) -> anyhow::Result<Exit> {
    let place = Location::parse(&args.target)?;
    let keep = args.keep.map(|period_ms| Keep { period_ms, drops_trimmed: args.drop_trimmed });
    match keep.map(|keep| Policy { keep, drops_abandoned: args.drop_abandoned }) {
        Some(policy) if args.dry_run => backup::keep::dry_run(&args.cluster, place, policy),
        policy => backup::run(&args.cluster, place, args.follow, args.full, policy),
    }
}

/// Parses a period such as `90d`. A month counts as 31 days and a year as 366, so that the period is never shorter than
/// the user means.
fn parse_period_ms(text: &str) -> Result<u64, &'static str> {
    const NO_PERIOD: &str = "give a whole number and one of the units s, min, h, d, w, mo and y, such as 90d";
    const DAY_S: u64 = 24 * 60 * 60;
    let (count, unit) = text.split_at(text.find(|it: char| !it.is_ascii_digit()).ok_or(NO_PERIOD)?);
    let unit_s = match &*unit.trim().to_ascii_lowercase() {
        _ if count.is_empty() => return Err(NO_PERIOD),
        "s" | "second" | "seconds" => 1,
        "min" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => 60 * 60,
        "d" | "day" | "days" => DAY_S,
        "w" | "week" | "weeks" => 7 * DAY_S,
        "mo" | "month" | "months" => 31 * DAY_S,
        "y" | "year" | "years" => 366 * DAY_S,
        "m" => return Err("m may be months or minutes: write mo or min"),
        _ => return Err(NO_PERIOD),
    };
    match count.parse().ok().and_then(|count: u64| count.checked_mul(1_000 * unit_s)) {
        Some(0) => Err("the period must be longer than zero; leave out --keep to keep everything"),
        Some(period_ms) => Ok(period_ms),
        None => Err("the period is too long; leave out --keep to keep everything"),
    }
}

#[cfg(test)]
mod tests {
    use super::parse_period_ms;

    #[test]
    fn a_period_is_a_positive_number_with_a_clear_unit() {
        for (text, hours) in [("90d", 2_160), ("90 days", 2_160), ("120min", 2), ("1mo", 744), ("1Y", 8_784)]
        {
            assert_eq!(parse_period_ms(text), Ok(hours * 3_600_000), "{text}");
        }
        for text in ["", "90", "d", "0d", "-1d", "1.5d", "3m", "3M", "90d ago", "1d12h", "99999999999y"] {
            assert!(parse_period_ms(text).is_err(), "{text}");
        }
    }
}
