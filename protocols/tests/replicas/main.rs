//! A few replicas of each protocol, on a simulated network and simulated disks.

mod eventual;
mod paxos;
