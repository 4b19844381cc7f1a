//! Tells an operator what `kassa status` knows, while a command waits for shards that do not arrive.

use super::survey::Survey;
use super::verdict;
use indicatif::ProgressBar;
use kassa_client::Target;
use kassa_runtime::clock::wall_us;
use kassa_terminal::exit::say;
use std::time::{Duration, Instant};

/// The pods are asked when no shard has arrived for this long, and then again at this interval.
const ASK_AFTER: Duration = Duration::from_secs(10);

/// Watches the position of a progress bar.
pub struct Stall {
    position: u64,
    ask_at: Instant,
    /// What was last said at this position.
    said: Option<String>,
}

impl Stall {
    pub fn new(now: Instant) -> Self {
        Self { position: 0, ask_at: now + ASK_AFTER, said: None }
    }

    /// Prints the cluster's problems if `bar` stands still, unless they are the same as last time.
    pub async fn explain(&mut self, bar: &ProgressBar, targets: &[Target]) {
        if let Some(text) = self.news(Instant::now(), bar.position(), async || problems(targets).await).await
        {
            bar.suspend(|| say(&format!("no further shard has arrived; {text}")));
        }
    }

    async fn news(
        &mut self,
        now: Instant,
        position: u64,
        problems: impl AsyncFnOnce() -> Option<String>,
    ) -> Option<&str> {
        if position != self.position {
            *self = Self { position, ..Self::new(now) };
        }
        if now < self.ask_at {
            return None;
        }
        self.ask_at = now + ASK_AFTER;
        let before = std::mem::replace(&mut self.said, problems().await);
        self.said.as_deref().filter(|_| self.said != before)
    }
}

/// The cluster's problems, a line for each, or `None` if it has none.
pub async fn problems(targets: &[Target]) -> Option<String> {
    let problems = verdict::problems(&Survey::take(targets).await, wall_us() / 1_000_000);
    (!problems.is_empty()).then(|| format!("`kassa status` says:\n  {}", problems.join("\n  ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn a_problem_is_told_once_when_progress_has_stopped() {
        let began = Instant::now();
        let mut stall = Stall::new(began);
        for (seconds, position, problem, expected) in [
            (9, 0, Some("down"), None),
            (15, 1, Some("down"), None),
            (24, 1, Some("down"), None),
            (25, 1, Some("down"), Some("down")),
            (35, 1, Some("down"), None),
            (36, 1, Some("full"), None),
            (45, 1, Some("full"), Some("full")),
            (46, 2, Some("full"), None),
            (56, 2, Some("full"), Some("full")),
            (66, 2, None, None),
        ] {
            let now = began + Duration::from_secs(seconds);
            let news = stall.news(now, position, async || problem.map(str::to_owned)).now_or_never();
            assert_eq!(news, Some(expected), "after {seconds} s");
        }
    }
}
