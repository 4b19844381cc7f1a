//! Every key of a pod's configuration: its default, what it may be, and what it means.

use super::parsers::{
    ALL, address, boolean, choice, millis, names, number, number_or_all, object_name, path, peers, pod,
    seconds, url,
};
use super::retired::{DIAL_MAX_MS, ELECTION_MS, RetiredLimits};
use clap::builder::TypedValueParser;
use clap::{ArgAction, Parser};
use kassa_protocols::ids::PodId;
use kassa_protocols::members::REPLICAS_MAX;
use kassa_runtime::stores::SHARDS_MAX;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A pod's configuration. clap reads each key as if it were a flag of that name. `--print-config` shows what is written
/// here, and leaves out the retired keys, which are hidden.
#[derive(Clone, Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
pub struct Config {
    /// this pod's number, which stays with its data for ever; "hostname" is the one at the end of the host's name, as 2 of
    /// kassa-2
    #[arg(long, value_parser = pod)]
    pub pod: PodId,
    /// this pod's directory
    #[arg(long, value_parser = path)]
    pub data: PathBuf,
    /// where shops are served
    #[arg(long, default_value = "127.0.0.1:8000", value_parser = address)]
    pub http: SocketAddr,
    /// where operators and monitoring are served: the console, /status, /metrics, /replace, /healthz, /readyz; keep shops away from it.
    /// If this key is not set and the default port is taken, the pod runs without such a port
    #[arg(long, default_value = "127.0.0.1:8100", value_parser = address)]
    pub operator: SocketAddr,
    /// Whether somebody chose `operator`. Several pods on one machine cannot all have the default.
    #[arg(skip)]
    pub is_operator_set: bool,
    /// where the other pods connect; beyond loopback only with [tls]
    #[arg(long, default_value = "127.0.0.1:8200", value_parser = address)]
    pub fabric: SocketAddr,
    /// every pod's number and fabric address, this one's included; in the environment and in flags: 0=HOST:PORT,1=HOST:PORT.
    /// With `cluster.statefulset`, addresses such as kassa-0.kassa-fabric:8200 are continued for all further pods
    #[arg(long, value_parser = peers)]
    pub peers: BTreeMap<PodId, String>,
    /// The pods that continue the pattern of `peers`.
    #[arg(skip)]
    pub further_peers: BTreeMap<PodId, String>,
    /// seconds that a pod goes on serving once it is told to stop (TERM), so that load balancers learn of it; a second TERM
    /// ends them
    #[arg(long = "stop_delay_s", default_value = "0", value_parser = seconds(0..=3_600))]
    pub stop_delay: Duration,
    /// seconds that a pod goes on serving after that, at the most, while a shard would have no majority without it; a second TERM
    /// ends them
    #[arg(long = "stop_hold_s", default_value = "300", value_parser = seconds(0..=3_600))]
    pub stop_hold: Duration,

    /// the directory of access tokens, which `kassa token new` fills; it is read again while the pod runs. With it, both ports ask
    /// for a token. Without it, they may only listen on loopback
    #[arg(long = "api.tokens", value_parser = path)]
    pub tokens: Option<PathBuf>,
    /// true: the pod listens beyond loopback without tokens, so everyone who reaches it may call everything
    #[arg(long = "api.open", default_value = "false", action = ArgAction::Set, value_parser = boolean)]
    pub open: bool,
    /// further names of the operators' port, separated by commas; it always answers to addresses, localhost and the names in `peers`
    #[arg(long = "api.hosts", value_parser = names)]
    pub hosts: Option<String>,

    /// the CAs that sign the certificates of pods, in PEM format; with the next two, links are encrypted and for pods of the
    /// cluster alone. `kassa certs --help` tells how to make all three; new ones are found while the pod runs
    #[arg(long = "tls.ca", value_parser = path)]
    pub tls_ca: Option<PathBuf>,
    /// this pod's certificate, for the name fabric.kassa
    #[arg(long = "tls.cert", value_parser = path)]
    pub tls_cert: Option<PathBuf>,
    /// its private key
    #[arg(long = "tls.key", value_parser = path)]
    pub tls_key: Option<PathBuf>,

    /// slices of each module's keys; fixed when the cluster forms
    #[arg(long = "cluster.shards", default_value = "24", value_parser = number::<u16>(1..=u64::from(SHARDS_MAX)))]
    pub shards: u16,
    /// pods that form the cluster: the first ones of `peers`. The others may come later, see `kassa scale --help`; fixed when
    /// the cluster forms
    #[arg(long = "cluster.pods", default_value = ALL, value_parser = number_or_all)]
    pub pods: usize,
    /// spread: each pod leads its share of the shards. gathered: the lowest pod that is well leads all that it holds, which takes
    /// less processor time in all; for pods that share a machine. `kassa up` chooses that
    #[arg(long = "cluster.leaders", default_value = "spread", action = ArgAction::Set,
          value_parser = choice(["spread", "gathered"]).map(|word: String| word == "gathered"))]
    pub gathered: bool,
    /// on Kubernetes, the StatefulSet of the pods: its `replicas` say how many are to hold data, instead of `kassa scale`; each
    /// pod's service account must be allowed to get it
    #[arg(long = "cluster.statefulset", value_parser = object_name)]
    pub statefulset: Option<String>,
    /// the directory in which Kubernetes puts what a pod needs to ask the API server
    #[arg(long = "cluster.service_account", default_value = "/var/run/secrets/kubernetes.io/serviceaccount",
          value_parser = path)]
    pub service_account: PathBuf,
    /// copies of each shard, of which a majority must live: one or two bear no loss; as many as there are pods, if these are
    /// fewer than the default; fixed when the cluster forms
    #[arg(long = "cluster.replicas", default_value = "3", value_parser = number::<usize>(1..=REPLICAS_MAX as u64))]
    pub replicas: usize,
    /// seconds that an empty pod waits until the others refill it without `kassa replace`, if they hold a complete majority;
    /// long enough for somebody to notice a pod that was started with the wrong directory; 0: never
    #[arg(long = "cluster.replace_lost_after_s", default_value = "0", value_parser = seconds(0..=86_400))]
    pub replace_lost_after: Duration,

    /// how payment is replicated. paxos: a majority accepts each write, and the leader answers reads; quorum:
    /// `stock.write_quorum` replicas accept each write, and any majority answers reads of users. Fixed when the cluster forms
    #[arg(long = "payment.protocol", default_value = "paxos", value_parser = choice(["paxos", "quorum"]))]
    pub payment_protocol: String,
    /// pods that hold payment, and orders with it, when the cluster forms: the first ones. `kassa scale` changes it
    #[arg(long = "payment.pods", default_value = ALL, value_parser = number_or_all)]
    pub payment_pods: usize,

    /// how stock is replicated, as for payment; fixed when the cluster forms
    #[arg(long = "stock.protocol", default_value = "quorum", value_parser = choice(["quorum", "paxos"]))]
    pub stock_protocol: String,
    /// replicas that must accept a write where a module's protocol is quorum: more than half of them, which is the default;
    /// "all": one dead pod stops all writes. Fixed when the cluster forms
    #[arg(long = "stock.write_quorum", default_value = "2", value_parser = number_or_all)]
    pub write_quorum: usize,
    /// pods that hold stock when the cluster forms: the last ones, likewise
    #[arg(long = "stock.pods", default_value = ALL, value_parser = number_or_all)]
    pub stock_pods: usize,

    /// how checkouts commit: by reservations, which lock nothing; or, for comparison, by the textbook's two-phase commit,
    /// which locks items and users, and waits for a coordinator that is gone; fixed when the cluster forms
    #[arg(long = "checkout.commit", default_value = "reserve", value_parser = choice(["reserve", "blocking"]))]
    pub commit: String,

    /// an OpenTelemetry collector that takes OTLP over HTTP. It gets the traces of slow and failed requests, and of those whose
    /// `traceparent` is sampled
    #[arg(long = "trace.otlp", value_parser = url)]
    pub otlp: Option<hyper::Uri>,

    /// MiB that this pod may use; 0: what the machine has, or its container allows. With little of it, all limits are
    /// lowered until they fit
    #[arg(long = "limits.memory_mb", default_value = "0", value_parser = number::<u64>(0..=1 << 24))]
    pub memory_mib: u64,
    /// bytes of log before a checkpoint; the pod needs as much memory for it
    #[arg(long = "limits.log_bytes_max", default_value = "8388608", value_parser = number::<usize>(65_536..=1 << 30))]
    pub log_bytes_max: usize,

    /// milliseconds without a leader before an election; the shards of a pod that dies sell nothing for this long
    #[arg(long = "timing.election_ms", default_value = "250", value_parser = millis(ELECTION_MS))]
    pub election: Duration,
    /// milliseconds between attempts to reach a pod, at the most
    #[arg(long = "timing.dial_max_ms", default_value = "500", value_parser = millis(DIAL_MAX_MS))]
    pub dial_max: Duration,
    /// milliseconds for the handshake of a link, which takes up to three round trips
    #[arg(long = "timing.handshake_ms", default_value = "2000", value_parser = millis(10..=60_000))]
    pub handshake: Duration,

    #[command(flatten)]
    pub retired: RetiredLimits,
}
