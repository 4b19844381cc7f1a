//! Items as any replica tells them.

use super::{Command, Outcome, Reservation, Stock};
use crate::modules::machine::{Effect, Readable};
use kassa_contract::request::{self, Op};

impl Readable for Stock {
    fn read_of(op: &Op) -> Option<Command> {
        if let Op::FindItem(item) = op { Some(Command::Find(item.clone())) } else { None }
    }

    fn effect(&self, command: &Command, read: &Command) -> Effect {
        let Command::Find(id) = read else { return Effect::Nothing };
        let holds = |reservation: &Reservation| {
            !reservation.sold && reservation.lines.iter().any(|line| line.item == *id)
        };
        let released_by = |watermark| self.open.below(watermark).any(holds);
        let changes = match command {
            Command::Reserve { lines, .. } | Command::Lock { lines, .. }
                if lines.iter().any(|(item, _)| item == id) =>
            {
                return Effect::Begins;
            }
            Command::Create { item, .. } | Command::Add { item, .. } | Command::Subtract { item, .. } => {
                item == id
            }
            Command::Load(batch) => id.index().is_some_and(|index| batch.covers(index)),
            Command::Release { txns, .. } => txns.iter().any(|txn| self.open.get(*txn).is_some_and(holds)),
            Command::Reserve { .. } | Command::Lock { .. } | Command::Confirm { .. } => false,
            Command::Watermark(_) | Command::Find(_) | Command::Nothing => false,
        };
        let changes = changes || command.watermark().is_some_and(released_by);
        if changes { Effect::Changes } else { Effect::Nothing }
    }

    fn answer(outcome: Outcome) -> request::Outcome {
        match outcome {
            Outcome::Done(answer) => request::Outcome::Done(answer),
            Outcome::Refused(refusal) => request::Outcome::Refused(refusal),
            Outcome::Granted(_) | Outcome::Busy | Outcome::Fenced => {
                unreachable!("an item is found or not")
            }
            Outcome::Acknowledged => unreachable!("an item is found or not"),
        }
    }
}
