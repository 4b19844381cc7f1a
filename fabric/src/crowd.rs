//! Connections in the middle of the handshake: so many at once, and so many of them from one address.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// Far more than a cluster's pods need that all start together.
const ALL_MAX: usize = 256;
/// So that one stranger cannot keep the peers out. The pods of one machine may share an address.
const EACH_MAX: usize = 64;

/// Who is at the handshake.
#[derive(Clone, Debug, Default)]
pub struct Crowd(Arc<Mutex<BTreeMap<IpAddr, usize>>>);

/// A place in it; free again when this is dropped.
#[derive(Debug)]
pub struct Place {
    crowd: Crowd,
    from: IpAddr,
}

impl Crowd {
    /// Lets one more in, if there is room for it.
    pub fn enter(&self, from: IpAddr) -> Option<Place> {
        let mut counts = self.0.lock();
        let of_it = counts.get(&from).copied().unwrap_or_default();
        if of_it >= EACH_MAX || counts.values().sum::<usize>() >= ALL_MAX {
            return None;
        }
        counts.insert(from, of_it + 1);
        Some(Place { crowd: self.clone(), from })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut counts = self.crowd.0.lock();
        if let Some(count) = counts.get_mut(&self.from) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.from);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_stranger_leaves_room_for_others() {
        let (crowd, address) = (Crowd::default(), |last: u8| IpAddr::from([10, 0, 0, last]));
        let mut places: Vec<Place> = std::iter::from_fn(|| crowd.enter(address(1))).collect();
        assert_eq!(places.len(), EACH_MAX);
        assert!(crowd.enter(address(2)).is_some());
        places.pop();
        assert!(crowd.enter(address(1)).is_some(), "a place is free again");
        places.extend(
            (2..=u8::MAX)
                .flat_map(|last| std::iter::repeat_with(move || last).take(EACH_MAX))
                .map_while(|last| crowd.enter(address(last))),
        );
        assert_eq!(places.len(), ALL_MAX);
        drop(places);
        assert!(crowd.0.lock().is_empty());
    }
}
