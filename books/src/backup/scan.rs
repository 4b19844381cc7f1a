//! Copies all records while they change. The entries from the noted positions on say what has changed meanwhile.

use super::files::NewFiles;
use super::format::{Copied, Part, Records, Scan};
use super::{Result, Sizes, Target, ledgers};
use crate::cut::wait_until_finished;
use crate::{Cluster, all_shards, heads, shards_of, unexpected};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::payment::Payments;
use kassa_shop::restore::Restorable;
use kassa_shop::stock::Stock;

/// A busy leader takes tens of milliseconds for each page, so several shards are scanned at a time.
const SHARDS_AT_ONCE: usize = 6;

/// A scan that is in no manifest yet.
#[derive(Clone)]
pub struct Scanned {
    pub scan: Scan,
    /// The ledgers before the scan. It is of use only while the cluster continues them.
    pub before: Vec<Copied>,
}

/// `progress` is told how many shards of how many are done.
pub async fn scan(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    sizes: Sizes,
    mut progress: impl FnMut(u64, u64),
) -> Result<Scanned> {
    // This begins the ledgers that have not begun.
    let before = ledgers::ends(cluster, &cluster.cut().await?).await?;
    // Stock is noted first. This forbids: a decision comes after payment's position, its sale before stock's, and a restore sells
    // the units again.
    let [stock, payment] =
        [Module::Stock, Module::Payment].map(|it| shards_of(cluster, it).collect::<Vec<_>>());
    let mut of_stock = heads(cluster, &stock, &LedgerOp::Head).await?;
    let of_payment = heads(cluster, &payment, &LedgerOp::Head).await?;
    if breaks::is("scan-notes-payment-first") {
        of_stock = heads(cluster, &stock, &LedgerOp::Head).await?;
    }

    let shards: Vec<Shard> =
        all_shards(cluster).into_iter().chain(shards_of(cluster, Module::Order)).collect();
    let mut scans = stream::iter(&shards)
        .map(|&shard| scan_shard(cluster, files, shard, sizes))
        .buffer_unordered(SHARDS_AT_ONCE);
    let (mut index, mut done) = (Vec::new(), 0);
    while let Some(parts) = scans.next().await {
        index.extend(parts?);
        done += 1;
        progress(done, shards.len() as u64);
    }

    // A restore completes only the decisions after the noted positions. This forbids: an older one reaches stock after the cut.
    if !breaks::is("scan-unsettled") {
        let unfinished: Vec<_> = of_payment.iter().map(|(_, unfinished)| *unfinished).collect();
        wait_until_finished(cluster, &unfinished).await?;
    }
    let from = cluster.cut().await?.time;
    let noted = of_stock.iter().chain(&of_payment).map(|(head, _)| head.end).collect();
    let index = files.write("scans", &index).await?;
    Ok(Scanned { scan: Scan { from, noted, index }, before })
}

async fn scan_shard(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    shard: Shard,
    sizes: Sizes,
) -> Result<Vec<Part>> {
    let (folder, limit) = (format!("scans/{}-{}", shard.module, shard.no.0), sizes.page);
    // The leader of a payment shard owns the carts of the same number.
    let (asked, tables) = match shard.module {
        Module::Stock => (shard, Stock::SCANNED.iter().copied().map(Some).collect()),
        Module::Payment => (shard, Payments::SCANNED.iter().copied().map(Some).collect()),
        Module::Order | Module::Cluster => (Shard { module: Module::Payment, ..shard }, vec![None]),
    };
    let (mut parts, mut records, mut bytes) = (Vec::new(), Records::new(), 0);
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
                parts.push(Part { shard, last: None, file: files.write(&folder, &records).await? });
                (records, bytes) = (Records::new(), 0);
            }
        }
    }
    if !records.is_empty() {
        parts.push(Part { shard, last: None, file: files.write(&folder, &records).await? });
    }
    Ok(parts)
}
