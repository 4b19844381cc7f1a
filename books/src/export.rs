//! Exports accounts, orders and entries as of a cut. A sale counts if payment decided its checkout within the cut, even if
//! stock's entry came later.

use super::cut::Settled;
use super::orders::Replay;
use super::shapes::{self, ItemOrCustomer, Order, OrderLine};
use super::{Cluster, Error, Result, head, read, scan, scan_orders, shards_of};
use kassa_contract::ledger::{Account, AccountId, Balance, Chain, LedgerOp};
use kassa_contract::request::{OrderId, batch_index};
use kassa_protocols::ids::{Incarnation, Module, Shard};
use kassa_shop::batch::{BatchRecord, Load, newest_covering};
use kassa_shop::ledger::{Body, CartEvent, Change, Entry, Opening};
use std::collections::{BTreeMap, HashMap};

/// The accounts of one shard, in the order of their ids.
///
/// # Errors
/// If the shard does not answer, its ledger is damaged, or a batch has replaced its accounts since the cut.
pub async fn accounts(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
) -> Result<Vec<ItemOrCustomer>> {
    // An account without entries keeps the values of its record. `None` marks an account that did not exist at the cut.
    let mut state: BTreeMap<AccountId, Option<(u64, Balance)>> = BTreeMap::new();
    scan(cluster, shard, |Account { id, chain, balance, .. }| {
        let has_no_entry = chain.version == 0 || settled.is_trimmed(shard, chain.last);
        state.insert(id, has_no_entry.then_some((chain.version, balance)));
    })
    .await?;
    let (end, mut batches) = (head(cluster, shard, LedgerOp::Head).await?.0.end, Vec::new());
    let mut is_overwritten = false;
    let replay = |at, entry: Entry| {
        let is_in_cut = entry.time <= settled.cut.time;
        let completes = at < settled.ends[&shard] && settled.completes(&entry);
        match entry.body {
            Body::Batch(batch) if !matches!(batch.load, Load::Orders { .. }) => {
                is_overwritten |= !is_in_cut;
                batches.push(batch);
            }
            Body::Posting(it) if is_in_cut => _ = state.insert(it.account, Some((it.version, it.balance))),
            Body::Posting(it) => {
                let (account, delta, held_delta) =
                    (state.entry(it.account).or_default(), it.change.delta(), it.change.held_delta());
                let is_first = account.is_none() && it.version > 1 && settled.is_trimmed(shard, it.previous);
                if is_first
                    || account.is_none()
                        && matches!(it.change, Change::Opened { reason: Opening::Upgrade, .. })
                {
                    // No entry up to the cut was found for this account, so work out its state at the cut by undoing this
                    // later entry. A change of price cannot be undone, because the entry lacks the old price. The export
                    // then fails.
                    is_overwritten |= it.change == Change::Repriced;
                    let is_opening = matches!(it.change, Change::Opened { .. });
                    let before =
                        if is_opening { it.balance } else { it.balance.changed_by(-delta, -held_delta) };
                    *account = Some((it.version - 1, before));
                }
                if let Some((_, balance)) = account
                    .as_mut()
                    .filter(|(_, own)| completes && own.incarnation() == it.balance.incarnation())
                {
                    *balance = balance.changed_by(delta, held_delta);
                }
            }
            Body::Batch(_) | Body::Cart(..) | Body::VoidedSale(..) | Body::Fork(_) => {}
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..end, replay).await?;
    if is_overwritten {
        return Err(Error::Unavailable(
            "a batch was loaded meanwhile or a price was changed, and the earlier state is gone: repeat the export".to_owned(),
        ));
    }
    let account = |(id, found): (AccountId, Option<(u64, Balance)>)| {
        let (version, own) = found?;
        let batch = batch_index(&id).and_then(|index| newest_covering(&batches, index));
        let balance = batch
            .filter(|batch| batch.incarnation > own.incarnation() && !own.is_kept())
            .and_then(balance_of)
            .unwrap_or(own);
        Some(
            Account {
                id,
                chain: Chain { version, last: None },
                balance,
                reserved: 0,
                committed: 0,
                listing: Default::default(),
                locations: Vec::new(),
                balances: Default::default(),
            }
            .into(),
        )
    };
    Ok(state.into_iter().filter_map(account).collect())
}

const fn balance_of(&BatchRecord { incarnation, ref load, .. }: &BatchRecord) -> Option<Balance> {
    match *load {
        Load::Items { stock, price, .. } => {
            Some(Balance::Item { incarnation, price, on_hand: stock, held: 0, kept: false })
        }
        Load::Users { credit, .. } => Some(Balance::Wallet { incarnation, credit, kept: false }),
        Load::Orders { .. } => None,
    }
}

/// Returns one payment shard's orders, and the cart checkouts that are still in its ledger, oldest first. A cart that was
/// cancelled and checked out again appears twice.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn orders(cluster: &impl Cluster, settled: &Settled, shard: Shard) -> Result<Vec<Order>> {
    let mut orders: Vec<Order> = Vec::new();
    let mut newest: HashMap<(AccountId, OrderId, Incarnation), usize> = HashMap::new();
    let mut replay = Replay::default();
    let mut end = settled.ends[&shard];
    if settled.horizon.0 > 0 {
        scan_orders(cluster, shard, |it| {
            if it.created_at < settled.horizon {
                replay.add_older(&it);
            }
        })
        .await?;
        end = head(cluster, shard, LedgerOp::Head).await?.0.end;
    }
    let each = |_, entry: Entry| {
        if entry.time > settled.cut.time {
            entry.posting().into_iter().for_each(|posting| replay.undo(posting));
            return true;
        }
        // An export ignores inconsistent orders. The audit reports them.
        entry.posting().and_then(|posting| replay.apply(posting));
        let Some((posting, Change::Cart(event, amount, cart))) = entry.posting().map(|it| (it, &it.change))
        else {
            return true;
        };
        let key = (posting.account.clone(), cart.id.clone(), cart.incarnation);
        if let Some(receipt) = posting.change.decision() {
            newest.insert(key, orders.len());
            let lines = receipt.lines.iter().map(|it| OrderLine {
                sku: it.item.to_string(),
                quantity: it.units,
                unit_price: it.price.to_string(),
                stock: true,
                total: shapes::Decimal(it.price.checked_mul(it.units).unwrap_or_default()),
                ..OrderLine::default()
            });
            orders.push(Order {
                r#ref: None,
                customer: posting.account.to_string(),
                id: cart.id.to_string(),
                state: "paid",
                version: 1,
                payment: Some("wallet"),
                reference: None,
                lines: lines.collect(),
                discount: "0".to_owned(),
                total: amount.to_string(),
                refunded: "0".to_owned(),
                refunds: Vec::new(),
                created_at: shapes::time(entry.time),
                paid_at: Some(shapes::time(entry.time)),
                wallet_amount: shapes::Decimal(*amount),
                ..Order::default()
            });
        } else if let Some(at) = newest.get(&key).filter(|_| *event == CartEvent::Refunded) {
            (orders[*at].version, orders[*at].refunded) = (2, amount.to_string());
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..end, each).await?;
    orders.extend(replay.into_orders().map(Order::from));
    orders.sort_by(|a, b| a.created_at.cmp(&b.created_at));
    Ok(orders)
}

/// Calls `each` with the entries of one shard that are in the cut, and with the later stock entries that carry out the cut's
/// decisions.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_entry(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    mut each: impl FnMut(Entry),
) -> Result<()> {
    let give = |_, entry: Entry| {
        if entry.time <= settled.cut.time || settled.completes(&entry) {
            each(entry);
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..settled.ends[&shard], give).await.map(drop)
}

/// All shards of these modules.
#[must_use]
pub fn shards(cluster: &impl Cluster, modules: &[Module]) -> Vec<Shard> {
    modules.iter().flat_map(|module| shards_of(cluster, *module)).collect()
}
