//! Turns away requests that need a higher cluster level.

use super::problem::{Code, Problem};
use kassa_contract::level::Level;
use kassa_runtime::Handle;
use kassa_runtime::metrics::PodMetrics;
use std::sync::Arc;

/// Returns the event loop's latest metrics, if the cluster has reached the `needed` level.
///
/// # Errors
/// 409 or 503, if the cluster level that this pod knows is too low. An upgrade has two steps: it records the new level on
/// every pod's disk, and then raises the cluster's level. While this pod's disk lacks the record, no pod can be at the new
/// level, so the error is 409, a final refusal. Once the disk has the record, another pod may be at the new level, and may
/// have applied an earlier attempt of this request. A final refusal could then be false, so the error is 503, which asks for
/// a retry.
pub fn check_level(handle: &Handle, needed: Level) -> Result<Arc<PodMetrics>, Problem> {
    let starting = || Problem::new(Code::Unavailable, "this pod is starting: try again soon");
    let (_, figures) = handle.board().newest().ok_or_else(starting)?;
    verdict(figures.status.level, figures.status.disk_level, needed).map(|()| figures)
}

fn verdict(level: Level, mark: Level, needed: Level) -> Result<(), Problem> {
    if level >= needed {
        Ok(())
    } else if mark >= needed {
        let why = "the cluster level is being raised: try again soon, or repeat `kassa upgrade` if it was interrupted";
        Err(Problem::new(Code::Unavailable, why))
    } else {
        let why = format!(
            "this needs cluster level {needed}, and the cluster is at level {level}: run `kassa upgrade`"
        );
        Err(Problem::new(Code::UpgradeNeeded, why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unmarked_pod_says_that_an_upgrade_is_needed() {
        let code =
            |level, mark| verdict(Level(level), Level(mark), Level(2)).err().map(|problem| problem.code);
        assert_eq!(
            [code(1, 1), code(1, 2), code(2, 2)],
            [Some(Code::UpgradeNeeded), Some(Code::Unavailable), None]
        );
    }
}
