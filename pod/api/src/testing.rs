//! Lets a test call the shops' routes without a socket, and supply the outcomes in place of the event loop.

use super::access::Gate;
use super::{Front, Limits, Shop};
use axum::body::{Body, to_bytes};
use crossbeam_channel::Receiver;
use hyper::Request;
use hyper::http::response::Parts;
use kassa_contract::request::{Op, Outcome};
use kassa_runtime::Handle;
use kassa_runtime::clock::Clock;
use kassa_runtime::handle::Event;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

pub struct Pod {
    pub front: Front,
    pub handle: Handle,
    pub events: Receiver<Event>,
}

/// The response to a request, and the operation that the request caused.
#[derive(Debug)]
pub struct Told {
    /// The operation that reached the event loop, if any.
    pub op: Option<Op>,
    pub head: Parts,
    pub body: String,
}

impl Pod {
    pub fn start() -> Self {
        let (handle, events) = Handle::channel(1, Clock::start());
        handle.readiness().open();
        let shop =
            Arc::new(Shop::new(handle.clone(), &Limits::default(), Gate::OPEN).allowing_test_data(true));
        Self { front: Front::new(shop), handle, events }
    }

    /// Sends a request to the routes. If the request reaches the event loop, its operation is answered with `outcome`.
    pub async fn ask(&self, method: &str, path: &str, outcome: Outcome) -> Told {
        let request = Request::builder().method(method).uri(path).header("host", "x");
        self.send(request.body(Body::empty()).expect("a request"), outcome).await
    }

    /// Like [`Self::ask`], for a request with headers or a body.
    pub async fn send(&self, request: Request<Body>, outcome: Outcome) -> Told {
        let (method, path) = (request.method().clone(), request.uri().clone());
        let mut answer = pin!(self.front.answer(request, false));
        // The first poll is enough to hand the operation to the event loop.
        let first = poll_fn(|context| Poll::Ready(answer.as_mut().poll(context))).await;
        let (op, response) = match first {
            Poll::Ready(response) => (None, response),
            Poll::Pending => {
                let Ok(Event::Ask { request, reply, .. }) = self.events.try_recv() else {
                    panic!("{method} {path} waits for something else")
                };
                reply.send(outcome.into()).expect("somebody waits");
                (Some(request.op), answer.await)
            }
        };
        let (head, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.expect("a body");
        Told { op, head, body: String::from_utf8(body.into()).expect("JSON") }
    }
}

impl Told {
    pub fn status(&self) -> u16 {
        self.head.status.as_u16()
    }

    pub fn code(&self) -> String {
        let body: serde_json::Value = serde_json::from_str(&self.body).expect("a problem");
        body["code"].as_str().unwrap_or_else(|| panic!("no problem: {self:?}")).to_owned()
    }
}
