//! Decides when a link that cannot get rid of its bytes is cut.

use std::time::Duration;
use tokio::time::timeout;

/// Waits for up to `stall` until the socket is `writable`. Returns whether the link has stalled.
///
/// A socket counts as writable only once a third of its buffer is free, which may take long on a thin link. So when the time is
/// up, `takes_bytes` writes to the socket anyway, and the link has stalled only if the socket takes no byte at all.
pub async fn has_stalled(stall: Duration, writable: impl Future, takes_bytes: impl FnOnce() -> bool) -> bool {
    timeout(stall, writable).await.is_err() && !takes_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    const STALL: Duration = Duration::from_millis(1);

    #[tokio::test]
    async fn a_link_that_still_takes_bytes_is_not_cut() {
        assert!(!has_stalled(STALL, pending::<()>(), || true).await);
    }

    #[tokio::test]
    async fn a_link_that_takes_no_byte_is_cut() {
        assert!(has_stalled(STALL, pending::<()>(), || false).await);
    }

    #[tokio::test]
    async fn a_writable_socket_is_left_to_the_usual_write() {
        assert!(!has_stalled(STALL, ready(()), || unreachable!("the socket is writable")).await);
    }
}
