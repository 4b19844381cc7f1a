//! `kassa export`: the books at a cut, on standard output.

use clap::Args;
use kassa_client::operate::Cluster;
use kassa_contract::fail::Exit;
use kassa_maintenance::export::{self, Format, Table};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa export customers > customers.csv
  kassa export entries --format jsonl > ledger.jsonl

All rows are of one moment, while the cluster sells. Items and customers that only a batch has made are left out, and so are
checkouts from before the ledger. The command says if a trim has taken rows away.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct ExportArgs {
    what: Table,
    #[arg(long, default_value = "csv")]
    format: Format,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the cluster cannot be read to the end, or the output cannot be written.
pub fn run(args: &ExportArgs) -> anyhow::Result<Exit> {
    export::run(&args.cluster, args.what, args.format)
}
