//! A receiver of webhooks on loopback that keeps every request, and answers as a test tells it.

use crate::wait::eventually_some;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use serde_json::Value;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Instant;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsAcceptor;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    Status(u16),
    /// With one more header.
    Header(u16, &'static str, &'static str),
    /// 200, and a body without end.
    Endless,
    Never,
}

pub const ACCEPT: Reply = Reply::Status(204);

#[derive(Clone, Debug)]
pub struct Attempt {
    pub at: Instant,
    pub target: String,
    pub headers: HeaderMap,
    pub event: Value,
    pub reply: Reply,
}

/// Stops listening and closes its connections when it is dropped.
pub struct Receiver {
    attempts: Arc<Mutex<Vec<Attempt>>>,
    _runtime: Runtime,
}

impl Receiver {
    /// The n-th request gets the n-th of the `replies`, and the last reply is repeated.
    pub fn start(port: u16, tls: Option<ServerConfig>, replies: &[Reply]) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        // A process that another test is just starting may still hold the socket of the last receiver on this port.
        let listener = eventually_some("the port is free", || {
            runtime.block_on(tokio::net::TcpListener::bind(("127.0.0.1", port)))
        });
        let attempts = Arc::<Mutex<Vec<Attempt>>>::default();
        let (kept, replies) = (attempts.clone(), Arc::<[Reply]>::from(replies));
        let service = service_fn(move |request| answer(request, kept.clone(), replies.clone()));
        let tls = tls.map(|config| TlsAcceptor::from(Arc::new(config)));
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (tls, service, http) = (tls.clone(), service.clone(), http1::Builder::new());
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => {
                            let stream = tls.accept(stream).await.ok()?;
                            http.serve_connection(TokioIo::new(stream), service).await.ok()
                        }
                        None => http.serve_connection(TokioIo::new(stream), service).await.ok(),
                    }
                });
            }
        });
        Self { attempts, _runtime: runtime }
    }

    pub fn attempts(&self) -> Vec<Attempt> {
        self.attempts.lock().unwrap().clone()
    }

    pub fn attempt_count(&self) -> usize {
        self.attempts.lock().unwrap().len()
    }

    pub fn accepted(&self) -> Vec<Value> {
        let accepted = self.attempts().into_iter().filter(|it| [ACCEPT, Reply::Endless].contains(&it.reply));
        accepted.map(|attempt| attempt.event).collect()
    }
}

async fn answer(
    request: Request<Incoming>,
    attempts: Arc<Mutex<Vec<Attempt>>>,
    replies: Arc<[Reply]>,
) -> hyper::Result<Response<Body>> {
    let (head, body) = request.into_parts();
    let event = serde_json::from_slice(&body.collect().await?.to_bytes()).unwrap();
    let reply = {
        let mut attempts = attempts.lock().unwrap();
        let reply = replies[attempts.len().min(replies.len() - 1)];
        let target = head.uri.to_string();
        attempts.push(Attempt { at: Instant::now(), target, headers: head.headers, event, reply });
        reply
    };
    let response = match reply {
        Reply::Status(status) => Response::builder().status(status).body(Body::empty()),
        Reply::Header(status, name, value) => {
            Response::builder().status(status).header(name, value).body(Body::empty())
        }
        Reply::Endless => {
            let chunks =
                futures_util::stream::repeat(Ok::<_, Infallible>(Bytes::from_static(&[b'x'; 4_096])));
            Response::builder().body(Body::from_stream(chunks))
        }
        Reply::Never => std::future::pending().await,
    };
    Ok(response.unwrap())
}
