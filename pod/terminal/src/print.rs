//! Writes the output of commands to stdout.

use crate::prose::escape_prose;
use kassa_contract::text::escape_lines;
use std::io::{Error, ErrorKind, Write};
use std::sync::OnceLock;

/// The first error from writing to stdout.
static FAILED: OnceLock<Error> = OnceLock::new();

/// The escape sequence that clears the terminal and moves the cursor to the top.
const CLEAR: &str = "\x1b[H\x1b[2J\x1b[3J";

/// Writes one line to stdout, with control characters escaped. A write error does not stop the command: [`error()`]
/// reports it later.
pub fn line(text: &str) {
    write_line(&escape_lines(text));
}

/// Like [`line()`], for sentences that quote users' text. It may add invisible marks of direction, so it is not for JSON.
pub fn prose(text: &str) {
    write_line(&escape_prose(text));
}

/// Like [`line()`], but clears the terminal first.
pub fn screen(text: &str) {
    write_line(&format!("{CLEAR}{}", escape_lines(text)));
}

fn write_line(text: &str) {
    let mut out = std::io::stdout().lock();
    if let Err(error) = writeln!(out, "{text}").and_then(|()| out.flush()) {
        // Keep only the first error.
        let _ = FAILED.set(error);
    }
}

/// Whether a write to stdout has failed.
pub fn is_closed() -> bool {
    FAILED.get().is_some()
}

/// The error that cut the output short, if any. A closed pipe, as with `| head`, does not count.
pub fn error() -> Option<&'static Error> {
    FAILED.get().filter(|error| error.kind() != ErrorKind::BrokenPipe)
}
