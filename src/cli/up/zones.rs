//! `kassa up --zones`: pretends that the pods of this machine are in several zones.

use super::layout::PODS_MAX;
use clap::Args;
use kassa_supervisor::children::Spec;

#[derive(Args, Clone, Copy, Debug, Default)]
pub struct ZoneArgs {
    /// Put pod n into zone n mod ZONES for this run. The console then shows the zones, and can kill one
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(PODS_MAX)))]
    zones: Option<u16>,
}

impl ZoneArgs {
    /// Adds each pod's zone to its command line. `pods` begins with pod 0.
    pub fn assign(self, pods: &mut [Spec]) {
        let Some(zones) = self.zones else { return };
        for (pod, zone) in pods.iter_mut().zip((0..zones).cycle()) {
            pod.arguments.push(format!("--set=cluster.zone={zone}"));
        }
    }
}
