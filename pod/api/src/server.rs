//! Accepts and serves HTTP connections, evicts idle ones, and drains them when the pod stops.

mod listener;

use super::wire::Wire;
use super::{BODY_READ_AWAY_BYTES_MAX, HEADERS_MAX, Limits, malformed};
use axum::body::Body;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustix::net::sockopt::set_socket_send_buffer_size;
use std::collections::HashMap;
use std::convert::Infallible;
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::task::{Id, JoinError, JoinSet};
use tokio::time::{Instant, timeout, timeout_at};

/// How many connections are accepted beyond `Limits::connections_max`. On these, health checks are answered and other requests
/// get 429. Any further connections wait in the kernel's backlog.
const CONNECTIONS_SPARE: usize = 64;
/// The size of hyper's buffer for a request head: twice the largest allowed head. Most oversized heads are thus still parsed,
/// and the error response can echo their idempotency key.
const HEAD_BUFFER_BYTES: usize = 48 * 1024;
/// The size of the kernel's send buffer. With the default of several megabytes, the pod would serve thousands of requests to a
/// client that reads no answers.
const SEND_BUFFER_BYTES: usize = 64 * 1024;
/// How long a client may take to finish sending and close, after the last answer. Closing earlier would reset the connection, and
/// the client might lose the answer.
const LINGER: Duration = Duration::from_secs(2);
/// How long a stopping pod waits for one last request on a new or idle connection. Connections in frequent use need no such wait:
/// each answer since the stop signal has carried `Connection: close`, which has ended them.
const LAST_REQUEST_WAIT: Duration = Duration::from_millis(250);
/// The pause after a failed `accept`, as when no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// At the connection limit, a connection that has sent no complete request for this long may be closed to make room.
const EVICT_IDLE_AFTER_MS: u64 = 250;
/// How often idle connections are evicted while the port is too full to accept any connection. That is the case when it has
/// [`CONNECTIONS_SPARE`] connections more than its limit.
const EVICT_EVERY: Duration = Duration::from_millis(10);

/// The state that a connection shares with the accept loop, so that the loop can evict idle connections.
#[derive(Default)]
struct Activity {
    /// Whether a request is being answered.
    busy: AtomicBool,
    /// When the client connected or got its last answer, in ms since the port opened. `u64::MAX` after an eviction.
    since_ms: AtomicU64,
    /// Tells the connection's task to close the connection.
    evict: Notify,
}

impl Activity {
    fn new(now_ms: u64) -> Arc<Self> {
        Arc::new(Self { since_ms: now_ms.into(), ..Self::default() })
    }

    /// When the connection became idle, or `None` if it is busy or already evicted.
    fn idle_since(&self) -> Option<u64> {
        let since = self.since_ms.load(Ordering::Relaxed);
        (!self.busy.load(Ordering::Relaxed) && since < u64::MAX).then_some(since)
    }
}

/// Evicts up to `count` connections that have been idle since before `before_ms`, oldest first. Returns whether any was evicted.
fn end_idle(activities: &HashMap<Id, Arc<Activity>>, before_ms: u64, count: usize) -> bool {
    let idle = activities.values().filter_map(|activity| Some((activity.idle_since()?, activity)));
    let mut idle: Vec<(u64, &Arc<Activity>)> = idle.filter(|(since, _)| *since < before_ms).collect();
    if idle.len() > count {
        idle.select_nth_unstable_by_key(count, |(since, _)| *since);
        idle.truncate(count);
    }
    for (_, activity) in &idle {
        activity.since_ms.store(u64::MAX, Ordering::Relaxed);
        activity.evict.notify_one();
    }
    !idle.is_empty()
}

fn ms(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Answers the requests of a port.
pub trait Service: Clone + Send + Sync + 'static {
    /// Answers one request. `full` means that the port was at its connection limit when this connection arrived. The service
    /// should then refuse everything except health checks.
    fn answer(&self, request: Request<Incoming>, full: bool) -> impl Future<Output = Response<Body>> + Send;
}

/// Serves `listener` until `shutdown` resolves, then gives the requests in progress `limits.drain_wait` to finish. This function
/// is generic, so each direct caller would compile another copy. Use [`crate::port`] instead, where all ports share one copy.
pub async fn serve(listener: TcpListener, service: impl Service, limits: Limits, shutdown: impl Future) {
    let (stop, stopped) = watch::channel(false);
    let mut open = JoinSet::new();
    let (opened, mut activities) = (Instant::now(), HashMap::new());
    let mut sweep = tokio::time::interval(limits.idle_wait / 8);
    let mut shutdown = pin!(shutdown);
    loop {
        tokio::select! {
            biased;
            _ = &mut shutdown => break,
            Some(ended) = open.join_next_with_id() => {
                activities.remove(&ended.as_ref().map_or_else(JoinError::id, |(id, ())| *id));
                log_failure(ended.map(|_| ()));
            }
            _ = sweep.tick() => {
                end_idle(&activities, ms(opened.elapsed()).saturating_sub(ms(limits.idle_wait)), usize::MAX);
            }
            () = tokio::time::sleep(EVICT_EVERY), if open.len() >= limits.connections_max + CONNECTIONS_SPARE => {
                end_idle(&activities, ms(opened.elapsed()).saturating_sub(EVICT_IDLE_AFTER_MS), CONNECTIONS_SPARE);
            }
            accepted = listener.accept(), if open.len() < limits.connections_max + CONNECTIONS_SPARE => {
                match accepted {
                    Ok((stream, _)) => {
                        let now_ms = ms(opened.elapsed());
                        let full = open.len() >= limits.connections_max
                            && !end_idle(&activities, now_ms.saturating_sub(EVICT_IDLE_AFTER_MS), 1);
                        let activity = Activity::new(now_ms);
                        let task = connection(stream, service.clone(), full, stopped.clone(), opened, activity.clone());
                        activities.insert(open.spawn(task).id(), activity);
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        }
    }
    let room = limits.connections_max.saturating_sub(open.len()) + CONNECTIONS_SPARE;
    for stream in listener::close(listener, room).await {
        open.spawn(connection(stream, service.clone(), false, stopped.clone(), opened, Activity::new(0)));
    }
    stop.send_replace(true);
    let drain = async {
        while let Some(ended) = open.join_next().await {
            log_failure(ended);
        }
    };
    if timeout(limits.drain_wait, drain).await.is_err() {
        tracing::warn!(connections = open.len(), "ending connections that did not drain in time");
        open.shutdown().await;
    }
}

fn log_failure(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended {
        tracing::error!(%error, "a connection's task failed");
    }
}

async fn connection(
    stream: TcpStream,
    service: impl Service,
    full: bool,
    mut stopped: watch::Receiver<bool>,
    opened: Instant,
    activity: Arc<Activity>,
) {
    // Each answer is one write, which Nagle's algorithm would only delay. An error from this call or the next means that the
    // connection is gone, and the first read will report that.
    let _ = stream.set_nodelay(true);
    let _ = set_socket_send_buffer_size(&stream, SEND_BUFFER_BYTES);
    let mut wire = Wire { stream: TokioIo::new(stream), unread: Bytes::new(), held_back: None };
    let (service, activity) = (&service, &*activity);
    let serve = service_fn(|request| {
        activity.busy.store(true, Ordering::Relaxed);
        async move {
            let response = service.answer(request, full).await;
            activity.since_ms.store(ms(opened.elapsed()), Ordering::Relaxed);
            activity.busy.store(false, Ordering::Relaxed);
            Ok::<_, Infallible>(response)
        }
    });
    let mut http = http1::Builder::new();
    // `half_close` lets a client shut down its sending side after a request, and still receive the answer.
    http.max_buf_size(HEAD_BUFFER_BYTES).half_close(true).keep_alive(!full);
    let mut may_have_many_headers = false;
    let (stream, last) = loop {
        let mut connection = http.serve_connection(wire, &serve);
        // hyper's errors are ignored below: they mean that the client disconnected or sent invalid HTTP.
        let mut is_evicted = false;
        let stopping = loop {
            tokio::select! {
                biased;
                _ = &mut connection => break false,
                _ = stopped.wait_for(|stopped| *stopped) => break true,
                // Ignore the eviction if a request has arrived meanwhile.
                () = activity.evict.notified() => if !activity.busy.load(Ordering::Relaxed) {
                    is_evicted = true;
                    break false;
                },
            }
        };
        if stopping && timeout(LAST_REQUEST_WAIT, &mut connection).await.is_err() {
            Pin::new(&mut connection).graceful_shutdown();
            let _ = (&mut connection).await;
        }
        let parts = connection.into_parts();
        if parts.io.held_back == Some(431) && !may_have_many_headers {
            // The request may have had more than hyper's default of 100 headers, so parse it again with a higher limit. The
            // higher limit is not used from the start, because it costs every request two allocations of 5 KiB (4 % of the
            // processor time of a read). The extra 32 headers are for those that proxies add.
            may_have_many_headers = true;
            http.max_headers(HEADERS_MAX + 32);
            wire = Wire { unread: parts.read_buf, held_back: None, ..parts.io };
            continue;
        }
        let slow_head = (is_evicted && !parts.read_buf.is_empty()).then_some(408);
        let last = parts.io.held_back.or(slow_head).map(|status| malformed::answer(status, &parts.read_buf));
        break (parts.io.stream.into_inner(), last);
    };
    // Ignore an error: the client may have missed the last answer, but nothing more can be done on this connection.
    let _ = close(stream, last).await;
}

/// Sends the `last` answer, if any, and closes our side. Then discards input until the client closes too, or a limit of time or
/// bytes is reached.
async fn close(mut stream: TcpStream, last: Option<Vec<u8>>) -> std::io::Result<()> {
    let deadline = Instant::now() + LINGER;
    if let Some(last) = last {
        timeout_at(deadline, stream.write_all(&last)).await??;
    }
    stream.shutdown().await?;
    // The buffer is on the heap, because an array would enlarge the task of every connection.
    let mut scratch = vec![0; 16 * 1024];
    let mut bytes = 0_u64;
    while bytes <= BODY_READ_AWAY_BYTES_MAX {
        match timeout_at(deadline, stream.read(&mut scratch)).await?? {
            0 => break,
            read => bytes += read as u64,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
