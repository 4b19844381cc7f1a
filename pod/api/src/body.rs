//! Receives request bodies. Those that a route looks at are kept, within a memory budget for the whole pod. All others are discarded.

use super::problem::{Code, Problem};
use super::{BODY_BYTES_MAX, BODY_READ_AWAY_BYTES_MAX, V1_BODY_BYTES_MAX, outcome};
use axum::body::HttpBody;
use bytes::{Buf, BufMut};
use http_body_util::BodyExt;
use hyper::header::EXPECT;
use hyper::http::request::Parts;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How long a request body may take to arrive. At 5 Mbit/s, this is enough for the 16 MiB that a pod reads at most
/// ([`BODY_READ_AWAY_BYTES_MAX`]).
const BODY_WAIT: Duration = Duration::from_secs(30);

/// A received body, and the bytes that it has taken from the pod's memory budget for bodies.
///
/// Dropping this value returns those bytes to the budget. Keep the value until the request is answered, because the parsed form
/// of the body takes memory too, and is not counted separately.
#[derive(Debug, Default)]
pub struct Received {
    pub bytes: Vec<u8>,
    share: Option<OwnedSemaphorePermit>,
}

impl Received {
    /// Appends a chunk of the body. Returns `None` if the memory budget has no room for the chunk.
    fn extend(mut self, budget: &Arc<Semaphore>, data: impl Buf) -> Option<Self> {
        let mut share = Arc::clone(budget).try_acquire_many_owned(data.remaining().try_into().ok()?).ok()?;
        self.share.take().into_iter().for_each(|before| share.merge(before));
        self.bytes.put(data);
        Some(Self { share: Some(share), ..self })
    }
}

/// Reads a body to its end. `budget` has one permit per byte. Without a budget, the body is discarded.
///
/// # Errors
/// If the body is too long, is malformed, arrives too late, or exceeds the budget.
pub async fn receive<B>(
    head: &Parts,
    mut body: B,
    budget: Option<&Arc<Semaphore>>,
) -> Result<Received, Problem>
where
    B: HttpBody<Data: Buf, Error: std::error::Error> + Unpin,
{
    let (bytes_max, too_large) = if head.uri.path().starts_with("/v1/") {
        (V1_BODY_BYTES_MAX, "the body is over 1 MiB: send fewer rows or lines in one request")
    } else {
        (BODY_BYTES_MAX, "the body is over 64 KiB: no request needs one")
    };
    let is_too_large = body.size_hint().lower() > bytes_max;
    if is_too_large && head.headers.contains_key(EXPECT) {
        // Refuse at once. An oversized body is normally read and discarded first, but a client that sends `Expect: 100-continue`
        // waits for our answer before it sends the body.
        return Err(Problem::new(Code::BodyTooLarge, too_large));
    }
    let (mut bytes, mut received) = (0_u64, Some(Received::default()));
    let reading = async {
        while let Some(frame) = body.frame().await {
            let Ok(data) = frame?.into_data() else { continue };
            bytes = bytes.saturating_add(data.remaining() as u64);
            if bytes > BODY_READ_AWAY_BYTES_MAX {
                break;
            } else if let Some(budget) = budget {
                received = received
                    .take()
                    .filter(|_| bytes <= bytes_max && !is_too_large)
                    .and_then(|it| it.extend(budget, data));
            }
        }
        Ok::<(), B::Error>(())
    };
    let end = tokio::time::timeout(BODY_WAIT, reading).await;
    match end {
        _ if bytes > bytes_max => Err(Problem::new(Code::BodyTooLarge, too_large)),
        Ok(Ok(())) => received.ok_or_else(outcome::overloaded),
        Ok(Err(_)) => Err(Problem::new(Code::BadRequest, "the body does not end as its headers say")),
        Err(_) => Err(Problem::new(Code::RequestTimeout, "the body did not arrive within 30 s")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;

    #[tokio::test]
    async fn bodies_share_a_budget_until_they_are_dropped() {
        let (head, ()) = hyper::Request::put("/v1/items/a").body(()).unwrap().into_parts();
        let budget = Arc::new(Semaphore::new(3 << 19));
        let send = async |bytes: usize| {
            receive(&head, Body::from(vec![b' '; bytes]), Some(&budget)).await.map_err(|it| it.code)
        };
        let first = send(1 << 20).await.unwrap();
        assert_eq!(first.bytes.len(), 1 << 20);
        assert_eq!(send(1 << 20).await.err(), Some(Code::Overloaded));
        drop(first);
        assert_eq!(send((1 << 20) + 1).await.err(), Some(Code::BodyTooLarge));
        assert!(send(1 << 20).await.is_ok());
    }
}
