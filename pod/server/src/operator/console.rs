//! The console: its files, and the stream of server-sent events that keeps it live. The page's source is in `pod/console`.
//!
//! One task polls the pods once a second, on behalf of all open console pages. The task pauses while no page is open.

use super::overview::{History, Overview};
use super::report::{HISTORY_S, Report};
use axum::Router;
use axum::body::Body;
use axum::response::IntoResponse;
use axum::routing::get;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use hyper::Uri;
use hyper::header::CONTENT_TYPE;
use kassa_api::browsers::compressed;
pub use kassa_console::FILES;
use kassa_runtime::clock::wall_us;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};

/// How long an event stream lasts before the page must open a new one. Reopening checks the page's token again, and keeps the
/// server from closing the connection as idle.
const STREAM_FOR: Duration = Duration::from_secs(60);
/// Each update to the console page includes the sales of this many past seconds again, in case a pod reported them late.
const REPEATED_S: u64 = 10;
/// The pods are asked this long after each full second, so that they have recorded that second's sales.
const ASK_AT_US: u64 = 100_000;

/// Supplies the console's data.
pub trait Source: Send + Sync + 'static {
    /// The reports of all pods that answer, with the sales of the last `seconds`.
    fn reports(&self, seconds: u64) -> impl Future<Output = Vec<Report>> + Send;

    /// The state of the simulated customers and the faults that `kassa up` is running.
    fn demo(&self) -> Value {
        Value::Null
    }
}

#[derive(Default)]
struct Feed {
    events: watch::Sender<Bytes>,
    history: Mutex<History>,
    opened: Notify,
}

/// The routes of the page and of `/events`. Starts a task on the current runtime.
pub fn routes<S: Clone + Send + Sync + 'static>(source: Arc<impl Source>) -> Router<S> {
    let feed = Arc::new(Feed::default());
    tokio::spawn(feed.clone().run(source));
    let stream = async move |uri: Uri| feed.stream(uri.query() == Some("once"));
    let events = Router::new().route("/events", get(stream));
    FILES.into_iter().fold(events, |routes, (path, kind, text)| {
        routes.route(path, compressed(get(async move || ([(CONTENT_TYPE, kind)], text))))
    })
}

fn event(data: &Value) -> Bytes {
    format!("data: {data}\n\n").into()
}

impl Feed {
    async fn run(self: Arc<Self>, source: Arc<impl Source>) {
        // For each pod, the second up to which this task has fetched all of that pod's sales figures.
        let mut known: BTreeMap<u8, u64> = BTreeMap::new();
        let mut known_until = 0;
        let mut overview = Overview::new(&[]);
        loop {
            while self.events.is_closed() {
                self.opened.notified().await;
            }
            let now_s = wall_us() / 1_000_000;
            let seconds = (now_s.saturating_sub(known_until) + REPEATED_S).min(HISTORY_S);
            let reports = source.reports(seconds).await;
            self.history.lock().add(now_s, &reports);
            let points = self.history.lock().points(now_s.saturating_sub(seconds));
            overview = overview.followed_by(&reports);
            self.events.send_replace(event(
                &json!({"now_s": now_s, "overview": overview, "trial": source.demo(), "points": points}),
            ));
            known_until = now_s;
            for report in &reports {
                let until = known.entry(report.status.pod).or_default();
                if seconds == HISTORY_S || *until + seconds >= now_s {
                    *until = now_s;
                }
                known_until = known_until.min(*until);
            }
            sleep(Duration::from_micros(1_000_000 + ASK_AT_US - wall_us() % 1_000_000)).await;
        }
    }

    /// Streams server-sent events to one console page: first the past sales for the charts, then one update per second. With
    /// `once`, the stream ends after the first update. A page needs that behind a proxy that forwards an answer only when it is
    /// complete.
    fn stream(&self, once: bool) -> impl IntoResponse + use<> {
        let (events, until) = (self.events.subscribe(), Instant::now() + STREAM_FOR);
        self.opened.notify_one();
        let history = event(&json!({"points": self.history.lock().points(0)}));
        let events = stream::unfold((Some(history), events), move |(first, mut events)| async move {
            if first.is_none() {
                timeout_at(until, events.changed()).await.ok().filter(|_| Instant::now() < until)?.ok()?;
            }
            let next = first.unwrap_or_else(|| events.borrow_and_update().clone());
            Some((Ok::<_, Infallible>(next), (None, events)))
        });
        let events = events.take(if once { 2 } else { usize::MAX });
        // The second header tells an nginx in front to pass each event on at once.
        ([("content-type", "text/event-stream"), ("x-accel-buffering", "no")], Body::from_stream(events))
    }
}
