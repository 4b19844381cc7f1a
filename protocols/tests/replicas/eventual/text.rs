//! What scripts show of messages.

use crate::eventual::union::items_of;
use bytes::Bytes;
use kassa_protocols::eventual::{Compare, Compared, Item, Message};
use kassa_protocols::ids::Ballot;

/// A number without the start that it counts from.
fn short(seq: u64) -> String {
    let (start, n) = (seq >> 40, seq & ((1 << 40) - 1));
    format!("{start}.{n}")
}

pub fn shown(message: &Message) -> String {
    let ids = |items: &[Item]| {
        let ids: Vec<String> = items.iter().map(|item| item.id.0.to_string()).collect();
        ids.join(",")
    };
    let contents = |sets: &[(Bytes, Vec<Item>)]| {
        let set = |(entity, items): &(Bytes, Vec<Item>)| {
            format!("{}={{{}}}", String::from_utf8_lossy(entity), ids(items))
        };
        sets.iter().map(set).collect::<Vec<_>>().join(" ")
    };
    let name = |entity: &Bytes| String::from_utf8_lossy(entity).into_owned();
    match message {
        Message::Update { seq, prev, sets } => {
            format!("Update {} after {}: {}", short(*seq), short(*prev), contents(sets))
        }
        Message::Ack { seq, under, has } => {
            let has = if *has == Ballot::ZERO { String::new() } else { format!(", has all of {has}") };
            format!("Ack {} under {under}{has}", short(*seq))
        }
        Message::Behind { seq } => format!("Behind {}", short(*seq)),
        Message::Stored { seq, .. } => format!("Stored {}", short(*seq)),
        Message::Compare(Compare { ballot, is_probe, buckets, .. }) => {
            let under = ballot.map_or_else(String::new, |ballot| format!(" under {ballot}"));
            format!("{} {} buckets{under}", if *is_probe { "Probe" } else { "Compare" }, buckets.len())
        }
        Message::Compared(Compared { seq, owning, entities, more, .. }) => {
            let names: Vec<String> = entities.iter().map(|(entity, _)| name(entity)).collect();
            let owning = owning.map_or_else(String::new, |ballot| format!(", owning under {ballot}"));
            let (seq, names, more) = (short(*seq), names.join(" "), more.len());
            format!("Compared at {seq}{owning}: [{names}] and {more} buckets more")
        }
        Message::Owning { asks } => if *asks { "Owning, and asks" } else { "Owning" }.to_owned(),
        Message::NotUnder { promised, .. } => format!("NotUnder, promised {promised}"),
        Message::Want { entities, .. } => {
            let names: Vec<String> = entities.iter().map(name).collect();
            format!("Want [{}]", names.join(" "))
        }
        Message::Page { bucket, after, .. } => format!("Page behind [{}] of bucket {bucket}", name(after)),
        Message::Contents { sets, .. } => {
            let sets: Vec<_> = sets.iter().map(|(entity, set)| (entity.clone(), items_of(set))).collect();
            format!("Contents {}", contents(&sets))
        }
    }
}
