//! Tests `Service` on a shard with one replica. The shard's state machine is a toy alarm clock, which has writes, a query and a
//! deadline.

use super::*;
use crate::config::{Commit, Config, Limits, Protocol, Setup, Timing};
use crate::group::Replicated;
use crate::io::RoundBuffer;
use kassa_contract::request::{Answer, Op, Refusal};
use kassa_protocols::ids::Module;
use kassa_protocols::members::Members;
use kassa_protocols::tables::Disk;
use kassa_shop::context::{Context, View};
use kassa_shop::machine::save;
use kassa_shop::plan::Holding;
use std::collections::BTreeMap;
use std::sync::Arc;

const ME: PodId = PodId(0);
const STEP: Span = Span::from_millis(10);

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
enum Command {
    /// Sets the alarm to this time, unless it is set.
    Set(LedgerTime),
    /// Rings the alarm if it is due at this time, which comes from the leader's clock.
    Ring(LedgerTime),
}

#[derive(Default)]
struct Alarm {
    due: Option<LedgerTime>,
    /// When the alarm has rung.
    rung: Vec<LedgerTime>,
}

impl Machine for Alarm {
    type Command = Command;
    type Query = ();
    type Outcome = kassa_shop::stock::Outcome;

    fn apply(&mut self, cx: &mut Context, command: &Command) -> Self::Outcome {
        match *command {
            Command::Ring(now) => {
                self.rung.extend(self.due.take_if(|due| *due <= now).map(|_| now));
                Self::Outcome::default()
            }
            Command::Set(_) if self.due.is_some() => Err(Refusal::PaymentMismatch).into(),
            Command::Set(due) => {
                self.due = Some(due);
                save(cx.records, b"d", &due.0);
                Ok(Answer::Loaded(due.0)).into()
            }
        }
    }

    fn query(&self, view: &mut impl View, (): &()) -> Self::Outcome {
        view.record(b"d").map(Answer::Loaded).ok_or(Refusal::PaymentNotFound).into()
    }

    fn next_deadline(&self, now: LedgerTime) -> Option<(LedgerTime, Command)> {
        self.due.map(|due| (due, Command::Ring(now)))
    }

    fn rebuild(&mut self, _: &State) {}
}

struct Pod {
    service: Service<Alarm, ()>,
    out: RoundBuffer,
    now: Time,
    responses: Vec<Response>,
}

impl Pod {
    fn leading() -> Self {
        let config = Config {
            me: ME,
            pods: vec![ME],
            pods_max: 1,
            disks: BTreeMap::new(),
            replaced: BTreeMap::new(),
            shards: 1,
            replicas: 1,
            payment_pods: 1,
            stock_pods: 1,
            payment: Protocol::Paxos,
            stock: Protocol::Paxos,
            write_quorum: 1,
            commit: Commit::Reserve,
            gathered: false,
            timing: Timing::default(),
            limits: Limits::default(),
            seed: 0,
        };
        let setup = Setup { config: &config, tables: &(Arc::new(()) as Arc<dyn Disk>), now: Time(0) };
        let (shard, holding) = (Shard::new(Module::Stock, 0), Holding::first(vec![ME]));
        let mut group =
            Group::new(setup, shard, Protocol::Paxos, holding, Members::first(&[ME]), Alarm::default());
        group.step(&|replica| replica.recovered(Time(0)));
        let (service, out) = (Service::new(group), RoundBuffer::new(ME));
        let mut pod = Self { service, out, now: Time(0), responses: Vec::new() };
        pod.run_for(Span::from_millis(2_000));
        assert!(pod.service.is_leading());
        pod
    }

    fn clock(&self) -> LedgerTime {
        LedgerTime(self.now.since(Time(0)).as_millis())
    }

    fn run_for(&mut self, span: Span) {
        for _ in 0..span.0 / STEP.0 {
            self.now = self.now + STEP;
            for message in self.out.drain().late.into_iter().flat_map(|(_, messages)| messages) {
                let Message::Paxos { message, .. } = message else { panic!("{message:?}") };
                self.service.group_mut().handle(self.now, ME, message);
            }
            while self.service.poll().is_some() {}
            self.service.group_mut().tick(self.now);
            self.service.tick(self.now, Some(self.clock()), true);
            self.service.group_mut().flush(self.now);
            self.out.take(self.service.out());
            while let Some(Message::Response { response, .. }) = self.out.take_local() {
                self.responses.push(response);
            }
        }
    }

    /// Serves one attempt of the request with this key, and gives its responses.
    fn call(&mut self, key: u128, access: Access<Alarm>) -> Vec<Response> {
        let op = if matches!(access, Access::Write(_)) { Op::CreateUser } else { Op::FindUser("u".into()) };
        let requester = Requester { from: ME, id: CallId(self.now.0), trace: 0, key: None };
        let stamp = self.service.stamp_if_leading().unwrap();
        if let Some(requester) = self.service.admit(requester, stamp, &Request::new(op, OpId(key)))
            && let Some((command, waiter)) = self.service.accept(requester, access)
        {
            self.service.submit(command, waiter);
        }
        self.run_for(Span(5 * STEP.0));
        std::mem::take(&mut self.responses)
    }
}

fn done(due: LedgerTime) -> [Response; 1] {
    [Response::Outcome(Outcome::Done(Answer::Loaded(due.0)))]
}

fn refused(refusal: Refusal) -> [Response; 1] {
    [Response::Outcome(Outcome::Refused(refusal))]
}

#[test]
fn a_deadline_is_met_once_on_an_idle_shard() {
    let (mut pod, delay) = (Pod::leading(), Span::from_millis(3_500));
    let due = LedgerTime(pod.clock().0 + delay.as_millis());
    assert_eq!(pod.call(1, Access::Write(Command::Set(due))), done(due));
    assert!(pod.service.next_wakeup() <= pod.now + Span::from_millis(CLOCK_READ_EVERY_MS));
    pod.run_for(Span::from_millis(9_000));
    let rung = &pod.service.machine().rung;
    let [at] = rung[..] else { panic!("{rung:?}") };
    assert!((due.0..=due.0 + 5 * STEP.as_millis()).contains(&at.0), "{at:?}");
    assert_eq!(pod.service.next_wakeup(), Time::NEVER);
}

#[test]
fn a_query_sees_writes_and_a_refused_request_stays_refused() {
    let (mut pod, delay) = (Pod::leading(), Span::from_millis(500));
    let due = LedgerTime(pod.clock().0 + delay.as_millis());
    assert_eq!(pod.call(1, Access::Query(())), refused(Refusal::PaymentNotFound));
    assert_eq!(pod.call(2, Access::Write(Command::Set(due))), done(due));
    assert_eq!(pod.call(3, Access::Query(())), done(due));
    assert_eq!(pod.call(4, Access::Write(Command::Set(due))), refused(Refusal::PaymentMismatch));
    pod.run_for(Span(2 * delay.0));
    assert_eq!(pod.call(4, Access::Write(Command::Set(due))), refused(Refusal::PaymentMismatch));
    assert_eq!(pod.call(5, Access::Write(Command::Set(due))), done(due));
}
