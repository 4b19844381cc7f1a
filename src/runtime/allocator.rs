//! Counts allocations, in a build with the feature `count-allocations`. Other builds do not: all threads would share the counters.

#[cfg(feature = "count-allocations")]
#[global_allocator]
static COUNTED: stats_alloc::StatsAlloc<mimalloc::MiMalloc> =
    stats_alloc::StatsAlloc::new(mimalloc::MiMalloc);

/// How often this process has allocated memory, or changed the size of an allocation.
#[cfg(feature = "count-allocations")]
#[must_use]
pub fn allocations() -> Option<u64> {
    let stats = COUNTED.stats();
    Some((stats.allocations + stats.reallocations) as u64)
}

#[cfg(not(feature = "count-allocations"))]
#[must_use]
pub const fn allocations() -> Option<u64> {
    None
}
