//! A bucket named `shop` on loopback. It knows as much of S3 as a backup needs, and a test gives it a provider's quirks.

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{Method, Request, Response};
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use kassa_books::backup::format::sha256;
use rustls::ServerConfig;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsAcceptor;

/// The status, code and message of an error.
pub type Refusal = (u16, &'static str, &'static str);
/// How a provider differs from the plain bucket: which requests it refuses.
pub type Quirk = dyn FnMut(&Parts) -> Option<Refusal> + Send;

pub struct State {
    pub objects: BTreeMap<String, Bytes>,
    /// Sees each request first.
    pub quirk: Box<Quirk>,
    /// Further headers of the answer to an upload.
    pub upload_headers: Vec<(&'static str, &'static str)>,
    /// Whether an upload succeeds whatever its `If-Match` or `If-None-Match`.
    pub ignores_conditions: bool,
    /// Says whether the connection is lost in the middle of the answer to this request.
    pub breaks_off: Box<dyn FnMut(&Parts) -> bool + Send>,
    /// The key of an object that a download announces with this size. The connection is lost after the first byte.
    pub grown: Option<(String, u64)>,
    /// Sees each request that was carried out, and may replace its answer with an error.
    pub late_quirk: Box<Quirk>,
    /// The objects as another writer leaves them during the next upload of a data file.
    pub overtaken_by: Option<BTreeMap<String, Bytes>>,
}

pub struct Bucket {
    pub port: u16,
    state: Arc<Mutex<State>>,
    _runtime: Runtime,
}

impl Bucket {
    pub fn start(tls: Option<ServerConfig>) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let port = listener.local_addr().unwrap().port();
        let state = State {
            objects: BTreeMap::new(),
            quirk: Box::new(|_| None),
            upload_headers: Vec::new(),
            ignores_conditions: false,
            breaks_off: Box::new(|_| false),
            grown: None,
            late_quirk: Box::new(|_| None),
            overtaken_by: None,
        };
        let state = Arc::new(Mutex::new(state));
        let shared = state.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let state = shared.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect().await?.to_bytes();
                let mut state = state.lock().unwrap();
                let answer = state.answer(&head, body).unwrap_or_else(error);
                hyper::Result::Ok(if (state.breaks_off)(&head) {
                    answer.map(|_| broken_body())
                } else {
                    answer
                })
            }
        });
        let tls = tls.map(|config| TlsAcceptor::from(Arc::new(config)));
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (tls, service, http) = (tls.clone(), service.clone(), http1::Builder::new());
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => http
                            .serve_connection(TokioIo::new(tls.accept(stream).await.ok()?), service)
                            .await
                            .ok(),
                        None => http.serve_connection(TokioIo::new(stream), service).await.ok(),
                    }
                });
            }
        });
        Self { port, state, _runtime: runtime }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn refuse(&self, quirk: impl FnMut(&Parts) -> Option<Refusal> + Send + 'static) {
        self.state().quirk = Box::new(quirk);
    }
}

pub fn header<'a>(request: &'a Parts, name: &str) -> Option<&'a str> {
    request.headers.get(name).map(|value| value.to_str().unwrap())
}

pub const PRECONDITION_FAILED: Refusal = (412, "PreconditionFailed", "A condition did not hold");

impl State {
    fn answer(&mut self, request: &Parts, body: Bytes) -> Result<Response<Body>, Refusal> {
        (self.quirk)(request).map_or(Ok(()), Err)?;
        let key = request.uri.path().trim_start_matches("/shop").trim_start_matches('/').to_owned();
        let tagged = |bytes: &Bytes| Response::builder().header("etag", format!("\"{}\"", sha256(bytes)));
        let response = if key.is_empty() {
            Response::builder().body(self.listing(request.uri.query().unwrap()).into())
        } else if request.method == Method::DELETE {
            self.objects.remove(&key);
            Response::builder().status(204).body(Body::empty())
        } else if request.method == Method::PUT {
            if let Some(objects) = self.overtaken_by.take_if(|_| key.ends_with(".kassa")) {
                self.objects = objects;
            }
            let tag = self.objects.get(&key).map(|stored| sha256(stored));
            let differs =
                header(request, "if-match").is_some_and(|it| Some(it.trim_matches('"')) != tag.as_deref());
            let exists = header(request, "if-none-match").is_some() && tag.is_some();
            if (differs || exists) && !self.ignores_conditions {
                return Err(PRECONDITION_FAILED);
            }
            let response =
                self.upload_headers.iter().fold(tagged(&body), |it, (name, value)| it.header(*name, *value));
            self.objects.insert(key, body);
            response.body(Body::empty())
        } else {
            let stored = self.objects.get(&key).ok_or((404, "NoSuchKey", ""))?;
            let response = tagged(stored).header("last-modified", "Sun, 01 Mar 2026 00:00:00 GMT");
            match &self.grown {
                Some((grown, bytes)) if *grown == key => {
                    response.header("content-length", *bytes).body(broken_body())
                }
                Some(_) | None => response.body(stored.clone().into()),
            }
        };
        (self.late_quirk)(request).map_or(Ok(response.unwrap()), Err)
    }

    fn listing(&self, query: &str) -> String {
        let (_, prefix) =
            form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "prefix").unwrap();
        let rows = self.objects.iter().filter(|(key, _)| key.starts_with(&*prefix)).map(|(key, stored)| {
            let (size, time) = (stored.len(), "2026-03-01T00:00:00Z");
            format!(
                "<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>{time}</LastModified></Contents>"
            )
        });
        format!("<ListBucketResult>{}</ListBucketResult>", rows.collect::<String>())
    }
}

fn broken_body() -> Body {
    let lost = async {
        // The server sends the head and the first byte while it waits for more.
        tokio::task::yield_now().await;
        Err(io::Error::other("the connection is lost"))
    };
    Body::from_stream(stream::iter([Ok("<")]).chain(stream::once(lost)))
}

fn error((status, code, message): Refusal) -> Response<Body> {
    let body = format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>");
    Response::builder().status(status).body(body.into()).unwrap()
}
