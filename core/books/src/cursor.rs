//! Cursors: where the next page of a list begins. Clients get a cursor as opaque text.

use super::{Error, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use kassa_contract::ledger::{AccountId, Position};
use kassa_contract::orders::Ref;
use kassa_contract::search::{OrderFilter, OrderSearch, SortKey};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::Entry;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// The place where a list continues. Clients keep cursors across releases, so variants are only appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cursor {
    Accounts {
        shard: Shard,
        after: Option<AccountId>,
    },
    /// A place in one account's list of entries. `account` is a hash of the account's module and id.
    Statement {
        account: u64,
        epoch: u64,
        next: Position,
    },
    /// A place in the event feed. `part` is `(i, n)`, and selects every `n`-th shard from the `i`-th on. For each selected
    /// shard, `shards` has the ledger's epoch (a number that changes at a restore or recovery) and the next position to
    /// read. To save bytes, an epoch is stored as the difference from the previous shard's epoch.
    Feed {
        part: (u16, u16),
        shards: Vec<(i64, Position)>,
    },
    /// A place in a customer's list of orders: the first order of the next page.
    Orders(Ref),
    /// Like `SearchWithOptions`, with the default options. Only read, in the cursors that earlier releases gave out.
    Search {
        filter: OrderFilter,
        after: SortKey,
    },
    /// A place in a search of all orders: the last order that the search has looked at.
    SearchWithOptions {
        search: OrderSearch,
        after: SortKey,
    },
    /// Like `SearchWithOptions`, among the orders with money outstanding.
    SearchOutstanding {
        search: OrderSearch,
        after: SortKey,
    },
}

/// The position and hash of the last entry that a client has read in one ledger.
///
/// If all pods restart from old copies of their disks, new entries reuse the positions of lost ones, and nothing else shows
/// the rollback. So a cursor is valid only if the ledger still has the same entry at the anchor's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Anchor {
    pub at: Position,
    /// The low bits of the entry's hash. A 1 bit above them marks how many bits there are.
    hash: u32,
}

/// An [`Anchor`] as a cursor encodes it: its position relative to the next position to read, and its hash.
type PackedAnchor = (i64, u32);
const NO_ANCHOR: PackedAnchor = (0, 0);

impl Anchor {
    /// Makes an anchor for `entry`, in a cursor that covers `shards` shards. A cursor has to fit into a URI, so above 256
    /// shards the hash takes two bytes instead of four.
    pub fn new(at: Position, entry: &Entry, shards: usize) -> Self {
        Self { at, hash: hash(entry, if shards > 256 { 13 } else { 27 }) }
    }

    pub fn matches(self, at: Position, entry: &Entry) -> bool {
        (self.at, self.hash) == (at, hash(entry, self.hash.ilog2()))
    }

    const fn pack(self, next: Position) -> PackedAnchor {
        (self.at.0.wrapping_sub(next.0).cast_signed(), self.hash)
    }

    fn unpack((distance, hash): PackedAnchor, next: Position) -> Option<Self> {
        (hash > 0).then(|| Self { at: Position(next.0.wrapping_add_signed(distance)), hash })
    }
}

fn hash(entry: &Entry, bits: u32) -> u32 {
    let [a, b, c, d, ..] = xxh3_64(&postcard::to_vec(entry).expect("an entry serializes")).to_le_bytes();
    (1 << bits) | (u32::from_le_bytes([a, b, c, d]) & ((1 << bits) - 1))
}

/// A cursor ends with a checksum, so one that was cut off or mistyped is refused and skips nothing.
fn checksum(bytes: &[u8]) -> [u8; 3] {
    let [a, b, c, ..] = xxh3_64(bytes).to_le_bytes();
    [a, b, c]
}

impl Cursor {
    #[must_use]
    pub fn encode(&self) -> String {
        self.encode_with(&[])
    }

    /// Encodes the cursor with its anchors, which identify the last entry read in each ledger. `anchors` has one element for
    /// each position in the cursor, or is empty.
    pub(super) fn encode_with(&self, anchors: &[Option<Anchor>]) -> String {
        let mut bytes = postcard::to_vec(self).expect("a cursor serializes");
        if anchors.iter().any(Option::is_some) {
            let pack = |(anchor, next): (&Option<Anchor>, _)| anchor.map_or(NO_ANCHOR, |it| it.pack(next));
            let packed: Vec<_> = anchors.iter().zip(self.positions()).map(pack).collect();
            kassa_protocols::encoding::append(&packed, &mut bytes);
        }
        bytes.extend(checksum(&bytes));
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// # Errors
    /// If the text is not that of a cursor.
    pub fn decode(text: &str) -> Result<Self> {
        Ok(Self::decode_with_anchors(text)?.0)
    }

    /// Like [`Self::decode`], and also returns each ledger's anchor: the position and hash of the last entry read. A cursor
    /// from release 0.2.0 has no anchors.
    pub(super) fn decode_with_anchors(text: &str) -> Result<(Self, Vec<Option<Anchor>>)> {
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| Error::BadCursor)?;
        let (body, _) =
            bytes.split_last_chunk().filter(|(body, sum)| checksum(body) == **sum).ok_or(Error::BadCursor)?;
        let (cursor, rest) = postcard::take_from_bytes::<Self>(body).map_err(|_| Error::BadCursor)?;
        let positions = cursor.positions();
        let packed = if rest.is_empty() {
            vec![NO_ANCHOR; positions.len()]
        } else {
            postcard::from_bytes(rest).map_err(|_| Error::BadCursor)?
        };
        if packed.len() != positions.len() {
            return Err(Error::BadCursor);
        }
        let anchors = packed.into_iter().zip(positions).map(|(packed, next)| Anchor::unpack(packed, next));
        Ok((cursor, anchors.collect()))
    }

    /// The positions in ledgers at which the cursor goes on.
    fn positions(&self) -> Vec<Position> {
        match self {
            Self::Statement { next, .. } => vec![*next],
            Self::Feed { shards, .. } => shards.iter().map(|(_, next)| *next).collect(),
            Self::Accounts { .. }
            | Self::Orders(_)
            | Self::Search { .. }
            | Self::SearchWithOptions { .. }
            | Self::SearchOutstanding { .. } => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::ledger::LedgerTime;
    use kassa_shop::ledger::{Body, Fork, ForkReason};

    fn anchored(shards: Vec<(i64, Position)>) -> (Cursor, Vec<Option<Anchor>>) {
        let body = Body::Fork(Fork { epoch: 1, reason: ForkReason::Restore });
        let entry = Entry { time: LedgerTime(1), body };
        let anchor = |(_, next): &(i64, Position)| {
            next.0.checked_sub(1).map(|at| Anchor::new(Position(at), &entry, shards.len()))
        };
        let anchors = shards.iter().map(anchor).collect();
        (Cursor::Feed { part: (0, 1), shards }, anchors)
    }

    #[test]
    fn a_cursor_is_read_with_and_without_anchors() {
        let (cursor, anchors) = anchored(vec![(7, Position(300)), (0, Position(0))]);
        let text = cursor.encode_with(&anchors);
        assert_eq!(Cursor::decode_with_anchors(&text), Ok((cursor.clone(), anchors)));
        assert_eq!(Cursor::decode_with_anchors(&cursor.encode()), Ok((cursor, vec![None; 2])));
    }

    #[test]
    fn the_widest_cursors_fit_into_a_uri_of_8_kib() {
        for shards in [256, crate::feed::SHARDS_MAX] {
            // Use large numbers, which take more bytes: as if the ledgers began a day apart, and had 4 GB each.
            let (cursor, anchors) = anchored(vec![(86_400_000, Position((1 << 28) - 1)); shards]);
            let uri = format!("/v1/events?part=100/100&limit=1000&cursor={}", cursor.encode_with(&anchors));
            assert!(uri.len() <= 8 << 10, "{shards} shards take {} bytes", uri.len());
        }
    }

    #[test]
    fn a_cursor_that_is_changed_or_cut_off_is_refused() {
        let cursor = Cursor::Feed {
            part: (0, 1),
            shards: vec![(1_790_000_000_000, Position(70_000)), (-3, Position(5))],
        };
        let text = cursor.encode();
        assert_eq!(Cursor::decode(&text), Ok(cursor));
        for at in 0..text.len() {
            let other = if &text[at..=at] == "A" { "B" } else { "A" };
            assert_eq!(
                Cursor::decode(&[&text[..at], other, &text[at + 1..]].concat()),
                Err(Error::BadCursor)
            );
            assert_eq!(Cursor::decode(&text[..at]), Err(Error::BadCursor));
        }
    }
}
