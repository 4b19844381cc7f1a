//! The demo in the console of `kassa up`. A visitor causes faults that end by themselves, while simulated customers buy.
//!
//! A fault is injected by sending a signal to a pod, or by writing a command to the pod's standard input. So only the
//! process that started the pod can cause faults.
//!
//! `customers` plays the customers, and `books` compares the answers that they got with the ledger.

mod books;
mod customers;

use crate::token::Token;
use crate::{Target, test_data};
use books::Findings;
use customers::{Customers, Feed};
use kassa_supervisor::children::Remote;
use kassa_supervisor::fault::PodFault;
use kassa_terminal::fail::Exit;
use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Output, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

const FAULT_LASTS: Duration = Duration::from_secs(10);
const SLOW_SYNC_MS: u64 = 100;
/// The simulated customers buy in groups, each a task that places this many orders. Groups start at a fixed rate, whether or
/// not the last group is done.
const GROUP_ORDERS: u32 = 10;
const GROUP_EVERY: Duration = Duration::from_millis(100);
const GROUPS_MAX: usize = 50;
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// The simulated customers stop after this time, so that their orders do not fill the disk.
const CUSTOMERS_FOR: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fault {
    Kill,
    Pause,
    Cut,
    Slow,
}

/// The state of the demo, as the console shows it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct State {
    faults: BTreeMap<u16, Fault>,
    /// Whether a pod that has died is started again.
    restarts: bool,
    customers: bool,
    /// The error that has stopped the simulated customers, if any.
    problem: Option<String>,
    #[serde(skip)]
    has_task: bool,
    /// The number of orders that were checked.
    checked: u32,
    /// The number of orders that could not be checked, as when the cluster was down for too long.
    unchecked: usize,
    first_unchecked: Option<String>,
    /// The number of disagreements between the answers that the simulated customers got and the cluster's data.
    wrong: usize,
    first_wrong: Option<String>,
}

impl State {
    fn add(&mut self, Findings { checked, unchecked, wrong }: Findings) {
        self.checked += checked;
        self.unchecked += unchecked.len();
        self.wrong += wrong.len();
        self.first_unchecked = self.first_unchecked.take().or_else(|| unchecked.into_iter().next());
        self.first_wrong = self.first_wrong.take().or_else(|| wrong.into_iter().next());
    }
}

#[derive(Debug)]
pub struct Demo {
    /// A handle for each pod that the cluster may grow to, indexed by the pod's number.
    pub pods: Vec<Remote>,
    shop: Vec<Target>,
    /// Whether customers come even to a cluster that may be a real shop.
    allows_test_data: bool,
    /// The `kassa` program, for `kassa verify`.
    program: PathBuf,
    state: Mutex<State>,
}

impl Demo {
    #[must_use]
    pub fn new(
        pods: usize,
        shop: Vec<impl Into<Target>>,
        allows_test_data: bool,
        restarts: bool,
    ) -> Arc<Self> {
        Arc::new(Self {
            pods: (0..pods).map(|_| Remote::default()).collect(),
            shop: shop.into_iter().map(Into::into).collect(),
            allows_test_data,
            program: std::env::current_exe().unwrap_or_default(),
            state: Mutex::new(State { restarts, ..State::default() }),
        })
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a fault, which ends after ten seconds. Gives `false` if the pod is down or already has a fault.
    pub async fn cause(self: Arc<Self>, pod: u16, fault: Fault) -> bool {
        let Some(remote) = self.pods.get(usize::from(pod)).cloned() else { return false };
        if !remote.is_running().await || self.state().faults.contains_key(&pod) {
            return false;
        }
        self.state().faults.insert(pod, fault);
        tokio::spawn(async move {
            match fault {
                Fault::Kill => {
                    remote.hold(true);
                    remote.signal(Signal::KILL).await;
                }
                Fault::Pause => remote.signal(Signal::STOP).await,
                Fault::Slow => remote.tell(PodFault::SlowDisk(SLOW_SYNC_MS)).await,
                Fault::Cut => {
                    for peer in (0..).take(self.pods.len()).filter(|&peer| peer != pod) {
                        remote.tell(PodFault::CutOut(peer)).await;
                        remote.tell(PodFault::CutIn(peer)).await;
                    }
                }
            }
            sleep(FAULT_LASTS).await;
            remote.hold(false);
            remote.signal(Signal::CONT).await;
            remote.tell(PodFault::Heal).await;
            self.state().faults.remove(&pod);
        });
        true
    }

    /// Starts or stops the customers.
    pub fn admit(self: Arc<Self>, customers: bool) {
        let mut state = self.state();
        (state.customers, state.problem) = (customers, None);
        if !std::mem::replace(&mut state.has_task, true) {
            tokio::spawn(self.clone().serve_customers());
        }
    }

    async fn serve_customers(self: Arc<Self>) {
        loop {
            sleep(GROUP_EVERY).await;
            if !self.state().customers {
                continue;
            }
            match self.open().await {
                Ok(Some((customers, feed))) => self.buy_and_check(Arc::new(customers), feed).await,
                Ok(None) => self.send_groups(|| self.clone().verify_group()).await,
                Err(why) => {
                    let mut state = self.state();
                    (state.customers, state.problem) = (false, Some(why));
                }
            }
        }
    }

    /// Like [`Customers::open`], but refuses a cluster that may be a real shop.
    async fn open(&self) -> Result<Option<(Customers, Feed)>, String> {
        if !self.allows_test_data
            && let Some(why) = test_data::why_not(&self.shop).await?
        {
            return Err(format!(
                "{why}. Start a new test cluster with `kassa up --temporary --free-ports`, and open the console that it names"
            ));
        }
        Customers::open(&self.shop).await
    }

    /// Spawns `group`, a task that makes a few purchases, at a fixed rate until the simulated customers are stopped. Tasks
    /// that are running then are left to finish.
    async fn send_groups<G: Future<Output = ()> + Send + 'static>(&self, mut group: impl FnMut() -> G) {
        let (mut groups, mut every, began) = (JoinSet::new(), interval(GROUP_EVERY), Instant::now());
        every.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            every.tick().await;
            while groups.try_join_next().is_some() {}
            let mut state = self.state();
            state.customers &= began.elapsed() < CUSTOMERS_FOR;
            if !state.customers {
                return groups.detach_all();
            } else if groups.len() < GROUPS_MAX {
                groups.spawn(group());
            }
        }
    }

    async fn buy_and_check(self: &Arc<Self>, customers: Arc<Customers>, feed: Feed) {
        tokio::spawn(self.clone().check_books(customers.clone(), feed));
        self.send_groups(|| customers.clone().serve(GROUP_ORDERS)).await;
        customers.books().close();
    }

    /// Reads the ledger's event feed and compares it with the answers that the simulated customers got, until their last
    /// order is checked. If the feed is refused, nothing can be checked, so the customers are stopped.
    async fn check_books(self: Arc<Self>, customers: Arc<Customers>, mut feed: Feed) {
        while !customers.books().is_done() {
            sleep(CHECK_EVERY).await;
            let read = customers.read(&mut feed).await;
            let mut state = self.state();
            state.add(customers.books().take_findings());
            if let Err(why) = read {
                (state.customers, state.problem) = (false, Some(why));
                return;
            }
        }
    }

    /// Plays one group of customers on a cluster without `/v1`, by running a small `kassa verify` with its own items and
    /// users.
    async fn verify_group(self: Arc<Self>) {
        let unchecked = |why| Findings { unchecked: vec![why; GROUP_ORDERS as usize], ..Findings::default() };
        let findings = match self.verify_command().output().await {
            Ok(Output { status, stderr, .. }) => {
                // `kassa verify` writes one message for each disagreement, or the reason why it could not finish.
                let stderr = String::from_utf8_lossy(&stderr);
                let mut messages =
                    stderr.lines().filter_map(|it| it.strip_prefix("kassa: ")).map(str::to_owned);
                if status.success() || status.code() == Some(Exit::Wrong.code().into()) {
                    Findings { checked: GROUP_ORDERS, wrong: messages.collect(), ..Findings::default() }
                } else {
                    unchecked(messages.next().unwrap_or_else(|| format!("`kassa verify` failed: {status}")))
                }
            }
            Err(error) => unchecked(format!("cannot start `kassa verify`: {error}")),
        };
        self.state().add(findings);
    }

    fn verify_command(&self) -> Command {
        let mut command = Command::new(&self.program);
        // `run-with-parent` ends the child even if this process is killed, which `kill_on_drop` cannot do.
        command.args(["run-with-parent", &std::process::id().to_string(), "--"]).arg(&self.program);
        command.args(["verify", "--partitions", "--clients=4", &format!("--orders={GROUP_ORDERS}")]);
        command.args(self.shop.iter().map(|target| format!("--url={}", target.url())));
        command.envs(self.shop.iter().find_map(Target::token).map(|token| (Token::VARIABLE, token.secret())));
        command.stdin(Stdio::null()).kill_on_drop(true);
        command
    }
}
