//! Starts a pod, from opening its directory to running its event loop.
//!
//! The order ensures that a pod never votes with data that may be incomplete:
//! 1. Lock the directory, read or create the pod's identity, and open the stores.
//! 2. Form or join the cluster, if this is the first start.
//! 3. Replay the log.
//! 4. Hold a roll call: ask the other pods whether this disk has lost writes that they know of.
//! 5. Start the links and the event loop.

use super::advice;
use super::directory::OpenDirectory;
use super::formation::{Formation, replace_lost_after};
use super::links::report;
use super::memory::Limits;
use super::terms;
use crate::config::Config;
use crate::operator::init::{Answer, Calls};
use anyhow::Context;
use crossbeam_channel::Receiver;
use kassa_contract::level::Level;
use kassa_fabric::Network;
use kassa_fabric::formed::Formed;
use kassa_fabric::hello::{Hello, Refusal};
use kassa_fabric::identity::{self, Identity};
use kassa_fabric::meeting::meet;
use kassa_fabric::roll_call::{Heard, RollCall};
use kassa_protocols::ids::PodId;
use kassa_protocols::timeline::Timelines;
use kassa_runtime::Handle;
use kassa_runtime::clock::{span, wall};
use kassa_runtime::event_loop::Directory;
use kassa_runtime::failpoint;
use kassa_runtime::faults::Faults;
use kassa_runtime::handle::Event;
use kassa_runtime::recovered::Recovered;
use kassa_runtime::split_brain::Probation;
use kassa_terminal::fail;
use std::thread::JoinHandle;
use tokio::net::TcpListener;
use tracing::{info, warn};

/// Everything that a pod needs to start.
pub struct Start {
    pub config: Config,
    pub limits: Limits,
    pub handle: Handle,
    pub inbox: Receiver<Event>,
    pub fabric: TcpListener,
    pub network: Network,
    pub faults: Faults,
}

impl Start {
    /// Opens the directory, forms the cluster if needed, replays the log, checks with the other pods that the disk has lost no
    /// writes, and starts the event loop. Returns the event loop's thread. `inits` are the calls of `kassa init`.
    pub async fn run(self, mut inits: Calls) -> anyhow::Result<JoinHandle<()>> {
        let config = self.config.clone();
        let mut pod = tokio::task::spawn_blocking(move || OpenDirectory::open(&config))
            .await
            .context("the pod's directory could not be opened")??;
        failpoint::hit("start.opened");
        let config = &self.config;
        let hello = Hello {
            pod: config.pod,
            disk: pod.identity.disk,
            boot: rand::random(),
            dial: 0,
            terms: terms::of(config).at(pod.identity.level),
            formed: pod.identity.formed.clone(),
            timelines: Timelines::default(),
            takes_part: false,
        };
        info!(
            pod = config.pod.0, http = %config.http, operator = %config.operator, fabric = %config.fabric, data = %config.data.display(),
            disk = %hello.disk, "start"
        );
        let formed = match hello.formed.clone() {
            Some(formed) => formed,
            None => self.form(&hello, &mut pod.identity, &mut inits).await?,
        };
        tokio::spawn(async move {
            while let Some(call) = inits.recv().await {
                drop(call.send(Answer::Exists));
            }
        });
        if config.confirm == Some(formed.cluster) {
            self.record(Probation::Confirmed)?;
        } else if let Some(other) = config.confirm {
            warn!(
                "`cluster.confirm` has no effect: it names {other}, and this pod's cluster is {}",
                formed.cluster
            );
        }
        let founding_level = Level::of_founders(formed.disks.values());
        pod.identity
            .mark(&config.data, founding_level)
            .map_err(|error| advice::of_identity(config, error))?;
        let (node_config, clock) = (node_config(config, &formed, self.limits.node), self.handle.clock());
        let mut recovered =
            tokio::task::spawn_blocking(move || Recovered::read(node_config, pod.stores, &clock))
                .await
                .context("the pod's logs could not be read back")?
                .map_err(|error| advice::damaged(config, error))?;
        failpoint::hit("start.recovered");
        recovered.set_zone(config.zone.clone());
        let (replaced, is_replaced) = recovered.replaced();
        if is_replaced {
            let why = Refusal::Replaced { pod: hello.pod, disk: hello.disk };
            return Err(fail::refused(why.to_string()).into());
        }
        let has_left = recovered.has_left();
        let hello = Hello {
            terms: hello
                .terms
                .at(pod.identity.level)
                .having_left(has_left)
                .with_voters(&recovered.named_voters()),
            formed: Some(Formed { replaced, ..formed }),
            timelines: recovered.timelines(),
            ..hello
        };
        let heard = self.call_the_roll(&hello, &recovered.peers()).await?;
        // Record the cluster's level on the disk before any link starts. A pod that joins an upgraded cluster may store data in
        // that level's formats as soon as a message arrives.
        pod.identity.mark(&config.data, heard.level).map_err(|error| advice::of_identity(config, error))?;
        let timelines = recovered.take_part(self.handle.clock().now(), &heard.timelines);
        let terms = hello.terms.at(pod.identity.level).having_left(has_left);
        let hello = Hello { terms, formed: heard.formed, timelines, takes_part: true, ..hello };

        let Self { config, handle, inbox, fabric, network, faults, .. } = self;
        let links = handle.start_links(fabric, hello, network, faults.links);
        links.refuse(heard.refused);
        let directory =
            Directory { path: config.data, identity: pod.identity, disk: faults.disk, lock: pod.lock };
        recovered.start(handle, inbox, links, directory).context("the event loop cannot be started")
    }

    /// Forms or joins the cluster at this pod's first start. Waits until the pods know the ids of each other's disks, and saves the
    /// ids in this pod's identity file. The ids later reveal a pod that returns with a different disk.
    async fn form(
        &self,
        hello: &Hello,
        identity: &mut Identity,
        calls: &mut Calls,
    ) -> anyhow::Result<Formed> {
        let Self { config, fabric, network, handle, .. } = self;
        let (formed, call) = Formation { config, hello, fabric, network, handle }.run(calls).await;
        let is_new = formed.times_replaced(config.pod) == 0;
        if is_new {
            self.record(Probation::Since(wall().0 / 1_000))?;
        }
        identity.formed = Some(formed.clone());
        identity.persist(&config.data).map_err(|error| advice::of_identity(config, error))?;
        failpoint::hit("start.formed");
        info!(cluster = %formed.cluster, "{}", formed.news(config.pod));
        if let Some(call) = call {
            drop(call.send(if is_new { Answer::Formed } else { Answer::Exists }));
        }
        Ok(formed)
    }

    fn record(&self, probation: Probation) -> Result<(), fail::Failure> {
        let data = &self.config.data;
        probation.write(data).map_err(|error| advice::of_io(data, &error))
    }

    /// Asks the other pods whether this disk has lost writes that they know of, as when it was restored from an old copy. If so,
    /// the start fails, because the pod must not vote with incomplete data.
    async fn call_the_roll(&self, hello: &Hello, peers: &[PodId]) -> anyhow::Result<Heard> {
        let formed = hello.formed.as_ref();
        let mut network = self.network.clone();
        network.peers.retain(|&pod, _| formed.is_some_and(|formed| formed.disk_of(pod).is_some()));
        let others = network.peers.keys().copied().filter(|pod| peers.contains(pod));
        let roll_call = RollCall::new(hello.clone(), others, self.config.replicas);
        let heard = meet(&self.fabric, roll_call, network, report(&self.handle)).await;
        Ok(heard.map_err(|why| {
            identity::refuse(&self.config.data, &why.to_string());
            if matches!(why, Refusal::Older { .. }) {
                advice::damaged(&self.config, why)
            } else {
                fail::refused(why.to_string())
            }
        })?)
    }
}

pub fn node_config(
    config: &Config,
    formed: &Formed,
    limits: kassa_node::config::Limits,
) -> kassa_node::Config {
    let protocol = |name: &str| name.parse().expect("read as one of them");
    kassa_node::Config {
        me: config.pod,
        pods: formed.disks.keys().copied().collect(),
        pods_max: config.addresses().map(|(pod, _)| pod.0 + 1).max().unwrap_or_default(),
        disks: formed.disks.clone(),
        replaced: formed.replaced.clone(),
        shards: config.shards,
        replicas: config.replicas,
        payment_pods: config.payment_pods,
        stock_pods: config.stock_pods,
        payment: protocol(&config.payment_protocol),
        stock: protocol(&config.stock_protocol),
        write_quorum: config.write_quorum,
        commit: config.commit.parse().expect("read as one of them"),
        gathered: config.gathered,
        timing: kassa_node::config::Timing {
            election: span(config.election),
            replace_lost_after: replace_lost_after(config).map(span),
            ..kassa_node::config::Timing::default()
        },
        limits,
        seed: rand::random(),
    }
}
