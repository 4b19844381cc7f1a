//! The sales since a file was written, which its counts must not undo.

use crate::account::Entry;
use crate::client::{Client, FEED_PARTS, PAGE_MAX, Page};
use anyhow::bail;
use jiff::Timestamp;
use kassa_client::repeat::REPEAT_FOR;
use kassa_contract::level::Level;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use std::collections::HashMap;
use std::time::Instant;

/// The kinds of entries with which sold units leave the stock.
const KINDS: [&str; 3] = ["stock.sold", "stock.shipped", "stock.written_off"];

/// The units by the decoded subjects of their events, such as `items/MUG` or `locations/MUG/berlin`.
#[derive(Default)]
pub struct Sales(HashMap<String, u64>);

#[derive(Deserialize)]
struct Event {
    subject: String,
    data: Entry,
}

impl Sales {
    pub async fn since(client: &Client, time: Timestamp, level: Level) -> anyhow::Result<Self> {
        let (mut sales, began) = (Self::default(), Timestamp::now());
        let types = KINDS.iter().filter(|_| level >= Level::COMMERCE).map(|kind| format!("type={kind}&"));
        let feed = format!("/v1/events?{}", String::from_iter(types));
        let is_new = |event: &Event| event.data.time.parse::<Timestamp>().is_ok_and(|time| time > began);
        for part in 0..FEED_PARTS {
            let start = format!("{feed}from={time}&part={part}/{FEED_PARTS}&");
            let (mut cursor, mut advanced) = (None, Instant::now());
            loop {
                let path = if cursor.is_some() { &feed } else { &start };
                let page: Page<Event> = client.page(path, PAGE_MAX, cursor.as_deref()).await?;
                page.data.iter().try_for_each(|event| sales.add(event))?;
                // A shop may sell faster than its feed is read.
                if !page.has_more || (page.data.len() == PAGE_MAX && page.data.iter().all(is_new)) {
                    break;
                } else if page.cursor != cursor {
                    (cursor, advanced) = (page.cursor, Instant::now());
                } else if advanced.elapsed() > REPEAT_FOR {
                    bail!("a shard has not answered for {} s", REPEAT_FOR.as_secs());
                }
            }
        }
        Ok(sales)
    }

    pub fn at(&self, sku: &str, location: Option<&str>) -> u64 {
        let subject = location.map_or_else(|| format!("items/{sku}"), |it| format!("locations/{sku}/{it}"));
        self.0.get(&subject).copied().unwrap_or_default()
    }

    fn add(&mut self, Event { subject, data }: &Event) -> anyhow::Result<()> {
        if KINDS.contains(&&*data.kind) {
            let is_encoded = subject.starts_with("locations/");
            let subject =
                if is_encoded { percent_decode_str(subject).decode_utf8()? } else { subject.into() };
            *self.0.entry(subject.into()).or_default() += data.delta.parse::<i64>()?.unsigned_abs();
        }
        Ok(())
    }
}
