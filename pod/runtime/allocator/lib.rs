//! Makes mimalloc the allocator of a program that uses this crate. macOS keeps its own allocator, because mimalloc cannot be
//! built for it without Apple's headers.
//!
//! The entry points of an allocator are compiled in the crate that declares the allocator. The root crate is not optimized, so a
//! declaration in `main.rs` would slow down every allocation.

#[cfg(target_os = "linux")]
use mimalloc::MiMalloc as Allocator;
#[cfg(not(target_os = "linux"))]
use std::alloc::System as Allocator;

#[cfg(not(feature = "count"))]
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// An allocator that also counts allocations. It needs the Cargo feature `count`, because it is slow: all threads share the
/// counters.
#[cfg(feature = "count")]
#[global_allocator]
static ALLOCATOR: stats_alloc::StatsAlloc<Allocator> = stats_alloc::StatsAlloc::new(Allocator);

/// The function that gives the number of allocations so far, if this build counts them.
pub const COUNTER: Option<fn() -> u64> = cfg_select! {
    feature = "count" => Some(|| (ALLOCATOR.stats().allocations + ALLOCATOR.stats().reallocations) as u64),
    _ => None,
};

/// The function that gives the allocator's empty pages back to the kernel at once, if the allocator has one. Any thread may call
/// it. It leaves the pages that other threads still own, and those in which any block is in use.
///
/// By itself, mimalloc 3 keeps freed memory for 4 s: its `purge_delay` of 1,000 ms, times its `arena_purge_mult`. Even a shorter
/// delay is no bound, because a thread looks for expired memory only after 10,000 allocations on mimalloc's slow path.
pub const PURGE: Option<fn()> = cfg_select! {
    target_os = "linux" => Some(|| mimalloc::collect(true)),
    _ => None,
};
