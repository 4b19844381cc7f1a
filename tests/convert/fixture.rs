//! An unpacked archive of tests/released, and commands that run in its directory.

use crate::wait::eventually;
use kassa_lab::http::{Connection, Kept, Target};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use tempfile::TempDir;

/// The tests here take turns with the ports of one cluster.
static PORT: LazyLock<Mutex<u16>> = LazyLock::new(|| Mutex::new(crate::ports::take()));

pub fn port() -> MutexGuard<'static, u16> {
    PORT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Holds `data`, the configuration `kassa.toml`, and the recorded answers.
pub struct Fixture(TempDir);

/// How a command ended, and all that it printed.
#[derive(Debug)]
pub struct Ended {
    pub code: Option<i32>,
    pub said: String,
}

impl Ended {
    #[track_caller]
    pub fn expect(&self, code: i32, text: &str) {
        assert!(
            self.code == Some(code) && self.said.contains(text),
            "expected {code} and {text:?}: {self:#?}"
        );
    }
}

/// For each file by its path: the inode, the length, and when it was last written.
pub type Files = BTreeMap<PathBuf, (u64, u64, i64, i64)>;

impl Fixture {
    /// `name` is such as `e732328/killed`.
    pub fn unpack(name: &str) -> Self {
        let fixture = Self::empty();
        let archive = format!("{}/tests/released/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        assert!(
            Command::new("tar").arg("-xzf").arg(archive).current_dir(&fixture.0).status().unwrap().success()
        );
        fixture
    }

    pub fn empty() -> Self {
        let fixture = Self(tempfile::tempdir().unwrap());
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
        let mut command = Command::new(env!("CARGO_BIN_EXE_kassa"));
        // Without a PATH there is no nginx.
        command.args(arguments.split(' ')).current_dir(&self.0).env("PATH", "").stdin(Stdio::null());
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
        let log = self.path("crash.log");
        let mut child = spawn(command, &log);
        eventually("the command ends", || child.0.try_wait().unwrap().is_some());
        let signal = child.0.wait().unwrap().signal();
        assert_eq!(signal, Some(Signal::KILL.as_raw()), "{site}: {}", self.read("crash.log"));
    }

    /// A `kassa up` that is expected to be refused.
    pub fn refused_up(&self, arguments: &str) -> Ended {
        let port = port();
        let mut child =
            spawn(self.command(&format!("up --http-port {port} {arguments}")), &self.path("up.log"));
        eventually("`kassa up` ends", || child.0.try_wait().unwrap().is_some());
        Ended { code: child.0.wait().unwrap().code(), said: self.read("up.log") }
    }

    /// Starts `kassa up` with the fixture's configuration, and waits until it sells.
    pub fn up(&self, arguments: &str) -> Up {
        let port = port();
        let command = self.command(&format!("up --config kassa.toml --http-port {port} {arguments}"));
        let mut child = spawn(command, &self.path("up.log"));
        eventually("the cluster is ready", || {
            assert_eq!(child.0.try_wait().unwrap(), None, "{}", self.read("up.log"));
            self.read("up.log").contains("kassa is ready")
        });
        Up { _child: child, port }
    }

    /// That the cluster gives the recorded answers to all reads, and has every checkout that was acknowledged.
    pub fn expect_answers(&self, up: &Up) {
        let reads = self.read("reads.tsv");
        assert!(reads.lines().count() > 50);
        for line in reads.lines() {
            let [method, path, _, body, status] = line.split('\t').collect::<Vec<_>>()[..] else {
                panic!("{line}")
            };
            let answer = up.ask(method, path);
            assert_eq!(answer.status.to_string(), status, "{path}: {}", answer.body);
            let (released, today) = (json(body), json(&answer.body));
            for (name, value) in released.as_object().unwrap().iter().filter(|_| answer.status == 200) {
                assert_eq!(&today[name], value, "{path}: {}", answer.body);
            }
        }
        for order in self.read("load.tsv").lines().filter_map(|line| line.strip_suffix("\t200")) {
            assert_eq!(
                json(&up.ask("GET", &format!("/orders/find/{order}")).body)["paid"],
                true,
                "order {order}"
            );
        }
    }
}

pub fn run(command: &mut Command) -> Ended {
    let output = command.output().unwrap();
    Ended {
        code: output.status.code(),
        said: String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    }
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

fn spawn(mut command: Command, log: &Path) -> Stopping {
    let log = File::create(log).unwrap();
    Stopping(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap())
}

/// A process that is told to stop when this is dropped.
struct Stopping(Child);

impl Drop for Stopping {
    fn drop(&mut self) {
        if self.0.try_wait().is_ok_and(|ended| ended.is_none()) {
            let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
            let _ = self.0.wait();
        }
    }
}

/// A running `kassa up`.
pub struct Up {
    _child: Stopping,
    port: MutexGuard<'static, u16>,
}

impl Up {
    pub fn ask(&self, method: &str, path: &str) -> Kept {
        let pod = Target::local(*self.port);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(Connection::new(&pod).ask(&pod.request(method, path, None))).unwrap()
    }
}
