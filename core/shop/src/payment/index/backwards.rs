//! Reads an index backwards, although a shard's records can be scanned only forwards.
//!
//! A binary search finds a key from which a short scan reaches the wanted end. So purchases write no second index, and a page
//! takes one short scan for each halving of the time that the index spans.

use kassa_contract::search::SortKey;

/// The `count` highest keys below `before`, highest first. `forwards(after, n)` lists the `n` lowest keys above `after`.
pub fn list(
    mut forwards: impl FnMut(SortKey, usize) -> Vec<SortKey>,
    before: SortKey,
    count: usize,
) -> Vec<SortKey> {
    // `found` has all wanted keys above `high`. The missing ones are above `low`.
    let (mut found, mut low, mut high, mut start) = (Vec::new(), SortKey::MIN, before, SortKey::MIN);
    while found.len() < count && low < high {
        let mut keys = forwards(start, count + 1);
        keys.retain(|key| *key <= high && *key < before);
        if keys.len() > count {
            low = keys[0];
        } else {
            found.extend(keys.into_iter().rev());
            high = start;
        }
        start = midpoint(low, high);
    }
    found.truncate(count);
    found
}

/// The mean of two keys as numbers of 256 bits, rounded down.
fn midpoint(a: SortKey, b: SortKey) -> SortKey {
    let halves = |key: SortKey| [0, 1].map(|half| u128::from_be_bytes(key.0.as_chunks().0[half]));
    let ([a_high, a_low], [b_high, b_low]) = (halves(a), halves(b));
    let (low, carry) = a_low.midpoint(b_low).overflowing_add((a_high ^ b_high) << 127);
    let mean = [a_high.midpoint(b_high) + u128::from(carry), low].map(u128::to_be_bytes);
    SortKey(mean.as_flattened().as_chunks().0[0])
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::ledger::LedgerTime;
    use kassa_contract::orders::Ref;
    use proptest::prelude::*;

    /// Many of these keys share their time and their customer, as the orders of a bulk request do.
    fn key() -> impl Strategy<Value = SortKey> {
        (prop_oneof![0..3_u64, 0..1_u64 << 41], 0..2_u8, any::<u8>()).prop_map(|(time, customer, last)| {
            let mut order = [customer; 24];
            order[23] = last;
            SortKey::new(LedgerTime(time), Ref(order))
        })
    }

    proptest! {
        #[test]
        fn pages_list_the_index_in_reverse(keys in prop::collection::btree_set(key(), 0..60), count in 1..9_usize) {
            let forwards = |after, count| keys.iter().copied().filter(|key| *key > after).take(count).collect();
            for before in keys.iter().copied().step_by(5).chain([SortKey::MAX]) {
                let expected: Vec<_> = keys.range(..before).rev().take(count).copied().collect();
                prop_assert_eq!(list(forwards, before, count), expected);
            }
        }
    }

    #[test]
    fn a_page_of_a_long_index_takes_few_scans() {
        let minutes = (0..100_000).rev().map(|minute| LedgerTime(1_800_000_000_000 + 60_000 * minute));
        let (keys, mut scans): (Vec<_>, _) = (minutes.map(SortKey::last_at).collect(), 0);
        let forwards = |after, count| {
            scans += 1;
            keys[keys.partition_point(|key| *key <= after)..].iter().take(count).copied().collect()
        };
        assert_eq!(list(forwards, SortKey::MAX, 16).first(), keys.last());
        assert!(scans < 32, "{scans} scans");
    }
}
