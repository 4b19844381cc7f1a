//! What all requests of shops share: the way to the event loop, and who may take it.

use super::access::Gate;
use super::door::Door;
use super::key::Key;
use super::noted::Notes;
use super::problem::Problem;
use super::tally::{OTHER, Rejected, Tally};
use super::{BATCH_WAIT, Limits, REQUEST_WAIT, outcome};
use crate::failpoint;
use crate::runtime::Handle;
use axum::response::{IntoResponse, Response};
use kassa_contract::request::{Op, Outcome, Request};

/// What all requests of shops share.
#[derive(Debug)]
pub struct Shop {
    pub(super) handle: Handle,
    pub gate: Gate,
    pub notes: Notes,
    door: Door,
    tally: Tally,
}

impl Shop {
    #[must_use]
    pub fn new(handle: Handle, limits: &Limits, gate: Gate) -> Self {
        let door = Door::new(limits.requests_in_flight_max, limits.served_max, limits.queue_wait);
        Self { handle, gate, notes: Notes::default(), door, tally: Tally::default() }
    }

    #[must_use]
    pub const fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Requests that wait for their turn or their outcome; and those that wait for their turn.
    #[must_use]
    pub fn crowd(&self) -> (usize, usize) {
        self.door.crowd()
    }

    /// Answers what is no operation, and counts it.
    pub(super) fn refuse(&self, problem: Problem) -> Response {
        self.tally.begin(OTHER).answered(problem.code.status());
        problem.into_response()
    }

    /// Has an operation carried out. If the client goes away this future is dropped: the operation is handed over in one
    /// step, so it is then either not begun or finished without the client.
    pub(super) async fn ask(&self, op: Op, Key(key, id): Key) -> Result<Response, Problem> {
        let wait = if op.is_load() { BATCH_WAIT } else { REQUEST_WAIT };
        let is_read = op.is_read();
        let served = self.door.serve(|| self.handle.ask(Request { op, key, id }, wait)).await;
        match served {
            None => self.tally.rejected(Rejected::Queue),
            Some(Outcome::Overloaded) => self.tally.rejected(Rejected::EventLoop),
            Some(Outcome::Unavailable) => self.tally.rejected(Rejected::Unavailable),
            Some(Outcome::Done(_) | Outcome::Refused(_) | Outcome::Unknown) => {}
        }
        failpoint::hit("answer.before");
        let mut outcome = served.unwrap_or(Outcome::Overloaded);
        if outcome == Outcome::Unknown && is_read {
            // It has changed nothing, whatever became of it.
            outcome = Outcome::Unavailable;
        }
        outcome::tell(outcome)
    }
}
