//! One store of a pod: a fjall database with the keyspaces `log` and `tables`.

pub mod error;
pub mod marker;
#[expect(
    dead_code,
    reason = "the release also used what these checks find to repair a store and to report on it"
)]
mod preflight;
mod record;
pub mod store;
