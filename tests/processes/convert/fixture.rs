//! An unpacked archive of tests/released, and commands that run in its directory.

use kassa_testkit::{Ended, Process, Up, ask, eventually_some, good, kassa, ports_of_up, run, scratch};
use rustix::process::Signal;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// Holds `data`, the configuration `kassa.toml`, and the recorded answers.
pub struct Fixture(TempDir);

/// For each file by its path: the inode, the length, and when it was last written.
pub type Files = BTreeMap<PathBuf, (u64, u64, i64, i64)>;

impl Fixture {
    /// `name` is such as `e732328/killed`.
    pub fn unpack(name: &str) -> Self {
        let fixture = Self::empty();
        let archive = format!("{}/tests/released/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        kassa_testkit::released::unpack(archive, fixture.0.path());
        fixture
    }

    pub fn empty() -> Self {
        let fixture = Self(scratch());
        fixture.write("kassa.toml", "cluster.shards = 2\n");
        fixture
    }

    pub fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    pub fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    pub fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    pub fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    /// The names in a directory, sorted.
    pub fn list(&self, dir: &str) -> Vec<String> {
        let entries = self.path(dir).read_dir().unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    /// All files below a directory.
    pub fn files(&self, dir: &str) -> Files {
        let (root, mut files) = (self.path(dir), Files::new());
        let mut open = vec![root.clone()];
        while let Some(path) = open.pop() {
            let found = path.symlink_metadata().unwrap();
            if found.is_dir() {
                open.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            } else {
                let name = path.strip_prefix(&root).unwrap().to_owned();
                files.insert(name, (found.ino(), found.len(), found.mtime(), found.mtime_nsec()));
            }
        }
        files
    }

    pub fn command(&self, arguments: &str) -> Command {
        let mut command = kassa();
        // Without a PATH there is no nginx.
        command.args(arguments.split(' ')).current_dir(&self.0).env("PATH", "");
        command
    }

    pub fn run(&self, arguments: &str) -> Ended {
        run(&mut self.command(arguments))
    }

    /// Runs a command until it kills itself at a failpoint.
    #[track_caller]
    pub fn crash(&self, arguments: &str, site: &str) {
        let mut command = self.command(arguments);
        command.env("KASSA_FAILPOINT", site);
        let mut process = Process::start_parent(command, 0);
        let status = eventually_some("the command ends", || process.status().ok_or("it runs"));
        assert_eq!(status.signal(), Some(Signal::KILL.as_raw()), "{site}");
    }

    /// A `kassa up` that is expected to be refused.
    pub fn refused_up(&self, arguments: &str) -> Ended {
        let command = self.command(&format!("up --http-port {} {arguments}", ports_of_up()));
        let (code, lines) = Process::start_parent(command, 0).wait();
        Ended { code, printed: String::new(), said: lines.join("\n") }
    }

    /// Starts `kassa up` with the fixture's configuration, and waits until it sells.
    pub fn up(&self, data: &str, flags: &str) -> Up {
        let arguments = format!("up --config kassa.toml --http-port {} --data {data} {flags}", ports_of_up());
        Up::start_with(self.command(arguments.trim_end()), &self.path(data))
    }

    /// That the cluster gives the recorded answers to all reads, and has every checkout that was acknowledged.
    pub fn expect_answers(&self, up: &Up) {
        let reads = self.read("reads.tsv");
        assert!(reads.lines().count() > 50);
        for line in reads.lines() {
            let [method, path, _, body, status] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("{line}")
            };
            let (code, answer) = ask(up.port, method, path).unwrap();
            assert_eq!(code.to_string(), status, "{path}: {answer}");
            let (released, today) = (json(body), json(&answer));
            for (name, value) in released.as_object().unwrap().iter().filter(|_| code == 200) {
                assert_eq!(&today[name], value, "{path}: {answer}");
            }
        }
        for order in self.read("load.tsv").lines().filter_map(|line| line.strip_suffix("\t200")) {
            assert_eq!(
                json(&good(up.port, "GET", &format!("/orders/find/{order}")))["paid"],
                true,
                "order {order}"
            );
        }
    }
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}
