//! Sends the traces of sampled requests to an OpenTelemetry collector: OTLP over HTTP, as JSON.
//!
//! Retries follow the section "OTLP/HTTP Response" of the protocol's specification. A batch is sent again if the collector cannot
//! be reached, does not answer, or answers 429, 502, 503 or 504. Any other answer is final, and so is a partial success.

mod spans;

use bytes::Bytes;
use hyper::header::CONTENT_TYPE;
use hyper::{Response, Uri};
use kassa_api::trace::Trace;
use kassa_contract::text::escape;
use kassa_net::http::{self, retry_after};
use kassa_net::trust::Trust;
use serde_json::Value;
use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

const PATH: &str = "/v1/traces";
/// The time-out of one attempt, from the connection to the end of the answer.
const WAIT: Duration = Duration::from_secs(5);
/// The most traces that wait for a slow collector. Further traces are dropped.
const QUEUED_MAX: usize = 1_024;
const BATCH_MAX: usize = 256;
/// The pause before the first retry. The pause doubles with each retry, up to `BACKOFF_MAX`.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(8);
/// A batch of traces that still cannot be sent after this time is dropped, so that it does not block all later batches.
const RETRY_FOR: Duration = Duration::from_secs(60);
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// The most characters of a collector's message that are logged.
const MESSAGE_CHARS_MAX: usize = 300;
/// Each kind of export failure ([`Trouble`]) is logged at most this often.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// The queue of traces that wait to be sent to the collector.
pub struct Exporter {
    queue: mpsc::Sender<Trace>,
    /// The number of traces that were dropped because the queue was full, and that are not logged yet.
    overflowed: Arc<AtomicU64>,
}

impl Exporter {
    /// Starts a task on the current runtime that sends the queued traces to `endpoint`.
    pub fn start(endpoint: &Uri) -> Self {
        let (queue, queued) = mpsc::channel(QUEUED_MAX);
        let overflowed = Arc::<AtomicU64>::default();
        tokio::spawn(Collector::new(endpoint).run(queued, overflowed.clone()));
        Self { queue, overflowed }
    }

    /// Queues the traces without waiting. If the queue is full, they are dropped.
    pub fn export(&self, traces: &[Trace]) {
        for trace in traces {
            match self.queue.try_reserve() {
                Ok(room) => room.send(trace.clone()),
                Err(_) => drop(self.overflowed.fetch_add(1, Ordering::Relaxed)),
            }
        }
    }
}

/// Why some traces have not reached the collector.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Trouble {
    #[error("traces cannot be exported just now, and are sent again: {why}")]
    Retryable { why: String, retry_after: Option<Duration> },
    #[error("traces are dropped: {0}")]
    Dropped(String),
    /// The collector reported a partial success. If `rejected` is 0, all spans were accepted, and `message` is only a warning.
    #[error("the collector has rejected {rejected} spans, and says: {message}")]
    Partial { rejected: u64, message: String },
    #[error("{0} traces are dropped, since the collector has not kept up")]
    Overflow(u64),
}

struct Collector {
    url: String,
    client: reqwest::Client,
    warned_at: HashMap<Discriminant<Trouble>, Instant>,
    /// Whether a failure has been logged, and no recovery since.
    is_failing: bool,
}

impl Collector {
    fn new(endpoint: &Uri) -> Self {
        let base = endpoint.path().trim_end_matches('/');
        let (host, port) = (endpoint.host().unwrap_or_default(), endpoint.port_u16().unwrap_or(80));
        // The connect time-out is divided among the host's IP addresses, so one dead address leaves time to try the others.
        let client = http::builder(Trust::public().client_config()).connect_timeout(WAIT).build();
        Self {
            url: format!("http://{host}:{port}{}{PATH}", base.strip_suffix(PATH).unwrap_or(base)),
            client: client.expect("the settings are valid"),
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

    /// Sends one batch of traces, with retries. Every attempt sends the same bytes, so that the random span ids stay the same.
    async fn deliver(&mut self, body: Bytes) {
        let (began, mut backoff) = (Instant::now(), kassa_net::Backoff::new(BACKOFF_MIN, BACKOFF_MAX));
        while let Err(trouble) = self.attempt(body.clone()).await {
            self.warn(&trouble);
            let Trouble::Retryable { why, retry_after } = trouble else { return };
            let is_last = began.elapsed() >= RETRY_FOR;
            // Pause after the last attempt too, so that the next batch also waits.
            sleep(retry_after.unwrap_or_default().max(backoff.next_pause())).await;
            if is_last {
                self.warn(&Trouble::Dropped(format!("{why}, for {} s", began.elapsed().as_secs())));
                return;
            }
        }
        if std::mem::take(&mut self.is_failing) {
            info!("traces are exported again");
        }
    }

    async fn attempt(&self, body: Bytes) -> Result<(), Trouble> {
        let unanswered = |why: String| Trouble::Retryable { why, retry_after: None };
        match timeout(WAIT, self.post(body)).await {
            Ok(Ok(answer)) => judge(&answer),
            Ok(Err(error)) => Err(unanswered(http::cause(&error).to_string())),
            Err(_) => Err(unanswered("no answer in time".to_owned())),
        }
    }

    /// Posts one batch to the collector. An answer's body that is not JSON becomes `null` instead of an error, since the status
    /// alone decides about a retry.
    async fn post(&self, body: Bytes) -> reqwest::Result<Response<Value>> {
        let response =
            self.client.post(&self.url).header(CONTENT_TYPE, "application/json").body(body).send().await?;
        let mut answer = Response::new(Value::Null);
        *answer.status_mut() = response.status();
        *answer.headers_mut() = response.headers().clone();
        if let Ok(Some(json)) = http::read_body(response, ANSWER_BYTES_MAX).await {
            *answer.body_mut() = serde_json::from_slice(&json).unwrap_or_default();
        }
        Ok(answer)
    }

    /// Logs `trouble`, unless the same kind was logged within `WARN_EVERY`. Returns whether a line was logged.
    fn warn(&mut self, trouble: &Trouble) -> bool {
        let kind = discriminant(trouble);
        let is_due = self.warned_at.get(&kind).is_none_or(|at| at.elapsed() >= WARN_EVERY);
        if is_due {
            warn!("{}: {trouble}", self.url);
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
        // Protobuf's JSON encoding may write a 64-bit integer as a string or as a number, so accept both.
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

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::header::RETRY_AFTER;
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
            assert_eq!(collector.url, format!("http://{address}{path}"));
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
