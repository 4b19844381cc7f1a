//! `POST /init`: passes the call of `kassa init` to the starting pod, and gives its answer.

use kassa_api::problem::{Code, Problem};
use kassa_protocols::ids::PodId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use tokio::sync::{mpsc, oneshot};

/// One call. It is closed if its client has gone.
pub type Call = oneshot::Sender<Answer>;
pub type Calls = mpsc::Receiver<Call>;

#[derive(Debug)]
pub enum Answer {
    Formed,
    /// This pod or one of its peers had a cluster before the call.
    Exists,
    /// Names the pods that were not heard.
    Missing(String),
    /// This pod is none of these founders.
    NoFounder(BTreeSet<PodId>),
}

/// The body of an answer with the status 200.
#[derive(Debug, Serialize, Deserialize)]
pub struct Initialized {
    /// `false` if a cluster existed, and nothing was changed.
    pub formed: bool,
}

pub(super) async fn call(pod: &mpsc::Sender<Call>) -> Result<Initialized, Problem> {
    let (call, answer) = oneshot::channel();
    // If the pod takes no more calls, this drops the call, and so ends the wait for its answer.
    drop(pod.send(call).await);
    let why = match answer.await.map_err(|_| Problem::new(Code::Unavailable, "this pod is stopping"))? {
        Answer::Formed => return Ok(Initialized { formed: true }),
        Answer::Exists => return Ok(Initialized { formed: false }),
        Answer::Missing(pods) => format!(
            "no cluster was formed: this pod has not heard from {pods}. Start each founder, or read in this pod's log why one is \
             refused. Then repeat `kassa init`"
        ),
        Answer::NoFounder(founders) => {
            let founders: Vec<String> = founders.iter().map(PodId::to_string).collect();
            format!(
                "this pod is no founder: name the operators' port of a founder with --url: {}",
                founders.join(", ")
            )
        }
    };
    Err(Problem::new(Code::NotFormed, why))
}
