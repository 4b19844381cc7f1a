//! Uses the ledger as a redo log. A restore first imports the backup's copy of the tables (the scan), and then replays
//! the backup's ledger entries.
//!
//! The entries get new positions, so each entry's link to its account's previous entry is rebuilt. Versions and times
//! do not change.

use super::accounts::save_account;
use super::adjustments::save_adjusted;
use super::{AccountRecord, Accounts, Body, Change, Entry, Ledger, Posting, decode_account};
use crate::record::key_in;
use kassa_contract::ledger::{Chain, Head, LedgerTime};
use kassa_contract::v1::Adjusted;
use kassa_protocols::tables::State;

/// Stores an account from a backup, after passing its record through `restored`.
pub fn import_account<T: AccountRecord>(
    state: &mut State,
    key: &[u8],
    stored: &[u8],
    restored: impl FnOnce(T) -> T,
) {
    let (record, Chain { version, .. }) = decode_account(stored);
    save_account(state, key, &restored(record), Chain { version, last: None });
}

impl Ledger {
    /// An empty ledger for a restored shard. `began` is when the backed-up ledgers started, and `trimmed` is the time
    /// up to which their old entries were deleted.
    #[must_use]
    pub fn restored(began: LedgerTime, trimmed: LedgerTime, epoch: u64) -> Self {
        Self { head: Head { began, time: began, trimmed, epoch, ..Head::default() }, ..Self::default() }
    }

    /// Appends an entry of a backup. If the entry is newer than its account's record, `after_image` computes the new
    /// record from the old one.
    pub fn replay<A: Accounts>(
        &mut self,
        state: &mut State,
        Entry { time, body }: Entry,
        after_image: impl FnOnce(Option<A::Record>, &Posting) -> A::Record,
    ) {
        self.advance(time);
        let Body::Posting(posting) = body else {
            self.append(state, body);
            return;
        };
        let key = key_in(A::TABLE, &[posting.account.as_bytes()]);
        let (own, chain) = state.read(&key, decode_account::<A::Record>).unzip();
        let chain = chain.unwrap_or_default();
        let Posting { version, balance, committed, currency_balance, .. } = posting;
        let record = match own {
            Some(own) if chain.version >= version => own,
            older => after_image(older, &posting),
        };
        if let Change::Adjusted(adjustment) = &posting.change {
            let (account, adjustment, actor) =
                (posting.account.clone(), adjustment.clone(), posting.actor.clone());
            save_adjusted(
                state,
                &Adjusted { account, time, version, balance, adjustment, committed, currency_balance, actor },
            );
        }
        let version = chain.version.max(version);
        let last = self.append(state, Body::Posting(Posting { previous: chain.last, ..posting }));
        save_account(state, &key, &record, Chain { version, last });
    }
}
