//! Sends the outbox of one payment shard to stock, and keeps answers back until stock has acknowledged their deliveries.
//!
//! At most one message is in flight to each stock shard. The message begins with the oldest unacknowledged delivery, so
//! stock never skips a delivery. Messages are small, and resends back off exponentially. Otherwise a slow stock shard
//! would be sent whole queues again and again, until its links overflowed.
//!
//! Nothing here is stored. A new leader sends the queues again, and stock ignores the duplicates.

use super::coordinator::RESEND_AFTER;
use super::outgoing::SERVES_WITHIN;
use crate::delivery::{Delivery, Queues};
use kassa_contract::ledger::DeliveryNo;
use kassa_contract::orders::OrderName;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

/// The longest wait before an unanswered message is resent. A new stock leader or a reconnect causes a resend at once.
const RESEND_AFTER_MAX: Span = Span::from_millis(2_400);

/// Sends a payment shard's deliveries to stock. `A` is the type of the clients' answers, which are held back until
/// stock has acknowledged the deliveries.
#[derive(Clone, Debug, Hash)]
pub struct Courier<A> {
    /// Deliveries are added to a message until it has at least this many bytes.
    message_bytes: usize,
    /// The number of the last delivery that each stock shard has acknowledged.
    marks: BTreeMap<ShardNo, DeliveryNo>,
    sent: BTreeMap<ShardNo, Sent>,
    waiting: Vec<Waiting<A>>,
}

/// A message that is under way.
#[derive(Clone, Copy, Debug, Hash)]
struct Sent {
    at: Time,
    again_at: Time,
    /// How many messages before this one were not answered.
    repeats: u32,
}

#[derive(Clone, Debug, Hash)]
struct Waiting<A> {
    answer: A,
    deliveries: Vec<(ShardNo, DeliveryNo)>,
    deadline: Time,
}

/// The wait that begins at `first`, and doubles with each repeat up to `most`.
fn back_off(first: Span, most: Span, repeats: u32) -> Span {
    let times = 2_u64.saturating_pow(repeats);
    Span(first.0.saturating_mul(times)).min(most)
}

impl<A> Default for Courier<A> {
    /// A courier that sends all deliveries for a stock shard in one message.
    fn default() -> Self {
        Self::new(usize::MAX)
    }
}

impl<A> Courier<A> {
    #[must_use]
    pub const fn new(message_bytes: usize) -> Self {
        Self { message_bytes, marks: BTreeMap::new(), sent: BTreeMap::new(), waiting: Vec::new() }
    }

    /// Returns the messages to send now. Each tuple has the stock shard, its deliveries, and whether the previous
    /// message to that shard went unanswered.
    pub fn take_due(&mut self, now: Time, queues: &Queues) -> Vec<(ShardNo, Vec<Delivery>, bool)> {
        let mut due = Vec::new();
        for (shard, queue) in queues.each() {
            let repeats = match self.sent.get(&shard) {
                Some(sent) if now < sent.again_at => continue,
                Some(sent) => sent.repeats.saturating_add(1),
                None => 0,
            };
            let is_acknowledged = |it: &&Delivery| Some(&it.number) <= self.marks.get(&shard);
            let mut deliveries: Vec<Delivery> = Vec::new();
            let mut bytes = 0;
            for delivery in queue.iter().skip_while(is_acknowledged) {
                // Deliveries that come from one decision share a number, and must go in one message. Stock skips
                // numbers that it has applied, so it would drop the rest of them if they came in a later message.
                let continues = deliveries.last().is_some_and(|last| last.number == delivery.number);
                if bytes >= self.message_bytes && !continues {
                    break;
                }
                bytes += delivery.bytes();
                deliveries.push(delivery.clone());
            }
            if deliveries.is_empty() {
                self.sent.remove(&shard);
            } else {
                let again_at = now + back_off(RESEND_AFTER, RESEND_AFTER_MAX, repeats);
                self.sent.insert(shard, Sent { at: now, again_at, repeats });
                due.push((shard, deliveries, repeats > 0));
            }
        }
        due
    }

    /// The stock shard has a new leader, so the message to it is due again.
    pub fn resend(&mut self, shard: ShardNo) {
        self.sent.remove(&shard);
    }

    /// Shortens the wait before the message to this stock shard is resent. The pod that got the message has replied
    /// that it is not ready to act as the shard's leader yet.
    pub fn not_serving(&mut self, shard: ShardNo) {
        if let Some(sent) = self.sent.get_mut(&shard) {
            sent.again_at = sent.at + back_off(SERVES_WITHIN, RESEND_AFTER, sent.repeats);
        }
    }

    /// Forgets all sent messages when the pod loses leadership. Returns the answers that were held back.
    pub fn reset(&mut self) -> Vec<A> {
        let Self { waiting, .. } = std::mem::replace(self, Self::new(self.message_bytes));
        waiting.into_iter().map(|waiting| waiting.answer).collect()
    }

    /// Holds back an answer about an order until stock has applied all of the order's deliveries. Returns the answer if
    /// there is nothing to wait for.
    ///
    /// Without the wait, a client could hear that its hold is released before stock has put the units back on sale. The
    /// next buyer would then wrongly be told "out of stock".
    pub fn hold(&mut self, queues: &Queues, order: &OrderName, answer: A, deadline: Time) -> Option<A> {
        let mut deliveries = queues.of_order(order);
        deliveries.retain(|(shard, number)| self.marks.get(shard) < Some(number));
        if deliveries.is_empty() {
            return Some(answer);
        }
        self.waiting.push(Waiting { answer, deliveries, deadline });
        None
    }

    /// Notes that a stock shard has applied the deliveries up to `mark`. Returns the answers that can now be sent, or
    /// `None` if the mark was already known.
    pub fn acknowledged(&mut self, shard: ShardNo, mark: DeliveryNo) -> Option<Vec<A>> {
        if self.marks.get(&shard) >= Some(&mark) {
            return None;
        }
        // A mark covers all earlier deliveries too, because each message begins with the oldest unacknowledged one.
        self.marks.insert(shard, mark);
        // Make the next message due at once, even if the acknowledgement is for an older message than the one in
        // flight. Stock may have dropped the one in flight, since it handles only one message at a time.
        self.sent.remove(&shard);
        let is_done = |waiting: &mut Waiting<A>| {
            waiting.deliveries.retain(|(to, number)| *to != shard || *number > mark);
            waiting.deliveries.is_empty()
        };
        Some(self.waiting.extract_if(.., is_done).map(|waiting| waiting.answer).collect())
    }

    /// The answers whose clients have stopped waiting.
    pub fn take_overdue(&mut self, now: Time) -> Vec<A> {
        self.waiting.extract_if(.., |waiting| waiting.deadline < now).map(|waiting| waiting.answer).collect()
    }

    /// The number of answers to clients that are held back until stock acknowledges their deliveries.
    #[must_use]
    pub const fn held(&self) -> usize {
        self.waiting.len()
    }

    #[must_use]
    pub fn next_wakeup(&self) -> Time {
        self.sent.values().map(|sent| sent.again_at).min().unwrap_or(Time::NEVER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::Move;
    use kassa_contract::ledger::Position;

    #[test]
    fn an_answer_waits_until_each_stock_shard_has_its_delivery() {
        let order = OrderName { customer: "ann".into(), id: "1".into() };
        let (number, mut queues) = (DeliveryNo { epoch: 1, position: Position(7) }, Queues::default());
        for shard in [ShardNo(0), ShardNo(1)] {
            let cause = Move::first(order.clone(), true);
            queues.push(shard, Delivery { number, confirm: None, cause, lines: Vec::new() });
        }
        let mut courier = Courier::new(1);
        assert_eq!(courier.hold(&queues, &order, "first", Time::NEVER), None);
        assert_eq!(courier.acknowledged(ShardNo(0), number), Some(vec![]));
        assert_eq!(courier.acknowledged(ShardNo(1), number), Some(vec!["first"]));
        assert_eq!(courier.hold(&queues, &order, "repeat", Time::NEVER), Some("repeat"));
    }

    const SHARD: ShardNo = ShardNo(0);

    /// Five deliveries, of which two fill a message.
    fn long_queue() -> (Courier<()>, Queues) {
        let mut queues = Queues::default();
        for position in 1..=5 {
            let number = DeliveryNo { epoch: 1, position: Position(position) };
            let cause = Move::first(OrderName { customer: "ann".into(), id: "1".into() }, true);
            queues.push(SHARD, Delivery { number, confirm: None, cause, lines: Vec::new() });
        }
        (Courier::new(2 * queues.bytes() / 5), queues)
    }

    #[test]
    fn a_long_queue_goes_in_several_messages() {
        let ((mut courier, queues), mut messages) = (long_queue(), Vec::new());
        while let Some((_, deliveries, _)) = courier.take_due(Time(0), &queues).pop() {
            assert!(courier.take_due(Time(0), &queues).is_empty(), "one message is under way at a time");
            courier.acknowledged(SHARD, deliveries.last().unwrap().number);
            messages.push(Vec::from_iter(deliveries.iter().map(|it| it.number.position.0)));
        }
        assert_eq!(messages, [vec![1, 2], vec![3, 4], vec![5]]);
    }

    #[test]
    fn repeats_wait_longer_and_longer() {
        let waits_ms = |answer: fn(&mut Courier<()>)| {
            let ((mut courier, queues), mut now) = (long_queue(), Time(0));
            [(); 7].map(|()| {
                assert_eq!(courier.take_due(now, &queues).len(), 1);
                answer(&mut courier);
                let sent_at = std::mem::replace(&mut now, courier.next_wakeup());
                now.since(sent_at).as_millis()
            })
        };
        assert_eq!(waits_ms(|_| {}), [300, 600, 1_200, 2_400, 2_400, 2_400, 2_400]);
        assert_eq!(waits_ms(|courier| courier.not_serving(SHARD)), [10, 20, 40, 80, 160, 300, 300]);
    }
}
