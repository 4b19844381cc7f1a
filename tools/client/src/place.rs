//! Finds a running cluster: by `--url`, else by the file that `kassa up` writes, else on the default ports.

use crate::Target;
use crate::token::Token;
use kassa_supervisor::files::write_whole;
use kassa_terminal::fail;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::Path;

/// `kassa up` writes this file in its data directory. The first line is the URL for shops, and each further line is the operators'
/// URL of one pod.
///
/// The file outlives a kill, and is in every copy of the directory. Its ports may then be those of another cluster, so the file
/// counts only while a process holds the directory's lock.
const FILE: &str = "urls";
/// The data directory if the user names none.
pub const DATA_DEFAULT: &str = "kassa-data";
/// The default ports of a pod.
const SHOP: &str = "http://127.0.0.1:8000";
const OPERATORS: &str = "http://127.0.0.1:8100";

/// Records the cluster's URLs in its data directory, for other commands.
///
/// # Errors
/// If the directory cannot be written.
pub fn write(data: &Path, shop: &str, operators: &[String]) -> anyhow::Result<()> {
    write_whole(&data.join(FILE), &format!("{shop}\n{}\n", operators.join("\n")))
}

/// Removes the record of the URLs, when the cluster stops and before it starts.
pub fn remove(data: &Path) {
    // An error is ignored, since the file may never have been written.
    let _ = fs::remove_file(data.join(FILE));
}

/// The ports for shops: all of `urls`, or else the port that `kassa up` has recorded in `data` or in `./kassa-data`.
///
/// # Errors
/// If a URL is invalid, or no cluster runs in `data`.
pub fn shop(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    let known = known(urls, data)?;
    choose(urls, known.get(..1).unwrap_or_default(), SHOP)
}

/// The operators' port of every pod: all of `urls`, or else the ports that `kassa up` has recorded, or else the default
/// port.
///
/// # Errors
/// If a URL is invalid, or no cluster runs in `data`.
pub fn operators(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    let known = known(urls, data)?;
    let names = choose(urls, known.get(1..).unwrap_or_default(), OPERATORS)?;
    Ok(names.into_iter().flat_map(Target::into_pods).collect())
}

/// Parses `urls` into targets that carry the user's token. If `urls` is empty, takes the URLs that `kassa up` has recorded
/// (`known`), and if there are none, `default`.
fn choose(urls: &[String], known: &[String], default: &str) -> anyhow::Result<Vec<Target>> {
    let (default, token) = ([default.to_owned()], Token::from_env()?);
    let urls = [urls, known].into_iter().find(|urls| !urls.is_empty()).unwrap_or(&default);
    urls.iter().map(|url| Ok(Target::parse(url)?.with_token(token.as_ref()))).collect()
}

/// The lines of [`FILE`], unless the user has given `urls`.
fn known(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<String>> {
    if !urls.is_empty() {
        return Ok(Vec::new());
    }
    recorded(data.unwrap_or(Path::new(DATA_DEFAULT)), data.is_some())
}

/// A directory in which no cluster runs is an error only if the user has named it. One that cannot be read always is, since the
/// default ports may be those of another cluster.
fn recorded(dir: &Path, is_named: bool) -> anyhow::Result<Vec<String>> {
    let shown = kassa_terminal::shell::path(dir);
    let why = match read_if_running(dir) {
        Ok(Some(text)) => return Ok(text.lines().map(str::to_owned).collect()),
        Ok(None) if !is_named => return Ok(Vec::new()),
        Ok(None) => format!(
            "--data {shown}: no cluster runs there\nstart it with `kassa up --data {shown}`, or say where it is with --url"
        ),
        Err(error) => format!(
            "the data directory {shown} cannot be read: {error}\nrun this as its owner, or say where the cluster is with --url"
        ),
    };
    Err(fail::impossible(why).into())
}

fn read_if_running(data: &Path) -> io::Result<Option<String>> {
    let read = || {
        // `kassa up` holds an exclusive lock. A shared one tells a starting `kassa up` that it only has to wait a moment.
        match File::open(data)?.try_lock_shared() {
            Ok(()) => Ok(None),
            Err(TryLockError::WouldBlock) => fs::read_to_string(data.join(FILE)).map(Some),
            Err(TryLockError::Error(error)) => Err(error),
        }
    };
    read().or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(None) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_directory_may_be_missing_but_not_unreadable() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join(DATA_DEFAULT);
        assert!(recorded(&data, false).unwrap().is_empty());
        // Even root cannot read a link to itself.
        std::os::unix::fs::symlink(DATA_DEFAULT, &data).unwrap();
        assert!(recorded(&data, false).unwrap_err().to_string().contains("cannot be read"));
    }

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
        assert!(operators_of(&[]).is_err(), "nobody holds the lock");
        let lock = File::open(data.path()).unwrap();
        lock.lock().unwrap();
        assert_eq!(operators_of(&[]).unwrap(), pods);
        assert_eq!(operators_of(&["127.0.0.1:1".to_owned()]).unwrap(), ["http://127.0.0.1:1"]);
        assert_eq!(
            shop(&[], Some(data.path())).unwrap(),
            [Target::local(7900).with_token(Token::from_env().unwrap().as_ref())]
        );
        remove(data.path());
        assert!(operators_of(&[]).is_err());
    }
}
