//! The request bodies of `/v1`, and their conversion to operations. The doc comments of the bodies appear in the OpenAPI
//! document.

use super::fields::{
    Amount, Count, Delta, HoldSeconds, Id, List, Note, Object, PaidBy, Quantity, SignedAmount, bad_body,
};
use crate::problem::Problem;
use kassa_contract::ledger::AccountId;
use kassa_contract::orders::{
    self, LINES_MAX, LineName, OrderName, Payment, REFUNDED_LINES_MAX, RefundRequest, Returned, Terms,
};
use kassa_contract::request::{ItemId, OrderId, UserId};
use kassa_contract::v1::{self, BULK_LINES_MAX, ROWS_MAX, Recount, V1Op};
use serde::Deserialize;
use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use utoipa::ToSchema;

/// Declares two structs with the same fields: `$body` for a single request, and `$row` for use within a bulk request. `$row`
/// also has the ids that a single request has in its path.
macro_rules! with_row {
    ($(#[$doc:meta])* $body:ident { $($(#[$about:meta])* $field:ident: $type:ty,)* } $row:ident { $($id:ident),* }) => {
        $(#[$doc])*
        #[derive(Deserialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $body {
            $($(#[$about])* $field: $type,)*
        }

        $(#[$doc])*
        #[derive(Deserialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $row {
            $(#[schema(inline)] $id: Id,)*
            $($(#[$about])* $field: $type,)*
        }

        impl $row {
            fn split(self) -> (($(row_id!($id),)*), $body) {
                (($(self.$id.0,)*), $body { $($field: self.$field),* })
            }
        }
    };
}

macro_rules! row_id {
    ($id:ident) => {
        AccountId
    };
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NoFields {}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(examples(json!({"price": "7.25"})))]
pub struct NewPrice {
    #[schema(inline)]
    price: Amount,
    /// The request is refused unless the item's current `version` equals this number. An item that does not exist has version 0.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

impl NewPrice {
    pub fn into_op(self, sku: AccountId, adjustment: Option<v1::StockAdjustment>) -> V1Op {
        let if_version = self.if_version.map(|it| it.0);
        V1Op::PutItem(v1::ItemRow {
            sku: ItemId(sku),
            price: self.price.0,
            if_version,
            adjustment,
            ..Default::default()
        })
    }
}

with_row! {
    /// A change to an item's stock. Send either `delta` or `count`.
    StockAdjustment {
        /// The number of units to add. A negative number takes units away.
        #[schema(value_type = Option<i64>, minimum = -9_007_199_254_740_991_i64, maximum = 9_007_199_254_740_991_i64, examples(10))]
        delta: Option<Delta>,
        /// Sets the stock to the number of units counted in the warehouse. Include the units that are held for unpaid orders.
        #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
        count: Option<Count>,
        #[schema(inline)]
        reason: Note,
        /// The request is refused unless the item's current `version` equals this number.
        #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
        if_version: Option<Count>,
    }
    StockAdjustmentWithId { id }
}

impl StockAdjustment {
    /// Validates the adjustment. `at` is this object's JSON Pointer within the body, for error messages.
    pub fn check(self, id: AccountId, at: &str) -> Result<v1::StockAdjustment, Problem> {
        let units = match (self.delta, self.count) {
            (Some(Delta(delta)), None) => Recount::By(delta),
            (None, Some(Count(count))) => Recount::To(count),
            (None, None) => return Err(bad_body(at, "it has neither `delta` nor `count`: send one of them")),
            (Some(_), Some(_)) => {
                return Err(bad_body(format!("{at}/count"), "it cannot go with `delta`: send one of them"));
            }
        };
        Ok(v1::StockAdjustment {
            id,
            units,
            reason: self.reason.0,
            if_version: self.if_version.map(|it| it.0),
            ..Default::default()
        })
    }
}

with_row! {
    WalletAdjustment {
        #[schema(inline)]
        delta: SignedAmount,
        #[schema(inline)]
        reason: Note,
    }
    WalletAdjustmentWithId { id }
}

impl WalletAdjustment {
    pub fn with_id(self, id: AccountId) -> v1::WalletAdjustment {
        v1::WalletAdjustment { id, delta: self.delta.0, reason: self.reason.0, currency: None }
    }
}

with_row! {
    Purchase {
        /// The items to buy. Either all lines are bought, or none. A SKU may be on several lines.
        #[schema(value_type = Vec<PurchaseLine>, min_items = 1, max_items = 2048)]
        lines: List<PurchaseLine, LINES_MAX>,
        #[schema(inline)]
        payment: PaidBy,
        /// An amount that is subtracted from the sum of the lines.
        #[schema(value_type = Option<String>, pattern = r"^[0-9]{1,15}(\.[0-9]{1,18})?$")]
        discount: Option<Amount>,
        /// The purchase is refused unless this is its total.
        #[schema(value_type = Option<String>, pattern = r"^[0-9]{1,15}(\.[0-9]{1,18})?$")]
        expected_total: Option<Amount>,
        /// How long the units are held while the order waits for its capture or release. Allowed only if `payment` is `external`.
        /// Without this field, the order is paid at once.
        #[schema(value_type = Option<u32>, minimum = 1, maximum = 604_800)]
        hold_seconds: Option<HoldSeconds>,
        /// The payment provider's id of the payment. Allowed only if `payment` is `external` and `hold_seconds` is absent.
        #[schema(value_type = Option<String>, max_length = 256)]
        reference: Option<Note>,
    }
    PurchaseRow { customer, id }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PurchaseLine {
    #[schema(inline)]
    sku: Id,
    #[schema(inline)]
    quantity: Quantity,
    /// The price of one unit. The default is the item's price.
    #[schema(value_type = Option<String>, pattern = r"^[0-9]{1,15}(\.[0-9]{1,18})?$")]
    unit_price: Option<Amount>,
    /// Whether the line takes units from stock, as it does by default. Send `false` for postage or a fee. Such a line needs a
    /// `unit_price`, and its SKU need not exist as an item.
    stock: Option<bool>,
}

impl Purchase {
    pub fn into_op(self, name: OrderName, at: &str) -> Result<V1Op, Problem> {
        let bad = |field: &str, what| Err(bad_body(format!("{at}/{field}"), what));
        let terms = match (self.payment.0, self.hold_seconds, self.reference) {
            (Payment::Wallet, None, None) => Terms::Wallet,
            (Payment::Wallet, Some(_), _) => {
                return bad(
                    "hold_seconds",
                    "a wallet pays at once: leave this out, or pay with \"external\"",
                );
            }
            (Payment::Wallet, None, Some(_)) => {
                return bad("reference", "only an \"external\" payment has one: leave this out");
            }
            (Payment::External, None, reference) => Terms::External { reference: reference.map(|it| it.0) },
            (Payment::External, Some(HoldSeconds(seconds)), None) => Terms::Hold { seconds },
            (Payment::External, Some(_), Some(_)) => {
                return bad("reference", "a hold is not paid yet: send the reference with its capture");
            }
        };
        let line = |it: PurchaseLine| orders::PurchaseLine {
            sku: ItemId(it.sku.0),
            quantity: it.quantity.0,
            unit_price: it.unit_price.map(|it| it.0),
            stock: it.stock.unwrap_or(true),
            ..Default::default()
        };
        let lines: Vec<_> = self.lines.0.into_iter().map(line).collect();
        if let Some(index) = lines.iter().position(|line| !line.stock && line.unit_price.is_none()) {
            return bad(
                &format!("lines/{index}/unit_price"),
                "a line without stock has no item to take a price from: send one",
            );
        }
        let (discount, expected_total) =
            (self.discount.map(|it| it.0).unwrap_or_default(), self.expected_total.map(|it| it.0));
        Ok(V1Op::Purchase(
            orders::Purchase { name, lines, discount, expected_total, terms, ..Default::default() }.into(),
        ))
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Capture {
    /// The payment provider's id of the payment. A repeated capture must send the same id.
    #[schema(value_type = Option<String>, max_length = 256)]
    pub reference: Option<Note>,
}

/// A refund of all or part of an order. Send `lines`, `amount` or both.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewRefund, examples(json!({"lines": [{"line": 0, "quantity": 1, "restock": true}], "reason": "broken"})))]
pub struct Refund {
    #[schema(value_type = Option<Vec<RefundLine>>, min_items = 1, max_items = 4096)]
    lines: Option<List<RefundLine, REFUNDED_LINES_MAX>>,
    /// The money to refund. The default is the price of the refunded lines, but at most the part of the order's total that is not
    /// yet refunded.
    #[schema(value_type = Option<String>, pattern = r"^[0-9]{1,15}(\.[0-9]{1,18})?$")]
    amount: Option<Amount>,
    #[schema(inline)]
    reason: Note,
}

/// Units to refund from one line of the order. Name that line by either `line` or `sku`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RefundLine {
    /// The index of the order's line, from 0.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    line: Option<Count>,
    /// The SKU of the line to refund. The order must have exactly one line with this SKU.
    #[schema(value_type = Option<String>, pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 128)]
    sku: Option<Id>,
    #[schema(inline)]
    quantity: Quantity,
    /// Whether the units are for sale again. By default they are not.
    restock: Option<bool>,
}

impl Refund {
    pub fn check(self, id: AccountId) -> Result<RefundRequest, Problem> {
        if self.lines.is_none() && self.amount.is_none() {
            return Err(bad_body("", "it has neither `lines` nor `amount`: send one of them, or both"));
        }
        let line = |(index, it): (usize, RefundLine)| {
            let name = match (it.line, it.sku) {
                (Some(Count(line)), None) => LineName::Index(line),
                (None, Some(Id(sku))) => LineName::Sku(ItemId(sku)),
                (None, None) | (Some(_), Some(_)) => {
                    return Err(bad_body(format!("/lines/{index}"), "send either `line` or `sku`"));
                }
            };
            Ok((name, Returned { quantity: it.quantity.0, restock: it.restock.unwrap_or_default() }))
        };
        let lines =
            self.lines.into_iter().flat_map(|it| it.0).enumerate().map(line).collect::<Result<_, _>>()?;
        Ok(RefundRequest {
            id,
            lines,
            amount: self.amount.map(|it| it.0),
            reason: self.reason.0,
            ..Default::default()
        })
    }
}

/// A request whose rows succeed or fail independently.
pub trait Bulk {
    /// Validates the rows, and converts each row to one operation.
    ///
    /// # Errors
    /// If a row is malformed, or has the same id as another row. Duplicates are rejected because a shard that refuses one
    /// of the two rows would give the other the same refusal.
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem>;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ItemRows {
    #[schema(value_type = Vec<ItemRow>, min_items = 1, max_items = 128)]
    rows: List<ItemRow, ROWS_MAX>,
}

/// One item in a bulk request. Its new price and its stock adjustment take effect together, or not at all.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ItemRow {
    #[schema(inline)]
    sku: Id,
    #[schema(inline)]
    price: Amount,
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
    #[schema(value_type = Option<StockAdjustmentWithId>)]
    adjustment: Option<Object<StockAdjustmentWithId>>,
}

impl Bulk for ItemRows {
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem> {
        check_unique(self.rows.0.iter().map(|row| &row.sku.0), "rows", "sku")?;
        let op = |(index, ItemRow { sku, price, if_version, adjustment }): (usize, ItemRow)| {
            let check =
                |((id,), it): (_, StockAdjustment)| it.check(id, &format!("/rows/{index}/adjustment"));
            let adjustment = adjustment.map(|Object(it)| check(it.split())).transpose()?;
            Ok(NewPrice { price, if_version }.into_op(sku.0, adjustment).into())
        };
        self.rows.0.into_iter().enumerate().map(op).collect()
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerRows {
    #[schema(value_type = Vec<CustomerRow>, min_items = 1, max_items = 128)]
    rows: List<CustomerRow, ROWS_MAX>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerRow {
    #[schema(inline)]
    id: Id,
    #[schema(value_type = Option<WalletAdjustmentWithId>)]
    adjustment: Option<Object<WalletAdjustmentWithId>>,
}

impl Bulk for CustomerRows {
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem> {
        check_unique(self.rows.0.iter().map(|row| &row.id.0), "rows", "id")?;
        let op = |CustomerRow { id, adjustment }| {
            let adjustment = adjustment.map(|Object(it)| it.split()).map(|((id,), it)| it.with_id(id));
            V1Op::PutCustomer(UserId(id.0), adjustment).into()
        };
        Ok(self.rows.0.into_iter().map(op).collect())
    }
}

/// Many purchases in one request. All orders together may have at most 8,192 lines.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Purchases {
    #[schema(value_type = Vec<PurchaseRow>, min_items = 1, max_items = 128)]
    orders: List<PurchaseRow, ROWS_MAX>,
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
        let op = |(index, ((customer, id), it)): (usize, (_, Purchase))| {
            let name = OrderName { customer: UserId(customer), id: OrderId(id) };
            it.into_op(name, &format!("/orders/{index}")).map(Arc::new)
        };
        rows.into_iter().map(PurchaseRow::split).enumerate().map(op).collect()
    }
}

fn check_unique<T: Eq + Hash>(
    mut names: impl Iterator<Item = T>,
    list: &str,
    field: &str,
) -> Result<(), Problem> {
    let mut seen = HashSet::new();
    let twice = names.position(|name| !seen.insert(name));
    twice.map_or(Ok(()), |index| {
        Err(bad_body(format!("/{list}/{index}/{field}"), "an earlier row has it too: send it once"))
    })
}
