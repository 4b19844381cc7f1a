//! The trace of a request: its stages on all pods, with their times.
//!
//! Each pod records a mark for each stage of a request, in a ring buffer that lasts only seconds under heavy load. So the pod
//! that answered a slow or failed request gathers that request's marks from all pods at once, and keeps them.
//!
//! `kassa-server` asks the pods, but is compiled without optimization. So all work that grows with the number of marks is here.

use crate::key::hash_id;
use crate::trace_sampler::SampledRequest;
use kassa_node::trace::{Mark, Stage};
use kassa_protocols::ids::PodId;
use kassa_protocols::time::Time;
use kassa_runtime::mail::{Json, json};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Trace {
    pub id: String,
    /// The details of the HTTP request. A pod saves these only for requests that were slow, failed, or asked to be traced. `None`
    /// for any other request, whose trace is built on demand from the steps that the pods still have in memory.
    pub request: Option<SampledRequest>,
    pub steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Microseconds since 1970, by the clock of `pod`.
    pub at_us: u64,
    pub pod: u8,
    pub what: String,
}

/// A trace mark, which records that a request reached a stage, in the form that is sent to other pods.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Marked {
    pub subject: u64,
    /// If a checkout attempt starts at this mark, the attempt's id. The attempt's further marks have that id as their `subject`,
    /// so this field links them to the request.
    pub attempt: Option<u64>,
    pub step: Step,
}

impl Marked {
    /// Converts a mark from the pod's monotonic clock to wall-clock time. `start_us` is the wall-clock time at which the
    /// monotonic clock was zero.
    fn new(pod: PodId, start_us: u64, Mark { at: Time(at), subject, stage }: Mark) -> Self {
        let attempt = if let Stage::Began(attempt) = stage { Some(attempt.subject()) } else { None };
        Self { subject, attempt, step: Step { at_us: start_us + at, pod: pod.0, what: stage.to_string() } }
    }
}

/// The most marks in one answer. If a pod has more, it sends the newest.
const MARKS_MAX: usize = 8_192;
/// The most steps in a trace. A request that waits for seconds is resent hundreds of times, so only its first and last steps are
/// kept.
const STEPS_MAX: usize = 48;

/// Encodes the answer of `pod` to a question for its marks. `start_us` is the wall-clock time at which the pod's monotonic clock
/// was zero.
#[must_use]
pub fn encode_marks(pod: PodId, start_us: u64, marks: &[Mark]) -> Json {
    let newest = &marks[marks.len().saturating_sub(MARKS_MAX)..];
    json(&newest.iter().map(|&mark| Marked::new(pod, start_us, mark)).collect::<Vec<_>>())
}

/// The `subject` of the marks of the request with this id.
#[must_use]
pub fn subject_of(id: &str) -> u64 {
    hash_id(id.as_bytes()).0
}

/// The marks that the pods have sent for some requests.
#[derive(Debug)]
pub struct GatheredMarks(Vec<Marked>);

impl GatheredMarks {
    /// Decodes the pods' answers, which [`encode_marks`] has made. An answer that cannot be decoded is left out.
    #[must_use]
    pub fn decode(answers: &[Json]) -> Self {
        let decode = |answer: &Json| serde_json::from_str::<Vec<Marked>>(answer.get()).unwrap_or_default();
        Self(answers.iter().flat_map(decode).collect())
    }

    /// The ids of the checkout attempts that the requests have begun.
    #[must_use]
    pub fn attempts(&self) -> Vec<u64> {
        self.0.iter().filter_map(|mark| mark.attempt).collect()
    }

    /// Returns the steps of one request and of its checkout attempts, in order of time.
    #[must_use]
    pub fn steps_of(&self, subject: u64) -> Vec<Step> {
        let attempts: Vec<u64> =
            self.0.iter().filter(|mark| mark.subject == subject).filter_map(|mark| mark.attempt).collect();
        let own = self.0.iter().filter(|mark| mark.subject == subject || attempts.contains(&mark.subject));
        let mut steps: Vec<Step> = own.map(|mark| mark.step.clone()).collect();
        steps.sort_by_key(|step| step.at_us);
        if steps.len() > STEPS_MAX {
            let left_out = steps.drain(STEPS_MAX / 2 + 1..steps.len() - STEPS_MAX / 2).count() + 1;
            steps[STEPS_MAX / 2].what = format!("({left_out} steps are left out)");
            steps.shrink_to_fit();
        }
        steps
    }

    /// Builds the traces of requests that `pod` answered, and consumes the marks.
    #[must_use]
    pub fn into_traces(self, pod: PodId, requests: Vec<SampledRequest>) -> Vec<Trace> {
        let trace = |request: SampledRequest| {
            let steps = self.steps_of(subject_of(&request.id));
            Trace::new(pod, request, steps)
        };
        requests.into_iter().map(trace).collect()
    }
}

impl Trace {
    /// Builds the trace of a request that `pod` answered, adding steps for the arrival and the answer.
    fn new(pod: PodId, request: SampledRequest, mut steps: Vec<Step>) -> Self {
        let step = |at_us, what| Step { at_us, pod: pod.0, what };
        steps.insert(0, step(request.began_us, "reads the request".to_owned()));
        steps.push(step(request.began_us + request.took_us, format!("answers {}", request.status)));
        steps.sort_by_key(|step| step.at_us);
        Self { id: request.id.clone(), request: Some(request), steps }
    }

    /// Whether `id` is the request id, or the trace id from the client's `traceparent`.
    #[must_use]
    pub fn is(&self, id: &str) -> bool {
        let parent = self.request.as_ref().and_then(|request| request.parent);
        self.id == id || parent.is_some_and(|parent| hex::encode(parent.trace_id) == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_has_the_marks_of_its_own_attempts_and_a_long_one_loses_its_middle() {
        let mark = |at_us, subject, attempt| Marked {
            subject,
            attempt,
            step: Step { at_us, pod: 0, what: String::new() },
        };
        let mut marks = GatheredMarks(vec![
            mark(3, 10, None),
            mark(1, 1, Some(10)),
            mark(2, 2, Some(20)),
            mark(4, 20, None),
        ]);
        assert_eq!(marks.steps_of(1).iter().map(|step| step.at_us).collect::<Vec<_>>(), [1, 3]);
        marks.0.extend((100..198).map(|at| mark(at, 1, None)));
        let steps = marks.steps_of(1);
        assert_eq!((steps.len(), steps[0].at_us, steps[48].at_us), (49, 1, 197));
        assert_eq!(steps[24].what, "(52 steps are left out)");
    }

    #[test]
    fn a_pod_sends_its_newest_marks_and_an_unreadable_answer_spoils_no_other() {
        let mark = |at| Mark { at: Time(at), subject: 1, stage: Stage::Received };
        let marks: Vec<Mark> = (0..=MARKS_MAX as u64).map(mark).collect();
        let gathered = GatheredMarks::decode(&[json(&"no marks"), encode_marks(PodId(2), 1_000, &marks)]);
        let first = &gathered.0[0].step;
        assert_eq!((gathered.0.len(), first.at_us, first.pod), (MARKS_MAX, 1_001, 2));
    }
}
