//! A finding is a problem that `kassa doctor` and the console report. This file lists every kind, with what it means and what to
//! do.

use kassa_contract::text::escape;
use serde::Serialize;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub kind: Kind,
    /// Describes the symptom, and the pods or shards that it affects.
    pub what: String,
    pub means: &'static str,
    pub advice: &'static str,
}

macro_rules! kinds {
    ($($name:ident $(= $rank:literal)?: $means:literal, $advice:literal;)*) => {
        /// The kinds of findings. The lower a kind's discriminant, the more severe it is.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Kind { $($name $(= $rank)?),* }

        impl Kind {
            /// Builds a finding of this kind. The description `what` is escaped, because it may quote file names and errors of
            /// other pods.
            #[must_use]
            pub fn found(self, what: String) -> Finding {
                let (means, advice) = match self { $(Self::$name => ($means, $advice)),* };
                Finding { kind: self, what: escape(&what).into_owned(), means, advice }
            }
        }
    };
}

kinds! {
    NoCluster: "Nothing is known of the cluster. Nobody may be able to buy.",
        "Do what a waiting pod says. Start the pods that are down, or read the end of their logs.";
    Minority: "Either the others are down, and sales stand still. Or the pod that was asked is cut off or hangs, and cannot see them.",
        "Ask another pod before you believe the other findings. Start the pods that are down.";
    NoLeader: "These shards lack a majority of their replicas, or are electing a leader just now.",
        "If it stays, start the pods that are down, or repair their links.";
    DiskFailed: "A pod stops itself when it cannot write. The others sell on while they are a majority.",
        "Make room on the disk or repair it, and start the pod. If its data is lost, use `kassa replace`.";
    DiskRefused: "The other pods do not let this one take part.",
        "Do what the message says. Do not stop another pod meanwhile.";
    DiskLost: "The pod's shards have one copy fewer.",
        "Give the pod its disk back, or replace the disk. Do not stop another pod meanwhile.";
    PodSilent: "It is down, paused or cut off. The others sell on while they are a majority.",
        "Start it, or read the end of its log. Do not stop another pod meanwhile.";
    PodCutOff: "It runs, but cannot sell. The others sell on while they are a majority.",
        "Check its network, the addresses in `peers`, and its certificate. Do not stop another pod meanwhile.";
    DiskFull: "A pod takes no copy of a shard while its disk is short, and stops itself when it cannot write.",
        "Make room on the disk, or enlarge the volume. Never delete files of a pod's stores.";
    BackupDamaged: "A restore may fail. `kassa backup` has found files missing or changed, and has not finished a new range of times yet.",
        "Read what `kassa backup` says, and run it again if it has ended. Turn off whatever deletes files of the backup, such as an expiry rule.";
    LinkOneWay: "Their messages take a detour if a third pod reaches both. Sales stop if that one fails.",
        "Check firewalls and network policies in this direction, and the address in `peers`.";
    LinkCut: "Their messages take a detour if a third pod reaches both. Otherwise only the side with a majority sells.",
        "Check the network between them, the addresses in `peers`, and their certificates.";
    LinkBreaks: "Both pods run, and small messages pass. But the network between them loses data or ends connections, so a pod may fall behind.",
        "Check the network between them for lost packets, for an MTU that is too large for the path, and for a firewall or proxy that ends connections.";
    DiskSlow: "A checkout waits for two syncs, one after the other. A pod that is much slower than the rest gives its leaders away.",
        "Find out what else uses the disk, or move the pod to a faster one.";
    LinkSlow: "Checkouts that need this link wait for it several times.",
        "Check the network between them, and whether their machines are overloaded.";
    NameLookup: "Links keep working at the addresses that the pods know. But a pod that restarts or moves may be found late, or not at all.",
        "Check the name servers in /etc/resolv.conf, and the names in `peers`. The name of a pod that has just started may take half a minute to appear.";
    Certificate: "Pods refuse a pod whose certificate has expired. A certificate ends with the first of the intermediate CAs in its file, if that is sooner.",
        "Have a new one issued, or make it with `kassa certs leaf DIR --replace`, and copy it to the pod. No restart is needed.";
    Configuration: "The pods behave differently, so what a client sees depends on which one answers.",
        "Give all pods the same setting. During a rolling update, wait for its end.";
    JoinOnly: "If the pods ever start without their disks, they form an empty shop, and sell from it.",
        "Set `join_only = true` under `[cluster]` in that file, and restart the pods in turn.";
    Tokens: "Clients with such a token may be told 401.",
        "Repair the file, or make the token anew with `kassa token new`.";
    Files: "A pod that runs out of file descriptors turns clients away.",
        "Raise the limit: `ulimit -n`, or `LimitNOFILE` with systemd.";
    Memory: "The system kills a pod that passes its limit.",
        "Allow the pod more memory, or set `limits.memory_mb` lower.";
    ClocksDisagree: "Sales go on. But holds may expire late, by as much as the clocks differ, and ledger time may stand still.",
        "Set the wrong clocks right, and start the pods that are down. Then release the holds whose `expires_at` is too far ahead.";
    Clock: "Holds expire by the time that most pods show. If most clocks are wrong or have jumped, a hold may expire while its customer pays. Certificates may seem invalid, and charts and traces show wrong times.",
        "Let NTP keep the time of all machines, in small steps. A jump is reported for 15 minutes.";
    LedgerAhead: "Holds may have expired early when the clocks jumped. All new entries get that one time, so daily reports count them on a later day.",
        "Most clocks were ahead for a while. Set them right, and wait: ledger time never goes back. Release the holds whose `expires_at` is too far ahead.";
    Lagging: "It has given its leaders away, and sends clients to other pods.",
        "Check the processor, disk and network of its machine.";
    NotReady: "Its shards have one copy fewer that is up to date.",
        "Wait, unless the message says otherwise. Do not stop another pod meanwhile.";
    ZoneCritical: "A shard or the cluster group has no majority without that zone, and these pods allow no better placement.",
        "Run pods of each module in at least three zones. With five replicas, a zone may hold at most two of them.";
    ZoneMissing: "A pod without a zone counts as a zone of its own, so replicas that fail together may seem to be apart.",
        "Set `cluster.zone` on every pod. During a rolling update, wait for its end.";
    ZonesPending: "The replicas are not spread over the zones yet. They move by themselves, while the shop sells.",
        "Wait, and start any pod that is down. `kassa status` shows what is left to move.";
    PodAwaited: "The cluster grows. This pod holds no data yet, so sales do not depend on it.",
        "Wait. If it stays, check that the pod was started, and read the end of its log.";
    PodLate: "Its messages reach other pods, so it is not down. It is overloaded, or has paused just now.",
        "Ask again. If it stays, check the processor and the disk of its machine.";
    OtherCluster = -2: "Two clusters share these addresses. A customer who reaches the other one sees other orders and other stock.",
        "Find out with `kassa export orders` which cluster has the shop's orders. Move the other pods' data away, and start them again without `cluster.join_only = false`.";
    NoQuorum = -1: "Waiting and `kassa replace` do not help: too many members of these shards have lost their disks.",
        "If a disk was merely not mounted, give it back to its pod. Otherwise restore a backup, or see `kassa recover --help`.";
}
