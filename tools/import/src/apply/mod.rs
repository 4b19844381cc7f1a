//! The third stage sends the changes, in bulk requests. A row that the cluster refuses is reported, and stops no other.

mod job;
#[cfg(test)]
mod tests;

use crate::client::NOT_KASSA;
use crate::plan::{Change, Planner, Purpose};
use crate::report::{Severity, counted};
use crate::summary::{Outcome, Summary};
use anyhow::Context;
use job::{Job, Next};
use kassa_client::progress;
use kassa_terminal::fail::{self, Failure};

/// Imports the whole file. `summary` has what was done even if the import stops on the way.
pub async fn run(planner: &Planner<'_>, summary: &mut Summary) -> Result<(), Failure> {
    let accounts = planner.run.table.accounts;
    let mut progress = progress::show("importing");
    let add = |outcomes: Vec<Outcome>| {
        for mut outcome in outcomes {
            // The check has shown the notes.
            outcome.messages.retain(|message| message.severity != Severity::Note);
            summary.add(outcome);
        }
        progress(summary.seen, accounts);
    };
    planner.each_batch(Purpose::Write, async |changes| send(planner, changes).await, add).await.map_err(
        |error| {
            let all = counted(accounts, &planner.kind().to_string());
            let advice = "the same command finishes it and doubles nothing. The rows that were being written just then may \
                          have taken effect without being named";
            fail::impossible(format!("{error}\nthe import stopped after {} of {all}; {advice}", summary.seen))
        },
    )
}

/// Sends a batch in rounds, since a request takes only one write for each account. After a refusal the account is planned
/// again, so that its rows get the same messages as in a dry run.
async fn send(planner: &Planner<'_>, changes: Vec<Change>) -> anyhow::Result<Vec<Outcome>> {
    let mut jobs = Vec::from_iter(changes.into_iter().map(Job::new));
    loop {
        let open = Vec::from_iter(jobs.iter_mut().filter(|job| job.has_writes()));
        if open.is_empty() {
            return Ok(jobs.into_iter().map(Job::finish).collect());
        }
        let writes = Vec::from_iter(open.iter().map(|job| job.next_write(planner.kind(), planner.run.level)));
        let mut answers = planner.client.write(planner.kind(), &writes).await?;
        let mut outdated = Vec::new();
        for job in open {
            let next = match answers.remove(job.id()).context(NOT_KASSA)? {
                Ok(()) => job.succeed(),
                Err(refusal) => job.fail(&refusal),
            };
            if next == Next::PlanAgain {
                outdated.push(job);
            }
        }
        let batch = outdated.iter_mut().map(|job| (job.rows().to_vec(), job.take_periods())).collect();
        let changes = planner.plan(batch, Purpose::Predict).await?;
        outdated.into_iter().zip(changes).for_each(|(job, change)| job.follow(change));
    }
}
