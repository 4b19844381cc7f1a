//! The third stage sends the changes, in bulk requests. A row that the cluster refuses is reported, and stops no other.

mod job;

use crate::client::NOT_KASSA;
use crate::plan::{Change, Planner, Purpose};
use crate::report::{Severity, counted};
use crate::summary::{Outcome, Summary};
use anyhow::Context;
use job::Job;
use kassa_client::progress;
use kassa_terminal::fail::{self, Failure};

/// Imports the whole file. `summary` has what was done even if the import stops on the way.
pub async fn run(planner: &Planner<'_>, summary: &mut Summary) -> Result<(), Failure> {
    planner.purpose.set(Purpose::Apply);
    let (accounts, mut progress) = (planner.table.accounts, progress::show("importing"));
    let add = |outcomes: Vec<Outcome>| {
        for mut outcome in outcomes {
            // The check has shown the notes.
            outcome.messages.retain(|message| message.severity != Severity::Note);
            summary.add(outcome);
        }
        progress(summary.seen, accounts);
    };
    planner.each_batch(async |changes| send(planner, changes).await, add).await.map_err(|error| {
        let all = counted(accounts, &planner.kind().to_string());
        let advice = "the same command finishes it and doubles nothing";
        fail::impossible(format!("{error}\nthe import stopped after {} of {all}; {advice}", summary.seen))
    })
}

/// Sends a batch in rounds, since a request takes only one write for each account. An account that has changed since its plan
/// is planned again.
async fn send(planner: &Planner<'_>, changes: Vec<Change>) -> anyhow::Result<Vec<Outcome>> {
    let mut jobs = Vec::from_iter(changes.into_iter().map(Job::new));
    loop {
        let open = Vec::from_iter(jobs.iter_mut().filter(|job| job.has_writes()));
        if open.is_empty() {
            return Ok(jobs.into_iter().map(Job::finish).collect());
        }
        let bodies = open.iter().map(|job| job.next_write(planner.kind(), planner.level)).collect();
        let (mut answers, mut outdated) = (planner.client.write(planner.kind(), bodies).await?, Vec::new());
        for job in open {
            match answers.remove(job.id()).context(NOT_KASSA)? {
                Ok(account) => {
                    job.succeed(&account);
                    outdated.extend(job.needs_further_step.then_some(job));
                }
                Err(refusal) if refusal.code == "out_of_stock" => job.take_fewer_units(),
                Err(refusal) if job.may_plan_again(&refusal) => outdated.push(job),
                Err(refusal) => job.give_up_write(&refusal),
            }
        }
        let changes = planner.plan(outdated.iter().map(|job| job.rows().to_vec()).collect()).await?;
        outdated.into_iter().zip(changes).for_each(|(job, change)| job.follow(change));
    }
}
