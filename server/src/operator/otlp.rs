//! Sends kept traces to an OpenTelemetry collector: OTLP over HTTP, as JSON.
//!
//! Retries follow the section "OTLP/HTTP Response" of the protocol's specification. A batch is sent again if the collector cannot
//! be reached, does not answer, or answers 429, 502, 503 or 504. Any other answer is final, and so is a partial success.

mod spans;

use super::trace::Trace;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{CONTENT_TYPE, HOST, HeaderMap, RETRY_AFTER};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use kassa_contract::text::escape;
use serde_json::Value;
use std::collections::HashMap;
use std::error::Error;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

const PATH: &str = "/v1/traces";
/// For one attempt, from the connection to the end of the answer.
const WAIT: Duration = Duration::from_secs(5);
/// So many traces wait for a slow collector. Further ones are dropped.
const QUEUED_MAX: usize = 1_024;
const BATCH_MAX: usize = 256;
/// The pause before a retry begins at the first of these, and doubles up to the second.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(8);
/// A batch that fails after so long is dropped, so that one which the collector cannot digest does not hold up all others.
const RETRY_FOR: Duration = Duration::from_secs(60);
/// A longer `Retry-After` is taken for a mistake, and shortened to this.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(600);
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// So much of a collector's own message goes into the log.
const MESSAGE_CHARS_MAX: usize = 300;
/// Each kind of trouble is logged at most this often.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// The queue before a collector.
pub struct Exporter {
    queue: mpsc::Sender<Trace>,
    /// Traces that found the queue full, since the log last told of them.
    overflowed: Arc<AtomicU64>,
}

impl Exporter {
    /// Starts a task on the current runtime.
    pub fn start(endpoint: &Uri) -> Self {
        let (queue, queued) = mpsc::channel(QUEUED_MAX);
        let overflowed = Arc::<AtomicU64>::default();
        tokio::spawn(Collector::new(endpoint).run(queued, overflowed.clone()));
        Self { queue, overflowed }
    }

    /// Never waits.
    pub fn export(&self, traces: &[Trace]) {
        for trace in traces {
            match self.queue.try_reserve() {
                Ok(room) => room.send(trace.clone()),
                Err(_) => drop(self.overflowed.fetch_add(1, Ordering::Relaxed)),
            }
        }
    }
}

/// Why not all traces have arrived.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Trouble {
    #[error("traces cannot be exported just now, and are sent again: {why}")]
    Retryable { why: String, retry_after: Option<Duration> },
    #[error("traces are dropped: {0}")]
    Dropped(String),
    /// With no rejected span, the message is a warning of the collector.
    #[error("the collector has rejected {rejected} spans, and says: {message}")]
    Partial { rejected: u64, message: String },
    #[error("{0} traces are dropped, since the collector has not kept up")]
    Overflow(u64),
}

struct Collector {
    /// `HOST:PORT`.
    address: String,
    path: String,
    connection: Option<SendRequest<Full<Bytes>>>,
    warned_at: HashMap<Discriminant<Trouble>, Instant>,
    /// Whether the log's last word is that exports fail.
    is_failing: bool,
}

impl Collector {
    fn new(endpoint: &Uri) -> Self {
        let base = endpoint.path().trim_end_matches('/');
        Self {
            address: format!("{}:{}", endpoint.host().unwrap_or_default(), endpoint.port_u16().unwrap_or(80)),
            path: format!("{}{PATH}", base.strip_suffix(PATH).unwrap_or(base)),
            connection: None,
            warned_at: HashMap::new(),
            is_failing: false,
        }
    }

    async fn run(mut self, mut queued: mpsc::Receiver<Trace>, overflowed: Arc<AtomicU64>) {
        let mut batch = Vec::new();
        while queued.recv_many(&mut batch, BATCH_MAX).await > 0 {
            self.deliver(spans::body(&std::mem::take(&mut batch)).into()).await;
            let count = overflowed.load(Ordering::Relaxed);
            if count > 0 && self.warn(&Trouble::Overflow(count)) {
                overflowed.fetch_sub(count, Ordering::Relaxed);
            }
        }
    }

    /// Every attempt has the same bytes, so that the ids of spans stay the same.
    async fn deliver(&mut self, body: Bytes) {
        let (began, mut backoff) = (Instant::now(), BACKOFF_MIN);
        while let Err(trouble) = self.attempt(body.clone()).await {
            self.warn(&trouble);
            let Trouble::Retryable { why, retry_after } = trouble else { return };
            let is_last = began.elapsed() >= RETRY_FOR;
            // The jitter keeps pods from returning all at once. The pause also holds for the next batch.
            sleep(retry_after.unwrap_or_default().max(backoff.mul_f64(rand::random_range(0.5..1.5)))).await;
            if is_last {
                self.warn(&Trouble::Dropped(format!("{why}, for {} s", began.elapsed().as_secs())));
                return;
            }
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
        if std::mem::take(&mut self.is_failing) {
            info!("traces are exported again");
        }
    }

    async fn attempt(&mut self, body: Bytes) -> Result<(), Trouble> {
        let unanswered = |why: String| Trouble::Retryable { why, retry_after: None };
        match timeout(WAIT, self.post(body)).await {
            Ok(Ok(answer)) => judge(&answer),
            Ok(Err(error)) => Err(unanswered(error.to_string())),
            Err(_) => Err(unanswered("no answer in time".to_owned())),
        }
    }

    /// The answer's body is `null` if it is not JSON, since the status alone decides about a retry.
    async fn post(&mut self, body: Bytes) -> Result<Response<Value>, Box<dyn Error + Send + Sync>> {
        // A connection that fails, or whose answer is not waited for any more, is not put back.
        let mut connection = match self.connection.take().filter(SendRequest::is_ready) {
            Some(connection) => connection,
            None => {
                let stream = kassa_net::connect(&self.address, WAIT).await?;
                let (connection, driver) = handshake(TokioIo::new(stream)).await?;
                tokio::spawn(driver);
                connection
            }
        };
        let request =
            Request::post(&self.path).header(HOST, &self.address).header(CONTENT_TYPE, "application/json");
        let (head, answer) = connection.send_request(request.body(Full::new(body))?).await?.into_parts();
        let answer = Limited::new(answer, ANSWER_BYTES_MAX).collect().await.ok();
        self.connection = Some(connection);
        let json = answer.and_then(|answer| serde_json::from_slice(&answer.to_bytes()).ok());
        Ok(Response::from_parts(head, json.unwrap_or_default()))
    }

    /// Gives whether the trouble was logged.
    fn warn(&mut self, trouble: &Trouble) -> bool {
        let kind = discriminant(trouble);
        let is_due = self.warned_at.get(&kind).is_none_or(|at| at.elapsed() >= WARN_EVERY);
        if is_due {
            warn!("http://{}{}: {trouble}", self.address, self.path);
            self.warned_at.insert(kind, Instant::now());
            self.is_failing |= matches!(trouble, Trouble::Retryable { .. } | Trouble::Dropped(_));
        }
        is_due
    }
}

fn judge(answer: &Response<Value>) -> Result<(), Trouble> {
    let (status, body) = (answer.status(), answer.body());
    let quote = |message: &Value| {
        let message: String = message.as_str().unwrap_or_default().chars().take(MESSAGE_CHARS_MAX).collect();
        escape(&message).into_owned()
    };
    if status.is_success() {
        let (rejected, message) =
            (&body["partialSuccess"]["rejectedSpans"], quote(&body["partialSuccess"]["errorMessage"]));
        // Protobuf's JSON has 64-bit numbers as strings, and allows numbers too.
        let rejected = rejected.as_u64().or_else(|| rejected.as_str()?.parse().ok()).unwrap_or(0);
        return if rejected == 0 && message.is_empty() {
            Ok(())
        } else {
            Err(Trouble::Partial { rejected, message })
        };
    }
    let why = format!("the collector answers {status} {}", quote(&body["message"])).trim_end().to_owned();
    Err(match status.as_u16() {
        429 | 502 | 503 | 504 => Trouble::Retryable { why, retry_after: retry_after(answer.headers()) },
        _ => Trouble::Dropped(why),
    })
}

/// The header has seconds or a date (RFC 9110, section 10.2.3).
pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok();
    Some(text.parse().ok().map(Duration::from_secs).or_else(until_date)?.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn answer(status: u16, retry_after: &str, body: Value) -> Result<(), Trouble> {
        judge(&Response::builder().status(status).header(RETRY_AFTER, retry_after).body(body).unwrap())
    }

    #[test]
    fn the_path_for_traces_is_added_once() {
        for (endpoint, address, path) in [
            ("http://c:4318", "c:4318", "/v1/traces"),
            ("http://c:4318/v1/traces", "c:4318", "/v1/traces"),
            ("http://c/otel/", "c:80", "/otel/v1/traces"),
            ("http://[::1]:4318/otel/v1/traces/", "[::1]:4318", "/otel/v1/traces"),
        ] {
            let collector = Collector::new(&endpoint.parse().unwrap());
            assert_eq!((&*collector.address, &*collector.path), (address, path));
        }
    }

    #[test]
    fn four_statuses_are_retried_after_the_time_that_the_collector_asks_for() {
        let is_retried =
            |status: &u16| matches!(answer(*status, "", Value::Null), Err(Trouble::Retryable { .. }));
        assert_eq!((200..600).filter(is_retried).collect::<Vec<_>>(), [429, 502, 503, 504]);
        for (header, seconds) in [
            ("7", Some(7)),
            ("99999999999", Some(600)),
            ("Fri, 31 Dec 9999 23:59:59 GMT", Some(600)),
            ("Sun, 06 Nov 1994 08:49:37 GMT", None),
            ("soon", None),
        ] {
            let why = "the collector answers 429 Too Many Requests busy".to_owned();
            let expected = Trouble::Retryable { why, retry_after: seconds.map(Duration::from_secs) };
            assert_eq!(answer(429, header, json!({"message": "busy"})), Err(expected), "{header}");
        }
    }

    #[test]
    fn a_partial_success_is_reported_unless_it_is_empty() {
        let partial = |fields| answer(200, "", json!({"partialSuccess": fields}));
        let reported =
            |rejected, message: &str| Err(Trouble::Partial { rejected, message: message.to_owned() });
        assert_eq!(partial(json!({})), Ok(()));
        assert_eq!(partial(json!({"rejectedSpans": 2})), reported(2, ""));
        assert_eq!(partial(json!({"rejectedSpans": "3", "errorMessage": "old"})), reported(3, "old"));
        assert_eq!(partial(json!({"errorMessage": "a\nb"})), reported(0, "a\\u000ab"));
    }
}
