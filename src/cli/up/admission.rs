//! Checks that `kassa up` can run the pods in its data directory, before anything is written there.

use super::conversion;
use anyhow::Context;
use kassa_fabric::hello::Terms;
use kassa_fabric::identity::Identity;
use kassa_maintenance::convert::Sources;
use kassa_maintenance::data::{is_pod_name, pods_in};
use kassa_server::config::Config;
use kassa_server::release::{self, OtherRelease};
use kassa_server::serve::terms;
use kassa_terminal::fail;
use std::path::{Path, PathBuf};

/// Converts the pods in `data` if release e732328 wrote them. The caller holds the directory's lock.
///
/// A damaged pod is not an error here. That pod will refuse to start, and the other pods keep selling.
///
/// # Errors
/// If a pod is of a newer release, none would start with `config`, or the conversion fails.
pub async fn admit(data: &Path, config: &Config) -> anyhow::Result<()> {
    let mut pods = pods_in(data).with_context(|| format!("cannot read {}", data.display()))?;
    pods.retain(|pod| pod.file_name().is_some_and(is_pod_name));
    let mut is_old = false;
    for pod in &pods {
        match release::require_current_with_log(pod) {
            Ok(()) => {}
            Err(OtherRelease::E732328(_)) => is_old = true,
            Err(OtherRelease::Unknown(why)) => {
                return Err(fail::impossible(format!("{why}\n{} is left as it is", data.display())).into());
            }
        }
    }
    if !is_old {
        return require_settings(data, config, &fixed_settings(&pods));
    }
    let sources = Sources::inspect(&pods)?;
    require_settings(data, config, &[terms::fixed(&sources.config)])?;
    conversion::run(data, pods, sources).await
}

/// The unchangeable settings that each pod stored when its cluster formed.
fn fixed_settings(pods: &[PathBuf]) -> Vec<Terms> {
    let identities = pods.iter().filter_map(|pod| Identity::read(pod).ok().flatten());
    identities.filter(|identity| identity.formed.is_some()).map(|identity| identity.fixed).collect()
}

/// Fails if no pod could start with `config`, because each has stored other settings.
fn require_settings(data: &Path, config: &Config, of_pods: &[Terms]) -> anyhow::Result<()> {
    let wanted = terms::fixed(config);
    let differences: Option<Vec<_>> = of_pods.iter().map(|fixed| wanted.check(fixed).err()).collect();
    let Some([difference, ..]) = differences.as_deref() else { return Ok(()) };
    Err(fail::impossible(format!(
        "{}: a setting cannot change once a cluster has formed: {difference} (there: on disk)\n\
         name the configuration that the cluster formed with in --config; the directory is left as it is",
        data.display()
    ))
    .into())
}
