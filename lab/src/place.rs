//! Where a running cluster is: what `up` wrote down, unless `--url` says otherwise.

use crate::http::Target;
use kassa_contract::fail;
#[doc(hidden)]
pub use kassa_supervisor::files::{BEING_WRITTEN, write_whole};
use std::path::Path;

/// In the data directory while `up` runs: where shops ask, then the operators' port of each pod.
const FILE: &str = "urls";
/// The data directory where none is named.
pub const DATA_DEFAULT: &str = "kassa-data";
/// Where a cluster is when nothing says so: the default ports of a pod.
const SHOP: &str = "http://127.0.0.1:8000";
const OPERATORS: &str = "http://127.0.0.1:8100";

/// Writes down where the cluster is.
///
/// # Errors
/// Where the directory cannot be written.
pub fn write(data: &Path, shop: &str, operators: &[String]) -> anyhow::Result<()> {
    write_whole(&data.join(FILE), &format!("{shop}\n{}\n", operators.join("\n")))
}

/// The cluster has stopped.
pub fn remove(data: &Path) {
    // It may never have been written.
    let _ = std::fs::remove_file(data.join(FILE));
}

/// Where requests of shops go: to all of `urls`, else to the front of the cluster in `data`, or in `./kassa-data`.
///
/// # Errors
/// A URL that is none, or no cluster in `data`.
pub fn shop(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    let known = known(data)?;
    let urls = choose(urls, known.first().map_or(&[], std::slice::from_ref), SHOP);
    Ok(urls.iter().map(|url| Target::parse(url)).collect::<Result<_, _>>()?)
}

/// The operators' port of every pod, found in the same way.
///
/// # Errors
/// As [`shop`].
pub fn operators(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    let known = known(data)?;
    let urls = choose(urls, known.get(1..).unwrap_or_default(), OPERATORS);
    let names: Vec<Target> = urls.iter().map(|url| Target::parse(url)).collect::<Result<_, _>>()?;
    Ok(names.into_iter().flat_map(Target::into_pods).collect())
}

fn choose(urls: &[String], known: &[String], default: &str) -> Vec<String> {
    let default = [default.to_owned()];
    [urls, known, &default].into_iter().find(|urls| !urls.is_empty()).unwrap_or_default().to_vec()
}

fn known(data: Option<&Path>) -> anyhow::Result<Vec<String>> {
    match (std::fs::read_to_string(data.unwrap_or(Path::new(DATA_DEFAULT)).join(FILE)), data) {
        (Ok(text), _) => Ok(text.lines().map(str::to_owned).collect()),
        (Err(_), None) => Ok(Vec::new()),
        (Err(error), Some(data)) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(fail::impossible(format!("--data: {} cannot be read: {error}", data.join(FILE).display()))
                .into())
        }
        (Err(_), Some(data)) => {
            let data = kassa_contract::shell::path(data);
            Err(fail::impossible(format!(
                "--data {data}: no cluster runs there\nstart it with `kassa up --data {data}`, or say where it is with --url"
            ))
            .into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_found_where_it_was_written_down() {
        let data = tempfile::tempdir().unwrap();
        let operators_of = |urls: &[String]| {
            let found = operators(urls, Some(data.path()))?;
            anyhow::Ok(found.iter().map(Target::url).collect::<Vec<_>>())
        };
        let error = operators_of(&[]).unwrap_err().to_string();
        assert!(error.contains("no cluster runs there"), "{error}");
        let pods = ["http://127.0.0.1:8100".to_owned(), "http://127.0.0.1:8101".to_owned()];
        write(data.path(), "http://127.0.0.1:7900", &pods).unwrap();
        assert_eq!(operators_of(&[]).unwrap(), pods);
        assert_eq!(operators_of(&["127.0.0.1:1".to_owned()]).unwrap(), ["http://127.0.0.1:1"]);
        assert_eq!(shop(&[], Some(data.path())).unwrap(), [Target::local(7900)]);
        remove(data.path());
        assert!(operators_of(&[]).is_err());
    }
}
