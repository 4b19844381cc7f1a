//! What a visitor of the console does to the cluster of `kassa up`: faults that pass by themselves, and customers whose books are
//! checked.
//!
//! Faults are signals, or lines on a pod's standard input. So only the process that started a pod can cause them.

use crate::children::Remote;
use crate::fault::PodFault;
use crate::http::Target;
use crate::verify::{VerifyArgs, verify};
use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

const FAULT_LASTS: Duration = Duration::from_secs(10);
const SLOW_SYNC_MS: u64 = 100;
/// Customers come in groups, each to a small shop of its own, whether or not the last group is done.
const GROUP_ORDERS: u32 = 20;
const GROUP_EVERY: Duration = Duration::from_millis(100);
const GROUPS_MAX: usize = 50;
/// They stop by themselves, since their orders stay on the disk.
const CUSTOMERS_FOR: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fault {
    Kill,
    Pause,
    Cut,
    Slow,
}

/// How the trial stands.
#[derive(Clone, Debug, Default, Serialize)]
pub struct State {
    faults: BTreeMap<u16, Fault>,
    customers: bool,
    #[serde(skip)]
    has_task: bool,
    /// Orders whose answers, stock and credit were compared; and those for which the cluster was away too long.
    checked: u32,
    unchecked: u32,
    first_unchecked: Option<String>,
    /// How much disagreed, and the first of it.
    wrong: usize,
    first_wrong: Option<String>,
}

#[derive(Debug)]
pub struct Trial {
    /// By number: all that the cluster may have.
    pub pods: Vec<Remote>,
    shop: Vec<Target>,
    state: Mutex<State>,
}

impl Trial {
    #[must_use]
    pub fn new(pods: usize, shop: Vec<Target>) -> Arc<Self> {
        Arc::new(Self { pods: (0..pods).map(|_| Remote::default()).collect(), shop, state: Mutex::default() })
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the pod runs, and had no other fault.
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

    /// Lets customers come, or no more of them.
    pub fn admit(self: Arc<Self>, customers: bool) {
        let mut state = self.state();
        state.customers = customers;
        if !std::mem::replace(&mut state.has_task, true) {
            tokio::spawn(self.clone().serve_customers());
        }
    }

    async fn serve_customers(self: Arc<Self>) {
        let (mut groups, mut every, mut began) = (JoinSet::new(), interval(GROUP_EVERY), Instant::now());
        every.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            every.tick().await;
            while groups.try_join_next().is_some() {}
            let mut state = self.state();
            state.customers &= began.elapsed() < CUSTOMERS_FOR;
            if !state.customers {
                began = Instant::now();
            } else if groups.len() < GROUPS_MAX {
                groups.spawn(self.clone().serve_group());
            }
        }
    }

    async fn serve_group(self: Arc<Self>) {
        let args = VerifyArgs {
            url: Vec::new(),
            data: None,
            orders: GROUP_ORDERS,
            clients: 4,
            seed: None,
            partitions: true,
        };
        let report = verify(self.shop.clone(), &args).await;
        let mut state = self.state();
        let report = match report {
            Ok(report) => report,
            Err(error) => {
                state.unchecked += GROUP_ORDERS;
                state.first_unchecked.get_or_insert_with(|| error.to_string());
                return;
            }
        };
        state.checked += GROUP_ORDERS;
        state.wrong += report.wrong.len();
        if let Some(wrong) = report.wrong.into_iter().next() {
            state.first_wrong.get_or_insert(wrong.text);
        }
    }
}
