//! Ports for the clusters of these tests.

use std::fs::File;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU16, Ordering};

/// The `--http-port` for a cluster that no other cluster of this run, or of another test program, gets.
///
/// Each test program locks a thousand ports. A cluster has 16 ports in each of four hundreds.
pub fn take() -> u16 {
    static RUN: OnceLock<(u16, File)> = OnceLock::new();
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let (run, _) = RUN.get_or_init(|| {
        let lock = |run: u16| {
            let file = File::create(std::env::temp_dir().join(format!("kassa-test-ports-{run}"))).ok()?;
            file.try_lock().ok()?;
            Some((run, file))
        };
        (0..20).find_map(lock).expect("fewer than twenty test programs run at once")
    });
    let cluster = TAKEN.fetch_add(1, Ordering::Relaxed);
    assert!(cluster < 6, "no more clusters fit");
    10_300 + run * 1000 + cluster * 16
}
