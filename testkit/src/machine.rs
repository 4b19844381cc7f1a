//! What tests need of the machine: other programs, IPv6, and processor time.

use std::io::Write;
use std::net::{Ipv6Addr, TcpListener};
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::{Condvar, Mutex};

/// Finds a program on the PATH, or in `/usr/sbin`, where Debian has nginx.
///
/// If the program is missing, the user is told that the test is incomplete. With `CI` set, the test fails instead.
#[track_caller]
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let dirs = std::env::split_paths(&path).chain(["/usr/local/sbin", "/usr/sbin"].map(PathBuf::from));
    let found = dirs.map(|dir| dir.join(name)).find(|file| file.is_file());
    if found.is_none() {
        assert!(std::env::var_os("CI").is_none(), "{name} is not installed, and CI must run every test");
        report_skip(&format!("{name} is not installed"));
    }
    found
}

/// Whether loopback has IPv6. If not, the user is told. That is no failure in CI, since a container cannot install IPv6.
pub fn has_ipv6() -> bool {
    let found = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
    if !found {
        report_skip("this machine has no IPv6");
    }
    found
}

fn report_skip(why: &str) {
    let test = std::thread::current();
    let line = format!("SKIPPED all or part of {}: {why}\n", test.name().unwrap_or("a test"));
    // libtest captures `eprintln!`, but not a write to the stream.
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}

/// Whether `LONG` is set, as in `.ci/long`. A sweep then tries all its cases instead of a sample.
pub fn is_long_run() -> bool {
    std::env::var_os("LONG").is_some()
}

static HEAVY_TESTS: Mutex<usize> = Mutex::new(0);
static TURN_ENDED: Condvar = Condvar::new();

/// The next heavy test may begin when this is dropped.
#[must_use]
pub struct HeavyTurn(());

/// Waits until fewer heavy tests run than there are cores. A test is heavy if it keeps a core busy or measures time.
pub fn heavy_turn() -> HeavyTurn {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    *TURN_ENDED.wait_while(HEAVY_TESTS.lock().unwrap(), |running| *running >= cores).unwrap() += 1;
    HeavyTurn(())
}

impl Drop for HeavyTurn {
    fn drop(&mut self) {
        *HEAVY_TESTS.lock().unwrap() -= 1;
        TURN_ENDED.notify_one();
    }
}
