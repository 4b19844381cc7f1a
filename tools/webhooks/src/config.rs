//! Reads the configuration file of `kassa webhooks`. Errors name the file, line and key. They never quote a URL or a secret,
//! even one that was put under the wrong key.

use super::client::Endpoint;
use super::cursors::{self, Position};
use super::filter::Filter;
use super::signature::{SECRET_PREFIX, Secrets};
use jiff::Timestamp;
use kassa_client::Token;
use kassa_net::Backoff;
use kassa_startup::parsers::{address, millis, number, path};
use kassa_startup::{Setting, read_file};
use kassa_terminal::fail::{Failure, usage};
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

const KEYS: [&str; 17] = [
    "state",
    "metrics",
    "feed.url",
    "feed.ca_file",
    "feed.from",
    "feed.types",
    "feed.page_size",
    "feed.poll_ms",
    "receiver.url",
    "receiver.url_env",
    "receiver.ca_file",
    "receiver.content_type",
    "receiver.secret_file",
    "receiver.secret_env",
    "receiver.timeout_ms",
    "receiver.retry_min_ms",
    "receiver.retry_max_ms",
];
/// The allowed values of `receiver.content_type`. The first is the default. Receivers that use a CloudEvents library expect the
/// second.
const CONTENT_TYPES: [&str; 2] = ["application/json", "application/cloudevents+json"];
const HOUR_MS: u64 = 3_600_000;

pub struct Config {
    pub state: PathBuf,
    pub metrics: Option<SocketAddr>,
    pub feed: Endpoint,
    /// The position in the feed at which delivery begins if no cursors are saved. It is required in that case.
    pub from: Option<Position>,
    pub types: Filter,
    /// The most events in one page of the feed. The cursor is saved after each page, so after a crash each reader of the feed
    /// repeats at most one page.
    pub page_size: usize,
    /// How long to wait before the feed is read again, when it has no new events.
    pub poll: Duration,
    pub receiver: Endpoint,
    pub content_type: &'static str,
    pub secrets: Secrets,
    /// The time-out of one attempt to deliver an event.
    pub timeout: Duration,
    pub backoff: Backoff,
}

impl Config {
    pub fn read(path: &Path) -> Result<Self, Failure> {
        let file = File::read(path)?;
        let duration = |key, default_ms| {
            file.get(key, millis(1..=HOUR_MS)).map(|it| it.unwrap_or(Duration::from_millis(default_ms)))
        };
        let state = file.get("state", |text| file.resolve(text))?;
        let config = Self {
            state: state.ok_or_else(|| file.missing("state", "\"webhooks-state\""))?,
            metrics: file.get("metrics", address)?,
            feed: file.feed()?,
            from: file.get("feed.from", start)?,
            types: file.get("feed.types", Filter::parse)?.unwrap_or_else(Filter::all),
            page_size: file.get("feed.page_size", number(1..=1_000))?.unwrap_or(100),
            poll: duration("feed.poll_ms", 500)?,
            receiver: file.receiver()?,
            content_type: file.get("receiver.content_type", content_type)?.unwrap_or(CONTENT_TYPES[0]),
            secrets: file.secrets()?,
            timeout: duration("receiver.timeout_ms", 15_000)?,
            backoff: Backoff::new(
                duration("receiver.retry_min_ms", 1_000)?,
                duration("receiver.retry_max_ms", 60_000)?,
            ),
        };
        if config.from.is_none() && cursors::are_missing(&config.state) {
            return Err(file.missing_start(&config.state));
        }
        Ok(config)
    }
}

struct File<'a> {
    path: &'a Path,
    settings: Vec<Setting>,
}

impl<'a> File<'a> {
    fn read(path: &'a Path) -> Result<Self, Failure> {
        let settings = read_file(path)?;
        match settings.iter().find(|setting| !KEYS.contains(&setting.key())) {
            Some(unknown) => Err(unknown.refused(&format!("no such key; the keys are {}", KEYS.join(", ")))),
            None => Ok(Self { path, settings }),
        }
    }

    fn feed(&self) -> Result<Endpoint, Failure> {
        let parse = |text: &str| {
            let endpoint = Endpoint::parse(text)?;
            if endpoint.authorization.is_some() || text.contains('?') || text.contains("/v1") {
                return Err(
                    "takes no user, query or route: write it like http://127.0.0.1:7900, and set KASSA_TOKEN",
                );
            }
            Ok(endpoint)
        };
        let mut feed = self
            .get("feed.url", parse)?
            .ok_or_else(|| self.missing("feed.url", "\"http://127.0.0.1:7900\""))?;
        self.get("feed.ca_file", |name| self.trust(&mut feed, name))?;
        let token = Token::from_env()?.filter(|token| !token.secret().is_empty());
        feed.authorization = token.map(|token| format!("Bearer {}", token.secret()));
        Ok(feed)
    }

    fn receiver(&self) -> Result<Endpoint, Failure> {
        self.refuse_both("receiver.url", "receiver.url_env")?;
        let from_variable = |name: &str| {
            Endpoint::parse(&variable(name)?).map_err(|what| format!("the value of {name} {what}"))
        };
        let url = self.get("receiver.url", Endpoint::parse)?.or(self.get("receiver.url_env", from_variable)?);
        let mut receiver =
            url.ok_or_else(|| self.missing("receiver.url", "\"https://shop.example/hooks\""))?;
        self.get("receiver.ca_file", |name| self.trust(&mut receiver, name))?;
        Ok(receiver)
    }

    fn secrets(&self) -> Result<Secrets, Failure> {
        self.refuse_both("receiver.secret_file", "receiver.secret_env")?;
        let from_file = self.get("receiver.secret_file", |name| Secrets::parse(&self.contents(name)?))?;
        let from_variable = self.get("receiver.secret_env", |name| Secrets::parse(&variable(name)?))?;
        from_file.or(from_variable).ok_or_else(|| self.missing("receiver.secret_file", "\"webhooks.secret\""))
    }

    fn trust(&self, endpoint: &mut Endpoint, name: &str) -> Result<(), String> {
        Ok(endpoint.trust_only(&self.contents(name)?)?)
    }

    fn contents(&self, name: &str) -> Result<String, String> {
        if name.contains(SECRET_PREFIX) {
            return Err("is a secret: put the secret into a file, and name that file here".to_owned());
        }
        let path = self.resolve(name)?;
        std::fs::read_to_string(&path).map_err(|error| format!("{} cannot be read: {error}", path.display()))
    }

    /// Resolves a path relative to the configuration file, so that the working directory does not affect which files are used.
    fn resolve(&self, name: &str) -> Result<PathBuf, &'static str> {
        Ok(self.path.parent().unwrap_or(Path::new("")).join(path(name)?))
    }

    fn find(&self, key: &str) -> Option<&Setting> {
        assert!(KEYS.contains(&key), "{key} is missing from KEYS");
        self.settings.iter().find(|setting| setting.key() == key)
    }

    fn get<T, E: Display>(
        &self,
        key: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, Failure> {
        let Some(setting) = self.find(key) else { return Ok(None) };
        parse(setting.text()).map(Some).map_err(|what| setting.refused(&what.to_string()))
    }

    fn refuse_both(&self, one: &str, other: &str) -> Result<(), Failure> {
        match self.find(one).and(self.find(other)) {
            Some(setting) => Err(setting.refused(&format!("cannot go with `{one}`: remove one of them"))),
            None => Ok(()),
        }
    }

    fn missing(&self, key: &str, example: &str) -> Failure {
        let (place, name) = match key.split_once('.') {
            Some((section, name)) => (format!("under [{section}]"), name),
            None => ("at the top".to_owned(), key),
        };
        usage(format!(
            "{}: `{key}` is missing: add a line such as {name} = {example} {place}",
            self.path.display()
        ))
    }

    /// A first start and a lost state directory look alike, and no start suits both: "now" skips the events that were not
    /// delivered before the loss, and "start" sends a new receiver the shop's whole history.
    fn missing_start(&self, state: &Path) -> Failure {
        usage(format!(
            "{}: `feed.from` is missing, and {} has no cursors\n\
             for a first start, write the present time under [feed]: from = \"{:.0}\"\n\
             if the cursors are lost, write a time before the last delivered event; the receiver may then get events again",
            self.path.display(),
            state.display(),
            Timestamp::now()
        ))
    }
}

fn variable(name: &str) -> Result<String, String> {
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_name || name.contains(SECRET_PREFIX) {
        return Err(
            "is not the name of a variable: put the value into a variable, and name that here".to_owned()
        );
    }
    // Discard the error of `var`, because it may quote the variable's secret value.
    std::env::var(name).map_err(|_| format!("the variable {name} is not set, or is not UTF-8"))
}

fn content_type(text: &str) -> Result<&'static str, String> {
    let [json, cloud_events] = CONTENT_TYPES;
    let known = CONTENT_TYPES.into_iter().find(|known| *known == text);
    known.ok_or_else(|| format!("is not \"{json}\" or \"{cloud_events}\""))
}

fn start(text: &str) -> Result<Position, &'static str> {
    if ["start", "now"].contains(&text) {
        return Ok(Position::From(text.to_owned()));
    }
    let time: Timestamp =
        text.parse().map_err(|_| "is not \"start\", \"now\" or a time such as \"2026-03-01T09:30:00Z\"")?;
    // Refuse a future time. The feed would treat that time as "now", so each restart could begin at a later point.
    if time > Timestamp::now() {
        return Err("is in the future: write the present time, or an earlier one");
    }
    Ok(Position::From(time.to_string()))
}
