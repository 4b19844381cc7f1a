//! The cluster under torture: real processes, and everything that can be done to them without being root.

use super::disk::{self, is_ready, kassa};
use super::schedule::{Fault, Kind, MORE_PODS, NGINX};
use crate::http::Target;
use crate::status;
use kassa_contract::status::PlanStatus;
use kassa_supervisor::children::{self, Spec};
use kassa_supervisor::fault::PodFault;
use kassa_supervisor::prepared::Prepared;
use kassa_terminal::exit::{BROKEN, say};
use rustix::process::{Pid, Signal};
use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// A process that ended though nobody ended it is started again after this.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// A process that is told to end has this long.
const STOP_WITHIN: Duration = Duration::from_secs(5);
/// How often it is looked whether a process has ended, or is ready.
const POLL: Duration = Duration::from_millis(50);
/// How often it is looked how many pods there are to be.
const FOLLOW_EVERY: Duration = Duration::from_millis(300);
/// Lines of a log that are shown where its process ended by itself.
const LAST_WORDS: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    Up,
    Down,
    /// Its disk is full: it stops itself.
    DiskFull,
}

/// A clock that has jumped stays ahead: it is told once.
const fn is_once(fault: &PodFault) -> bool {
    matches!(fault, PodFault::ClockJump(_))
}

/// One process of the cluster.
struct Process {
    spec: Spec,
    wanted: Cell<Wanted>,
    pid: Cell<Option<Pid>>,
    stdin: RefCell<Option<File>>,
    /// What is wrong with it now, told to it again when it starts anew.
    lines: RefCell<Vec<PodFault>>,
}

/// What ended by itself, with its last words, and what else is wrong with the cluster.
type Ends = Rc<RefCell<Vec<String>>>;

impl Process {
    fn begin(spec: Spec, wanted: Wanted, ends: &Ends) -> Rc<Self> {
        let (wanted, lines) = (Cell::new(wanted), RefCell::default());
        let process = Rc::new(Self { spec, wanted, pid: Cell::new(None), stdin: RefCell::default(), lines });
        tokio::task::spawn_local(Rc::clone(&process).tend(Rc::clone(ends)));
        process
    }

    /// Runs it whenever it is wanted, until it ends for good.
    async fn tend(self: Rc<Self>, ends: Ends) {
        loop {
            while self.wanted.get() != Wanted::Up {
                // Once the cluster is dropped, this task would be the only one to hold the pod's port.
                if Rc::strong_count(&self) == 1 {
                    return;
                }
                tokio::time::sleep(POLL).await;
            }
            let mut child = match children::spawn(&self.spec) {
                Ok(child) => child,
                Err(error) => return ends.borrow_mut().push(format!("{error:#}")),
            };
            let pid = children::pid(&child);
            self.pid.set(pid);
            let stdin = child.stdin.take().and_then(|stdin| stdin.into_owned_fd().ok());
            self.stdin.replace(stdin.map(File::from));
            self.tell(&self.lines.borrow());
            let status = child.wait().await;
            // A worker of nginx may be left.
            children::signal(pid, Signal::KILL);
            self.pid.set(None);
            let Ok(status) = status else { return };
            let is_asked = match self.wanted.get() {
                Wanted::Up => false,
                Wanted::Down => true,
                Wanted::DiskFull => status.code() == Some(i32::from(BROKEN)),
            };
            if !is_asked {
                ends.borrow_mut().push(self.last_words(status));
                if children::is_final(status) {
                    return;
                }
                tokio::time::sleep(RESTART_AFTER).await;
            }
        }
    }

    fn last_words(&self, status: ExitStatus) -> String {
        let log = std::fs::read(&self.spec.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().collect();
        let lines = &lines[lines.len().saturating_sub(LAST_WORDS)..];
        let own = lines.iter().rev().find(|line| line.starts_with("kassa:"));
        let last = own.or(lines.last()).copied().unwrap_or("nothing");
        let (name, how) = (&self.spec.name, children::describe(status));
        format!(
            "{name} ended by itself ({how}) and said: {last}\n  Its last words:\n    {}",
            lines.join("\n    ")
        )
    }

    fn signal(&self, signal: Signal) {
        if signal == Signal::KILL || signal == Signal::TERM {
            self.wanted.set(Wanted::Down);
        }
        children::signal(self.pid.get(), signal);
    }

    /// No file that it writes may grow from now on: every write to its disk fails.
    fn fill_disk(&self) {
        self.wanted.set(Wanted::DiskFull);
        if let Some(Err(error)) = self.pid.get().map(|pid| kassa_platform::limit_file_size(pid, Some(0))) {
            say(&format!("{} cannot be given a full disk: {error}", self.spec.name));
        }
    }

    fn tell(&self, lines: &[PodFault]) {
        if let Some(stdin) = &mut *self.stdin.borrow_mut() {
            // One that has just died does not hear it.
            let _ = lines.iter().try_for_each(|line| writeln!(stdin, "{line}"));
        }
    }

    /// Ends it, if need be, and waits until it is gone.
    async fn end(&self, signal: Signal) -> Result<(), String> {
        self.signal(signal);
        let by = Instant::now() + STOP_WITHIN;
        while self.pid.get().is_some() {
            if Instant::now() > by {
                self.signal(Signal::KILL);
                return Err(format!("{} did not end within {} s", self.spec.name, STOP_WITHIN.as_secs()));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Starts it, if it is down or about to be.
    async fn start(&self) {
        if self.wanted.get() != Wanted::Up {
            // One that is to stop itself, and had nothing to write, is still there: its limit must not stay.
            let _ = self.end(Signal::KILL).await;
            self.wanted.set(Wanted::Up);
        }
    }
}

/// All of its processes; they are tended on the local set that it is started on.
pub struct Cluster {
    pub data: PathBuf,
    pub pods: Vec<Target>,
    /// The same pods, where operators ask them.
    pub operators: Vec<Target>,
    /// Where clients go: nginx, or without one a pod each.
    pub fronts: Vec<Target>,
    /// The pods, those that come and go included.
    processes: Vec<Rc<Process>>,
    nginx: Option<Rc<Process>>,
    /// Where operators ask each of these pods.
    all_operators: Vec<Target>,
    /// So many pods are to hold data.
    size: Cell<u16>,
    /// What is wrong now, as it was begun.
    active: RefCell<Vec<Fault>>,
    /// A pod that lost its disk is being refilled.
    pub refilling: Rc<Cell<bool>>,
    pub ends: Ends,
    /// The lock on the directory.
    _lock: File,
}

impl Cluster {
    /// Starts everything; on a local set, on the main thread.
    #[must_use]
    pub fn start(prepared: Prepared) -> Self {
        let Prepared { data, http_ports, operator_ports, pods, later, front, lock } = prepared;
        let targets: Vec<Target> = http_ports.into_iter().map(Target::local).collect();
        let fronts = front.as_ref().map_or_else(|| targets.clone(), |front| vec![Target::local(front.port)]);
        let ends = Ends::default();
        let size = u16::try_from(pods.len()).unwrap_or(u16::MAX);
        let now = pods.into_iter().map(|spec| (spec, Wanted::Up));
        let all = now.chain(later.into_iter().map(|spec| (spec, Wanted::Down)));
        let processes: Vec<Rc<Process>> =
            all.map(|(spec, wanted)| Process::begin(spec.with_faults(), wanted, &ends)).collect();
        let first = operator_ports.first().copied().unwrap_or_default();
        Self {
            data,
            pods: targets,
            operators: operator_ports.into_iter().map(Target::local).collect(),
            fronts,
            all_operators: (first..).map(Target::local).take(processes.len()).collect(),
            processes,
            nginx: front.map(|front| Process::begin(front.spec, Wanted::Up, &ends)),
            size: Cell::new(size),
            active: RefCell::default(),
            refilling: Rc::default(),
            ends,
            _lock: lock,
        }
    }

    #[must_use]
    pub const fn has_nginx(&self) -> bool {
        self.nginx.is_some()
    }

    fn ill<'a>(&'a self, fault: &'a Fault) -> impl Iterator<Item = (u16, &'a Rc<Process>)> {
        let nginx = self.nginx.iter().map(|nginx| (NGINX, nginx));
        (0..).zip(&self.processes).chain(nginx).filter(|(no, _)| fault.ill.contains(no))
    }

    /// Makes somebody ill.
    pub async fn begin(&self, fault: &Fault) {
        self.active.borrow_mut().push(fault.clone());
        self.size.set(self.wanted_size());
        self.tell(fault);
        for (pod, line) in fault.told.iter().filter(|(_, line)| is_once(line)) {
            self.processes[usize::from(*pod)].tell(std::slice::from_ref(line));
        }
        for (pod, process) in self.ill(fault) {
            if let Some(signal) = fault.signal {
                process.signal(signal);
            } else if fault.kind == Kind::FullDisk {
                process.fill_disk();
            } else if fault.kind == Kind::LostDisk {
                self.lose_disk(pod, false).await;
            } else if fault.kind == Kind::Rollback {
                self.note(disk::back_up(&self.directory(pod)));
            }
        }
    }

    /// Ends one illness; others of the same pod go on.
    pub async fn end(&self, fault: &Fault) {
        let at = self.active.borrow().iter().position(|other| other == fault);
        if let Some(at) = at {
            self.active.borrow_mut().remove(at);
        }
        self.size.set(self.wanted_size());
        self.tell(fault);
        for (no, process) in self.ill(fault) {
            if fault.kind == Kind::Rollback {
                self.lose_disk(no, true).await;
            }
            let is_still = |kind| self.is_active(|other| other.kind == kind && other.ill.contains(&no));
            if !is_still(Kind::Stop) {
                process.signal(Signal::CONT);
            }
            // Whether one that comes and goes is needed is for the cluster to say.
            let comes = no != NGINX && usize::from(no) >= self.pods.len();
            if !(comes || is_still(Kind::Kill) || is_still(Kind::FullDisk) || is_still(Kind::Nginx)) {
                process.start().await;
            }
        }
    }

    fn is_active(&self, is_like: impl Fn(&Fault) -> bool) -> bool {
        self.active.borrow().iter().any(is_like)
    }

    #[must_use]
    pub fn is_well(&self) -> bool {
        !self.is_active(Fault::breaks)
    }

    /// What is wrong now, for people.
    #[must_use]
    pub fn shown(&self) -> String {
        let shown: Vec<String> = self.active.borrow().iter().map(ToString::to_string).collect();
        if shown.is_empty() { "all is well".to_owned() } else { shown.join(", ") }
    }

    /// Tells all pods what is wrong with them now, where a fault that is told begins or ends.
    fn tell(&self, fault: &Fault) {
        for (pod, process) in (0..).zip(&self.processes).filter(|_| !fault.told.is_empty()) {
            let active = self.active.borrow();
            let told = active.iter().flat_map(|fault| &fault.told);
            let lasts = told.filter(|(whom, line)| *whom == pod && !is_once(line));
            process.lines.replace(lasts.map(|(_, line)| *line).collect());
            process.tell(&[PodFault::Heal]);
            process.tell(&process.lines.borrow());
        }
    }

    fn wanted_size(&self) -> u16 {
        let pods = u16::try_from(self.pods.len()).unwrap_or(u16::MAX);
        if self.is_active(|fault| fault.kind == Kind::Scale) { pods + MORE_PODS } else { pods }
    }

    /// Starts and stops the pods that come and go, as `kassa up` does, and has the cluster know how many are wanted.
    pub async fn follow_size(self: Rc<Self>) {
        loop {
            tokio::time::sleep(FOLLOW_EVERY).await;
            let size = self.size.get();
            let Some(plan) = status::plan(&self.all_operators).await else { continue };
            if u16::from(plan.pods) != size {
                let size = size.to_string();
                let urls = self.operators.iter().flat_map(|pod| ["--url".to_owned(), pod.url()]);
                let arguments: Vec<String> = ["scale".to_owned(), size].into_iter().chain(urls).collect();
                let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
                // Whoever should decide may be ill: it is asked for again.
                let _ = kassa(&arguments).await;
                continue;
            }
            for (pod, process) in (0..).zip(&self.processes).skip(self.pods.len()) {
                let is_killed =
                    self.is_active(|fault| fault.kind == Kind::Kill && fault.ill.contains(&u16::from(pod)));
                if plan.is_needed(pod) && !is_killed {
                    process.start().await;
                } else if !plan.is_needed(pod) && process.wanted.get() == Wanted::Up {
                    process.signal(Signal::CONT);
                    self.note(process.end(Signal::TERM).await);
                    self.note(disk::leave(&self.directory(u16::from(pod))));
                }
            }
        }
    }

    /// Waits until as many pods hold data as are wanted, and none of it moves: how long that took, in milliseconds.
    ///
    /// # Errors
    /// What still moves after `patience`.
    pub async fn settled(&self, patience: Duration) -> Result<u64, String> {
        let began = Instant::now();
        loop {
            let plan = status::plan(&self.all_operators).await;
            let is_settled = |plan: &PlanStatus| {
                u16::from(plan.pods) == self.size.get()
                    && plan.left_to_move == Some(0)
                    && plan.held.iter().all(|(pod, held)| *pod < plan.pods || *held == 0)
            };
            if plan.as_ref().is_some_and(is_settled) {
                return Ok(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
            }
            if began.elapsed() > patience {
                return Err(format!("data still moves after {} s: {plan:?}", patience.as_secs()));
            }
            tokio::time::sleep(POLL).await;
        }
    }

    fn directory(&self, pod: u16) -> PathBuf {
        self.data.join(format!("pod-{pod}"))
    }

    fn note(&self, done: Result<(), String>) {
        self.ends.borrow_mut().extend(done.err());
    }

    /// Takes a pod's data away, starts it on nothing, and has it refilled. Before that it may find an old copy there,
    /// with which it must not take part.
    async fn lose_disk(&self, pod: u16, finds_old: bool) {
        // Not a second disk before the first is whole again: that would be the loss of a majority.
        let (process, directory) = (&self.processes[usize::from(pod)], self.directory(pod));
        if self.refilling.replace(true) {
            return disk::forget_copy(&directory);
        }
        // One that has not taken part since its data was copied has forgotten nothing.
        let has_gone_on = finds_old && disk::goes_on(&self.operators[usize::from(pod)]).await;
        self.note(process.end(Signal::KILL).await);
        if has_gone_on {
            self.note(disk::find_old(&directory, &process.spec).await);
        }
        self.note(disk::lose(&directory));
        process.start().await;
        let (operators, refilling, ends) =
            (self.operators.clone(), Rc::clone(&self.refilling), Rc::clone(&self.ends));
        tokio::task::spawn_local(async move {
            let refilled = disk::refill(pod, &operators).await;
            ends.borrow_mut().extend(refilled.err());
            refilling.set(false);
        });
    }

    /// Waits until every pod, and nginx, answers that it is ready, and no disk is being refilled.
    ///
    /// # Errors
    /// Who is not, and why, after `patience`.
    pub async fn ready(&self, patience: Duration) -> Result<(), String> {
        let by = Instant::now() + patience;
        for target in self.pods.iter().chain(&self.fronts) {
            while let Err(why) = is_ready(target).await {
                if Instant::now() > by {
                    return Err(format!("{} is not ready: {why}", target.url()));
                }
                tokio::time::sleep(POLL).await;
            }
        }
        while self.refilling.get() {
            if Instant::now() > by {
                return Err("a pod that lost its disk is not refilled".to_owned());
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Ends everything in good order.
    ///
    /// # Errors
    /// Who did not end.
    pub async fn stop(&self) -> Result<(), String> {
        for process in self.nginx.iter().chain(self.processes.iter().rev()) {
            process.signal(Signal::CONT);
            process.end(Signal::TERM).await?;
        }
        Ok(())
    }
}
