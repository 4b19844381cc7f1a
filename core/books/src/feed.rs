//! The feed: the entries of all shards, as events.
//!
//! A cursor holds each shard's next position, and advances only past what the page returns. All replicas agree on positions, so a
//! failover, a restart or a move causes no gap and no duplicate. Events are in order for each account, and not between accounts.
//!
//! After a restore, the same position may hold another entry. To detect that, a cursor also has each ledger's epoch (a
//! number that changes at a restore or recovery), and an anchor: the position and a hash of the last entry that was read.
//!
//! An order's entry has all its lines, and can be hundreds of times as large as its event. So each answer of a shard is turned
//! into events as it arrives, and a page keeps no entries.

use super::cursor::{Anchor, Cursor};
use super::pages::BYTES_MAX;
use super::{Cluster, Entries, Error, Result, all_shards, entries, heads, seek};
use futures_util::{StreamExt, TryStreamExt, stream};
use kassa_contract::ledger::{Head, LedgerOp, LedgerTime, Position};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Body, Entry};

/// The most shards that one cursor covers, because a cursor has to fit into a URI.
pub const SHARDS_MAX: usize = 512;
/// The most rounds of requests for one page. Each round divides the page's remaining room among the shards that have more
/// entries.
const PASSES_MAX: usize = 4;
/// The most shards that one page asks at a time, which bounds the answers under way. A cluster of the default size is asked in
/// one go.
const SHARDS_AT_ONCE: usize = 48;
/// If the feed is filtered, the shards are together asked for at least this many entries at a time,
/// since the filter may keep few of them.
const SCANNED_MIN: usize = 512;

/// What a page shows of the entries.
pub struct View<'a, T> {
    /// Makes the event of an entry in the ledger with this head, or gives `None` if the reader does not want the entry.
    pub event: &'a (dyn Fn(Shard, &Head, Entry) -> Option<T> + Sync),
    /// Whether `event` may leave out most entries.
    pub is_filtered: bool,
}

/// Where a page of the feed begins.
#[derive(Clone, Debug)]
pub enum Start {
    Beginning,
    Now,
    Time(LedgerTime),
    Cursor(String),
}

/// A share of the feed, which consists of every `n`-th shard, from the `i`-th on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    pub i: u16,
    pub n: u16,
}

impl Part {
    pub const WHOLE: Self = Self { i: 0, n: 1 };

    #[must_use]
    pub fn shards(self, cluster: &impl Cluster) -> Vec<Shard> {
        all_shards(cluster).into_iter().skip(self.i.into()).step_by(self.n.max(1).into()).collect()
    }
}

pub struct Events<T> {
    pub data: Vec<T>,
    pub cursor: String,
    /// Whether some shard has more entries, or did not answer.
    pub has_more: bool,
    /// Whether a trim may have removed entries between the requested start and this page.
    pub truncated: bool,
}

/// What is kept of an entry until it is known whether the page has room for it.
struct Found<T> {
    time: LedgerTime,
    /// The index of the entry's [`ShardReader`].
    reader: usize,
    anchor: Anchor,
    event: Option<T>,
}

/// Reads one shard's ledger from a client's position on.
struct ShardReader {
    shard: Shard,
    /// The ledger's epoch, a number that changes at a restore or recovery and so invalidates the client's position. Zero
    /// until the reader has seen the ledger.
    epoch: u64,
    next: Position,
    /// The last entry before `next`. `None` if there is none, or if the reader does not know that entry yet.
    anchor: Option<Anchor>,
    /// How many shards the cursor covers.
    width: usize,
    has_more: bool,
    is_silent: bool,
    /// Whether the reader's position was below the shard's oldest entry, so that trimmed entries were skipped.
    begins_at_floor: bool,
    /// The ledger's state in the shard's last answer, such as where it ends and how far it is trimmed.
    head: Head,
}

impl ShardReader {
    /// Moves past up to `limit` entries. Returns what `view` makes of them, and their stored size. `reader` is this reader's
    /// index. A shard that does not answer is marked as silent.
    async fn advance<T>(
        &mut self,
        cluster: &impl Cluster,
        reader: usize,
        limit: u16,
        view: &View<'_, T>,
    ) -> Result<(Vec<Found<T>>, usize)> {
        let page = match self.read(cluster, limit).await {
            Err(Error::Unavailable(_)) => {
                self.is_silent = true;
                return Ok((Vec::new(), 0));
            }
            page => page?,
        };
        self.begins_at_floor |= self.next < page.head.floor;
        (self.epoch, self.next) = (page.head.epoch, page.next.unwrap_or(self.next));
        (self.has_more, self.head) = (self.next < page.head.end, page.head);
        let found = page.entries.into_iter().map(|(at, entry)| {
            let (time, anchor) = (entry.time, Anchor::new(at, &entry, self.width));
            let is_public = matches!(entry.body, Body::Posting(_) | Body::Batch(_) | Body::Fork(_));
            let event = is_public.then(|| (view.event)(self.shard, &self.head, entry)).flatten();
            Found { time, reader, anchor, event }
        });
        Ok((found.collect(), page.bytes))
    }

    /// Asks for the next `limit` entries, and makes sure that the ledger is the one that the reader has followed so far.
    async fn read(&mut self, cluster: &impl Cluster, limit: u16) -> Result<Entries> {
        if let Some(anchor) = self.anchor {
            // Start at the last entry that the client has read (the anchor). One request then both shows that this entry is
            // unchanged, and fetches the new entries.
            let mut page = self.ask(cluster, anchor.at, limit.saturating_add(1)).await?;
            if anchor.at < page.head.floor {
                self.anchor = None;
                return Ok(page);
            }
            page.take_anchor(self.shard, anchor)?;
            // The answer may have held only the entry that the client already has, because that entry is large, or a read
            // from disk has stopped at the end of a stored page. If the ledger has more, ask again below.
            if !page.entries.is_empty() || page.next >= Some(page.head.end) {
                return Ok(page);
            }
        } else if self.next > Position(0) {
            self.find_anchor(cluster).await?;
        }
        self.ask(cluster, self.next, limit).await
    }

    async fn ask(&self, cluster: &impl Cluster, from: Position, limit: u16) -> Result<Entries> {
        let page = entries(cluster, self.shard, LedgerOp::Entries { from, limit }).await?;
        let is_foreign = self.epoch != page.head.epoch && (self.epoch > 0 || self.next > Position(0));
        let is_trimmed = self.epoch > 0 && self.next < page.head.floor;
        if is_foreign || is_trimmed || self.next > page.head.end {
            return Err(Error::CursorExpired);
        }
        Ok(page)
    }

    /// Sets `anchor` to the entry before `next`, so that later reads can notice a rolled-back ledger. A reader lacks an
    /// anchor if it starts in the middle of a ledger, or has a cursor from release 0.2.0. It gets none if that entry is trimmed.
    async fn find_anchor(&mut self, cluster: &impl Cluster) -> Result<()> {
        let from = Position::of_page(Position(self.next.0 - 1).page());
        let limit = u16::try_from(self.next.0 - from.0).expect("a page has few slots");
        let page = self.ask(cluster, from, limit).await?;
        let last = page.entries.iter().rfind(|(at, _)| *at < self.next);
        self.anchor = last.map(|(at, entry)| Anchor::new(*at, entry, self.width));
        Ok(())
    }
}

/// Like [`page_in`], with each entry as it is.
///
/// # Errors
/// Those of [`page_in`].
pub async fn page(
    cluster: &impl Cluster,
    start: &Start,
    part: Option<Part>,
    limit: u16,
) -> Result<Events<(Shard, Entry)>> {
    let view = View { event: &|shard, _, entry| Some((shard, entry)), is_filtered: false };
    page_in(cluster, start, part, limit, &view).await
}

/// Returns up to `limit` events from the shards that `part` selects, or fewer if their entries reach `BYTES_MAX`. The returned
/// cursor also advances past the entries that `view` leaves out. A cursor remembers its shards, so `part` must then be the same
/// or `None`.
///
/// # Errors
/// If the cursor is invalid or has expired. With `Start::Now` or `Start::Time`, also if any shard does not answer.
pub async fn page_in<T>(
    cluster: &impl Cluster,
    start: &Start,
    part: Option<Part>,
    limit: u16,
    view: &View<'_, T>,
) -> Result<Events<T>> {
    let (part, mut places) = begin(cluster, start, part).await?;
    let (mut data, mut bytes) = (Vec::new(), 0);
    for _ in 0..PASSES_MAX {
        let room = usize::from(limit) - data.len();
        let mut open: Vec<&mut ShardReader> =
            places.iter_mut().filter(|it| it.has_more && !it.is_silent).collect();
        if room == 0 || bytes >= BYTES_MAX || open.is_empty() {
            break;
        }
        bytes += take(cluster, &mut open, room, view, &mut data).await?;
    }
    let mut before = 0;
    let shards = places
        .iter()
        .map(|it| (it.epoch.wrapping_sub(std::mem::replace(&mut before, it.epoch)).cast_signed(), it.next));
    let anchors: Vec<_> = places.iter().map(|place| place.anchor).collect();
    let cursor = Cursor::Feed { part: (part.i, part.n), shards: shards.collect() }.encode_with(&anchors);
    let trimmed = places.iter().map(|place| place.head.trimmed).max().unwrap_or_default();
    let truncated = match start {
        Start::Beginning => trimmed.0 > 0,
        Start::Time(time) => trimmed > *time,
        // Even a later page can skip trimmed entries: a shard that did not answer for the first page, or had no ledger then,
        // is only now read from its beginning.
        Start::Now | Start::Cursor(_) => places.iter().any(|place| place.begins_at_floor),
    };
    Ok(Events { data, cursor, has_more: places.iter().any(|place| place.has_more), truncated })
}

async fn begin(
    cluster: &impl Cluster,
    start: &Start,
    part: Option<Part>,
) -> Result<(Part, Vec<ShardReader>)> {
    let mut chosen = part.unwrap_or(Part::WHOLE);
    let shards = chosen.shards(cluster);
    let mut anchors = vec![None; shards.len()];
    let found: Vec<(u64, Position)> = match start {
        Start::Beginning => vec![Default::default(); shards.len()],
        Start::Now => {
            heads(cluster, &shards, &LedgerOp::Head).await?.iter().map(|(it, _)| (it.epoch, it.end)).collect()
        }
        Start::Time(time) => {
            let seeks: Vec<_> = shards.iter().map(|&shard| seek(cluster, shard, *time)).collect();
            let found: Vec<_> = stream::iter(seeks).buffered(SHARDS_AT_ONCE).try_collect().await?;
            found.into_iter().map(|(next, head)| (head.epoch, next)).collect()
        }
        Start::Cursor(text) => {
            let (Cursor::Feed { part: (i, n), shards }, of_cursor) = Cursor::decode_with_anchors(text)?
            else {
                return Err(Error::BadCursor);
            };
            anchors = of_cursor;
            chosen = Some(Part { i, n })
                .filter(|own| part.is_none_or(|part| part == *own))
                .ok_or(Error::BadCursor)?;
            let epochs = shards.into_iter().scan(0_u64, |epoch, (step, next)| {
                *epoch = epoch.wrapping_add_signed(step);
                Some((*epoch, next))
            });
            epochs.collect()
        }
    };
    let shards = chosen.shards(cluster);
    if shards.len() != found.len() {
        return Err(Error::CursorExpired);
    }
    let width = shards.len();
    let place = |((shard, (epoch, next)), anchor)| ShardReader {
        shard,
        epoch,
        next,
        anchor,
        width,
        has_more: true,
        is_silent: false,
        begins_at_floor: false,
        head: Head::default(),
    };
    Ok((chosen, shards.into_iter().zip(found).zip(anchors).map(place).collect()))
}

/// Appends up to `room` events to `data`, oldest first. Each shard is asked for an equal share, so that a busy shard cannot
/// crowd out the others. Returns the stored size of the entries that were read.
async fn take<T>(
    cluster: &impl Cluster,
    places: &mut [&mut ShardReader],
    room: usize,
    view: &View<'_, T>,
    data: &mut Vec<T>,
) -> Result<usize> {
    let scanned = if view.is_filtered { room.max(SCANNED_MIN) } else { room };
    let limit = u16::try_from(scanned.div_ceil(places.len())).unwrap_or(u16::MAX);
    let asked: Vec<_> =
        places.iter_mut().enumerate().map(|(n, it)| it.advance(cluster, n, limit, view)).collect();
    let answers: Vec<_> = stream::iter(asked).buffer_unordered(SHARDS_AT_ONCE).try_collect().await?;
    let bytes = answers.iter().map(|(_, bytes)| bytes).sum();
    let mut found: Vec<_> = answers.into_iter().flat_map(|(found, _)| found).collect();
    found.sort_by_key(|it| (it.time, it.reader, it.anchor.at));
    let first_left = (0..found.len()).filter(|n| found[*n].event.is_some()).nth(room);
    let left = found.split_off(first_left.unwrap_or(found.len()));
    for Found { reader: n, anchor, .. } in left {
        (places[n].next, places[n].has_more) = (places[n].next.min(anchor.at), true);
    }
    for Found { reader: n, anchor, event, .. } in found {
        places[n].anchor = Some(anchor);
        data.extend(event);
    }
    Ok(bytes)
}
