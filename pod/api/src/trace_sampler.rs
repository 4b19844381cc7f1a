//! Selects the requests whose traces are kept: slow ones, failed ones, and those whose client asks for a trace, by the "sampled"
//! flag in the W3C header `traceparent`.

use super::health;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, StatusCode, Uri};
use kassa_runtime::clock::{span, wall_us};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const SLOW: Duration = Duration::from_millis(250);
/// The most requests that have been selected for tracing, and wait for their traces to be collected from all pods. Requests
/// whose clients asked for a trace may fill only half of this queue, to leave room for slow and failed requests.
const WAITING_MAX: usize = 256;
/// How many slow requests are selected for tracing per [`SAMPLE_EVERY`], after a first burst of [`WAITING_MAX`]. Failed requests
/// have the same limit. In an overloaded cluster all requests are slow, and tracing them all would take a fifth of the cluster's
/// time.
const SAMPLE: usize = 32;
const SAMPLE_EVERY: Duration = Duration::from_secs(2);
/// With fewer than twice this many pods, each pod may trace slow requests at the full rate that [`SAMPLE`] sets. In larger
/// clusters each pod's rate is lowered to keep the total about the same, because collecting one trace makes work for every pod.
const FULL_QUOTA_PODS: usize = 3;
/// The most characters of a request's path that its trace keeps. The path of a bulk checkout, which lists many order ids, can be
/// longer.
const PATH_CHARS_MAX: usize = 400;

/// An answered request whose trace is to be kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampledRequest {
    pub id: String,
    pub method: String,
    pub path: String,
    pub status: u16,
    /// When the request arrived, in microseconds since 1970.
    pub began_us: u64,
    pub took_us: u64,
    pub parent: Option<Parent>,
}

impl SampledRequest {
    /// Whether the request was slow or failed.
    #[must_use]
    pub fn is_bad(&self) -> bool {
        is_bad(Duration::from_micros(self.took_us), self.status)
    }
}

fn is_bad(took: Duration, status: u16) -> bool {
    took >= SLOW || is_failure(status)
}

/// Whether the status reports overload or a failure of kassa, as opposed to a success or a refused request.
#[must_use]
pub const fn is_failure(status: u16) -> bool {
    matches!(status, 429 | 500..)
}

/// The content of a `traceparent` header (W3C Trace Context): the client's own trace and span, which this request belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    #[serde(with = "hex")]
    pub trace_id: [u8; 16],
    #[serde(with = "hex")]
    pub span_id: [u8; 8],
    pub sampled: bool,
}

impl Parent {
    /// Parses a `traceparent` header. A malformed header is ignored, as the standard requires.
    fn parse(text: &str) -> Option<Self> {
        fn bytes<const N: usize>(part: &str) -> Option<[u8; N]> {
            let mut bytes = [0; N];
            hex::decode_to_slice(part, &mut bytes).ok()?;
            (!part.bytes().any(|byte| byte.is_ascii_uppercase())).then_some(bytes)
        }
        let mut parts = text.split('-');
        let ([version], trace_id, span_id) =
            (bytes(parts.next()?)?, bytes(parts.next()?)?, bytes(parts.next()?)?);
        let [flags] = bytes(parts.next()?)?;
        let is_known = version != 0xff && (version > 0 || parts.next().is_none());
        (is_known && trace_id != [0; 16] && span_id != [0; 8]).then_some(Self {
            trace_id,
            span_id,
            sampled: flags & 1 == 1,
        })
    }
}

/// The details of a request that are saved on arrival, in case the request is sampled later.
pub(super) struct RequestStart {
    at: Instant,
    method: Method,
    uri: Uri,
    parent: Option<Parent>,
}

impl RequestStart {
    pub fn new(method: &Method, uri: &Uri, headers: &HeaderMap) -> Self {
        let parent = headers.get(TRACEPARENT).and_then(|value| Parent::parse(value.to_str().ok()?));
        Self { at: Instant::now(), method: method.clone(), uri: uri.clone(), parent }
    }
}

/// Limits how many slow or failed requests are sampled. The quota is refilled once per period, so that traces are gathered in
/// batches.
#[derive(Debug, Default)]
struct RateLimit {
    used: usize,
    period_began: Option<Instant>,
    /// The number of pods that share the quota, or 0 if it is not shared. With more pods, each pod may sample fewer requests at
    /// once, and waits longer for a refill.
    pods: usize,
}

impl RateLimit {
    fn admits(&mut self, now: Instant) -> bool {
        let began = self.period_began.get_or_insert(now);
        let divisor = (self.pods / FULL_QUOTA_PODS).max(1);
        let burst = (WAITING_MAX / divisor).max(SAMPLE);
        let periods =
            now.saturating_duration_since(*began).as_secs() / SAMPLE_EVERY.as_secs() / divisor as u64;
        if periods > 0 {
            *began = now;
            let freed = usize::try_from(periods).unwrap_or(usize::MAX).saturating_mul(SAMPLE);
            self.used = self.used.min(burst).saturating_sub(freed);
        }
        let has_place = self.used < burst;
        self.used += usize::from(has_place);
        has_place
    }
}

#[derive(Debug, Default)]
pub struct TraceSampler {
    waiting: Mutex<Vec<SampledRequest>>,
    slow: Mutex<RateLimit>,
    failed: Mutex<RateLimit>,
    added: Notify,
}

impl TraceSampler {
    pub(super) fn answered(
        &self,
        RequestStart { at, method, uri, parent }: RequestStart,
        id: &HeaderValue,
        status: StatusCode,
    ) {
        let took = at.elapsed();
        let is_bad = is_bad(took, status.as_u16());
        let is_asked_for = parent.is_some_and(|parent| parent.sampled);
        if !(is_bad || is_asked_for) || health::PATHS.contains(&uri.path()) {
            return;
        }
        let rate_limit = if is_failure(status.as_u16()) { &self.failed } else { &self.slow };
        if !is_asked_for && !rate_limit.lock().admits(at + took) {
            return;
        }
        let mut waiting = self.waiting.lock();
        if waiting.len() < if is_bad { WAITING_MAX } else { WAITING_MAX / 2 } {
            let took_us = span(took).0;
            waiting.push(SampledRequest {
                id: id.to_str().unwrap_or_default().to_owned(),
                method: method.as_str().chars().take(16).collect(),
                path: uri.path().chars().take(PATH_CHARS_MAX).collect(),
                status: status.as_u16(),
                began_us: wall_us().saturating_sub(took_us),
                took_us,
                parent,
            });
            self.added.notify_one();
        }
    }

    /// Sets the number of pods in the cluster, which share the quota for slow requests.
    pub fn set_pods(&self, pods: usize) {
        self.slow.lock().pods = pods;
    }

    /// Waits until a request has been sampled since the last call.
    pub async fn wait(&self) {
        self.added.notified().await;
    }

    /// Removes and returns the requests that were sampled since the last call.
    #[must_use]
    pub fn take(&self) -> Vec<SampledRequest> {
        std::mem::take(&mut self.waiting.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_traceparent_is_read_as_the_standard_says() {
        let (trace, span) = ("0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331");
        let sampled = |text: String| Parent::parse(&text).map(|parent| parent.sampled);
        assert_eq!(sampled(format!("00-{trace}-{span}-01")), Some(true));
        assert_eq!(sampled(format!("01-{trace}-{span}-02-more")), Some(false));
        for wrong in [
            format!("00-{trace}-{span}"),
            format!("00-{trace}-{span}-01-more"),
            format!("ff-{trace}-{span}-01"),
            format!("00-{}-{span}-01", trace.to_uppercase()),
            format!("00-{}-{span}-01", "0".repeat(32)),
            format!("00-{span}-{trace}-01"),
        ] {
            assert_eq!(sampled(wrong.clone()), None, "{wrong}");
        }
    }

    #[test]
    fn only_slow_and_failed_requests_are_noted_and_not_too_many() {
        let notes = TraceSampler::default();
        let note = |path: &str, took, status| {
            let begun = RequestStart::new(&Method::GET, &path.parse().unwrap(), &HeaderMap::new());
            notes.answered(
                RequestStart { at: begun.at - took, ..begun },
                &HeaderValue::from_static("id"),
                status,
            );
        };
        note("/slow?secret", SLOW, StatusCode::OK);
        note("/readyz", SLOW, StatusCode::SERVICE_UNAVAILABLE);
        (0..2 * WAITING_MAX).for_each(|_| note("/failed", Duration::ZERO, StatusCode::GATEWAY_TIMEOUT));
        let noted = notes.take();
        assert_eq!((&*noted[0].path, &*noted[1].path, noted.len()), ("/slow", "/failed", WAITING_MAX));
    }

    #[test]
    fn a_burst_is_noted_whole_and_a_lasting_overload_is_sampled() {
        let (mut rate_limit, start) = (RateLimit::default(), Instant::now());
        let mut admitted = |seconds| {
            let now = start + Duration::from_secs(seconds);
            (0..1_000).filter(|_| rate_limit.admits(now)).count()
        };
        assert_eq!([0, 1, 2, 3, 4, 60].map(&mut admitted), [WAITING_MAX, 0, SAMPLE, 0, SAMPLE, WAITING_MAX]);
    }

    #[test]
    fn twelve_pods_sample_as_many_requests_as_three() {
        let (mut rate_limit, start) = (RateLimit { pods: 12, ..RateLimit::default() }, Instant::now());
        let admitted = [0, 2, 7, 8, 60].map(|seconds| {
            (0..1_000).filter(|_| rate_limit.admits(start + Duration::from_secs(seconds))).count()
        });
        assert_eq!(admitted, [WAITING_MAX / 4, 0, 0, SAMPLE, WAITING_MAX / 4]);
    }

    #[test]
    fn slow_requests_leave_room_for_failed_ones_and_for_those_that_clients_ask_for() {
        let (notes, plain) = (TraceSampler::default(), HeaderMap::new());
        let parent = HeaderValue::from_static("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
        let is_noted = |headers: &HeaderMap, status| {
            let begun = RequestStart::new(&Method::GET, &Uri::from_static("/slow"), headers);
            notes.answered(
                RequestStart { at: begun.at - SLOW, ..begun },
                &HeaderValue::from_static("id"),
                status,
            );
            !notes.take().is_empty()
        };
        assert!((0..100 * WAITING_MAX).any(|_| !is_noted(&plain, StatusCode::OK)));
        assert!(is_noted(&plain, StatusCode::GATEWAY_TIMEOUT));
        assert!(is_noted(&HeaderMap::from_iter([(TRACEPARENT, parent)]), StatusCode::OK));
    }
}
