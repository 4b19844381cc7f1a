//! `kassa export`: writes one table of the shop to standard output, with all rows as of the same moment.

use super::source::SourceArgs;
use crate::cli::period::PeriodArgs;
use clap::Args;
use kassa_maintenance::export::{self, Format, Table};
use kassa_terminal::fail::Exit;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa export customers > customers.csv
  kassa export entries --format jsonl > ledger.jsonl
  kassa export orders --from 2026-03-01 --to 2026-04-01    the orders of March
  kassa export balances --to 2026-04-01                    the balances in named currencies at the end of March
  kassa export taxes --from \"2027-01-01 Europe/Berlin\" --to \"2027-02-01 Europe/Berlin\"
  kassa export entries s3://shop/kassa                     from a backup, with the trimmed entries

All rows show the same moment, even while the cluster sells. Items and customers that only `batch_init` has touched are left out, and so are
checkouts from before the ledger. The command says if a trim has taken rows away, and with --from it then exits with 1.
A period selects orders by their creation, and shows them as they are now. Entries, shipments and taxes go by their own times.
Large exports are sorted in TMPDIR, and a backup is restored there.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct ExportArgs {
    what: Table,
    #[arg(long, default_value = "csv")]
    format: Format,
    #[command(flatten)]
    period: PeriodArgs,
    #[command(flatten)]
    pub source: SourceArgs,
}

/// # Errors
/// If the cluster or the backup cannot be read to the end, or the output cannot be written.
pub fn run(args: &ExportArgs) -> anyhow::Result<Exit> {
    export::run(args.source.read()?, args.what, args.format, args.period.read()?)
}
