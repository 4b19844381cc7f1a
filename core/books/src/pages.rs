//! Accounts, their statements and their orders, one page at a time.

use super::cursor::{Anchor, Cursor};
use super::{Cluster, Error, Result, accounts, entries, unexpected};
use futures_util::future::try_join_all;
use kassa_contract::items::{LOCATIONS_MAX, is_location, sku_of};
use kassa_contract::ledger::{Account, AccountId, LedgerAnswer, LedgerOp};
use kassa_contract::orders::{Locator, Order, OrderName, Ref};
use kassa_contract::request::UserId;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::placement::shard_of;
use kassa_shop::ledger::Entry;
use xxhash_rust::xxh3::xxh3_64;

/// The most requests to shards for one page. A page that needs more is returned short.
pub(super) const CALLS_MAX: usize = 64;
/// A page ends once its orders have this many bytes of JSON, or once the entries that were read for it have this stored size.
pub(super) const BYTES_MAX: usize = 1 << 20;
/// A page of items ends once its items have this many locations in all, which take roughly [`BYTES_MAX`] bytes of JSON.
const PAGE_LOCATIONS_MAX: usize = 128 * LOCATIONS_MAX;

pub struct Page<T> {
    pub data: Vec<T>,
    /// The cursor for the next page, or `None` on the last page.
    pub cursor: Option<String>,
    /// Whether a statement ends here because its older entries are trimmed.
    pub truncated: bool,
}

fn home(cluster: &impl Cluster, module: Module, id: &AccountId) -> Shard {
    Shard { module, no: shard_of(sku_of(id).as_bytes(), cluster.shards()) }
}

fn room(limit: u16, taken: usize) -> u16 {
    limit.saturating_sub(u16::try_from(taken).unwrap_or(u16::MAX))
}

/// Looks up items or customers by id, and leaves out those that do not exist.
///
/// # Errors
/// If a shard does not answer.
pub async fn find(cluster: &impl Cluster, module: Module, ids: &[AccountId]) -> Result<Vec<Account>> {
    let ask = |id: &AccountId| accounts(cluster, home(cluster, module, id), LedgerOp::Account(id.clone()));
    Ok(try_join_all(ids.iter().map(ask)).await?.into_iter().flat_map(|it| it.accounts).collect())
}

/// Returns one page of the list of all stored items or customers, which goes shard by shard. An account that exists during
/// the whole listing appears on exactly one page. A location appears only within its item.
///
/// # Errors
/// If a shard does not answer, or the cursor is of another list.
pub async fn list(
    cluster: &impl Cluster,
    module: Module,
    cursor: Option<&str>,
    limit: u16,
) -> Result<Page<Account>> {
    let mut next = Some(match cursor.map(Cursor::decode).transpose()? {
        None => (Shard::new(module, 0), None),
        Some(Cursor::Accounts { shard, after })
            if shard.module == module && shard.no.0 < cluster.shards() =>
        {
            (shard, after)
        }
        Some(_) => return Err(Error::BadCursor),
    });
    let (mut data, mut locations, mut has_seen_location) = (Vec::new(), 0, false);
    for _ in 0..CALLS_MAX {
        let wanted = usize::from(room(limit, data.len()));
        let Some((shard, after)) = next.take_if(|_| wanted > 0 && locations < PAGE_LOCATIONS_MAX) else {
            break;
        };
        // A shard lists each location as an account of its own, but this list leaves those out. Once a location has
        // appeared, ask for extra accounts, so that enough items remain to fill the page.
        let limit = if has_seen_location { wanted * (1 + LOCATIONS_MAX) } else { wanted };
        let limit = limit.try_into().unwrap_or(u16::MAX);
        let mut page = accounts(cluster, shard, LedgerOp::Accounts { after, limit }).await?;
        has_seen_location |= page.accounts.iter().any(|account| is_location(&account.id));
        page.accounts.retain(|account| !is_location(&account.id));
        if page.accounts.len() > wanted {
            page.accounts.truncate(wanted);
            page.next = page.accounts.last().map(|account| account.id.clone());
        }
        locations += page.accounts.iter().map(|account| account.locations.len()).sum::<usize>();
        data.extend(page.accounts);
        next = match page.next {
            Some(after) => Some((shard, Some(after))),
            None => (shard.no.0 + 1 < cluster.shards()).then(|| (Shard::new(module, shard.no.0 + 1), None)),
        };
    }
    Ok(Page {
        data,
        cursor: next.map(|(shard, after)| Cursor::Accounts { shard, after }.encode()),
        truncated: false,
    })
}

/// An account's entries, newest first. Each entry links to the previous one, so a page costs the same however long the history
/// is. The page keeps only what `show` makes of each entry, which may have all lines of an order. `None` if there is no such
/// account.
///
/// # Errors
/// If the shard does not answer, or the cursor is of another account or another history.
pub async fn statement<T>(
    cluster: &impl Cluster,
    module: Module,
    id: &AccountId,
    cursor: Option<&str>,
    limit: u16,
    show: impl Fn(Entry) -> Option<T>,
) -> Result<Option<Page<T>>> {
    let (shard, hash) = (home(cluster, module, id), xxh3_64(format!("{module}/{id}").as_bytes()));
    let mut anchor = None;
    let (epoch, mut next, mut has_older) = match cursor.map(Cursor::decode_with_anchors).transpose()? {
        None => {
            let found = accounts(cluster, shard, LedgerOp::Account(id.clone())).await?;
            let Some(account) = found.accounts.first() else { return Ok(None) };
            (found.epoch, account.chain.last, account.chain.version > 0)
        }
        Some((Cursor::Statement { account, epoch, next }, anchors)) if account == hash => {
            anchor = anchors[0];
            if let Some(anchor) = anchor {
                let mut page =
                    entries(cluster, shard, LedgerOp::Entries { from: anchor.at, limit: 1 }).await?;
                // Check that the last entry of the previous page (the anchor) is unchanged, which shows that the ledger was
                // not rolled back. If that entry is trimmed, no check is needed: the remaining entries are older, and so are
                // gone too.
                if anchor.at >= page.head.floor {
                    page.take_anchor(shard, anchor)?;
                }
            }
            (epoch, Some(next), true)
        }
        Some(_) => return Err(Error::BadCursor),
    };
    let (mut data, mut bytes) = (Vec::new(), 0);
    for _ in 0..CALLS_MAX {
        let limit = room(limit, data.len());
        let Some(from) = next.filter(|_| limit > 0 && bytes < BYTES_MAX) else { break };
        let page = entries(cluster, shard, LedgerOp::History { from, limit }).await?;
        let is_own = |(_, entry): &(_, Entry)| entry.posting().is_some_and(|posting| posting.account == *id);
        if page.head.epoch != epoch {
            return Err(Error::CursorExpired);
        } else if from >= page.head.end || !page.entries.iter().all(is_own) {
            return Err(Error::BadCursor);
        }
        has_older &= page.entries.iter().all(|(_, entry)| entry.posting().is_some_and(|it| it.version > 1));
        anchor = page.entries.last().map(|(at, entry)| Anchor::new(*at, entry, 1)).or(anchor);
        data.extend(page.entries.into_iter().filter_map(|(_, entry)| show(entry)));
        (next, bytes) = (page.next, bytes + page.bytes);
    }
    Ok(Some(Page {
        data,
        cursor: next.map(|next| Cursor::Statement { account: hash, epoch, next }.encode_with(&[anchor])),
        truncated: has_older && next.is_none(),
    }))
}

/// Fetches an order that is known to exist.
///
/// # Errors
/// If its shard does not answer.
pub async fn order(cluster: &impl Cluster, name: &OrderName) -> Result<Order> {
    let shard = home(cluster, Module::Payment, &name.customer.0);
    let op = LedgerOp::OrdersOf { customer: name.customer.0.clone(), from: Some(Ref::of(name)), limit: 1 };
    let LedgerAnswer::Orders { mut orders, .. } = cluster.ask(shard, op).await? else {
        return Err(unexpected(shard));
    };
    orders.pop().ok_or_else(|| unexpected(shard))
}

/// A customer's orders, newest first. `None` if there is no such customer.
///
/// # Errors
/// If the shard does not answer, or the cursor is of another list or another history.
pub async fn orders(
    cluster: &impl Cluster,
    customer: &AccountId,
    cursor: Option<&str>,
    limit: u16,
) -> Result<Option<Page<Order>>> {
    let mut from = match cursor.map(Cursor::decode).transpose()? {
        None => None,
        Some(Cursor::Orders(next)) if Locator::Ref(next).may_be_of(&UserId(customer.clone())) => Some(next),
        Some(_) => return Err(Error::BadCursor),
    };
    let (shard, mut data, mut bytes) = (home(cluster, Module::Payment, customer), Vec::new(), 0);
    for _ in 0..CALLS_MAX {
        let op = LedgerOp::OrdersOf { customer: customer.clone(), from, limit: room(limit, data.len()) };
        let (orders, next) = match cluster.ask(shard, op).await? {
            LedgerAnswer::Orders { orders, next } => (orders, next),
            LedgerAnswer::Accounts { .. } => return Ok(None),
            LedgerAnswer::Head { .. }
            | LedgerAnswer::Entries { .. }
            | LedgerAnswer::Records { .. }
            | LedgerAnswer::Index { .. }
            | LedgerAnswer::Sales { .. }
            | LedgerAnswer::Days { .. } => {
                return Err(unexpected(shard));
            }
        };
        // Orders are never deleted. If the cursor's order is missing, the cluster has gone back to an earlier state, as
        // after a restore.
        if from.is_some() && orders.is_empty() {
            return Err(Error::CursorExpired);
        }
        let mut orders = orders.into_iter();
        while bytes < BYTES_MAX
            && let Some(order) = orders.next()
        {
            bytes += order.bytes();
            data.push(order);
        }
        from = orders.next().map(|left| Ref::of(&left.name)).or(next);
        if from.is_none() || room(limit, data.len()) == 0 || bytes >= BYTES_MAX {
            break;
        }
    }
    Ok(Some(Page { data, cursor: from.map(|next| Cursor::Orders(next).encode()), truncated: false }))
}
