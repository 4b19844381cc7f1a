//! The checkouts of all shards of two pods share messages, and their confirmations share commands and log entries.

use crate::adapter::{Message, Outcome};
use crate::holds::{hold, scenario};
use crate::scenario::Scenario;
use crate::steps::{PODS, Steps};
use kassa_contract::orders::OrderName;
use kassa_contract::request::ItemId;
use kassa_protocols::ids::Module;
use kassa_protocols::paxos::Body;
use kassa_shop::machine::decode;
use kassa_shop::stock::Command;
use std::assert_matches;
use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

fn coat() -> ItemId {
    "coat".into()
}

/// Each of these customers asks pod 0 for a coat, in the same round.
fn buy(steps: &mut Steps, customers: Range<u32>) {
    for customer in customers {
        let name = OrderName { customer: format!("customer-{customer}").into(), id: "order".into() };
        steps.ask(0, hold(&name, &[coat()], 600));
    }
}

/// A shop with four shards of each module, whose ledgers have begun.
fn shop(scenario: Scenario) -> Steps {
    let mut steps = Steps::of(&Scenario { shards: 4, ..scenario });
    steps.put_item(&coat());
    buy(&mut steps, 0..40);
    steps.run(1_500);
    steps.replies.clear();
    steps
}

/// The number of requests or answers in each message, when `purchases` purchases reach payment's only pod together.
fn message_sizes(purchases: u32) -> Vec<usize> {
    let mut steps = shop(Scenario { copies: 1, payment_pods: 1, stock_pods: 1, ..scenario(2) });
    let sizes = Rc::new(RefCell::new(Vec::new()));
    let seen = Rc::clone(&sizes);
    steps.loses = Box::new(move |_, _, message| {
        seen.borrow_mut().extend(match message {
            Message::StockRequests(requests) => Some(requests.len()),
            Message::StockAnswers(answers) => Some(answers.len()),
            Message::ReserveFor { .. } | Message::Vote { .. } => Some(1),
            Message::Resolve { .. } | Message::Resolved { .. } => Some(1),
            _ => None,
        });
        false
    });
    buy(&mut steps, 100..100 + purchases);
    steps.run(100);
    assert_eq!(
        steps.replies.values().filter(|it| matches!(it, Outcome::Done(_))).count(),
        purchases as usize
    );
    sizes.take()
}

#[test]
fn two_pods_need_one_message_for_each_step_of_many_purchases() {
    assert_eq!(message_sizes(40)[..4], [40, 40, 4, 4], "reserve, vote, confirm, acknowledge");
    assert_eq!(message_sizes(300)[..4], [256, 44, 256, 44], "a message has a limit");
}

#[test]
fn confirmations_need_no_entry_of_their_own_while_reservations_arrive() {
    let mut steps = shop(scenario(PODS));
    steps.accepted = Some(Vec::new());
    for customer in 100..160 {
        buy(&mut steps, customer..customer + 1);
        steps.run(7);
    }
    let mut confirmed = 0;
    for (shard, body) in steps.accepted.take().unwrap_or_default() {
        let (Module::Stock, Body::Commands(commands)) = (shard.module, body) else { continue };
        let mut commands: Vec<Command> = decode(&commands);
        if let Some(Command::ConfirmAll { txns, .. }) = commands.last() {
            confirmed += txns.len();
            commands.pop();
        }
        assert_matches!(commands[..], [Command::Clock(_), Command::ReserveFor { .. }]);
    }
    assert!(confirmed >= 50, "only {confirmed} are confirmed");
}
