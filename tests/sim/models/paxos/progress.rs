//! The liveness check. Whichever single zone is down, some other pod must be able to lead and get a new
//! command chosen, if all messages arrive.

use super::Bounds;
use super::voter::{Input, Voter};
use crate::world::{Out, Pod};
use kassa_protocols::paxos::{Body, Message};
use std::collections::VecDeque;

/// The most elections that a candidate tries. If it has not won by then, it never will.
const ELECTIONS_MAX: usize = 4;
/// The most messages until the pods fall silent. More mean an endless exchange.
const MESSAGES_MAX: usize = 10_000;
/// The command that is proposed. No other one has its number.
const COMMAND: u8 = 99;

/// # Errors
/// If one zone that is down is enough to stop the others for ever. Once a disk is lost, only its zone may be down.
pub fn check(pods: &[&Voter], bounds: &Bounds) -> Result<(), String> {
    let zone_of = |pod: usize| bounds.moving.map_or(pod, |moving| moving.zones[pod].into());
    let damaged = pods.iter().position(|pod| pod.lost_disk.is_some()).map(zone_of);
    for zone in (0..pods.len()).filter(|zone| damaged.is_none_or(|damaged| damaged == *zone)) {
        let down: Vec<usize> = (0..pods.len()).filter(|&pod| zone_of(pod) == zone).collect();
        let can_lead = |candidate| !down.contains(&candidate) && chooses(pods, &down, candidate);
        if !down.is_empty() && !(0..pods.len()).any(can_lead) {
            return Err(format!("nothing can be chosen any more without the pods {down:?}"));
        }
    }
    Ok(())
}

/// Starts the pods on a reliable network, and lets `leader` carry out `inputs`, until all pods know the outcome.
pub fn prepare(
    pods: Vec<Voter>,
    bounds: Bounds,
    leader: usize,
    inputs: impl Iterator<Item = Input>,
) -> Vec<Voter> {
    let mut calm = Calm { pods, down: &[], sent: VecDeque::new() };
    calm.start();
    for input in (leader > 0).then_some(Input::Stand).into_iter().chain(inputs) {
        calm.step(leader, |pod, out| pod.input(input, out));
        calm.settle();
    }
    calm.start();
    assert!(calm.pods[leader].leading.is_some(), "the search begins under a leader");
    calm.pods.iter_mut().for_each(|pod| pod.roughen(bounds));
    calm.pods
}

/// A copy of the pods on a reliable network, with the messages in flight. The pods `down` receive nothing.
struct Calm<'a> {
    pods: Vec<Voter>,
    down: &'a [usize],
    sent: VecDeque<(usize, u8, (u32, Message))>,
}

impl Calm<'_> {
    fn step(&mut self, at: usize, step: impl FnOnce(&mut Voter, &mut Out<Voter>)) {
        let mut out = Out { send: Vec::new(), notes: Vec::new() };
        step(&mut self.pods[at], &mut out);
        self.sent.extend(out.send.into_iter().map(|(to, message)| (at, to, message)));
    }

    /// Starts the pods that are not down, if need be, and connects them.
    fn start(&mut self) {
        for at in (0..self.pods.len()).filter(|at| !self.down.contains(at)) {
            if !self.pods[at].started {
                self.step(at, |pod, out| pod.input(Input::Start, out));
            }
            self.step(at, Voter::calm);
        }
        self.settle();
    }

    /// Delivers messages until none is left.
    fn settle(&mut self) {
        for _ in 0..MESSAGES_MAX {
            let Some((from, to, message)) = self.sent.pop_front() else { return };
            if !self.down.contains(&to.into()) {
                let from = u8::try_from(from).expect("few pods");
                self.step(usize::from(to), |pod, out| pod.deliver(from, &message, out));
            }
        }
        panic!("it never comes to rest");
    }
}

fn chooses(pods: &[&Voter], down: &[usize], candidate: usize) -> bool {
    let pods = pods.iter().map(|pod| (*pod).clone()).collect();
    let mut calm = Calm { pods, down, sent: VecDeque::new() };
    calm.start();
    for _ in 0..ELECTIONS_MAX {
        if calm.pods[candidate].leading.is_some() {
            break;
        }
        let up = calm.pods.iter().enumerate().filter(|(at, _)| !down.contains(at));
        let highest = up.map(|(_, pod)| pod.replica.ballot()).max().unwrap_or_default();
        if highest > calm.pods[candidate].replica.ballot() {
            calm.step(candidate, |pod, out| pod.input(Input::Rejected(highest), out));
        }
        calm.step(candidate, |pod, out| pod.input(Input::Stand, out));
        calm.settle();
    }
    calm.step(candidate, |pod, out| pod.input(Input::Propose(COMMAND), out));
    calm.settle();
    let is_new = |body: &Body| matches!(body, Body::Commands(commands) if commands[0] == COMMAND);
    calm.pods[candidate].applied.iter().any(|entry| is_new(&entry.body))
}
