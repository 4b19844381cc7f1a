//! The `kassa` command.

use kassa::cli;
use kassa_terminal::exit::{fail_stop, say_last};
use kassa_terminal::{fail, log_queue};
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
    // A dynamic glibc loads the host's modules safely. The condition stands here, because `cargo rustc` gives the flag for static
    // linking only to this crate.
    if cfg!(target_feature = "crt-static") {
        kassa_resolver::use_only_files_and_dns();
    }
    // The default of macOS is too low for a restore or for `kassa bench`. If the limit stays, a pod warns of that itself.
    let _ = kassa_platform::raise_open_files();
    match cli::run(kassa_allocator::PURGE) {
        Ok(exit) => {
            log_queue::flush();
            exit.into()
        }
        Err(error) => {
            say_last(&format!("{error:#}"));
            fail::exit_of(&error).into()
        }
    }
}
