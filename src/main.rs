//! The `kassa` command.

use kassa::cli;
use kassa_contract::exit::{fail_stop, say};
use kassa_contract::fail;
use std::process::ExitCode;

#[cfg(not(feature = "count-allocations"))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Only on request, since all threads share its counters.
#[cfg(feature = "count-allocations")]
#[global_allocator]
static ALLOCATOR: stats_alloc::StatsAlloc<mimalloc::MiMalloc> =
    stats_alloc::StatsAlloc::new(mimalloc::MiMalloc);

fn main() -> ExitCode {
    #[cfg(feature = "count-allocations")]
    kassa_runtime::event_loop::ALLOCATIONS
        .get_or_init(|| || (ALLOCATOR.stats().allocations + ALLOCATOR.stats().reallocations) as u64);
    // A broken invariant ends the process at once, whichever thread finds it.
    std::panic::set_hook(Box::new(|broken| {
        let message = broken.payload_as_str().unwrap_or("no message");
        let place = broken.location().map_or_else(String::new, |place| format!(" at {place}"));
        fail_stop(&format!("broken invariant{place}: {message}"));
    }));
    match cli::run() {
        Ok(exit) => exit.into(),
        Err(error) => {
            say(&format!("{error:#}"));
            fail::exit_of(&error).into()
        }
    }
}
