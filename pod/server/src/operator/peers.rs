//! Carries operators' questions and their answers over the links between pods.
//!
//! An operator therefore needs to reach only one pod, and no token passes between pods. Nothing is sent while nobody asks.

use kassa_protocols::ids::PodId;
use kassa_runtime::Handle;
use kassa_runtime::handle::Event;
use kassa_runtime::mail::{Json, Letter, Question};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// How long to wait in total for another pod's answer, whether it comes directly or is relayed by a third pod.
const ANSWER_WAIT: Duration = Duration::from_millis(1_200);

/// A question from another pod, and the pod that delivered it: the asking pod itself, or a pod that forwarded the question.
pub struct ReceivedQuestion(Letter, PodId);

impl ReceivedQuestion {
    /// Decodes the question. Returns `None` for a question that only a newer version of kassa knows.
    pub fn question(&self) -> Option<Question> {
        Question::decode(&self.0.body)
    }
}

pub struct Peers {
    pub me: PodId,
    handle: Handle,
    waiting: Mutex<HashMap<u64, oneshot::Sender<Json>>>,
}

impl Peers {
    pub fn new(me: PodId, handle: Handle) -> Self {
        Self { me, handle, waiting: Mutex::default() }
    }

    /// The other pods, and whether the link to each is up.
    pub fn others(&self) -> Vec<(PodId, bool)> {
        let figures = self.handle.board().newest();
        figures.iter().flat_map(|(_, it)| &it.status.peers).map(|peer| (PodId(peer.pod), peer.up)).collect()
    }

    /// Sends a question to pod `to`: first directly, and after `direct_wait` also through up to two other pods. Returns `None` if no
    /// answer comes in time.
    pub async fn ask(&self, to: PodId, body: Json, direct_wait: Duration) -> Option<Json> {
        let letter = Letter { id: rand::random(), from: self.me, to, is_answer: false, body };
        let (reply, mut answer) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            waiting.retain(|_, reply| !reply.is_closed());
            waiting.insert(letter.id, reply);
        }
        self.send(to, &letter);
        if let Ok(answer) = timeout(direct_wait, &mut answer).await {
            return answer.ok();
        }
        for (by, _) in self.others().into_iter().filter(|&(pod, up)| up && pod != to).take(2) {
            self.send(by, &letter);
        }
        timeout(ANSWER_WAIT.saturating_sub(direct_wait), answer).await.ok()?.ok()
    }

    /// Handles a message that has arrived from the pod `by`. A message for another pod is forwarded, an answer goes to the caller
    /// that waits for it, and a question for this pod is returned.
    pub fn receive(&self, by: PodId, bytes: &[u8]) -> Option<ReceivedQuestion> {
        let letter = Letter::decode(bytes)?;
        if letter.to != self.me {
            self.send(letter.to, &letter);
        } else if letter.is_answer {
            self.waiting.lock().remove(&letter.id)?.send(letter.body).ok()?;
        } else {
            return Some(ReceivedQuestion(letter, by));
        }
        None
    }

    /// Sends the answer back through the pod that delivered the question.
    pub fn answer(&self, ReceivedQuestion(letter, by): ReceivedQuestion, body: Json) {
        self.send(by, &Letter { id: letter.id, from: self.me, to: letter.from, is_answer: true, body });
    }

    fn send(&self, by: PodId, letter: &Letter) {
        self.handle.tell(Event::Mail { to: by, body: letter.encode() });
    }
}
