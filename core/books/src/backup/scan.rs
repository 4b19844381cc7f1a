//! Copies all records while the cluster keeps changing them. The scan first notes the end of each ledger. A restore replays the
//! entries from those positions on, which repairs whatever changed during the scan.
//!
//! Edits of carts are in no ledger, so the carts can also be scanned alone, and more often.

use super::files::NewFiles;
use super::format::{Copied, File, Node, Part, Records, Scan};
use super::index::Tree;
use super::{Result, Scope, Sizes, Target, ledgers};
use crate::cut::wait_until_finished;
use crate::{Cluster, all_shards, heads, shards_of, unexpected};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::payment::Payments;
use kassa_shop::restore::Restorable;
use kassa_shop::stock::Stock;

/// A busy leader takes tens of milliseconds for each page, so several shards are scanned at a time.
const SHARDS_AT_ONCE: usize = 6;

/// A finished scan whose files are written, but not yet listed in the backup's manifest.
#[derive(Clone)]
pub struct Scanned {
    pub scope: Scope,
    pub scan: Scan,
    /// The ledgers' ends before the scan. The scan is usable only if the cluster's ledgers still continue from there.
    pub before: Vec<Copied>,
}

/// Scans the shards in `scope`. `progress` gets the shards done and their total.
pub async fn scan(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    scope: Scope,
    sizes: Sizes,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Scanned> {
    // Remember how each ledger ends, so that the writer can later check that none was rolled back during the scan. Taking
    // the cut also starts any ledger that has not begun yet.
    let before = ledgers::ends(cluster, &cluster.cut().await?).await?;
    let carts: Vec<Shard> = shards_of(cluster, Module::Order).collect();
    if scope == Scope::Carts {
        let index = scan_shards(cluster, files, &carts, sizes, progress).await?;
        let from = cluster.cut().await?.time;
        return Ok(Scanned { scope, scan: Scan { from, noted: Vec::new(), index }, before });
    }

    // Note where each ledger ends, since a restore looks for unfinished purchases from there on. Ask stock before payment.
    // In the other order, a purchase between the two questions would show its charge to the restore but not its sale, and
    // the restore would sell the units again.
    let [stock, payment] =
        [Module::Stock, Module::Payment].map(|it| shards_of(cluster, it).collect::<Vec<_>>());
    let of_stock = heads(cluster, &stock, &LedgerOp::Head).await?;
    let of_payment = heads(cluster, &payment, &LedgerOp::Head).await?;

    let index = scan_shards(cluster, files, &[all_shards(cluster), carts].concat(), sizes, progress).await?;

    // Wait until stock has carried out the decisions that payment made before the scan began. A restore finishes only later
    // decisions, so the earlier ones must be complete by `from`, the first time that this scan can restore.
    let unfinished: Vec<_> = of_payment.iter().map(|(_, unfinished)| *unfinished).collect();
    wait_until_finished(cluster, &unfinished).await?;
    let from = cluster.cut().await?.time;
    let noted = of_stock.iter().chain(&of_payment).map(|(head, _)| head.end).collect();
    Ok(Scanned { scope, scan: Scan { from, noted, index }, before })
}

/// Copies the records of these shards, and returns the root index of their files.
async fn scan_shards(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    shards: &[Shard],
    sizes: Sizes,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<File> {
    let mut scans = stream::iter(shards)
        .map(|&shard| scan_shard(cluster, files, shard, sizes))
        .buffer_unordered(SHARDS_AT_ONCE);
    let (mut nodes, mut done) = (Vec::new(), 0);
    while let Some(of_shard) = scans.next().await {
        nodes.extend(of_shard?);
        done += 1;
        progress(done, shards.len() as u64);
    }
    files.write("scans", &nodes).await
}

async fn scan_shard(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    shard: Shard,
    sizes: Sizes,
) -> Result<Vec<Node>> {
    let (mut tree, limit) = (Tree::new("scans", shard, sizes), sizes.page);
    let mut write = async |records: Records| {
        let file = files.write(&tree.folder, &records).await?;
        tree.push(files, Node::of_data(Part { shard, last: None, file })).await
    };
    // Carts are requested from the payment shard with the same number, because that shard's leader serves them.
    let (asked, tables) = match shard.module {
        Module::Stock => (shard, Stock::SCANNED.iter().copied().map(Some).collect()),
        Module::Payment => (shard, Payments::SCANNED.iter().copied().map(Some).collect()),
        Module::Order | Module::Cluster => (Shard { module: Module::Payment, ..shard }, vec![None]),
    };
    let (mut records, mut bytes) = (Records::new(), 0);
    for table in tables {
        let mut next = Some(Bytes::new());
        while let Some(after) = next {
            let op = match table {
                Some(table) => LedgerOp::Records { table, after, limit },
                None => LedgerOp::Carts { after, limit },
            };
            let LedgerAnswer::Records { records: page, next: more } = cluster.ask(asked, op).await? else {
                return Err(unexpected(asked).into());
            };
            bytes += page.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            records.extend(page);
            next = more;
            if bytes >= sizes.part_bytes {
                write(records).await?;
                (records, bytes) = (Records::new(), 0);
            }
        }
    }
    if !records.is_empty() {
        write(records).await?;
    }
    Ok(tree.nodes)
}
