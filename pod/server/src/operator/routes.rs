//! The routes of the operators' port, and their handlers.

use super::cluster::Cluster;
use super::console;
use super::lookup::{self, All};
use super::metrics::{self, Sources};
use super::report::Report;
use super::{init, sizes, upgrade};
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use hyper::header::CONTENT_TYPE;
use kassa_api::problem::{Code, Problem};
use kassa_api::{REQUEST_WAIT, health, outcome};
use kassa_contract::level::Level;
use kassa_contract::request::{NotReplaced, Op, Outcome, Refusal, Request, Scale};
use kassa_contract::status::{ASK_ANOTHER_POD, Status};
use kassa_protocols::ids::{OpId, PodId};
use kassa_runtime::Handle;
use kassa_runtime::metrics::PodMetrics;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tracing::info;

/// The event loop publishes its metrics several times a second. After this long without any, the loop counts as hung.
const SILENCE_MAX: Duration = Duration::from_millis(1_500);
const SURVEY_WAIT: Duration = Duration::from_secs(2);
const SURVEY_POLL: Duration = Duration::from_millis(50);

pub fn operators(cluster: Arc<Cluster>, init: mpsc::Sender<init::Call>) -> Router {
    let sources = cluster.sources.clone();
    let (handle, statefulset) = (sources.handle.clone(), sources.statefulset.clone());
    health::routes(handle.clone())
        .route("/status", get(async |State(handle): State<Handle>| status(&handle)))
        .route("/init", post(async move || initialize(&init).await))
        .route("/replace/{pod}", post(replace))
        .route("/scale/{pods}", post(async move |State(handle), Path(pods), modules| scale(handle, pods, modules, statefulset).await))
        .route("/metrics", get(async move || metrics(sources.clone()).await))
        .route("/forget/{pod}", post(forget))
        .merge(super::ledger::routes(&cluster.sources.shop))
        .merge(of_cluster(cluster))
        .fallback(async || {
            Problem::new(
                Code::NoSuchPath,
                "this is the operators' port: it has the console at /, /status, /metrics, and what docs/internals/operators.md lists; shops have another",
            )
        })
        .with_state(handle)
}

/// The routes that need the view of the whole cluster.
fn of_cluster(cluster: Arc<Cluster>) -> Router<Handle> {
    console::routes(cluster.clone())
        .route("/report/{seconds}", get(report))
        .route("/reports", get(async |State(all): All| Json(all.reports(0).await)))
        .merge(lookup::routes())
        .route("/traces", get(async |State(all): All| Json(all.traced().await)))
        .route("/traces/{id}", get(trace))
        .route("/drain/{pod}", post(async |State(all): All, Path(pod)| drain(&all, pod, true).await))
        .route("/undrain/{pod}", post(async |State(all): All, Path(pod)| drain(&all, pod, false).await))
        .route("/upgrade/{level}", post(raise_level))
        .with_state(cluster)
}

impl console::Source for Cluster {
    async fn reports(&self, seconds: u64) -> Vec<Report> {
        Self::reports(self, seconds).await
    }
}

/// Answers with this pod's own report.
async fn report(State(all): All, Path(seconds): Path<String>) -> Result<Response, Problem> {
    let seconds =
        seconds.parse().map_err(|_| Problem::new(Code::BadAmount, "the seconds are no whole number"))?;
    require_started(&all.sources.handle)?;
    figures(&all.sources.handle)?;
    Ok(Json(all.vitals.report(seconds)).into_response())
}

async fn trace(State(all): All, Path(id): Path<String>) -> Result<Response, Problem> {
    let why = "no pod remembers this request. Pods keep the latest slow and failed requests, and others only until newer ones \
               take their place";
    let trace = all.trace(id).await.ok_or_else(|| Problem::new(Code::TraceNotFound, why))?;
    Ok(Json(trace).into_response())
}

/// Makes a pod hand the leadership of its shards to other pods. If `drained` is false, lets the pod lead again.
async fn drain(all: &Cluster, pod: String, drained: bool) -> Result<Response, Problem> {
    let pod = pod_of(&pod)?;
    figures(&all.sources.handle)?;
    if !all.pods(false).contains(&PodId(pod)) {
        return Err(Problem::new(
            Code::PodNotFound,
            format!("pod {pod} is not among the pods of this cluster"),
        ));
    }
    if !all.drain(PodId(pod), drained).await {
        return Err(Problem::new(
            Code::OutcomeUnknown,
            format!("pod {pod} does not answer: ask again when it runs"),
        ));
    }
    info!(pod, drained, "an operator changed whether a pod leads");
    Ok(Json(json!({"pod": pod, "drained": drained})).into_response())
}

async fn initialize(pod: &mpsc::Sender<init::Call>) -> Result<Response, Problem> {
    let answer = init::call(pod).await;
    let formed = answer.as_ref().is_ok_and(|it| it.formed);
    info!(formed, answered = code_of(&answer), "an operator asked for a new cluster");
    answer.map(|it| Json(it).into_response())
}

/// Raises the cluster level, after which no pod can go back to an older build.
async fn raise_level(State(all): All, Path(level): Path<String>) -> Result<Response, Problem> {
    let no_level = |_| Problem::new(Code::NotUpgraded, "a cluster level is a whole number, such as 2");
    let level = Level(level.parse().map_err(no_level)?);
    figures(&all.sources.handle)?;
    let raised = upgrade::raise(&all, level).await;
    info!(%level, answered = code_of(&raised), "an operator asked for a higher cluster level");
    raised.map(|()| Json(json!({"level": level})).into_response())
}

/// Answers an operator's command. Each can be repeated as it is, without the idempotency key that shops need.
fn tell(outcome: Outcome, handle: &Handle) -> Result<Response, Problem> {
    if matches!(outcome, Outcome::Unknown) {
        let why = "the outcome was not known in time, perhaps because too few pods run: look at `kassa status`, and repeat the \
                   command, which takes effect only once";
        return Err(Problem::new(Code::OutcomeUnknown, why));
    }
    outcome::tell(outcome, handle)
}

/// The outcome of an operator's command in one word, for the log.
fn code_of<T>(result: &Result<T, Problem>) -> &'static str {
    result.as_ref().map_or_else(|problem| problem.code.word(), |_| "done")
}

fn status(handle: &Handle) -> Result<Response, Problem> {
    Ok(Json(handle.current(&figures(handle)?.status)).into_response())
}

/// The event loop's latest metrics. Fails if the loop has not started, or hangs.
fn figures(handle: &Handle) -> Result<Arc<PodMetrics>, Problem> {
    let unavailable = |why: &str| Err(Problem::new(Code::Unavailable, why.to_owned()));
    match handle.board().newest() {
        None => unavailable(&format!(
            "this pod is not running yet: {}",
            handle.ready().err().unwrap_or_default().join("; ")
        )),
        Some((published, _)) if published.elapsed() > SILENCE_MAX => {
            unavailable("this pod's event loop hangs: its disk may not answer")
        }
        Some((_, figures)) => Ok(figures),
    }
}

/// Without this check, a pod whose event loop has not started would blame a missing majority.
fn require_started(handle: &Handle) -> Result<(), Problem> {
    handle.board().newest().map(drop).ok_or_else(|| Problem::new(Code::Unavailable, ASK_ANOTHER_POD))
}

/// Renders the metrics on another thread, so that a hung disk does not block health checks.
async fn metrics(sources: Sources) -> Response {
    match tokio::task::spawn_blocking(move || sources.text()).await {
        Ok(text) => ([(CONTENT_TYPE, metrics::CONTENT_TYPE)], text).into_response(),
        Err(_) => Problem::new(Code::Unavailable, "this pod is stopping").into_response(),
    }
}

/// The number of pods that should hold each module.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Modules {
    payment: Option<u8>,
    stock: Option<u8>,
}

/// Sets the number of pods that hold data.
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
        return Err(Problem::new(Code::NotScaled, sizes::use_kubectl(&name, &pods)));
    }
    let Ok(number) = pods.parse() else {
        return Err(Problem::new(Code::NotScaled, "the number of pods is from 1 to 255"));
    };
    let scale = Scale { pods: number, payment, stock };
    if handle.board().newest().is_some_and(|(_, figures)| needs_higher_level(&figures.status, scale)) {
        return Err(Problem::new(Code::NotScaled, sizes::NEEDS_HIGHER_LEVEL));
    }
    require_started(&handle)?;
    let request = Request::new(Op::Scale(scale), OpId(rand::random()));
    let answer = tell(handle.ask(request, REQUEST_WAIT).await, &handle);
    info!(
        pods = number,
        payment,
        stock,
        answered = code_of(&answer),
        "an operator asked for another number of pods"
    );
    answer
}

/// Whether `scale` must be refused until the cluster is upgraded from level 1.
fn needs_higher_level(status: &Status, scale: Scale) -> bool {
    let plan = &status.plan;
    let asked =
        [(Some(scale.pods), plan.pods), (scale.payment, plan.payment_pods), (scale.stock, plan.stock_pods)];
    let moves_data = asked.into_iter().any(|(asked, now)| asked.is_some_and(|asked| asked != now));
    moves_data && sizes::cannot_move_shards(status)
}

/// Parses a pod's number from a path.
fn pod_of(path: &str) -> Result<u8, Problem> {
    path.parse().map_err(|_| Problem::new(Code::PodNotFound, "a pod's number is from 0 to 255"))
}

/// Gives up on a pod that died during a scale-down and will not return.
async fn forget(State(handle): State<Handle>, Path(pod): Path<String>) -> Result<Response, Problem> {
    let number = pod_of(&pod)?;
    require_started(&handle)?;
    let request = Request::new(Op::Forget(PodId(number)), OpId(rand::random()));
    let answer = tell(handle.ask(request, REQUEST_WAIT).await, &handle);
    info!(pod = number, answered = code_of(&answer), "an operator gave up a pod");
    answer
}

/// Declares a pod's disk lost, so that the pod's new, empty disk is refilled.
async fn replace(State(handle): State<Handle>, Path(pod): Path<String>) -> Result<Response, Problem> {
    let number = pod_of(&pod)?;
    require_started(&handle)?;
    let answer = tell(replace_once_surveyed(&handle, PodId(number)).await, &handle);
    info!(pod = number, answered = code_of(&answer), "an operator asked for a pod's disk to be replaced");
    answer
}

/// Gives the replicas a moment to confirm that their shards can do without the disk, as just after the empty pod has started.
async fn replace_once_surveyed(handle: &Handle, pod: PodId) -> Outcome {
    let began = Instant::now();
    loop {
        let outcome = handle.replace(pod, REQUEST_WAIT).await;
        let is_unconfirmed =
            matches!(outcome, Outcome::Refused(Refusal::NotReplaced(NotReplaced::Unconfirmed(_))));
        if !is_unconfirmed || began.elapsed() >= SURVEY_WAIT {
            return outcome;
        }
        tokio::time::sleep(SURVEY_POLL).await;
    }
}
