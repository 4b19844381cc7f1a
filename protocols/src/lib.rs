//! kassa's replication protocols as pure state machines, without IO, clocks or randomness.
//!
//! # The step contract
//! Every state machine in this crate is driven in the same way:
//!
//! - `new(config, durable state)` creates the machine from a checkpoint. `recover(record)` then replays, in order, the
//!   log records written after that checkpoint.
//! - A *step* handles one input: a message (`handle`), the passing of time (`tick`), or a request of the caller
//!   (`propose`, `edit`, `barrier`, …).
//! - A step appends its output to the machine's `out` ([`effects::Effects`]), which the caller drains before the next
//!   step.
//! - The records in `persist` must be on disk before any message in `send` is sent. A message to oneself comes back as
//!   an input *after* the fsync, so a machine counts its own vote only once the vote is durable. Messages in
//!   `send_early`, such as proposals, may be sent during the fsync.
//! - The caller handles `events` in order, in the same step.
//! - Steps leave bulk data unsent, because all shards share a link. After its steps, the caller asks a machine for that data
//!   while the link has room: see [`paxos::Replica::unsent`] and [`eventual::Replica::unsent`].
//!
//! Time is a parameter ([`time::Time`]), and decides only when to ask, retry, suspect or expire. A refusal is an
//! ordinary outcome, and never an error.
//!
//! The main safety invariants are asserted in production too. What else a step relies on is a `debug_assert!`, which
//! the simulator and the model checker run. In production, a wrong assertion could stop every replica at each restart.
//!
//! A machine can be cloned, and its hash covers all state that affects its behaviour, except [`election_timeout`]. This lets
//! the model checker in `tests/sim/models` explore every execution.
//!
//! # Layout
//! [`paxos`] and [`eventual`] are the two protocols, and never import each other. [`ids`], [`members`], [`time`],
//! [`effects`], [`encoding`], [`placement`], [`tables`], [`election_timeout`], [`timeline`] and [`startup_quorum`] are shared
//! building blocks. [`breaks`] lets the simulator inject bugs.

pub mod breaks;
pub mod collect;
pub mod effects;
pub mod election_timeout;
pub mod encoding;
pub mod eventual;
pub mod ids;
pub mod members;
pub mod paxos;
pub mod placement;
pub mod startup_quorum;
pub mod tables;
pub mod time;
pub mod timeline;
