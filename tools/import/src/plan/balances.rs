//! Plans a customer's opening balances. An import never changes a balance that exists.
//!
//! Every customer has a balance in the unnamed currency. One in a named currency exists from the first time that the customer
//! gets such money, and stays even at 0. So a missing balance cannot be one that was spent, and an import can open it.

use super::Case;
use super::change::{Step, Writes};
use super::facts::Decided;
use crate::currency::TOO_MANY;
use crate::entry::WalletEntry;
use crate::options::Field;
use crate::report::{Severity, list_currencies};
use crate::row::Row;
use crate::write::{Amount, adjustment_id};
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::money::Money;
use kassa_contract::text::escape;

const STAYS: &str = "no import changes a balance, so send PUT /v1/customers/{customer}/adjustments/{id}";

impl Case<'_> {
    pub(super) fn plan_balances(&self, rows: &[&Row], writes: &mut Writes) -> Decided<()> {
        let customer = self.account;
        let mut balances = Vec::from_iter(rows.iter().filter_map(|row| Some((*row, row.amount.as_ref()?))));
        // The unnamed currency goes into the write that creates the customer, or an interruption could leave it at 0 for good.
        balances.sort_by_key(|(row, _)| row.currency);
        for (row, wanted) in balances {
            let code = row.currency.map(|it| it.to_string());
            let amount = wanted.value.to_string();
            let id = adjustment_id(self.run.name, code.as_deref());
            let Some((customer, balance)) = customer.and_then(|it| Some((it, it.amount_in(row.currency)?)))
            else {
                if customer.is_some() && wanted.value == Money::ZERO {
                    continue;
                }
                if customer.is_some_and(|it| it.amounts.len() + writes.steps.len() >= CURRENCIES_MAX) {
                    writes.say(Severity::Reported, row, TOO_MANY);
                } else {
                    writes.replaced.push((row.number, Field::Balance, ().into()));
                    let step = Step::new(row, id, Amount::Money(amount), 0);
                    writes.steps.push_mut(Step { opens: true, ..step }).adjustment.currency = code;
                }
                continue;
            };
            if balance == amount {
                continue;
            }
            // The customer may have spent the money of an earlier run.
            let own = self.own_wallet_adjustment(&id)?;
            let found = match own.and_then(WalletEntry::credit) {
                Some(opening) if opening == wanted.value => continue,
                _ if wanted.is_unedited() && !self.options().overwrite => {
                    writes.keep_unedited(row, Field::Balance, false);
                    continue;
                }
                Some(opening) => format!("got {opening} under this --id"),
                None => format!("exists with a balance of {}", escape(balance)),
            };
            let other_way = if code.is_none() && !customer.amounts.is_empty() {
                let codes = list_currencies(customer.amounts.keys());
                format!(
                    ". The customer has money in {codes}; if the file is for one of these, give it with --currency"
                )
            } else {
                String::new()
            };
            let severity = if wanted.is_edited() { Severity::Wrong } else { Severity::Reported };
            let message = row.message(severity, format!("{STAYS}{other_way}"));
            writes.messages.push(message.with(format_args!("{found}, not {amount};")));
        }
        Ok(())
    }
}
