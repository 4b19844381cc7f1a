//! Runs kassa under strace, which shows its system calls or makes them fail.

use kassa_testkit::{find_program, report_skip, run};
use std::path::PathBuf;
use std::process::Command;

pub struct Strace(PathBuf);

impl Strace {
    /// Reports the test as skipped if nothing can be traced here.
    pub fn find() -> Option<Self> {
        let program = find_program("strace")?;
        if run(Command::new(&program).arg("true")).code != Some(0) {
            report_skip("this machine allows no tracing");
            return None;
        }
        Some(Self(program))
    }

    /// The command to run in place of `command`. It finds no nginx.
    pub fn around(&self, command: &Command, flags: &[&str]) -> Command {
        let mut traced = Command::new(&self.0);
        // With -D, kassa stays the test's child and gets its signals.
        traced.arg("-D").args(flags).arg(command.get_program()).args(command.get_args()).env("PATH", "");
        traced
    }

    /// Like `command`, but killed when its main thread begins the `nth` of these `calls`.
    pub fn killing(&self, command: &Command, calls: &str, nth: u32) -> Command {
        self.around(command, &["-o/dev/null", &format!("--inject={calls}:signal=KILL:when={nth}")])
    }
}
