//! `kassa drain`: makes a pod hand the shards that it leads to other pods.

use clap::Args;
use kassa_client::operate::{self, Cluster};
use kassa_terminal::fail::Exit;
use kassa_terminal::print;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa drain --pod 1              before work on its machine that will slow it down
  kassa drain --pod 1 --undo

A drained pod keeps its data, votes, and answers clients. It leads a shard only if no other pod can. That lasts until --undo,
or until the pod starts again. To stop a pod you need not drain it: it hands its shards over by itself.")]
pub struct DrainArgs {
    /// The number of the pod
    #[arg(long)]
    pod: u8,
    /// Let the pod lead shards again
    #[arg(long)]
    undo: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If there is no such pod, or it does not answer.
pub fn run(DrainArgs { pod, undo, cluster }: &DrainArgs) -> anyhow::Result<Exit> {
    let (path, then) =
        if *undo { ("undrain", "takes its leaders back") } else { ("drain", "gives its leaders away") };
    kassa_client::runtime()?.block_on(operate::tell(&cluster.pods()?, &format!("/{path}/{pod}")))?;
    print::line(&format!("pod {pod} {then}; `kassa status` shows who leads what"));
    Ok(Exit::Done)
}
