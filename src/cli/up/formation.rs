//! Lets the pods of a data directory form a cluster only once.
//!
//! Pods with empty directories cannot tell a first start from disks that are not mounted, and would serve an empty shop. So
//! `cluster.toml` says "forming" until the cluster has formed, and without that mark each pod starts with `cluster.join_only`.

use kassa_maintenance::data::layout;
use kassa_supervisor::children::Spec;
use kassa_terminal::exit::say;
use kassa_terminal::{fail, shell};
use std::path::Path;

/// Refuses a directory whose cluster has formed, if no pod has data. Its pods would wait for each other for ever.
pub fn require_disks(data: &Path) -> anyhow::Result<()> {
    if layout::has_data(data) || !layout::is_marked_formed(data)? {
        return Ok(());
    }
    let data = shell::path(data);
    Err(fail::impossible(format!(
        "no pod in {data} has data, although a cluster has run there: mount the pods' disks, and start `kassa up` again\n\
         if the disks are lost, restore a backup; to begin an empty shop instead, add --fresh"
    ))
    .into())
}

pub struct Formation<'a> {
    data: &'a Path,
    pods: &'a [Spec],
    is_forming: bool,
}

impl<'a> Formation<'a> {
    /// Call this before any of `pods` starts. `is_forming` is the result of [`layout::begin`].
    pub fn new(data: &'a Path, pods: &'a [Spec], is_forming: bool) -> Self {
        if !is_forming {
            let_only_join(pods);
        }
        Self { data, pods, is_forming }
    }

    /// Ends the formation if a pod has stored its result. The other founders learn the result from that pod.
    pub fn update(&mut self) {
        if self.is_forming && layout::has_data(self.data) {
            self.is_forming = false;
            // The disks may also vanish before a restart within this run.
            let_only_join(self.pods);
            // After a failure, the next start removes the mark.
            if let Err(error) = layout::mark_formed(self.data) {
                say(&format!("{error:#}"));
            }
        }
    }
}

fn let_only_join(pods: &[Spec]) {
    for pod in pods {
        pod.late_argument.get_or_init(|| "--set=cluster.join_only=true".to_owned());
    }
}
