//! Faults of disks and peers, shown to the program itself: what it refuses, what it says, how it ends, and
//! that the rest of the cluster sells on.

mod access;
mod disk_full;
mod doctor;
mod held;
mod kubernetes;
mod leaders;
mod log;
mod overlap;
mod ownerless;
mod peers;
mod reads;
mod replace;
mod restored;
mod rot;
mod second_cluster;
mod sizes;
mod slow;
mod stop;
mod tls;
mod traces;
mod uneven;
mod versions;
