//! Gives operators a view of the whole cluster: sends questions to all pods, and answers the questions of other pods.

use super::metrics::Sources;
use super::otlp;
use super::peers::{Peers, ReceivedQuestion};
use super::report::Report;
use super::vitals::Vitals;
use futures_util::future::join_all;
use hyper::Uri;
use kassa_api::trace::{GatheredMarks, Trace, encode_marks, subject_of};
use kassa_api::trace_sampler::SampledRequest;
use kassa_contract::level::Level;
use kassa_node::Node;
use kassa_node::locate::{Entity, Located};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::time::Time;
use kassa_runtime::clock::wall_us;
use kassa_runtime::handle::Event;
use kassa_runtime::mail::{Json, Question, json};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for an answer from this pod's own event loop.
const OWN_WAIT: Duration = Duration::from_millis(1_200);
/// How long to wait for another pod's answer. After this time the question is also relayed through two other pods, in case the
/// direct link is broken.
const DIRECT_WAIT: Duration = Duration::from_millis(200);
/// Replaces [`DIRECT_WAIT`] when a pod is asked for its trace events (marks).
///
/// That mostly happens while pods are overloaded and answer late. Relaying the question early would make such a pod run the same
/// search three times.
const MARKS_DIRECT_WAIT: Duration = Duration::from_millis(900);
const INSPECT_PAUSE: Duration = Duration::from_millis(10);
const INSPECTIONS_WAITING_MAX: usize = 64;
const GATHER_EVERY: Duration = Duration::from_millis(250);
/// The search for a request's trace events starts this long before the request reached this pod, because nginx may have tried
/// another pod first.
const EARLIER_US: u64 = 2_500_000;
/// The most traces of slow or failed requests that a pod keeps. The traces that clients ask for with a `traceparent` header have
/// a separate limit of the same size.
const KEPT_MAX: usize = 1_024;
const LISTED_MAX: usize = 20;

pub struct Cluster {
    pub sources: Sources,
    pub vitals: Vitals,
    peers: Peers,
    /// Two queues of traces: those that clients asked for with a `traceparent` header, and those of slow or failed requests. They
    /// are separate so that the first kind cannot displace the second.
    kept: Mutex<[VecDeque<Trace>; 2]>,
    inspecting: tokio::sync::Mutex<()>,
}

impl Cluster {
    pub fn new(me: PodId, sources: Sources, vitals: Vitals) -> Self {
        Self {
            peers: Peers::new(me, sources.handle.clone()),
            sources,
            vitals,
            kept: Mutex::default(),
            inspecting: tokio::sync::Mutex::default(),
        }
    }

    /// Runs for ever: answers other pods, gathers traces, and records this pod's sales and clock jumps.
    pub async fn run(self: Arc<Self>, collector: Option<Uri>) {
        tokio::join!(self.answer_peers(), self.keep_traces(collector), self.vitals.follow());
    }

    /// Under load, the search for a slow request's trace waits for the event loop. Reports and other pods' answers must not queue
    /// behind such a search, or a pod that sells would seem silent.
    async fn answer_peers(&self) {
        let mut mail = self.sources.handle.board().open_mailbox();
        let (inspections, mut waiting) = tokio::sync::mpsc::channel(INSPECTIONS_WAITING_MAX);
        let reply = async |asked: ReceivedQuestion, question| {
            if let Some(answer) = self.answer(question).await {
                self.peers.answer(asked, answer);
            }
        };
        let sort = async {
            while let Some((by, bytes)) = mail.recv().await {
                let Some(asked) = self.peers.receive(by, &bytes) else { continue };
                match asked.question() {
                    // If too many wait, the question is lost, as on a link that is down.
                    Some(slow @ (Question::Marks { .. } | Question::Locate(_))) => {
                        drop(inspections.try_send((asked, slow)))
                    }
                    Some(question) => reply(asked, question).await,
                    None => {}
                }
            }
        };
        let inspect = async {
            while let Some((asked, question)) = waiting.recv().await {
                reply(asked, question).await;
            }
        };
        tokio::join!(sort, inspect);
    }

    /// Runs `look` on the event loop. Calls run one at a time and with a pause, so that operators cannot starve sales.
    async fn inspect<R: Send + 'static>(
        &self,
        look: impl FnOnce(&mut Node, Time) -> R + Send + Sync + 'static,
    ) -> Option<R> {
        let _turn = self.inspecting.lock().await;
        tokio::time::sleep(INSPECT_PAUSE).await;
        self.sources.handle.inspect(look).await
    }

    async fn answer(&self, question: Question) -> Option<Json> {
        let handle = &self.sources.handle;
        Some(match question {
            Question::Report { seconds } => json(&self.vitals.report(seconds)),
            Question::Locate(entity) => json(&self.inspect(move |node, _| node.locate(&entity)).await?),
            Question::Marks { subjects, within_us } => {
                let marks = self
                    .inspect(move |node, now| {
                        node.trace().find(subjects, Time(now.0.saturating_sub(within_us)))
                    })
                    .await?;
                let start_us = wall_us().saturating_sub(handle.clock().now().0);
                encode_marks(self.peers.me, start_us, &marks)
            }
            Question::Trace(id) => json(&self.kept.lock().iter().flatten().rfind(|trace| trace.is(&id))),
            Question::Traced => {
                let [_, bad] = &*self.kept.lock();
                json(&bad.iter().rev().take(LISTED_MAX).map(|trace| &trace.request).collect::<Vec<_>>())
            }
            Question::Drain(drained) => json(&handle.tell(Event::Drain(drained))),
            Question::Mark(level) => json(&handle.exchange(|reply| Event::Mark { level, reply }).await?),
            Question::Raise { level, marked } => {
                json(&handle.exchange(|reply| Event::Raise { level, marked, reply }).await?)
            }
        })
    }

    /// Asks one pod. Returns `None` if the pod does not answer, or answers `null`.
    async fn ask<A: DeserializeOwned>(&self, pod: PodId, question: &Question) -> Option<A> {
        serde_json::from_str(self.ask_for_json(pod, question).await?.get()).ok()?
    }

    /// Like [`Self::ask`], but does not decode the answer.
    async fn ask_for_json(&self, pod: PodId, question: &Question) -> Option<Json> {
        if pod == self.peers.me {
            tokio::time::timeout(OWN_WAIT, self.answer(question.clone())).await.ok()?
        } else {
            let wait =
                if matches!(question, Question::Marks { .. }) { MARKS_DIRECT_WAIT } else { DIRECT_WAIT };
            self.peers.ask(pod, question.encode(), wait).await
        }
    }

    /// Returns the pods in order of number, including this pod. `only_linked` leaves out the pods that this pod is not
    /// connected to.
    pub fn pods(&self, only_linked: bool) -> Vec<PodId> {
        let others = self.peers.others().into_iter().filter(|&(_, up)| up || !only_linked);
        let mut pods: Vec<PodId> = others.map(|(pod, _)| pod).chain([self.peers.me]).collect();
        pods.sort_unstable();
        pods
    }

    async fn ask_all<A: DeserializeOwned>(&self, question: Question) -> Vec<A> {
        let pods = self.pods(false);
        join_all(pods.into_iter().map(|pod| self.ask(pod, &question))).await.into_iter().flatten().collect()
    }

    /// Asks `pod` for its report. Returns `None` if the pod does not answer.
    pub async fn report(&self, pod: PodId) -> Option<Report> {
        self.ask(pod, &Question::Report { seconds: 0 }).await
    }

    pub async fn reports(&self, seconds: u64) -> Vec<Report> {
        self.ask_all(Question::Report { seconds }).await
    }

    /// Finds where a cart, user or item is stored. Asks all pods, and uses the answer of the replica that has applied the most
    /// log entries. In a tie, the answer that lists the most past events of the entity wins.
    pub async fn locate(&self, entity: Entity) -> Option<Located> {
        let told: Vec<Located> = self.ask_all(Question::Locate(entity)).await;
        told.into_iter().max_by_key(|it| (it.applied, it.history.len()))
    }

    /// Tells `pod` to give up leading shards, or to resume. Returns whether the pod confirmed.
    pub async fn drain(&self, pod: PodId, drained: bool) -> bool {
        self.ask(pod, &Question::Drain(drained)).await == Some(true)
    }

    /// Tells `pods` to record the cluster level `level` on their disks. Builds that do not support that level then refuse to open
    /// those disks. Returns the disk id of each pod that confirmed.
    pub async fn mark(&self, pods: &[PodId], level: Level) -> BTreeMap<PodId, DiskId> {
        let mark = async |&pod| Some((pod, self.ask(pod, &Question::Mark(level)).await?));
        join_all(pods.iter().map(mark)).await.into_iter().flatten().collect_tree()
    }

    /// Asks for the cluster level to be raised. The request goes to all pods in `marked`, whose disks have recorded `level`,
    /// but only the leader of the cluster group acts on it. Returns whether all those pods are already at `level`.
    pub async fn raise(&self, level: Level, marked: &BTreeMap<PodId, DiskId>) -> bool {
        let question = Question::Raise { level, marked: marked.clone() };
        let known = join_all(marked.keys().map(|&pod| self.ask::<Level>(pod, &question))).await;
        known.into_iter().all(|known| known >= Some(level))
    }

    /// The latest requests whose traces are kept, the newest first.
    pub async fn traced(&self) -> Vec<SampledRequest> {
        let mut sampled = self.ask_all::<Vec<SampledRequest>>(Question::Traced).await.concat();
        sampled.sort_by_key(|sampled| Reverse(sampled.began_us));
        sampled.truncate(LISTED_MAX);
        sampled
    }

    /// Finds a request's trace. If pods have stored traces of the request, returns the newest, which includes earlier attempts.
    /// Otherwise builds a trace from the events that are still in the pods' ring buffers.
    pub async fn trace(&self, id: String) -> Option<Trace> {
        let kept: Vec<Trace> = self.ask_all(Question::Trace(id.clone())).await;
        if let Some(trace) = kept.into_iter().max_by_key(|trace| trace.steps.last().map(|step| step.at_us)) {
            return Some(trace);
        }
        let subject = subject_of(&id);
        let steps = self.marks(vec![subject], 0).await.steps_of(subject);
        (!steps.is_empty()).then_some(Trace { id, request: None, steps })
    }

    /// Gathers trace events (marks) from all pods. `subjects` are hashed request ids. A checkout attempt records its events
    /// under an id of its own, so a second query adds the attempts that the first query found.
    async fn marks(&self, mut subjects: Vec<u64>, since_us: u64) -> GatheredMarks {
        let marks = self.ask_for_marks(subjects.clone(), since_us).await;
        let attempts = marks.attempts();
        if attempts.is_empty() {
            return marks;
        }
        // Ask for the requests again too. The marks of one round have the same time, so only a single answer gives their order.
        subjects.extend(attempts);
        self.ask_for_marks(subjects, since_us).await
    }

    /// Asks only connected pods. The marks are in ring buffers, which would be overwritten during the wait for a dead pod.
    async fn ask_for_marks(&self, subjects: Vec<u64>, since_us: u64) -> GatheredMarks {
        let question = Question::Marks { subjects, within_us: wall_us().saturating_sub(since_us) };
        let answers =
            join_all(self.pods(true).into_iter().map(|pod| self.ask_for_json(pod, &question))).await;
        GatheredMarks::decode(&answers.into_iter().flatten().collect::<Vec<_>>())
    }

    async fn keep_traces(&self, collector: Option<Uri>) {
        let exporter = collector.as_ref().map(otlp::Exporter::start);
        loop {
            self.sources.shop.trace_sampler().wait().await;
            self.sources.shop.trace_sampler().set_pods(self.pods(true).len());
            tokio::time::sleep(GATHER_EVERY).await;
            let sampled = self.sources.shop.trace_sampler().take();
            let Some(oldest) = sampled.iter().map(|sampled| sampled.began_us).min() else { continue };
            let subjects = sampled.iter().map(|sampled| subject_of(&sampled.id)).collect();
            let marks = self.marks(subjects, oldest.saturating_sub(EARLIER_US)).await;
            let traces = marks.into_traces(self.peers.me, sampled);
            if let Some(exporter) = &exporter {
                exporter.export(&traces);
            }
            let mut kept = self.kept.lock();
            for trace in traces {
                let ring = &mut kept[usize::from(trace.request.as_ref().is_some_and(SampledRequest::is_bad))];
                if ring.len() == KEPT_MAX {
                    ring.pop_front();
                }
                ring.push_back(trace);
            }
        }
    }
}
