//! The links between pods. Each direction has its own link, which delivers frames in order and at most once.
//!
//! A cut delays frames, as TCP does. A reset loses the frames in flight. The sender learns of a reset by
//! `Link { up: false }`, and of the new link by `Link { up: true }`.
//!
//! A pod may be behind a thin link, which all its peers share. Frames pass that link one after the other, at its rate.
//!
//! The caller schedules each frame's arrival, with a [`Ticket`]. Any later change of the link's state
//! invalidates the ticket, and so cancels that arrival.

use crate::adapter::Message;
use crate::conditions::Conditions;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;

/// The most frames in flight on one link. A link with a full queue is reset, as in the real fabric.
const QUEUE_FRAMES_MAX: usize = 4_096;

/// One direction between two pods, by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pair {
    pub from: usize,
    pub to: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket(u64);

/// The delay of a frame in microseconds: `base` and up to `jitter` more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    pub base_us: u64,
    pub jitter_us: u64,
}

struct Link {
    up: bool,
    cut: bool,
    queue: VecDeque<(usize, Vec<Message>)>,
    /// The encoded size of the queued frames. It is counted only if `backlog_bytes_max` is set.
    bytes: usize,
    /// When the last frame in the queue has passed the receiver's thin link.
    passed_us: u64,
    /// When the last frame in the queue arrives; a later one never arrives before it.
    last_due_us: u64,
    ticket: u64,
    delay: Delay,
}

pub struct Net {
    pods: usize,
    links: Vec<Link>,
    pub backlog_bytes_max: Option<usize>,
    pub conditions: Conditions,
    /// The encoded size of the frames that were sent to each pod. It is counted only if `backlog_bytes_max` is set.
    pub sent_bytes: Vec<usize>,
    /// The same for entries, records and carts alone, without the messages around them.
    pub data_bytes: Vec<usize>,
}

/// The result of sending a frame.
#[derive(Debug, PartialEq, Eq)]
pub enum Sent {
    /// The frame arrives at this time, unless the link is cut or reset first.
    Due(u64, Ticket),
    /// The link is cut, and the frame stays queued until the cut ends.
    Held,
    /// The link is down, and the frame is dropped.
    Lost,
    /// The queue is full: the link has to be reset.
    Full,
}

impl Net {
    pub fn new(pods: usize, delay: Delay, backlog_bytes_max: Option<usize>, conditions: Conditions) -> Self {
        let link = || Link {
            up: false,
            cut: false,
            queue: VecDeque::new(),
            bytes: 0,
            passed_us: 0,
            last_due_us: 0,
            ticket: 0,
            delay,
        };
        let links = (0..pods * pods).map(|_| link()).collect();
        Self {
            pods,
            links,
            backlog_bytes_max,
            conditions,
            sent_bytes: vec![0; pods],
            data_bytes: vec![0; pods],
        }
    }

    pub fn pairs(&self) -> impl Iterator<Item = Pair> + use<> {
        let pods = self.pods;
        (0..pods).flat_map(move |from| (0..pods).map(move |to| Pair { from, to })).filter(|p| p.from != p.to)
    }

    fn link(&mut self, pair: Pair) -> &mut Link {
        &mut self.links[pair.from * self.pods + pair.to]
    }

    pub fn send(&mut self, now_us: u64, rng: &mut ChaCha8Rng, pair: Pair, frame: Vec<Message>) -> Sent {
        let bytes = self.backlog_bytes_max.map_or(0, |_| encoded_bytes(&frame));
        let bytes_max = self.backlog_bytes_max.unwrap_or(usize::MAX);
        let data_bytes: usize = frame.iter().map(|message| message.data().1).sum();
        let link = self.link(pair);
        if !link.up {
            return Sent::Lost;
        }
        if link.queue.len() >= QUEUE_FRAMES_MAX || link.bytes + bytes > bytes_max {
            return Sent::Full;
        }
        link.bytes += bytes;
        link.queue.push_back((bytes, frame));
        let (is_cut, ticket) = (link.cut, Ticket(link.ticket));
        self.sent_bytes[pair.to] += bytes;
        self.data_bytes[pair.to] += data_bytes;
        if is_cut { Sent::Held } else { Sent::Due(self.next_due(now_us, rng, pair, bytes), ticket) }
    }

    /// When a frame of this size arrives, if it leaves now.
    fn next_due(&mut self, now_us: u64, rng: &mut ChaCha8Rng, pair: Pair, bytes: usize) -> u64 {
        let mut passed_us = now_us;
        if let Some(Some(rate)) = self.conditions.rates.get(pair.to) {
            let sharing = self.links.iter().skip(pair.to).step_by(self.pods);
            passed_us =
                sharing.map(|link| link.passed_us).fold(now_us, u64::max) + bytes as u64 * 1_000_000 / rate;
        }
        let one_way_us = self.conditions.one_way_us(pair, passed_us);
        let link = self.link(pair);
        let due = passed_us + one_way_us + link.delay.base_us + rng.random_range(0..=link.delay.jitter_us);
        link.passed_us = passed_us;
        link.last_due_us = link.last_due_us.max(due);
        link.last_due_us
    }

    /// Takes the link's next frame. `None` if the link's state has changed since `ticket` was issued.
    pub fn arrive(&mut self, pair: Pair, ticket: Ticket) -> Option<Vec<Message>> {
        let link = self.link(pair);
        if ticket.0 != link.ticket {
            return None;
        }
        let (bytes, frame) = link.queue.pop_front()?;
        link.bytes -= bytes;
        Some(frame)
    }

    /// Takes the link down, and drops its queued frames. Returns whether the link was up.
    pub fn reset(&mut self, pair: Pair) -> bool {
        let link = self.link(pair);
        link.queue.clear();
        link.bytes = 0;
        link.passed_us = 0;
        link.ticket += 1;
        std::mem::replace(&mut link.up, false)
    }

    /// Brings the link up. Returns `false` if it was up already, or if a cut in either direction blocks the
    /// handshake.
    pub fn connect(&mut self, pair: Pair) -> bool {
        let back = Pair { from: pair.to, to: pair.from };
        let cut = self.link(back).cut || self.link(pair).cut;
        let link = self.link(pair);
        if cut || link.up {
            return false;
        }
        link.up = true;
        link.ticket += 1;
        link.last_due_us = 0;
        true
    }

    /// Whether neither direction between the two pods is cut.
    pub fn is_open(&self, one: usize, other: usize) -> bool {
        let cut = |from: usize, to: usize| self.links[from * self.pods + to].cut;
        !cut(one, other) && !cut(other, one)
    }

    pub fn is_up(&mut self, pair: Pair) -> bool {
        self.link(pair).up
    }

    pub fn cut(&mut self, pair: Pair) {
        let link = self.link(pair);
        link.cut = true;
        link.ticket += 1;
    }

    /// Ends a cut. Returns the arrival times of the queued frames, and the ticket for those arrivals.
    pub fn heal(&mut self, now_us: u64, rng: &mut ChaCha8Rng, pair: Pair) -> (Vec<u64>, Ticket) {
        let link = self.link(pair);
        if !std::mem::replace(&mut link.cut, false) {
            return (Vec::new(), Ticket(link.ticket));
        }
        link.ticket += 1;
        link.last_due_us = 0;
        link.passed_us = 0;
        let ticket = Ticket(link.ticket);
        let sizes: Vec<usize> = link.queue.iter().map(|(bytes, _)| *bytes).collect();
        (sizes.into_iter().map(|bytes| self.next_due(now_us, rng, pair, bytes)).collect(), ticket)
    }

    pub fn set_delay(&mut self, pair: Pair, delay: Delay) {
        self.link(pair).delay = delay;
    }
}

fn encoded_bytes(frame: &[Message]) -> usize {
    postcard::to_vec(frame).expect("messages encode").len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    const AB: Pair = Pair { from: 0, to: 1 };
    const BA: Pair = Pair { from: 1, to: 0 };

    fn net() -> (Net, ChaCha8Rng) {
        let mut net = Net::new(2, Delay { base_us: 100, jitter_us: 900 }, None, Conditions::default());
        assert!(net.connect(AB));
        (net, ChaCha8Rng::seed_from_u64(3))
    }

    fn due(sent: &Sent) -> (u64, Ticket) {
        match sent {
            Sent::Due(at, ticket) => (*at, *ticket),
            Sent::Held | Sent::Lost | Sent::Full => panic!("{sent:?}"),
        }
    }

    #[test]
    fn frames_arrive_in_order_and_once() {
        let (mut net, mut rng) = net();
        let sent: Vec<(u64, Ticket)> =
            (0..200).map(|i| due(&net.send(i, &mut rng, AB, Vec::new()))).collect();
        assert!(sent.is_sorted_by_key(|(at, _)| *at));
        assert!(sent.iter().all(|(_, ticket)| net.arrive(AB, *ticket).is_some()));
        assert_eq!(net.arrive(AB, sent[0].1), None);
    }

    #[test]
    fn a_reset_loses_what_is_under_way() {
        let (mut net, mut rng) = net();
        let (_, ticket) = due(&net.send(0, &mut rng, AB, Vec::new()));
        assert!(net.reset(AB));
        assert_eq!(net.send(1, &mut rng, AB, Vec::new()), Sent::Lost);
        assert!(net.connect(AB));
        assert_eq!(net.arrive(AB, ticket), None, "a frame of the old link");
        let (_, ticket) = due(&net.send(2, &mut rng, AB, Vec::new()));
        assert!(net.arrive(AB, ticket).is_some());
    }

    #[test]
    fn a_cut_holds_one_direction_back() {
        let (mut net, mut rng) = net();
        assert!(net.connect(BA));
        let (_, before) = due(&net.send(0, &mut rng, AB, Vec::new()));
        net.cut(AB);
        assert_eq!(net.send(1, &mut rng, AB, Vec::new()), Sent::Held);
        assert_eq!(net.arrive(AB, before), None);
        let (_, ticket) = due(&net.send(1, &mut rng, BA, Vec::new()));
        assert!(net.arrive(BA, ticket).is_some());
        assert!(net.reset(BA));
        assert!(!net.connect(BA), "no handshake through a cut");
        let (dues, ticket) = net.heal(10, &mut rng, AB);
        assert_eq!(dues.len(), 2);
        assert!(dues.is_sorted() && dues[0] > 10);
        assert!(net.arrive(AB, ticket).is_some() && net.arrive(AB, ticket).is_some());
    }

    #[test]
    fn senders_share_a_thin_link() {
        let rates = vec![None, None, Some(1_000)];
        let conditions = Conditions { rates, ..Conditions::at_distance(3, 100) };
        let mut net = Net::new(3, Delay { base_us: 0, jitter_us: 0 }, Some(9), conditions);
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let dues = [(0, 2), (1, 2), (0, 1)].map(|(from, to)| {
            net.connect(Pair { from, to });
            due(&net.send(0, &mut rng, Pair { from, to }, Vec::new())).0
        });
        assert_eq!(dues, [1_050, 2_050, 50], "an empty frame has one byte");
    }

    #[test]
    fn a_full_queue_is_told() {
        let (mut net, mut rng) = net();
        net.cut(AB);
        for _ in 0..QUEUE_FRAMES_MAX {
            assert_eq!(net.send(0, &mut rng, AB, Vec::new()), Sent::Held);
        }
        assert_eq!(net.send(0, &mut rng, AB, Vec::new()), Sent::Full);
    }
}
