//! When a command reports success, its files would survive a power cut. The test follows the system calls with strace.

use super::strace::Strace;
use kassa_testkit::{Process, Up, eventually, expect, files, heavy_turn, kassa, read, scratch, spawn};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// No start and no command needs these files to survive: each is written anew, or is only for people.
const DISPENSABLE: [&str; 3] = ["log", "pid", "filter"];

/// What a power cut may undo, if the file system promises no more than POSIX does.
#[derive(Default)]
struct Unsynced {
    /// Paths that were created, renamed or deleted since the last sync of their directory.
    names: BTreeSet<PathBuf>,
    /// Files that were written since their last sync.
    contents: BTreeSet<PathBuf>,
}

impl Unsynced {
    /// Applies one line of the trace, such as `17 fsync(3</data/pod-0>) = 0`.
    fn apply(&mut self, line: &str) {
        let Some((call, arguments)) = line.split_once('(') else { return };
        let path = |n: usize| PathBuf::from(arguments.split('"').nth(2 * n + 1).unwrap());
        let descriptor = || PathBuf::from(arguments.split(['<', '>']).nth(1).unwrap());
        match call.rsplit(' ').next().unwrap() {
            "open" | "openat" if arguments.contains("O_CREAT") => self.names.extend([path(0)]),
            "mkdir" | "mkdirat" | "unlink" | "unlinkat" => self.names.extend([path(0)]),
            "write" | "writev" => self.contents.extend([descriptor()]),
            "fsync" | "fdatasync" => {
                let synced = descriptor();
                self.contents.remove(&synced);
                self.names.retain(|name| name.parent() != Some(&synced));
            }
            "rename" | "renameat" | "renameat2" => {
                let (from, to) = (path(0), path(1));
                let moved = |it: &PathBuf| {
                    it.strip_prefix(&from).map_or_else(|_| it.clone(), |rest| to.iter().chain(rest).collect())
                };
                self.contents = self.contents.iter().map(moved).collect();
                self.names = self.names.iter().map(moved).chain([to.clone()]).collect();
            }
            _ => {}
        }
    }
}

/// Traces one command that writes below `root`.
struct Trace {
    root: PathBuf,
    file: tempfile::NamedTempFile,
    files_before: Vec<PathBuf>,
}

impl Trace {
    /// Also returns the command to run in place of `command`.
    fn of(strace: &Strace, command: &Command, root: &Path) -> (Self, Command) {
        let file = tempfile::NamedTempFile::new().unwrap();
        let calls = "--trace=/^(open|mkdir|unlink|rename|write|f(data)?sync)";
        let traced = strace.around(command, &["-fyzq", "-s200", calls, "-o", file.path().to_str().unwrap()]);
        (Self { root: root.to_owned(), file, files_before: files(root) }, traced)
    }

    /// The paths that were not durable when the command printed `success`.
    fn at_risk(&self, success: &str) -> Vec<PathBuf> {
        eventually(success, || read(self.file.path()).contains(success));
        let mut unsynced = Unsynced::default();
        let text = read(self.file.path());
        let calls: Vec<&str> = text.lines().take_while(|line| !line.contains(success)).collect();
        assert!(calls.iter().any(|call| call.contains(self.root.to_str().unwrap())), "{text}");
        calls.into_iter().for_each(|call| unsynced.apply(call));
        // A running pod may be in the middle of a checkpoint, whose changes its log has too.
        unsynced.contents.retain(|file| file.extension().is_none_or(|it| it != "jnl"));
        let matters = |path: &PathBuf| {
            path.starts_with(&self.root)
                && (path.exists() || self.files_before.contains(path))
                && !DISPENSABLE.iter().any(|name| path.ends_with(name))
        };
        unsynced.names.into_iter().chain(unsynced.contents).filter(matters).collect()
    }
}

#[test]
fn files_are_synced_before_a_command_reports_success() {
    let Some(strace) = Strace::find() else { return };
    let (_turn, dir) = (heavy_turn(), scratch());
    let root = dir.path().canonicalize().unwrap();
    let command = |line: &str| {
        let mut command = kassa();
        command.args(line.split(' ').map(|word| word.replace('~', root.to_str().unwrap())));
        command
    };
    let run_traced = |line: &str, success: &str| {
        let (trace, mut traced) = Trace::of(&strace, &command(line), &root);
        expect(0, &mut traced);
        trace.at_risk(success)
    };

    // Each command has to create two levels of directories.
    let mut at_risk = run_traced("token new --dir ~/a/tokens --right shop --name shop", "shown only once");
    at_risk.extend(run_traced("token revoke shop --dir ~/a/tokens", "is revoked"));
    at_risk.extend(run_traced("certs init ~/b/tls", "+++ exited"));

    let data = root.join("c/data");
    let (trace, traced) = Trace::of(&strace, &Up::command(&data, &["--pods", "1", "--tls"]), &root);
    let up = Up::start_with(traced, &data);
    at_risk.extend(trace.at_risk("kassa is ready"));
    at_risk.extend(run_traced("backup ~/d/backup --data ~/c/data", "can be restored"));

    let (trace, mut traced) = Trace::of(&strace, &command("export items --data ~/c/data"), &root);
    traced.stdout(fs::File::create(root.join("items.csv")).unwrap()).stderr(Stdio::null());
    assert!(spawn(&mut traced).wait().unwrap().success());
    at_risk.extend(trace.at_risk("exported 0 records"));

    // The feed is empty, so the receiver gets no request.
    let url = format!("http://127.0.0.1:{}", up.port);
    let config = format!(
        "state = 'e/state'\nfeed.url = '{url}'\nfeed.from = 'start'\nreceiver.url = '{url}'\nreceiver.secret_file = 'secret'"
    );
    fs::write(root.join("webhooks.toml"), config).unwrap();
    fs::write(root.join("secret"), format!("whsec_{}", "A".repeat(32))).unwrap();
    let (trace, traced) = Trace::of(&strace, &command("webhooks --config ~/webhooks.toml"), &root);
    let webhooks = Process::start(traced, 0);
    at_risk.extend(trace.at_risk("delivering the events"));
    drop(webhooks);
    up.stop();

    at_risk.extend(run_traced("restore ~/d/backup --into ~/f/restored", "restored into"));
    at_risk.extend(run_traced("restore ~/d/backup --into ~/g/volume --pod 0 --name test", "restored into"));
    at_risk.extend(run_traced("recover ~/c/data --into ~/h/recovered", "Next:"));
    assert!(at_risk.is_empty(), "a power cut could undo the changes to {at_risk:#?}");
}
