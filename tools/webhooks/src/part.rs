//! Delivers one part of the event feed, which is the events of a fixed subset of the shards. The loop reads a page, delivers its
//! events one by one, and saves the cursor that leads to the next page.

use super::config::Config;
use super::cursors::{Cursors, Position, how_to_reset};
use super::feed::{self, Event, Feed, Page};
use super::metrics::PartMetrics;
use super::receiver::Receiver;
use jiff::Timestamp;
use kassa_contract::text::escape;
use kassa_net::Backoff;
use kassa_supervisor::stop::Stop;
use kassa_terminal::fail::{self, Failure};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::sleep;
use tracing::{info, warn};

/// The longest pause between failed reads of the feed. Reads are cheap, and a short pause lets delivery resume soon after an
/// outage of the cluster.
const FEED_PAUSE_MAX: Duration = Duration::from_secs(10);

pub struct Part<'a> {
    index: usize,
    config: &'a Config,
    cursors: &'a Cursors,
    metrics: &'a Mutex<PartMetrics>,
    stop: &'a Stop,
    feed: Feed<'a>,
    receiver: Receiver<'a>,
    position: Position,
}

impl<'a> Part<'a> {
    pub fn new(
        index: usize,
        config: &'a Config,
        cursors: &'a Cursors,
        metrics: &'a Mutex<PartMetrics>,
        stop: &'a Stop,
    ) -> Self {
        let feed = Feed::new(&config.feed, index);
        let receiver = Receiver::new(config);
        Self { index, config, cursors, metrics, stop, feed, receiver, position: cursors.get(index) }
    }

    /// Replaces the position `from=now` by a saved cursor before anything is sent. Otherwise a restart would begin at a later
    /// "now", and skip events. One page is read only to get the cursor. An event on that page predates the start, and is not
    /// delivered.
    pub async fn fix_start(&mut self) -> anyhow::Result<()> {
        if self.position == Position::now()
            && let Some(page) = self.read(1).await?
        {
            self.advance(page.next).await?;
        }
        Ok(())
    }

    /// Reads pages and delivers their events, until a stop is requested.
    pub async fn run(&mut self) -> anyhow::Result<()> {
        while let Some(page) = self.read(self.config.page_size).await? {
            let read_at = Timestamp::now();
            self.note_backlog(&page);
            for event in &page.events {
                if !self.config.types.selects(&event.r#type) {
                    self.metrics.lock().skipped += 1;
                } else if self.deliver(event).await.is_none() {
                    return Ok(());
                }
            }
            // Pause before the next read if the feed has no more events, or if the cursor has not moved. The second case occurs
            // while a shard does not answer: `has_more` then stays true, and this loop would spin.
            let is_idle = !page.has_more || page.next == self.position;
            self.advance(page.next).await?;
            if !page.has_more {
                self.metrics.lock().complete_until = read_at;
            }
            if is_idle {
                self.stop.or_cancel(sleep(self.config.poll)).await;
            }
        }
        Ok(())
    }

    /// Updates the lag metric, which shows how far delivery is behind, to the age of the page's oldest event.
    ///
    /// A full page starts at the oldest undelivered events, so it may raise or lower the lag. A shorter page may lack older
    /// events of a shard that does not answer, so it is not allowed to lower the lag.
    fn note_backlog(&self, page: &Page) {
        let Some(oldest) = page.events.iter().map(|event| event.time).min() else { return };
        let mut metrics = self.metrics.lock();
        if page.events.len() == self.config.page_size || oldest < metrics.complete_until {
            metrics.complete_until = oldest;
        }
    }

    /// Repeats the request until the feed answers. Gives `None` if a stop is requested first.
    async fn read(&mut self, limit: usize) -> Result<Option<Page>, Failure> {
        let (part, url, mut failures) = (self.index, &self.config.feed, 0_u64);
        let mut backoff = Backoff::new(self.config.poll, FEED_PAUSE_MAX);
        while let Some(result) = self.stop.or_cancel(self.feed.read(&self.position, limit)).await {
            let retry = match result {
                Ok(page) => {
                    if failures > 0 {
                        info!(part, failures, "the feed answers again");
                    }
                    if page.truncated {
                        warn!(
                            part,
                            "the ledger is trimmed beyond `feed.from`, so the earliest events are not delivered"
                        );
                    }
                    return Ok(Some(page));
                }
                Err(feed::Error::Transient(retry)) => retry,
                Err(feed::Error::CursorRefused(status)) => {
                    return Err(fail::impossible(format!(
                        "{url} refuses the saved cursor with {status}: the cluster is another one, or was recovered, \
                         restored or trimmed, or the cursor is damaged\n{}",
                        how_to_reset(&self.config.state)
                    )));
                }
                Err(feed::Error::NoFeed(why)) => {
                    return Err(fail::impossible(format!("{url} has no feed: {}", escape(&why))));
                }
            };
            failures += 1;
            self.metrics.lock().feed_failures += 1;
            let pause = backoff.next_pause().max(retry.after.unwrap_or_default());
            warn!(part, "cannot read the feed of {url}: {}; next attempt in {pause:.1?}", escape(&retry.why));
            self.stop.or_cancel(sleep(pause)).await;
        }
        Ok(None)
    }

    /// Repeats the event until the receiver accepts it. Gives `None` if an attempt fails and a stop is requested.
    async fn deliver(&mut self, event: &Event) -> Option<()> {
        let (part, url, id) = (self.index, &self.config.receiver, &event.id);
        let (mut backoff, mut failures) = (self.config.backoff, 0_u64);
        while let Err(retry) = self.receiver.post(event).await {
            failures += 1;
            self.metrics.lock().receiver_failures += 1;
            let pause = backoff.next_pause().max(retry.after.unwrap_or_default());
            warn!(
                part,
                "cannot deliver event {id} to {url}: {}; next attempt in {pause:.1?}",
                escape(&retry.why)
            );
            self.stop.or_cancel(sleep(pause)).await?;
        }
        if failures > 0 {
            info!(part, failures, "event {id} is delivered");
        }
        self.metrics.lock().delivered += 1;
        Some(())
    }

    async fn advance(&mut self, next: Position) -> anyhow::Result<()> {
        if next != self.position {
            self.cursors.save(self.index, next.clone()).await?;
            self.position = next;
        }
        Ok(())
    }
}
