//! Many clients at once, each asking until it knows.
//!
//! An answer of 429 or 503 means that nothing was done, and 504 or a broken connection that the outcome is
//! open; after either, the same request with the same key is safe and in the end tells. So every outcome
//! here is one that a server vouched for, or the last thing that was heard when time ran out.

use crate::http::{ANSWER_WAIT_MAX, Broken, Connection, Kept, Target, for_client};
use anyhow::Context;
pub use kassa_client::http::Request as Ask;
use kassa_client::http::json_field;
pub use kassa_client::repeat::run_id as run_word;
use kassa_terminal::fail;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// A request is repeated for as long as this before its outcome counts as unknown.
const KNOW_WITHIN: Duration = Duration::from_secs(60);
/// Between two repeats of one request, so that a cluster without a majority is not hammered.
const REPEAT_AFTER: Duration = Duration::from_millis(50);

/// Waits until some target answers something, and checks that the cluster may get test data.
///
/// # Errors
/// Where no target answers, or the cluster may be a real shop.
pub async fn reach_test_cluster(targets: &[Target]) -> anyhow::Result<()> {
    let targets = for_client(targets);
    kassa_client::repeat::reach(&targets).await?;
    Ok(kassa_client::test_data::check_cluster(&targets).await?)
}

/// The body of the answer to `ask`. The status must be 200.
pub(crate) fn good(ask: &Ask, told: Result<Kept, String>) -> anyhow::Result<String> {
    let Ask { method, path, .. } = ask;
    let failure = match told {
        Ok(answer) if answer.status == 200 => return Ok(answer.body),
        Ok(answer) => format!("was answered {}: {}", answer.status, answer.detail()),
        Err(heard) => format!(
            "got no answer within {} s: {heard}\n`kassa status` shows whether the cluster can answer",
            KNOW_WITHIN.as_secs()
        ),
    };
    Err(fail::impossible(format!("{method} {path} {failure}")).into())
}

/// One client: a connection, and other targets to turn to when it breaks.
#[derive(Debug)]
pub struct Caller {
    targets: Vec<Target>,
    at: usize,
    connection: Connection,
}

impl Caller {
    #[must_use]
    pub fn new(targets: &[Target], number: usize) -> Self {
        let at = number % targets.len();
        Self { targets: targets.to_vec(), at, connection: Connection::new(&targets[at]) }
    }

    /// The next request goes to another target, on a new connection.
    pub fn turn(&mut self) {
        self.at = (self.at + 1) % self.targets.len();
        self.connection = Connection::new(&self.targets[self.at]);
    }

    /// Asks once.
    ///
    /// # Errors
    /// How it broke, or that there was no answer within that time.
    pub async fn ask(&mut self, ask: &Ask, within: Duration) -> Result<Kept, Broken> {
        let body = ask.body.as_deref().unwrap_or_default();
        let request =
            self.targets[self.at].request_with_body(ask.method, &ask.path, ask.key.as_deref(), body);
        let answer = tokio::time::timeout(within, self.connection.ask(&request)).await;
        answer.unwrap_or(Err(Broken::TimedOut))
    }

    /// Asks until a server vouches for the outcome.
    ///
    /// # Errors
    /// The last thing that was heard, if no server has done so in time.
    pub async fn know(&mut self, ask: &Ask) -> Result<Kept, String> {
        let started = Instant::now();
        loop {
            let heard = match self.ask(ask, ANSWER_WAIT_MAX).await {
                // 501 says that this cluster never takes the request.
                Ok(answer) if !matches!(answer.status, 429 | 500 | 502..) => return Ok(answer),
                Ok(answer) => format!("{} {}", answer.status, answer.body.trim()),
                Err(broken) => broken.to_string(),
            };
            if started.elapsed() > KNOW_WITHIN {
                return Err(heard);
            }
            self.turn();
            tokio::time::sleep(REPEAT_AFTER).await;
        }
    }
}

/// Asks everything, `clients` at a time, and returns what was told in the order of asking.
/// `progress` is called with the number of outcomes so far.
pub async fn ask_all(
    targets: &[Target],
    clients: usize,
    asks: Vec<Ask>,
    mut progress: impl FnMut(usize),
) -> Vec<Result<Kept, String>> {
    let mut told = vec![Err("it was never asked".to_owned()); asks.len()];
    let mut idle: Vec<Caller> = (0..clients.max(1)).map(|number| Caller::new(targets, number)).collect();
    let mut asks = asks.into_iter().enumerate();
    let mut asking = JoinSet::new();
    for done in 1.. {
        while let Some((mut caller, (no, ask))) = idle.pop().and_then(|caller| Some((caller, asks.next()?))) {
            asking.spawn(async move { (caller.know(&ask).await, no, caller) });
        }
        let Some(asked) = asking.join_next().await else { break };
        let (outcome, no, caller) = asked.expect("nobody ends it");
        told[no] = outcome;
        idle.push(caller);
        progress(done);
    }
    told
}

/// All answers, every one of which must be 200: for preparations and reads.
///
/// # Errors
/// The first that is not, with what was asked.
pub async fn all_good(
    targets: &[Target],
    clients: usize,
    asks: Vec<Ask>,
    progress: impl FnMut(usize),
) -> anyhow::Result<Vec<String>> {
    let told = ask_all(targets, clients, asks.clone(), progress).await;
    told.into_iter().zip(&asks).map(|(told, ask)| good(ask, told)).collect()
}

/// What each answer has under one name.
///
/// # Errors
/// An answer that does not have it.
pub fn fields(bodies: &[String], name: &str) -> anyhow::Result<Vec<String>> {
    let get = |body: &String| json_field(body, name).with_context(|| format!("no {name}: {body}"));
    bodies.iter().map(get).collect()
}

/// The key of one request, unique to this run.
#[must_use]
pub fn key(run: &str, number: usize) -> String {
    format!("kassa-{run}-{number}")
}
