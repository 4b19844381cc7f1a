//! Plans a customer's opening balances. An import never changes a balance that exists.
//!
//! Every customer has a balance in the unnamed currency. One in a named currency exists from the first time that the customer
//! gets such money, and stays even at 0. So a missing balance cannot be one that was spent, and an import can open it.

use super::Planner;
use super::change::{Adjustment, Writes, adjustment_id};
use crate::account::Account;
use crate::report::Severity;
use crate::row::Row;
use kassa_contract::money::Money;
use kassa_contract::text::escape;

const STAYS: &str = "no import changes a balance, so send PUT /v1/customers/{customer}/adjustments/{id}";

impl Planner<'_> {
    pub(super) async fn plan_balances(
        &self,
        rows: &[&Row],
        customer: Option<&Account>,
        writes: &mut Writes,
    ) -> anyhow::Result<()> {
        let mut balances = Vec::from_iter(rows.iter().filter_map(|row| Some((*row, row.amount.as_ref()?))));
        // The unnamed currency goes into the write that creates the customer, or an interruption could leave it at 0 for good.
        balances.sort_by_key(|(row, _)| row.currency);
        for (row, wanted) in balances {
            let (code, amount) = (row.currency.map(|it| it.to_string()), wanted.value.to_string());
            let Some((customer, balance)) = customer.and_then(|it| Some((it, it.amount_in(row.currency)?)))
            else {
                if customer.is_none() || wanted.value != Money::ZERO {
                    writes.replaced.push((row.number, "balance", ().into()));
                    writes.adjustments.push(Adjustment::new(
                        self.name,
                        row,
                        ("currency", code),
                        ("delta", amount.into()),
                        true,
                    ));
                }
                continue;
            };
            if balance == amount {
                continue;
            }
            // The customer may have spent the money of an earlier run.
            let own = self.own_adjustment(&row.id, &adjustment_id(self.name, code.as_deref())).await?;
            let found = match own.map(|own| own.currency_delta.unwrap_or(own.delta)) {
                Some(opening) if opening == amount => continue,
                _ if wanted.is_unedited() && !self.options.overwrite => {
                    writes.keep_newer(row, "balance");
                    continue;
                }
                Some(opening) => format!("got {} under this --id", escape(&opening)),
                None => format!("exists with a balance of {}", escape(balance)),
            };
            let other_way = match customer.amounts.keys().next().filter(|_| code.is_none()) {
                Some(code) => format!(", or name the row's currency, as in --currency {}", escape(code)),
                None => String::new(),
            };
            let severity = if wanted.is_edited() { Severity::Wrong } else { Severity::Reported };
            writes.messages.push(
                row.message(severity, format!("{STAYS}{other_way}"))
                    .with(format_args!("{found}, not {amount};")),
            );
        }
        Ok(())
    }
}
