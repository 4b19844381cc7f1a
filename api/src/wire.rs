//! A client's connection underneath hyper: no bare answers.
//!
//! hyper answers what it cannot parse by itself, with a status and an empty body, where the contract promises problem
//! details on every error. Each error of ours has a content type and hyper's own have none; so [`Wire`] holds back a head
//! without one, and `server` sends a proper answer in its place.

use bytes::Bytes;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::rt::TokioIo;
use kassa_runtime::failpoint;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::net::TcpStream;

/// The stream that hyper reads and writes.
#[derive(Debug)]
pub struct Wire {
    pub stream: TokioIo<TcpStream>,
    /// What was read before, and is to be read again first.
    pub unread: Bytes,
    /// The status of an answer that hyper wanted to make by itself: its last word on this connection.
    pub held_back: Option<u16>,
}

impl Read for Wire {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        mut buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.unread.is_empty() {
            let room = buffer.remaining().min(self.unread.len());
            buffer.put_slice(&self.unread.split_to(room));
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl Write for Wire {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &[u8],
    ) -> Poll<io::Result<usize>> {
        let own = match bare_answer(buffer) {
            Some((0, status)) => {
                self.held_back = Some(status);
                return Poll::Ready(Ok(buffer.len()));
            }
            Some((ours, _)) => &buffer[..ours],
            None => buffer,
        };
        let written = Pin::new(&mut self.stream).poll_write(context, own);
        if written.is_ready() {
            failpoint::hit("answer.after");
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    /// Leaves the stream open: an answer may have to follow, and the close lingers.
    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// hyper then puts head and body into one buffer and one write: answers are small.
    fn is_write_vectored(&self) -> bool {
        false
    }
}

/// Where in `written` an answer of hyper's own begins, and its status. It is always the last thing
/// that hyper writes and has no body, so whatever ends otherwise costs four bytes' comparison.
fn bare_answer(written: &[u8]) -> Option<(usize, u16)> {
    if !written.ends_with(b"\r\n\r\n") {
        return None;
    }
    const START: &[u8] = b"HTTP/1.";
    let start = written.windows(START.len()).rposition(|window| window == START)?;
    let head = &written[start..];
    let status = std::str::from_utf8(head.get(9..12)?).ok()?.parse().ok()?;
    const TYPE: &[u8] = b"\r\ncontent-type:";
    // Others are ours: an answer without a body, or the leave to go on with one.
    let is_bare = status >= 400 && !head.windows(TYPE.len()).any(|window| window == TYPE);
    is_bare.then_some((start, status))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_without_a_content_type_is_held_back() {
        let bare =
            b"HTTP/1.1 431 Request Header Fields Too Large\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
        assert_eq!(bare_answer(bare), Some((0, 431)));
        let ours = b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}";
        assert_eq!(bare_answer(ours), None);
        let both = [&ours[..], &bare[..]].concat();
        assert_eq!(bare_answer(&both), Some((ours.len(), 431)));
        let to_head = b"HTTP/1.1 405 Method Not Allowed\r\ncontent-type: application/problem+json\r\ncontent-length: 99\r\n\r\n";
        assert_eq!(bare_answer(to_head), None);
        assert_eq!(bare_answer(b"HTTP/1.1 100 Continue\r\n\r\n"), None);
        assert_eq!(bare_answer(b"HTTP/1.1 204 No Content\r\nallow: GET\r\n\r\n"), None);
        assert_eq!(bare_answer(b""), None);
        assert_eq!(bare_answer(b"\r\n\r\n"), None);
    }
}
