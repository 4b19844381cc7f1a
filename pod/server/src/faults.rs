//! Fault injection. A pod accepts faults only on its standard input, and only if it was started with `--faults-from-stdin`.

use crate::config::Config;
use anyhow::Context;
use kassa_protocols::ids::PodId;
use kassa_runtime::faults::Faults;
use kassa_supervisor::fault::PodFault;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use std::time::Duration;
use tracing::info;

/// Starts a thread that injects the fault on each line of standard input. At the end of input, the faults stay in effect.
///
/// # Errors
/// If the pod could be reached from another machine.
pub fn obey_stdin(faults: Faults, config: &Config) -> anyhow::Result<()> {
    let alone = config.http.ip().is_loopback()
        && config.operator.ip().is_loopback()
        && config.fabric.ip().is_loopback()
        && config.are_peers_on_loopback();
    if !alone {
        return Err(fail::usage(
            "--faults-from-stdin: only a pod whose addresses are all loopback's can be made ill",
        )
        .into());
    }
    info!("this pod takes faults from the process that started it");
    let obey = move || {
        for line in std::io::stdin().lines() {
            let Ok(line) = line else { return };
            match line.parse().and_then(|fault| inject(&faults, fault)) {
                Ok(()) => info!("fault: {line}"),
                Err(error) => {
                    say(&format!("--faults-from-stdin: {error}"));
                    std::process::exit(i32::from(Exit::Usage.code()));
                }
            }
        }
    };
    std::thread::Builder::new()
        .name("kassa-faults".to_owned())
        .spawn(obey)
        .context("no thread for the faults")?;
    Ok(())
}

/// The rate of a clock that runs at normal speed.
const RATE_PERCENT: u64 = 100;

/// Injects a fault, or heals all faults. A fault that names an unknown peer is an error, and changes nothing.
fn inject(faults: &Faults, fault: PodFault) -> Result<(), String> {
    let pod = |peer: u16| PodId(u8::try_from(peer).unwrap_or(u8::MAX));
    let mut is_known = true;
    match fault {
        PodFault::CutOut(peer) => is_known = faults.links.change(pod(peer), |link| link.cut_out = true),
        PodFault::CutIn(peer) => is_known = faults.links.change(pod(peer), |link| link.cut_in = true),
        PodFault::SlowLink(peer, millis) => {
            let delay = Duration::from_millis(millis);
            is_known = faults.links.change(pod(peer), |link| link.delay = delay);
        }
        PodFault::SlowDisk(millis) => faults.disk.set(millis),
        PodFault::ClockJump(millis) => faults.clock.jump(Duration::from_millis(millis)),
        PodFault::ClockRate(percent) => faults.clock.run_at(percent),
        PodFault::Heal => {
            faults.links.heal();
            faults.disk.set(0);
            faults.clock.run_at(RATE_PERCENT);
        }
    }
    if is_known { Ok(()) } else { Err(format!("`{fault}`: there is no such peer")) }
}
