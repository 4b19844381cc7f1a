//! `kassa health`: checks whether one pod is ready. This serves as the health check in containers, which have no curl.

use clap::Args;
use kassa_client::http::Broken;
use kassa_client::{Target, Token};
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use std::time::Duration;

/// A pod that does not answer within this time counts as unhealthy.
const WAIT: Duration = Duration::from_secs(2);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa health --url http://127.0.0.1:8000      exit code 0 if that pod is ready, else 1 and the reason")]
pub struct HealthArgs {
    /// The URL of the pod
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8000")]
    url: String,
}

/// Sends one request to the pod's `/readyz`, and prints the result.
///
/// # Errors
/// If the URL or the token is malformed.
pub fn run(args: &HealthArgs) -> anyhow::Result<Exit> {
    let target = Target::parse(&args.url)?.with_token(Token::from_env()?.as_ref());
    let (exit, said) = match kassa_client::runtime()?.block_on(target.get("/readyz", WAIT)) {
        Ok(answer) if answer.status == 200 => (Exit::Done, "ready".to_owned()),
        Ok(answer) => (Exit::Wrong, answer.body),
        Err(Broken::TimedOut) => (Exit::Wrong, "no answer".to_owned()),
        Err(broken) => (Exit::Wrong, broken.to_string()),
    };
    print::line(said.trim());
    Ok(exit)
}
