//! Accepts connections, serves each, and ends them all within bounds.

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

/// Connections beyond the limit on which health checks are still answered, and others told to come
/// back. Beyond these, connections wait in the kernel's backlog.
const CONNECTIONS_SPARE: usize = 64;
/// hyper's buffer for a head: what the contract allows, and as much again so that most heads that are
/// too large still get an answer that knows their key.
const HEAD_BUFFER_BYTES: usize = 48 * 1024;
/// What the kernel keeps of answers that a client does not read: by default that is megabytes, enough to have
/// it served thousands of requests that it never looks at.
const SEND_BUFFER_BYTES: usize = 64 * 1024;
/// For a client to finish sending and close, once it has been answered and the connection is at its
/// end: closing earlier would reset the connection and might destroy the answer on its way.
const LINGER: Duration = Duration::from_secs(2);
/// For the request of a client that has connected just before the pod stops listening, or sends on a connection
/// that was idle until then. Long after this an idle connection is closed without harm: all that were
/// used since the pod was told to stop are closed already.
const LAST_REQUEST_WAIT: Duration = Duration::from_millis(250);
/// Before accepting again when there are no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Where connections are at their limit, one whose client has sent no whole request for that long makes room.
const EVICT_IDLE_AFTER_MS: u64 = 250;
/// Where nobody can be accepted any more, room is made this often.
const EVICT_EVERY: Duration = Duration::from_millis(10);

/// A connection as its port sees it.
#[derive(Default)]
struct Activity {
    /// Whether a request is being answered.
    busy: AtomicBool,
    /// When its client connected, or was last answered, in ms since the port opened.
    since_ms: AtomicU64,
    /// Its place is wanted.
    evict: Notify,
}

impl Activity {
    fn new(now_ms: u64) -> Arc<Self> {
        Arc::new(Self { since_ms: now_ms.into(), ..Self::default() })
    }

    /// When it began to wait for its client; `None` while it does not, or if it was told to end.
    fn idle_since(&self) -> Option<u64> {
        let since = self.since_ms.load(Ordering::Relaxed);
        (!self.busy.load(Ordering::Relaxed) && since < u64::MAX).then_some(since)
    }
}

/// Ends up to `count` connections that have waited for their clients since before `before_ms`, the longest first.
/// Whether there is any.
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

/// What answers the requests of a port.
pub trait Service: Clone + Send + Sync + 'static {
    /// On a connection beyond the port's limit (`full`), only health checks are answered, and others are to come back.
    fn answer(&self, request: Request<Incoming>, full: bool) -> impl Future<Output = Response<Body>> + Send;
}

/// Serves `listener` until `shutdown` resolves; then lets the requests in flight end, for as long as
/// `limits.drain_wait` allows.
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
    // A client that has connected by now would be cut off with the listener.
    for stream in accept_backlog(listener) {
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

/// The connections that nobody has accepted yet, of a listener that is closed right after.
fn accept_backlog(listener: TcpListener) -> Vec<TcpStream> {
    // Asked of the kernel directly: the runtime may not have heard of them. An error leaves them to their fate.
    let Ok(listener) = listener.into_std() else { return Vec::new() };
    let accepted = std::iter::from_fn(|| listener.accept().ok());
    let streams = accepted.take(CONNECTIONS_SPARE).filter_map(|(stream, _)| {
        stream.set_nonblocking(true).ok()?;
        TcpStream::from_std(stream).ok()
    });
    streams.collect()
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
    // Answers are one write each; without this they could wait for an acknowledgement. An error means
    // that the connection is gone, which the first read will tell.
    let _ = stream.set_nodelay(true);
    // The same of an error here.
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
    // A client may end its side of the connection once it has sent its request.
    http.max_buf_size(HEAD_BUFFER_BYTES).half_close(true).keep_alive(!full);
    let mut may_have_many_headers = false;
    let (stream, last) = loop {
        let mut connection = http.serve_connection(wire, &serve);
        // An error here is the client's: it went away, or sent what cannot be parsed.
        let mut is_evicted = false;
        let stopping = loop {
            tokio::select! {
                biased;
                _ = &mut connection => break false,
                _ = stopped.wait_for(|stopped| *stopped) => break true,
                // Unless its client has sent a request by now.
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
            // hyper parses up to 100 headers on the stack. A limit of our own would cost every request two allocations
            // of 5 KiB (4 % of the CPU of a read), so only a client that needs more gets one. Proxies add some.
            may_have_many_headers = true;
            http.max_headers(HEADERS_MAX + 32);
            wire = Wire { unread: parts.read_buf, held_back: None, ..parts.io };
            continue;
        }
        let slow_head = (is_evicted && !parts.read_buf.is_empty()).then_some(408);
        let last = parts.io.held_back.or(slow_head).map(|status| malformed::answer(status, &parts.read_buf));
        break (parts.io.stream.into_inner(), last);
    };
    // Whether the client takes it or not, the connection is over.
    let _ = close(stream, last).await;
}

/// Sends the `last` answer, if there is one, and our end of the stream; then reads away what the client
/// still sends, within bounds, until it closes its own end.
async fn close(mut stream: TcpStream, last: Option<Vec<u8>>) -> std::io::Result<()> {
    let deadline = Instant::now() + LINGER;
    if let Some(last) = last {
        timeout_at(deadline, stream.write_all(&last)).await??;
    }
    stream.shutdown().await?;
    // On the heap, since most connections' tasks never need it.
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
