//! Ends the process with a message on stderr, without running destructors.

use crate::log_queue::{self, LogQueue};
use crate::password;
use crate::prose::escape_prose;
use std::io::Write;
use std::sync::{Mutex, PoisonError};

/// The exit code of a pod that stopped itself: a broken invariant or a failed persist.
pub const BROKEN: u8 = 70;

/// Stops the process at once, after one line on stderr.
///
/// No thread runs its destructors. The storage engine's destructor would repeat the failed fsync, which may then report
/// success for data that never reached the disk (Rebello et al., 2020).
pub fn fail_stop(what: &str) -> ! {
    stop(what, BROKEN)
}

/// Several threads may fail at once. The first prints its reason and exits, while the others block on the lock.
fn stop(why: &str, code: u8) -> ! {
    static FIRST: Mutex<()> = Mutex::new(());
    let _first = FIRST.lock().unwrap_or_else(PoisonError::into_inner);
    say_last(why);
    std::process::exit(i32::from(code))
}

/// The exit code of a pod whose disk is unusable. The pod should not be restarted until an operator has checked it.
pub const REFUSED: u8 = 4;

/// Prints `why` and exits at once with [`REFUSED`], so that a pod with an unusable disk sends no more messages.
pub fn refused(why: &str) -> ! {
    stop(why, REFUSED)
}

/// Writes one line to stderr, with control characters escaped and passwords hidden. Unlike `eprintln!`, it does not panic if
/// stderr is a closed pipe or a file on a full disk. In a process with a log, the line follows the log's queued lines, and is
/// waited for only a moment.
pub fn say(what: &str) {
    write_line(what, LogQueue::push_last);
}

/// Like [`say`], for the reason why the process ends. The log takes no further line.
pub fn say_last(why: &str) {
    write_line(why, LogQueue::end_with);
}

fn write_line(what: &str, push: fn(&LogQueue, String)) {
    let what = password::hide_in_arguments(what, arguments());
    let line = format!("kassa: {}\n", password::hide_in_text(&escape_prose(&what)));
    match log_queue::get() {
        Some(queue) => push(queue, line),
        None => drop(std::io::stderr().write_all(line.as_bytes())),
    }
}

/// The arguments of this process, and the values of the variables that can take an argument's place, such as `KASSA_CONFIG`.
fn arguments() -> impl Iterator<Item = String> {
    let variables = std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"KASSA_"));
    let all = std::env::args_os().skip(1).chain(variables.map(|(_, value)| value));
    all.map(|argument| argument.to_string_lossy().into_owned())
}
