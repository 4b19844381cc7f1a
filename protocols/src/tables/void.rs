//! Records that nobody finds any more leave the tables for good, a page with every checkpoint.

use super::{Change, State};
use bytes::Bytes;

/// Records looked at with one checkpoint, besides as many as that one writes: so a pass gets round faster than new ones
/// come, and takes less time than the checkpoint.
const PAGE_RECORDS_MIN: usize = 256;

impl State {
    /// Removes the records under `prefix` that are void, of one more page behind `after`; and says where the next one
    /// begins, if there is one. Only for records that nobody finds any more, so that each replica may drop them by itself.
    /// To be called before [`State::checkpoint`] gives the rest of the same batch: what that writes is left alone.
    pub fn drop_void(
        &mut self,
        prefix: &[u8],
        after: Option<&[u8]>,
        is_void: impl Fn(&[u8], &[u8]) -> bool,
    ) -> (Vec<Change>, Option<Bytes>) {
        let records_max = PAGE_RECORDS_MIN + self.dirty();
        let page = self.stored(prefix, after, records_max);
        let next = page.last().filter(|_| page.len() == records_max).map(|(key, _)| key.clone());
        let mut gone = Vec::new();
        for (key, stored) in page {
            let flags = self.records.get(&key).map(|(_, flags)| flags);
            if !flags.as_ref().is_some_and(|flags| flags.dirty) && is_void(&key, &stored) {
                // So it leaves memory with the checkpoint.
                flags.into_iter().for_each(|flags| flags.touched = false);
                gone.push((key, None));
            }
        }
        (gone, next)
    }
}
