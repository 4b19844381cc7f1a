//! Chosen entries that are kept for peers that lag. Few are ever read again, so they lie encoded in one ring of bytes.

use super::message::Entry;
use std::collections::VecDeque;

/// What an entry takes beside its bytes.
const START_BYTES: usize = size_of::<usize>();

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct History {
    bytes: VecDeque<u8>,
    /// Where each entry begins. Only the differences count.
    starts: VecDeque<usize>,
}

impl History {
    pub fn len(&self) -> usize {
        self.starts.len()
    }
    pub fn weight_bytes(&self) -> usize {
        self.bytes.len() + START_BYTES * self.len()
    }

    pub fn push(&mut self, entry: &Entry) {
        make_room(&mut self.bytes, entry.weight_bytes());
        make_room(&mut self.starts, 1);
        self.starts.push_back(self.starts.front().unwrap_or(&0) + self.bytes.len());
        postcard::to_io(entry, &mut self.bytes).expect("an entry serializes");
    }

    pub fn drop_oldest(&mut self) {
        self.bytes.drain(..self.start(1));
        self.starts.pop_front();
    }

    pub fn get(&self, n: usize) -> Entry {
        let bytes: Vec<u8> = self.bytes.range(self.start(n)..self.start(n + 1)).copied().collect();
        postcard::from_bytes(&bytes).expect("it is as it was encoded")
    }

    fn start(&self, n: usize) -> usize {
        self.starts.get(n).map_or(self.bytes.len(), |start| start - self.starts[0])
    }
}

/// A ring uses all of its memory in turn. So it grows by little, and shrinks again.
fn make_room<T>(ring: &mut VecDeque<T>, more: usize) {
    let needed = ring.len() + more;
    if ring.capacity() < needed {
        ring.reserve_exact(more + needed / 8);
    } else if ring.capacity() > 2 * needed {
        ring.shrink_to(needed + needed / 8);
    }
}
