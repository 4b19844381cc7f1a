//! Idempotency keys of a shard: key → answer, written in the same replicated write as the effect.
//!
//! Keys live in buckets of shard time that are dropped whole: a key is found for at least
//! [`KEPT`] and at most twice that. A key names the incarnation of the entity that it acted on, so
//! that a batch over the id voids it.

use super::machine::{Key, decode, key_in, save};
use kassa_contract::request::Answer;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::State;
use kassa_protocols::time::{ShardTime, Span};

/// How long a key is honoured at the least. The contract promises ten minutes from the answer to the repeat: either may take a
/// while, and the clock of a leader may be a little fast.
pub const KEPT: Span = Span::from_millis(11 * 60 * 1_000);

/// The table of keys in a shard's records.
pub const TABLE: u8 = b'k';

/// The bucket of a moment. A key is looked for in the current bucket and in the one before.
#[must_use]
pub fn bucket(time: ShardTime) -> u64 {
    time.0 / if breaks::is("key-dropped-early") { 250_000 } else { KEPT.0 }
}

/// The earliest moment of which keys are still kept at `time`: what was stamped before it may have
/// taken effect under a key that is forgotten.
#[must_use]
pub const fn kept_since(time: ShardTime) -> ShardTime {
    ShardTime((time.0 / KEPT.0).saturating_sub(1) * KEPT.0)
}

fn record_key(bucket: u64, op: OpId) -> Key {
    key_in(TABLE, &[&bucket.to_be_bytes(), &op.0.to_be_bytes()])
}

/// Whether the record under this key belongs to a bucket that is due to be dropped at `time`.
#[must_use]
pub fn is_expired(key: &[u8], time: ShardTime) -> bool {
    key.get(1..9)
        .and_then(|bytes| bytes.try_into().ok())
        .is_some_and(|bytes| u64::from_be_bytes(bytes) < bucket(time).saturating_sub(1))
}

/// What `op` was answered, if it took effect on this incarnation.
pub fn find(view: &mut State, op: OpId, incarnation: Incarnation) -> Option<Answer> {
    let current = bucket(view.time);
    let stored = view
        .get(&record_key(current, op))
        .or_else(|| current.checked_sub(1).and_then(|before| view.get(&record_key(before, op))))?;
    let (of, answer): (Incarnation, Answer) = decode(&stored);
    (of == incarnation).then_some(answer)
}

/// Remembers what `op` is answered, with its effect.
pub fn remember(view: &mut State, op: OpId, incarnation: Incarnation, answer: &Answer) {
    remember_since(view, view.time, op, incarnation, answer);
}

/// The same of one that took effect at `time`.
pub fn remember_since(
    view: &mut State,
    time: ShardTime,
    op: OpId,
    incarnation: Incarnation,
    answer: &Answer,
) {
    if !breaks::is("key-not-stored") {
        save(view, &record_key(bucket(time), op), &(incarnation, answer));
    }
}
