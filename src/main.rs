//! The `kassa` command.

use kassa::cli;
use kassa_contract::exit::{fail_stop, say};
use kassa_contract::fail;
use std::process::ExitCode;

fn main() -> ExitCode {
    if let Some(counter) = kassa_allocator::COUNTER {
        kassa_runtime::event_loop::ALLOCATIONS.get_or_init(|| counter);
    }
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
