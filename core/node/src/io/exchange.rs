//! Batches the checkout messages between coordinators and stock leaders.
//!
//! There are hundreds of pairs of a payment shard and a stock shard, and each pair has little to say in a round. So the requests
//! of all payment shards for one pod leave in one message, and so do the answers of all stock shards. Requests and answers for
//! this pod's own shards never become messages.

use super::message::{Message, ReserveRequest, StockAnswer, StockRequest};
use super::queue::pop_or_rewind;
use kassa_protocols::ids::{PodId, ShardNo};
use kassa_shop::checkout::Vote;
use std::collections::{BTreeMap, VecDeque};

/// A message is full once its order lines and transaction ids add up to this many. That keeps it far below a frame's size limit.
const WEIGHT_FULL: usize = 256;

/// A request or an answer.
pub trait Batched: Sized {
    /// How many order lines or transaction ids this request or answer carries, as a measure of its size.
    fn weight(&self) -> usize;
    /// Wraps this request or answer in a message of its own. `shard` is the stock shard that is asked, or that answers.
    fn alone(self, shard: ShardNo) -> Message;
    /// Wraps several requests or answers in one message.
    fn together(batch: Vec<(ShardNo, Self)>) -> Message;
}

/// The requests or the answers of a round, each with its stock shard.
#[derive(Debug)]
pub struct Batches<T> {
    me: PodId,
    local: VecDeque<(ShardNo, T)>,
    remote: BTreeMap<PodId, Vec<(ShardNo, T)>>,
}

impl<T: Batched> Default for Batches<T> {
    fn default() -> Self {
        Self::new(PodId::default())
    }
}

impl<T: Batched> Batches<T> {
    pub const fn new(me: PodId) -> Self {
        Self { me, local: VecDeque::new(), remote: BTreeMap::new() }
    }

    pub fn push(&mut self, to: PodId, shard: ShardNo, element: T) {
        if to == self.me {
            self.local.push_back((shard, element));
        } else {
            self.remote.entry(to).or_default().push((shard, element));
        }
    }

    /// Takes the oldest request or answer for this pod itself.
    pub fn take_local(&mut self) -> Option<(ShardNo, T)> {
        pop_or_rewind(&mut self.local)
    }

    /// Turns everything for other pods into messages.
    pub fn send(&mut self, mut send: impl FnMut(PodId, Message)) {
        for (&to, gathered) in &mut self.remote {
            while gathered.len() > 1 {
                let mut weight = 0;
                let last = gathered.iter().position(|(_, element)| {
                    weight += element.weight().max(1);
                    weight >= WEIGHT_FULL
                });
                send(to, T::together(gathered.drain(..=last.unwrap_or(gathered.len() - 1)).collect()));
            }
            gathered.drain(..).for_each(|(shard, element)| send(to, element.alone(shard)));
        }
    }
}

impl Batched for StockRequest {
    fn weight(&self) -> usize {
        match self {
            Self::Reserve(request) => request.lines.len(),
            Self::Resolve { confirm, release, .. } => confirm.len() + release.len(),
        }
    }

    fn alone(self, shard: ShardNo) -> Message {
        match self {
            Self::Reserve(ReserveRequest { txn, lines, wait, watermark, purpose }) => match purpose {
                Some(purpose) => Message::ReserveFor { shard, txn, lines, wait, watermark, purpose },
                None => Message::Reserve { shard, txn, lines, wait, watermark },
            },
            Self::Resolve { confirm, release, watermark } => {
                Message::Resolve { shard, confirm, release, watermark }
            }
        }
    }

    fn together(batch: Vec<(ShardNo, Self)>) -> Message {
        Message::StockRequests(batch)
    }
}

impl Batched for StockAnswer {
    fn weight(&self) -> usize {
        match self {
            Self::Vote { vote, .. } => match vote {
                Vote::Granted(lines) => lines.len(),
                Vote::Priced(prices) => prices.len(),
                Vote::Quoted(quotes) => quotes.len(),
                Vote::Busy | Vote::Refused(_) | Vote::Fenced => 0,
            },
            Self::Resolved { txns, .. } => txns.len(),
        }
    }

    fn alone(self, shard: ShardNo) -> Message {
        match self {
            Self::Vote { txn, vote } => Message::Vote { shard, txn, vote },
            Self::Resolved { txns, watermark } => Message::Resolved { shard, txns, watermark },
        }
    }

    fn together(batch: Vec<(ShardNo, Self)>) -> Message {
        Message::StockAnswers(batch)
    }
}
