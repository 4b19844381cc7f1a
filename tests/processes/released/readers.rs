//! Readers of the feed go on where they stopped under the release, without a gap and without a duplicate.

use crate::released::cluster::Cluster;
use kassa_testkit::receiver::{ACCEPT, Receiver};
use kassa_testkit::released::contains;
use kassa_testkit::{Process, eventually, eventually_some, kassa, ports, read};
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
struct Page {
    data: Vec<Value>,
    cursor: String,
    has_more: bool,
    truncated: bool,
}

/// All events from this query on.
fn follow(cluster: &Cluster, start: &str) -> Vec<Value> {
    let (mut events, mut query) = (Vec::new(), start.to_owned());
    loop {
        let page: Page = cluster.ask("GET", format!("/v1/events?limit=1000&{query}"));
        events.extend(page.data);
        if !page.has_more {
            return events;
        }
        query = format!("cursor={}", page.cursor);
    }
}

fn id(event: &Value) -> &str {
    event["id"].as_str().unwrap()
}

/// Whether a reader with these ids has each event of the feed once.
fn has_each_event_once<'a>(cluster: &Cluster, ids: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let feed = follow(cluster, "from=start");
    let (mut found, mut expected): (Vec<&str>, Vec<&str>) = (ids.collect(), feed.iter().map(id).collect());
    found.sort_unstable();
    expected.sort_unstable();
    if found == expected {
        return Ok(());
    }
    let difference = found.iter().zip(&expected).find(|(found, expected)| found != expected);
    Err(format!("{} events instead of {}; first difference: {difference:?}", found.len(), expected.len()))
}

pub fn saved_cursor_goes_on(cluster: &Cluster) {
    let [seen, unseen]: [Page; 2] = ["seen", "unseen"].map(|name| {
        serde_json::from_str(&read(&cluster.directory.join(format!("purchases/{name}.json")))).unwrap()
    });
    assert!(!seen.data.is_empty() && !unseen.data.is_empty(), "the cursor is not in the middle of the feed");

    // The stock entries of the last checkouts may come between the two readings.
    let later = eventually_some("the reader has each event once", || {
        let later = follow(cluster, &format!("cursor={}", seen.cursor));
        has_each_event_once(cluster, seen.data.iter().chain(&later).map(id)).map(|()| later)
    });
    for released in &unseen.data {
        let today = later.iter().find(|event| id(event) == id(released));
        assert!(
            today.is_some_and(|today| contains(today, released)),
            "released {released}\ntoday    {today:?}"
        );
    }
    let first: Page = cluster.ask("GET", "/v1/events?from=start&limit=1".to_owned());
    assert!(first.truncated, "the feed does not say that it was trimmed");
}

/// The configuration has `feed.from = "start"`. So a build that ignores the saved state sends events again.
pub fn webhooks_go_on(cluster: &Cluster) {
    let directory = cluster.directory.join("purchases");
    let file = directory.join("webhooks.toml");
    let mut config: toml::Table = read(&file).parse().unwrap();
    config["feed"]["url"] = format!("http://127.0.0.1:{}", cluster.up.port).into();
    std::fs::write(&file, config.to_string()).unwrap();

    let delivered = read(&directory.join("delivered.txt"));
    let missing = follow(cluster, "from=start").len() - delivered.lines().count();
    assert!(!delivered.is_empty() && missing > 0, "the state is not in the middle of the feed");

    let port = ports();
    let receiver = Receiver::start(port, None, &[ACCEPT]);
    let mut command = kassa();
    command.args(["webhooks", "--config"]).arg(file).env("RECEIVER_URL", format!("http://127.0.0.1:{port}"));
    let mut webhooks = Process::start(command, 0);
    // Each event has a wait of its own, since a slow machine needs longer than one wait for them all.
    for event in 1..=missing {
        eventually(&format!("missing event {event} of {missing} is delivered"), || {
            assert_eq!(webhooks.status(), None, "`kassa webhooks` ended");
            receiver.attempt_count() >= event
        });
    }
    eventually_some("the receiver has each event once", || {
        has_each_event_once(cluster, delivered.lines().chain(receiver.accepted().iter().map(id)))
    });
}
