//! Turns accounts, orders and entries into the rows of a CSV file.

use super::output::{Csv, Rows};
use kassa_books::export::{EntryRow, TaxRow};
use kassa_books::shapes::{ItemOrCustomer, Order};
use kassa_client::csv::id_check;
use kassa_contract::money::Money;
use std::collections::BTreeMap;
use std::io;

pub const ORDERS: &[&str] = &[
    "created_at",
    "customer",
    "id",
    "state",
    "payment",
    "reference",
    "discount",
    "total",
    "refunded",
    "line",
    "sku",
    "quantity",
    "unit_price",
    "units_refunded",
    "currency",
    "tax_included",
    "paid_at",
    "fulfilment",
    "replaces",
    "replaced_by",
    "currency_discount",
    "currency_total",
    "currency_refunded",
    "tax",
    "refunded_tax",
    "wallet_amount",
    "external_amount",
    "currency_unit_price",
    "line_discount",
    "line_tax",
    "line_total",
    "location",
    "units_shipped",
    "units_cancelled",
    "outstanding",
    "due_at",
];
pub const ENTRIES: &[&str] = &[
    "time",
    "kind",
    "account_type",
    "account",
    "version",
    "delta",
    "balance",
    "held",
    "price",
    "amount",
    "order_customer",
    "order",
    "cart",
    "refund",
    "adjustment",
    "reason",
    "committed",
    "currency",
    "currency_delta",
    "currency_balance",
    "currency_amount",
    "wallet_amount",
    "external_amount",
    "shipment",
    "expires_at",
    "replaced_by",
    "tax",
    "reference",
    "settled_amount",
    "actor",
    "shipment_reference",
    "offset_amount",
    "outstanding_delta",
    "payment",
    "via",
    "payment_reference",
];
pub const TAXES: &[&str] = &[
    "time",
    "customer",
    "order",
    "kind",
    "currency",
    "tax_region",
    "rate",
    "net",
    "tax",
    "paid_at",
    "refund",
    "reference",
];

impl Rows for ItemOrCustomer {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()> {
        match self {
            Self::Item(it) => {
                // Leave the price empty if the item has none. An import of this file would take "0" for a real price, and
                // make the item free.
                let price = it.has_price.then_some(&*it.price);
                csv.text(&*it.sku).plain(price);
                for count in [it.available, it.reserved, it.held, it.on_hand, it.version] {
                    csv.value(Some(count));
                }
                csv.plain(&*id_check(&it.sku)).value(Some(it.committed));
                csv.value(Some(it.for_sale)).value(Some(it.has_price)).text(it.name.as_deref());
                csv.text(&*list_amounts(&it.prices));
                csv.value(Some(it.locations.values().map(|at| at.available).sum::<u64>()));
                csv.value(Some(it.locations.values().map(|at| at.on_hand).sum::<u64>())).plain(price);
                for count in [it.available, it.reserved, it.held, it.on_hand, it.committed] {
                    csv.value(Some(count));
                }
                csv.value(Some(it.for_sale)).value(Some(it.has_price)).text(it.name.as_deref());
            }
            Self::Customer(it) => {
                csv.text(&*it.id).plain(&*it.balance).value(Some(it.version)).plain(&*id_check(&it.id));
                csv.text(&*list_amounts(&it.balances)).plain(&*it.balance);
            }
        }
        csv.end_row()
    }
}

/// Formats the amounts in named currencies, as in `EUR 10 / GBP 8.5`.
fn list_amounts(amounts: &BTreeMap<String, String>) -> String {
    Vec::from_iter(amounts.iter().map(|(code, amount)| format!("{code} {amount}"))).join(" / ")
}

/// An order has one row for each of its lines. Only the first row has the amounts of the whole order, so that these columns
/// can be added up.
impl Rows for Order {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()> {
        // An amount in a named currency has its own column, and counts as 0 in the column for the unnamed currency.
        let is_named = self.currency.is_some();
        let unnamed = |amount| if is_named { "0" } else { amount };
        let sums = [&*self.discount, &*self.total, &*self.refunded];
        let refunded_tax: Money = self.refunds.iter().map(|refund| refund.tax.0).sum();
        for index in 0..self.lines.len().max(1) {
            let (is_first, line) = (index == 0, self.lines.get(index));
            let price = line.map(|it| &*it.unit_price);
            csv.plain(&*self.created_at).text(&*self.customer).text(&*self.id);
            csv.plain(self.state).plain(self.payment).text(self.reference.as_deref());
            for sum in sums {
                csv.plain(is_first.then_some(unnamed(sum)));
            }
            csv.value(line.map(|_| index)).text(line.map(|it| &*it.sku)).value(line.map(|it| it.quantity));
            csv.plain(price.map(unnamed)).value(line.map(|it| it.refunded));
            csv.plain(self.currency.as_deref()).value(Some(self.tax_included)).plain(self.paid_at.as_deref());
            csv.plain(self.fulfilment).text(self.replaces.as_deref()).text(self.replaced_by.as_deref());
            for sum in sums {
                csv.plain((is_first && is_named).then_some(sum));
            }
            for sum in [self.tax.0, refunded_tax, self.wallet_amount.0, self.external_amount.0] {
                csv.value(is_first.then_some(sum));
            }
            csv.plain(price.filter(|_| is_named)).value(line.map(|it| it.discount));
            csv.value(line.map(|it| it.tax)).value(line.map(|it| it.total));
            csv.text(line.and_then(|it| it.location.as_deref()));
            csv.value(line.map(|it| it.shipped)).value(line.map(|it| it.cancelled));
            csv.value(is_first.then_some(self.outstanding.0)).plain(self.due_at.as_deref()).end_row()?;
        }
        Ok(())
    }
}

impl Rows for EntryRow {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()> {
        let entry = &self.entry;
        let (account, order) = (entry.account.as_ref(), entry.order.as_ref());
        csv.plain(&*entry.time)
            .plain(entry.kind)
            .plain(account.map(|it| it.r#type))
            .text(account.map(|it| &*it.id))
            .value(entry.version)
            .plain(entry.delta.as_deref())
            .plain(entry.balance.as_deref())
            .value(entry.held)
            .plain(entry.price.as_deref())
            .plain(entry.amount.as_deref())
            .text(order.map(|it| &*it.customer))
            .text(order.map(|it| &*it.id))
            .text(entry.cart.as_deref())
            .text(entry.refund.as_deref())
            .text(entry.adjustment.as_deref())
            .text(entry.reason.as_deref())
            .value(entry.committed)
            .plain(entry.currency.as_deref())
            .plain(entry.currency_delta.as_deref())
            .plain(entry.currency_balance.as_deref())
            .plain(entry.currency_amount.as_deref())
            .plain(entry.wallet_amount.as_deref())
            .plain(entry.external_amount.as_deref())
            .text(entry.shipment.as_deref())
            .plain(entry.expires_at.as_deref())
            .text(entry.replaced_by.as_deref())
            .plain(self.tax.as_deref())
            .text(self.reference.as_deref())
            .plain(entry.settled_amount.as_deref())
            .text(entry.actor.as_deref())
            .text(entry.shipment_reference.as_deref())
            .plain(entry.offset_amount.as_deref())
            .plain(entry.outstanding_delta.as_deref())
            .text(entry.payment.as_deref())
            .plain(entry.via)
            .text(entry.payment_reference.as_deref())
            .end_row()
    }
}

impl Rows for TaxRow<'_> {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()> {
        csv.plain(self.time).text(self.customer).text(self.order).plain(self.kind);
        csv.plain(self.currency).text(self.tax_region).plain(self.rate.as_deref());
        csv.plain(&*self.net).plain(&*self.tax);
        csv.plain(self.paid_at).text(self.refund).text(self.reference).end_row()
    }
}
