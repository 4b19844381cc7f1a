//! The directories that `kassa up` keeps: the plan does not need their pods, but those pods have not proved that they have left.

use super::survey::Survey;
use kassa_fabric::identity::Identity;
use kassa_maintenance::data::layout;
use kassa_terminal::exit::say;
use std::path::Path;
use std::time::{Duration, Instant};

/// A pod that leaves in good order has reported so within this time, even if it had to start first.
const REPORTS_WITHIN: Duration = Duration::from_secs(5);

/// Tells the user about the directory of `pod`, which has been kept `since` then. Returns `false` if it is too early for that.
pub fn tell(data: &Path, pod: u8, survey: &Survey, since: Instant) -> bool {
    let cluster_of = |pod| Some(Identity::read(&layout::pod(data, pod)).ok()??.formed?.cluster);
    let (dir, leader) = (layout::pod(data, pod), survey.leader);
    let is_foreign = cluster_of(pod).zip(cluster_of(leader)).is_some_and(|(own, running)| own != running);
    let why = if is_foreign {
        format!(
            "pod {pod} belongs to another cluster than pod {leader}, and may have the only copy of its shards"
        )
    } else if since.elapsed() < REPORTS_WITHIN {
        return false;
    } else {
        format!(
            "the cluster does not need pod {pod}, but that pod has not reported that it holds no shard. After a scale-down or \
             `kassa forget`, that does no harm"
        )
    };
    say(&format!("{} is kept: {why}", dir.display()));
    true
}

/// Makes room for a new pod with the number of a kept one, which must have ended. Returns whether that has worked.
pub fn move_aside(data: &Path, pod: u8) -> bool {
    let (dir, moved) = (layout::pod(data, pod), layout::move_aside(data, pod));
    say(&match &moved {
        Ok(aside) => format!(
            "pod {pod} is wanted again, and starts empty: its old directory is now {}. Delete that once you will not need it",
            aside.display()
        ),
        Err(error) => format!(
            "pod {pod} is wanted again, but {} cannot be moved aside: {error}\nmove its files away, and start `kassa up` again",
            dir.display()
        ),
    });
    moved.is_ok()
}
