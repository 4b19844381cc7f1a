//! `kassa health`: whether one pod can answer, for health checks in containers that hold nothing but kassa.

use clap::Args;
use kassa_client::http::Broken;
use kassa_client::{Target, Token};
use kassa_contract::fail::Exit;
use kassa_contract::print;
use std::time::Duration;

/// A pod that takes longer has no time for clients either.
const WAIT: Duration = Duration::from_secs(2);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa health --url http://127.0.0.1:8000      exit code 0 if that pod is ready, else 1 and the reason")]
pub struct HealthArgs {
    /// The pod
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8000")]
    url: String,
}

/// Asks the pod once.
///
/// # Errors
/// A URL that is none.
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
