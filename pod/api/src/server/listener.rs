//! Closes a port without resetting a connection.
//!
//! Closing a listener resets the connections that the kernel has established, and that nobody has accepted yet. Their clients may
//! have sent a request, and cannot know whether it ran. A client whose connection is refused knows that it may ask another pod.

use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// How long the handshakes that have begun get to finish. That takes one round trip, so a client that is farther away may still
/// be reset. A longer wait would delay every stop, and the requests that are already in the backlog.
const HANDSHAKE_WAIT: Duration = Duration::from_millis(25);

/// Closes `listener`, and returns up to `most` of the connections that were established before.
pub async fn close(listener: TcpListener, most: usize) -> Vec<TcpStream> {
    // If this fails, a connection that arrives between the last `accept` and the close is reset.
    let _ = kassa_platform::refuse_new_connections(&listener);
    tokio::time::sleep(HANDSHAKE_WAIT).await;
    // Accept through the standard library's listener, because tokio may not have noticed the waiting connections yet. If the
    // conversion fails, those connections are dropped.
    let Ok(listener) = listener.into_std() else { return Vec::new() };
    let accepted = std::iter::from_fn(|| listener.accept().ok());
    let streams = accepted.take(most).filter_map(|(stream, _)| {
        stream.set_nonblocking(true).ok()?;
        TcpStream::from_std(stream).ok()
    });
    streams.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::io::{ErrorKind, Read};
    use std::pin::pin;
    use tokio::io::AsyncWriteExt;

    #[tokio::test]
    async fn a_closing_port_refuses_new_connections_and_keeps_the_earlier_ones() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut early = std::net::TcpStream::connect(address).unwrap();
        let mut closing = pin!(close(listener, 8));
        assert!(closing.as_mut().now_or_never().is_none(), "the listener is still open");
        let late = std::net::TcpStream::connect(address);
        assert_eq!(late.unwrap_err().kind(), ErrorKind::ConnectionRefused);

        let [mut accepted] = closing.await.try_into().unwrap();
        accepted.write_all(b"answer").await.unwrap();
        drop(accepted);
        let mut answer = String::new();
        early.read_to_string(&mut answer).unwrap();
        assert_eq!(answer, "answer");
    }
}
