//! Receives the bodies of requests. Those of `/v1` are kept, within a budget for the whole pod. The other routes need none.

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

/// For a body to arrive: long enough for what is read away at 5 Mbit/s.
const BODY_WAIT: Duration = Duration::from_secs(30);

/// A body that is kept. Its share of the budget also stands for what it is parsed into, so keep it until the request is answered.
#[derive(Debug, Default)]
pub struct Received {
    pub bytes: Vec<u8>,
    share: Option<OwnedSemaphorePermit>,
}

impl Received {
    /// Adds the next part, if the budget has room for it.
    fn extend(mut self, budget: &Arc<Semaphore>, data: impl Buf) -> Option<Self> {
        let mut share = Arc::clone(budget).try_acquire_many_owned(data.remaining().try_into().ok()?).ok()?;
        self.share.take().into_iter().for_each(|before| share.merge(before));
        self.bytes.put(data);
        Some(Self { share: Some(share), ..self })
    }
}

/// Reads a body to its end. It is kept if there is a `budget`, which has a permit for each byte.
///
/// # Errors
/// If it is too long, does not come, or finds no room.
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
        // This client reads before it sends.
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
