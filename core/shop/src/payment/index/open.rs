//! The indexes of open orders: holds, orders with units to ship, and orders with money outstanding.
//!
//! Nearly every order leaves these indexes again, and a deleted record leaves a tombstone in the store. With one record
//! for each order, a scan would have to skip the tombstones of all orders since the oldest open one. So the keys are
//! kept in sorted pages, and a directory in memory names the pages that exist, as in a B-tree of two levels. Listing
//! the open orders reads only those pages, and never scans the store.

use super::{pack, unpack};
use crate::context::View;
use crate::machine::{Key, Records, from_pages, key_in, to_pages};
use kassa_contract::search::{Awaited, SortKey};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::tables::State;
use std::collections::BTreeSet;

const PAGES: u8 = b'n';
/// The table to which checkpoints save the directory.
pub const DIRECTORY: u8 = b'm';
/// The most keys in a page before it is split. Larger pages would slow each change, which copies a whole page. Smaller
/// pages would enlarge the directory in memory.
const PAGE_KEYS_MAX: usize = 64;

/// Identifies a page by the list that it belongs to (what its orders await), and the highest key that
/// it may hold.
type PageId = (Awaited, SortKey);

#[derive(Debug, Default)]
pub struct OpenOrders {
    /// The ids of all stored pages. A page is deleted when its last key is removed.
    directory: BTreeSet<PageId>,
}

impl OpenOrders {
    pub fn load(state: &State) -> Self {
        Self { directory: from_pages::<PageId>(DIRECTORY, state).into_iter().collect_tree() }
    }

    pub fn records(&self) -> Records {
        // Save the directory with the pages of the oldest orders first. New pages are then added near the end, so most
        // of the directory's records stay unchanged, and a checkpoint need not rewrite them.
        to_pages(DIRECTORY, self.directory.iter().rev())
    }

    pub fn add(&mut self, state: &mut State, index: Awaited, key: SortKey) {
        let Some((page, mut keys)) = self.page_of(state, index, key) else {
            return self.add_page(state, (index, SortKey::MAX), &[key.0]);
        };
        let Err(at) = keys.binary_search(&key.0) else { return };
        keys.insert(at, key.0);
        let (split_off, kept) = keys.split_at(if keys.len() > PAGE_KEYS_MAX { keys.len() / 2 } else { 0 });
        if let Some(highest) = split_off.last() {
            self.add_page(state, (index, SortKey(*highest)), split_off);
        }
        state.set(page_key(page), pack(kept));
    }

    pub fn remove(&mut self, state: &mut State, index: Awaited, key: SortKey) {
        let Some((page, mut keys)) = self.page_of(state, index, key) else { return };
        let Ok(at) = keys.binary_search(&key.0) else { return };
        keys.remove(at);
        if keys.is_empty() {
            self.directory.remove(&page);
            state.delete(page_key(page));
        } else {
            state.set(page_key(page), pack(&keys));
        }
    }

    pub fn list(&self, view: &mut impl View, index: Awaited, after: SortKey, count: usize) -> Vec<SortKey> {
        let read = |page| unpack(&view.peek(&page_key(page)).expect("a listed page is stored")).to_vec();
        self.pages_from(index, after)
            .flat_map(read)
            .map(SortKey)
            .filter(|key| *key > after)
            .take(count)
            .collect()
    }

    fn add_page(&mut self, state: &mut State, page: PageId, keys: &[[u8; 32]]) {
        self.directory.insert(page);
        state.set(page_key(page), pack(keys));
    }

    /// The page to which `key` belongs, with that page's keys.
    fn page_of(&self, state: &mut State, index: Awaited, key: SortKey) -> Option<(PageId, Vec<[u8; 32]>)> {
        let page = self.pages_from(index, key).next()?;
        let mut keys = Vec::with_capacity(PAGE_KEYS_MAX + 1);
        state
            .read(&page_key(page), |stored| keys.extend_from_slice(unpack(stored)))
            .expect("a listed page is stored");
        Some((page, keys))
    }

    fn pages_from(&self, index: Awaited, key: SortKey) -> impl Iterator<Item = PageId> {
        self.directory.range((index, key)..).copied().take_while(move |(of, _)| *of == index)
    }
}

fn page_key((index, highest): PageId) -> Key {
    key_in(PAGES, &[&[index as u8], &highest.0])
}
