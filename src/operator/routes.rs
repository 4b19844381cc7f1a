//! What operators may ask: the table of paths, and an answer for each.

use super::metrics::{self, Sources};
use crate::api::problem::{Code, Problem};
use crate::api::{REQUEST_WAIT, health, outcome};
use crate::runtime::Handle;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use hyper::header::CONTENT_TYPE;
use kassa_contract::request::{Op, Outcome, Request, Scale};
use kassa_protocols::ids::{OpId, PodId};
use serde::Deserialize;
use std::time::Duration;
use tracing::info;

/// An event loop that says nothing for so long hangs: it does so several times a second.
const SILENCE_MAX: Duration = Duration::from_millis(1_500);

pub fn operators(sources: Sources) -> Router {
    let (handle, statefulset) = (sources.handle.clone(), sources.statefulset.clone());
    health::routes(handle.clone())
        .route("/status", get(async |State(handle): State<Handle>| status(&handle)))
        .route("/replace/{pod}", post(replace))
        .route("/scale/{pods}", post(async move |State(handle), Path(pods), modules| scale(handle, pods, modules, statefulset).await))
        .route("/metrics", get(async move || metrics(sources.clone()).await))
        .route("/forget/{pod}", post(forget))
        .fallback(async || {
            Problem::new(
                Code::NoSuchPath,
                "this is the operators' port: it has /status, /metrics, /healthz, /readyz, and POST /replace/{pod}, /scale/{pods} and /forget/{pod}; shops have another",
            )
        })
        .with_state(handle)
}

/// What the event loop published last.
fn status(handle: &Handle) -> Result<Response, Problem> {
    let unavailable = |why| Err(Problem::new(Code::Unavailable, why));
    match handle.board().newest() {
        None => unavailable("this pod is not running yet: /readyz says what it waits for"),
        Some((published, _)) if published.elapsed() > SILENCE_MAX => {
            unavailable("this pod's event loop hangs: its disk may not answer")
        }
        Some((_, figures)) => Ok(Json(&figures.status).into_response()),
    }
}

/// On a thread of its own: a disk that hangs keeps nobody from health checks.
async fn metrics(sources: Sources) -> Response {
    match tokio::task::spawn_blocking(move || sources.text()).await {
        Ok(text) => ([(CONTENT_TYPE, metrics::CONTENT_TYPE)], text).into_response(),
        Err(_) => Problem::new(Code::Unavailable, "this pod is stopping").into_response(),
    }
}

/// On how many of the pods each module is to be.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Modules {
    payment: Option<u8>,
    stock: Option<u8>,
}

/// So many pods are to hold data.
async fn scale(
    handle: Handle,
    pods: String,
    modules: Result<Query<Modules>, QueryRejection>,
    statefulset: Option<String>,
) -> Result<Response, Problem> {
    let wrong = |why: QueryRejection| Problem::new(Code::NotScaled, format!("{why}: use ?payment=N&stock=N"));
    let Query(Modules { payment, stock }) = modules.map_err(wrong)?;
    let known = handle.board().newest().map(|(_, figures)| figures.status.plan.pods.to_string());
    if let Some(name) = statefulset.filter(|_| known.as_ref() != Some(&pods)) {
        let how =
            format!("`kubectl scale statefulset {name} --replicas={pods}` changes the number of pods here");
        return Err(Problem::new(Code::NotScaled, how));
    }
    let Ok(number) = pods.parse() else {
        return Err(Problem::new(Code::NotScaled, "the number of pods is from 1 to 255"));
    };
    let request = Request::new(Op::Scale(Scale { pods: number, payment, stock }), OpId(rand::random()));
    let answer = outcome::tell(handle.ask(request, REQUEST_WAIT).await);
    let answered = answer.as_ref().map_or_else(|problem| problem.code.word(), |_| "done");
    info!(pods = number, payment, stock, answered, "an operator asked for another number of pods");
    answer
}

/// The number of a pod, as a path has it.
fn pod_of(path: &str) -> Result<u8, Problem> {
    path.parse().map_err(|_| Problem::new(Code::PodNotFound, "a pod's number is from 0 to 255"))
}

/// A pod that was to leave does not come back.
async fn forget(State(handle): State<Handle>, Path(pod): Path<String>) -> Result<Response, Problem> {
    let number = pod_of(&pod)?;
    let request = Request::new(Op::Forget(PodId(number)), OpId(rand::random()));
    let answer = outcome::tell(handle.ask(request, REQUEST_WAIT).await);
    let answered = answer.as_ref().map_or_else(|problem| problem.code.word(), |_| "done");
    info!(pod = number, answered, "an operator gave up a pod");
    answer
}

/// The disk of a pod is lost, and the empty one that waits takes its place.
async fn replace(State(handle): State<Handle>, Path(pod): Path<String>) -> Result<Response, Problem> {
    let number = pod_of(&pod)?;
    let answer = match handle.replace(PodId(number), REQUEST_WAIT).await {
        Outcome::Unknown => Err(Problem::new(
            Code::OutcomeUnknown,
            "the outcome was not known in time: ask again, the disk is replaced only once",
        )),
        known @ (Outcome::Done(_) | Outcome::Refused(_) | Outcome::Overloaded | Outcome::Unavailable) => {
            outcome::tell(known)
        }
    };
    let answered = answer.as_ref().map_or_else(|problem| problem.code.word(), |_| "done");
    info!(pod = number, answered, "an operator asked for a pod's disk to be replaced");
    answer
}
