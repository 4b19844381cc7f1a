//! `kassa trace`: where the time of one request went.

use clap::Args;
use kassa_api::trace::Trace;
use kassa_api::trace_sampler::SampledRequest;
use kassa_client::operate::{self, Cluster};
use kassa_runtime::clock::wall_us;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

/// The width of the timeline, in characters.
const WIDTH: u64 = 24;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa trace                                       the latest slow and failed requests
  kassa trace 9f0c6d1e5b7a4c2d8e3f1a0b6c5d4e7f      the stages of one, on all pods

Every answer has its id in the header Kassa-Request-Id. Each pod keeps the traces of its last 1,024 requests that took
250 ms or more or were answered 429 or 5xx, and of as many with a sampled `traceparent`. Others can be traced until some 25,000
newer ones have come. A pod forgets both when it stops. Times of different pods are only as close as their clocks are.")]
pub struct TraceArgs {
    /// The id of a request, or the trace id in its `traceparent`
    id: Option<String>,
    #[command(flatten)]
    cluster: Cluster,
    /// Print the trace or the list as JSON
    #[arg(long)]
    json: bool,
}

/// # Errors
/// If no pod answers, or none remembers the request.
pub fn run(args: &TraceArgs) -> anyhow::Result<Exit> {
    let id = args.id.as_ref().map(|id| format!("/{}", utf8_percent_encode(id.trim(), NON_ALPHANUMERIC)));
    let (path, runtime) = (format!("/traces{}", id.unwrap_or_default()), kassa_client::runtime()?);
    let mut pods = args.cluster.pods()?.into_iter();
    let answer = pods.find_map(|pod| runtime.block_on(operate::get::<Value>(&pod, &path)).transpose());
    let answer =
        answer.ok_or_else(|| fail::impossible("no pod answers\nname one that runs with --url"))??;
    print::line(&match (args.json, &args.id) {
        (true, _) => format!("{answer:#}"),
        (false, Some(_)) => stages(&serde_json::from_value(answer)?),
        (false, None) => list(&serde_json::from_value::<Vec<SampledRequest>>(answer)?),
    });
    Ok(Exit::Done)
}

fn ms(us: u64) -> String {
    format!("{}.{}", us / 1_000, us % 1_000 / 100)
}

fn list(noted: &[SampledRequest]) -> String {
    if noted.is_empty() {
        return "no request was slow or has failed since the pods started".to_owned();
    }
    let rows = noted.iter().map(|SampledRequest { id, method, path, status, began_us, took_us, .. }| {
        let ago = wall_us().saturating_sub(*began_us) / 1_000_000;
        format!("\n{id:32}  {ago:>6}  {:>8}  {status:>6}  {method} {}", ms(*took_us), path.escape_debug())
    });
    format!("{:32}   s ago   took ms  status  request{}", "id", rows.collect::<String>())
}

/// Formats a trace with one line for each step. A step's bar shows the time until the next step.
fn stages(Trace { id, request, steps }: &Trace) -> String {
    let mut lines = vec![request.as_ref().map_or_else(
        || format!("request {id}"),
        |it| format!("{} {}: {} after {} ms", it.method, it.path.escape_debug(), it.status, ms(it.took_us)),
    )];
    lines.push(format!("\n{:>8}  {:>8}  {:24}  pod", "at ms", "for ms", ""));
    let (Some(first), Some(last)) = (steps.first(), steps.last()) else { return lines.join("\n") };
    let column = |at_us: u64| (at_us - first.at_us) * WIDTH / (last.at_us - first.at_us).max(1);
    for (step, next) in steps.iter().zip(steps.iter().skip(1).chain([last])) {
        let lasts = column(step.at_us)..column(next.at_us);
        let bar: String = (0..WIDTH).map(|at| if lasts.contains(&at) { '█' } else { '·' }).collect();
        let (at, took) = (ms(step.at_us - first.at_us), ms(next.at_us - step.at_us));
        lines.push(format!("{at:>8}  {took:>8}  {bar}  {:>3}  {}", step.pod, step.what));
    }
    lines.join("\n")
}
