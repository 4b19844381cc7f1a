//! The bodies of purchases. The pod checks each field here, before anything is reserved. The customer's shard checks the sums,
//! since those may depend on the items' prices.

use super::{Body, Bulk, check_unique};
use crate::problem::Problem;
use crate::v1::containers::{List, Pairs};
use crate::v1::currencies::IsoCurrency;
use crate::v1::fields::{Amount, HoldSeconds, Id, Note, PaidBy, Quantity, Rate, Region, Time, bad_body};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    self, LINES_MAX, METADATA_BYTES_MAX, METADATA_PAIRS_MAX, OrderName, Payment, Terms,
};
use kassa_contract::request::{ItemId, OrderId, UserId};
use kassa_contract::taxes::{RATES_MAX, TaxRate};
use kassa_contract::v1::{BULK_LINES_MAX, ROWS_MAX, V1Op};
use serde::Deserialize;
use std::fmt::Display;
use std::sync::Arc;
use utoipa::ToSchema;

with_row! {
    Purchase {
        /// The items to buy. Either all lines are bought, or none. A SKU may be on several lines.
        #[schema(value_type = Vec<PurchaseLine>, min_items = 1, max_items = 2048)]
        lines: List<PurchaseLine, LINES_MAX>,
        #[schema(inline)]
        payment: PaidBy,
        /// An amount that is subtracted from the sum of the lines.
        #[schema(inline)]
        discount: Option<Amount>,
        /// The purchase is refused unless this is its total.
        #[schema(inline)]
        expected_total: Option<Amount>,
        /// How long the units are held while the order waits for its capture or release. Allowed only if `payment` is `external`.
        /// Without this field, the order is paid at once.
        #[schema(value_type = Option<u32>, minimum = 1, maximum = 604_800)]
        hold_seconds: Option<HoldSeconds>,
        /// The payment provider's id of the payment, or your id of the invoice. Not allowed with `wallet`, nor with `hold_seconds`.
        #[schema(value_type = Option<String>, max_length = 256)]
        reference: Option<Note>,
        /// A label by which reports group the tax, such as `FR` or `reverse-charge`. It has no white space at an end and no invisible
        /// character. The lines need a `tax_rate`.
        #[schema(value_type = Option<String>, min_length = 1, max_length = 32)]
        tax_region: Option<Region>,
        /// When the invoice has to be paid. kassa only stores this time. Allowed only if `payment` is `invoice`.
        #[schema(value_type = Option<String>, format = DateTime)]
        due_at: Option<Time>,
    }
    level 3 {
        /// The currency of all amounts, as a code of ISO 4217. Every amount but a unit price is then a whole number of the
        /// currency's smallest coin. The default is the unnamed currency.
        #[schema(inline)]
        currency: Option<IsoCurrency>,
        /// Whether the prices contain the lines' `tax`. By default the tax is added.
        tax_included: Option<bool>,
        /// Whether paid units stay on hand, as `committed`, until they are shipped. By default they leave with the sale.
        ship: Option<bool>,
        /// The shop's own notes: up to 16 strings, and 1,024 bytes with their keys. They cannot be erased, so send no personal data.
        #[schema(value_type = Option<BTreeMap<String, String>>)]
        metadata: Option<Pairs<String, String, METADATA_PAIRS_MAX>>,
        /// The part of the total that the wallet pays at once. Allowed only if `payment` is `external` or `invoice`.
        #[schema(inline)]
        wallet_amount: Option<Amount>,
        /// The id of a hold of the same customer. That hold ends, and this order takes over the units that it needs.
        #[schema(inline)]
        replaces: Option<Id>,
    }
    PurchaseRow {
        #[schema(inline)]
        customer: Id,
        #[schema(inline)]
        id: Id,
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PurchaseLine {
    #[schema(inline)]
    sku: Id,
    #[schema(inline)]
    quantity: Quantity,
    /// The price of one unit. The default is the item's price in the order's currency.
    #[schema(inline)]
    unit_price: Option<Amount>,
    /// Whether the line takes units from stock, as it does by default. Send `false` for postage or a fee. Such a line needs a
    /// `unit_price`, and its SKU need not exist as an item.
    stock: Option<bool>,
    /// An amount that is subtracted from the whole line. The order needs a `currency`.
    #[schema(inline)]
    discount: Option<Amount>,
    /// The tax of the whole line. The order needs a `currency`. Beside `tax_rate`, send it on all lines or on none: it is then
    /// kept, unless it is off by more than two coins plus half a coin for each unit.
    #[schema(inline)]
    tax: Option<Amount>,
    /// The line's rate of tax, as a percentage from 0 to 100 with up to four decimals. kassa computes the tax after all
    /// discounts, once for each rate. `none` is for a line outside tax, such as a gift card, which takes no share of the order's
    /// discount. The order needs a `currency`, a rate on every line, and at most 16 different rates.
    #[schema(value_type = Option<String>, pattern = r"^[0-9]{1,3}(\.[0-9]{1,4})?$|^none$")]
    tax_rate: Option<Rate>,
    /// Where the units are taken. The default is the item's unnamed location.
    #[schema(inline)]
    location: Option<Id>,
    /// The most units of this SKU that the customer may have in held and paid orders with a limit, including this order.
    #[schema(value_type = Option<u64>, minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    limit: Option<Quantity>,
}

impl Body for Purchase {
    const IS_PURCHASE: bool = true;

    fn needs_level_3(&self) -> bool {
        self.has_field_of_level_3() || self.lines.0.iter().any(PurchaseLine::has_field_of_level_3)
    }

    fn needs_level_6(&self) -> bool {
        self.tax_region.is_some() || has_rate(&self.lines.0)
    }

    fn needs_level_7(&self) -> bool {
        self.payment.0 == Payment::Invoice || has_line_outside_tax(&self.lines.0)
    }
}

impl Purchase {
    /// Validates the purchase. `at` is this object's JSON Pointer within the body, for error messages.
    pub fn into_op(mut self, name: OrderName, at: impl Display) -> Result<V1Op, Problem> {
        let bad = |field: &str, what: &str| Err(bad_body(format!("{at}/{field}"), what));
        let terms = match self.take_terms() {
            Ok(terms) => terms,
            Err((field, what)) => return bad(field, what),
        };
        let has_rates = has_rate(&self.lines.0);
        if has_rates {
            check_rates(&self.lines.0, self.currency, &at)?;
        } else if self.tax_region.is_some() {
            return bad("tax_region", "it needs rates: send a `tax_rate` on each line, or leave this out");
        }
        let has_own_taxes = has_rates && self.lines.0[0].tax.is_some();
        let mut lines = Vec::with_capacity(self.lines.0.len());
        for (index, line) in self.lines.0.into_iter().enumerate() {
            lines.push(line.check(self.currency, format_args!("{at}/lines/{index}"))?);
        }
        // An order stores a fingerprint (a hash) of its request, to recognize a repeat. A request that was first sent to release
        // 0.2.0 must have the same fingerprint when it is repeated after an upgrade. That holds only if each absent field becomes
        // its type's default here.
        let purchase = orders::Purchase {
            name,
            lines,
            discount: or_zero(self.discount),
            expected_total: self.expected_total.map(|it| it.0),
            terms,
            currency: self.currency.map(|it| it.code),
            decimals: self.currency.map_or(0, |it| it.decimals),
            tax_included: self.tax_included.unwrap_or_default(),
            ship: self.ship.unwrap_or_default(),
            metadata: self.metadata.map(|it| it.0).unwrap_or_default(),
            wallet_part: or_zero(self.wallet_amount),
            replaces: self.replaces.map(|it| OrderId(it.0)),
            tax_region: self.tax_region.map(|it| it.0),
            has_own_taxes,
        };
        if let Some(currency) = self.currency {
            currency.check_coins(purchase.discount, format_args!("{at}/discount"))?;
            currency.check_coins(
                purchase.expected_total.unwrap_or_default(),
                format_args!("{at}/expected_total"),
            )?;
            currency.check_coins(purchase.wallet_part, format_args!("{at}/wallet_amount"))?;
        }
        if purchase.replaces.as_ref() == Some(&purchase.name.id) {
            return bad("replaces", "an order cannot replace itself: place the new order under a new id");
        }
        let bytes: usize = purchase.metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
        if bytes > METADATA_BYTES_MAX {
            return bad(
                "metadata",
                &format!("keys and values have {bytes} bytes: send up to {METADATA_BYTES_MAX}"),
            );
        }
        Ok(V1Op::Purchase(purchase.into()))
    }

    /// How and when the purchase is paid. The error names the faulty field, and says what is wrong.
    fn take_terms(&mut self) -> Result<Terms, (&'static str, &'static str)> {
        let (reference, due_at) = (self.reference.take().map(|it| it.0), self.due_at.take().map(|it| it.0));
        match (self.payment.0, self.hold_seconds.take()) {
            (Payment::Wallet | Payment::External, _) if due_at.is_some() => {
                Err(("due_at", "only an invoice has one: leave this out, or pay with \"invoice\""))
            }
            (Payment::Wallet, _) if self.wallet_amount.is_some() => {
                Err(("wallet_amount", "the wallet pays all: leave this out, or pay with \"external\""))
            }
            (Payment::Wallet, Some(_)) => {
                Err(("hold_seconds", "a wallet pays at once: leave this out, or pay with \"external\""))
            }
            (Payment::Wallet, None) if reference.is_some() => {
                Err(("reference", "only an \"external\" payment or an invoice has one: leave this out"))
            }
            (Payment::Wallet, None) => Ok(Terms::Wallet),
            (Payment::External, None) => Ok(Terms::External { reference }),
            (Payment::External, Some(_)) if reference.is_some() => {
                Err(("reference", "a hold is not paid yet: send the reference with its capture"))
            }
            (Payment::External, Some(HoldSeconds(seconds))) => Ok(Terms::Hold { seconds }),
            (Payment::Invoice, None) if due_at == Some(LedgerTime::default()) => {
                Err(("due_at", "the time is not after the start of 1970: check the year, or leave this out"))
            }
            (Payment::Invoice, None) => Ok(Terms::Invoice { reference, due_at }),
            (Payment::Invoice, Some(_)) => Err((
                "hold_seconds",
                "an invoice is sold at once: leave this out, or hold with \"external\" and let the invoice replace that hold",
            )),
        }
    }
}

impl PurchaseLine {
    const fn has_field_of_level_3(&self) -> bool {
        self.discount.is_some() || self.tax.is_some() || self.location.is_some() || self.limit.is_some()
    }

    fn check(
        self,
        currency: Option<IsoCurrency>,
        at: std::fmt::Arguments<'_>,
    ) -> Result<orders::PurchaseLine, Problem> {
        let bad = |field, what| Err(bad_body(format!("{at}/{field}"), what));
        let (stock, unit_price) = (self.stock.unwrap_or(true), self.unit_price.map(|it| it.0));
        if !stock && unit_price.is_none() {
            return bad("unit_price", "a line without stock has no item to take a price from: send one");
        } else if !stock && self.location.is_some() {
            return bad("location", "a line without stock takes no units from a location: leave this out");
        }
        for (field, amount) in [("discount", &self.discount), ("tax", &self.tax)] {
            match (amount, currency) {
                (Some(amount), Some(currency)) => {
                    currency.check_coins(amount.0, format_args!("{at}/{field}"))?
                }
                (Some(_), None) => return bad(field, "it needs a currency: send the order's `currency` too"),
                (None, _) => {}
            }
        }
        Ok(orders::PurchaseLine {
            sku: ItemId(self.sku.0),
            quantity: self.quantity.0,
            unit_price,
            stock,
            discount: or_zero(self.discount),
            tax: or_zero(self.tax),
            location: self.location.map(|it| it.0).unwrap_or_default(),
            limit: self.limit.map(|it| it.0),
            tax_rate: self.tax_rate.map(|it| it.0),
        })
    }
}

fn has_rate(lines: &[PurchaseLine]) -> bool {
    lines.iter().any(|line| line.tax_rate.is_some())
}

fn has_line_outside_tax(lines: &[PurchaseLine]) -> bool {
    lines.iter().any(|line| line.tax_rate.as_ref().is_some_and(|rate| rate.0 == TaxRate::NONE))
}

/// Checks the lines of a purchase in which some line has a rate.
fn check_rates(
    lines: &[PurchaseLine],
    currency: Option<IsoCurrency>,
    at: impl Display,
) -> Result<(), Problem> {
    let (mut rates, has_tax) = (Vec::new(), lines.iter().any(|line| line.tax.is_some()));
    for (index, line) in lines.iter().enumerate() {
        let bad = |field, what: &str| Err(bad_body(format!("{at}/lines/{index}/{field}"), what));
        let Some(Rate(rate)) = line.tax_rate else {
            return bad(
                "tax_rate",
                "another line has a rate: send one on each line, \"0\" for a supply without tax, or \"none\" for a gift card",
            );
        };
        if currency.is_none() {
            return bad("tax_rate", "it needs a currency: send the order's `currency` too");
        } else if has_tax && line.tax.is_none() {
            return bad(
                "tax",
                "another line gives its tax beside its rate: send `tax` on all lines, or on none",
            );
        } else if !rates.contains(&rate) {
            rates.push(rate);
        }
        if rates.len() > RATES_MAX {
            return bad(
                "tax_rate",
                &format!("the order has too many different rates: send up to {RATES_MAX}"),
            );
        }
    }
    Ok(())
}

fn or_zero(amount: Option<Amount>) -> Money {
    amount.map_or(Money::ZERO, |it| it.0)
}

/// Many purchases in one request. All orders together may have at most 8,192 lines.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Purchases {
    #[schema(value_type = Vec<PurchaseRow>, min_items = 1, max_items = 128)]
    orders: List<PurchaseRow, ROWS_MAX>,
}

impl Body for Purchases {
    const IS_PURCHASE: bool = true;

    fn needs_level_3(&self) -> bool {
        self.orders.0.iter().any(|row| {
            row.has_field_of_level_3() || row.lines.0.iter().any(PurchaseLine::has_field_of_level_3)
        })
    }

    fn needs_level_6(&self) -> bool {
        self.orders.0.iter().any(|row| row.tax_region.is_some() || has_rate(&row.lines.0))
    }

    fn needs_level_7(&self) -> bool {
        self.orders
            .0
            .iter()
            .any(|row| row.payment.0 == Payment::Invoice || has_line_outside_tax(&row.lines.0))
    }
}

impl Bulk for Purchases {
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem> {
        let rows = self.orders.0;
        check_unique(rows.iter().map(|row| (&row.customer.0, &row.id.0)), "orders", "id")?;
        let lines: usize = rows.iter().map(|row| row.lines.0.len()).sum();
        if lines > BULK_LINES_MAX {
            return Err(bad_body(
                "/orders",
                format!("the orders have {lines} lines: send up to {BULK_LINES_MAX} in one request"),
            ));
        }
        let op = |(index, ((Id(customer), Id(id)), it)): (usize, (_, Purchase))| {
            let name = OrderName { customer: UserId(customer), id: OrderId(id) };
            it.into_op(name, format_args!("/orders/{index}")).map(Arc::new)
        };
        rows.into_iter().map(PurchaseRow::split).enumerate().map(op).collect()
    }
}
