//! The bodies that change items and their stock.

use super::{Body, Bulk, check_unique};
use crate::problem::Problem;
use crate::v1::containers::{Ids, List, Object, Pairs};
use crate::v1::currencies::IsoCurrency;
use crate::v1::fields::{Amount, Count, Delta, Id, Location, Note, Price, bad_body};
use kassa_books::shapes::Decimal;
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::items::LOCATIONS_MAX;
use kassa_contract::ledger::AccountId;
use kassa_contract::request::ItemId;
use kassa_contract::v1::{self, ROWS_MAX, Recount, V1Op};
use serde::Deserialize;
use std::sync::Arc;
use utoipa::ToSchema;

with_row! {
    /// An item's new settings. Send at least one of `price`, `prices`, `for_sale`, `locations` and `name`. The others stay as they are.
    /// `for_sale` without a price, a name or a location creates no item, unless `if_version` is 0.
    NewPrice {
        /// The price in the unnamed currency.
        #[schema(inline)]
        price: Option<Price>,
        /// The request is refused unless the item's current `version` equals this number. An item that does not exist has version 0.
        #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
        if_version: Option<Count>,
    }
    level 3 {
        /// Up to 16 prices, by codes of ISO 4217. The object replaces all of the item's prices in named currencies.
        #[schema(value_type = Option<BTreeMap<String, Decimal>>, inline, examples(json!({"EUR": "7.25"})))]
        prices: Option<Pairs<IsoCurrency, Amount, CURRENCIES_MAX>>,
        /// `false` refuses new purchases and checkouts, while holds and shipments go on. A new item is for sale.
        for_sale: Option<bool>,
        /// The ids of locations to add, unless the item has them. A location is never removed, and an item takes 64.
        #[schema(value_type = Option<BTreeSet<String>>, max_items = 64)]
        locations: Option<Ids<LOCATIONS_MAX>>,
        /// A name for people to read, of up to 256 bytes. The empty text removes the name.
        #[schema(value_type = Option<String>, max_length = 256)]
        name: Option<Note>,
    }
    /// One item in a bulk request. Its new settings and its stock adjustment take effect together, or not at all.
    /// `for_sale` or an adjustment without a price, a name or a location creates no item, unless `if_version` is 0.
    ItemRow {
        #[schema(inline)]
        sku: Id,
        #[schema(value_type = Option<StockAdjustmentWithId>)]
        adjustment: Option<Object<StockAdjustmentWithId>>,
    }
}

impl Body for NewPrice {
    fn needs_level_3(&self) -> bool {
        self.has_field_of_level_3()
    }

    fn needs_level_4(&self) -> bool {
        self.name.is_some()
    }
}

impl NewPrice {
    pub fn check(self, sku: AccountId) -> Result<v1::ItemRow, Problem> {
        if self.is_empty() {
            let what = "missing field: send `price`, `prices`, `for_sale`, `locations` or `name`";
            return Err(bad_body("/price", what));
        }
        Ok(self.into_row(sku))
    }

    const fn is_empty(&self) -> bool {
        self.price.is_none() && !self.has_field_of_level_3()
    }

    fn into_row(self, sku: AccountId) -> v1::ItemRow {
        v1::ItemRow {
            sku: ItemId(sku),
            keeps_price: self.price.is_none(),
            price: self.price.map(|it| it.0).unwrap_or_default(),
            if_version: self.if_version.map(|it| it.0),
            adjustment: None,
            prices: self
                .prices
                .map(|it| it.0.into_iter().map(|(currency, price)| (currency.code, price.0)).collect()),
            for_sale: self.for_sale,
            locations: self.locations.map(|it| it.0).unwrap_or_default(),
            name: self.name.map(|it| it.0),
            actor: None,
        }
    }
}

with_row! {
    /// A change to an item's stock. Send either `delta` or `count`.
    StockAdjustment {
        /// The number of units to add. A negative number takes units away.
        #[schema(value_type = Option<i64>, minimum = -9_007_199_254_740_991_i64, maximum = 9_007_199_254_740_991_i64, examples(10))]
        delta: Option<Delta>,
        /// Sets the stock to the number of units counted in the warehouse. Include the units that are held or committed.
        #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
        count: Option<Count>,
        #[schema(inline)]
        reason: Note,
        /// The request is refused unless the current `version` of the item, or of `location`, equals this number.
        #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
        if_version: Option<Count>,
    }
    level 3 {
        /// The location whose units change. The default is the unnamed location.
        #[schema(value_type = Option<String>, max_length = 128)]
        location: Option<Location>,
        /// Makes a positive `delta` a transfer of available units from this location. The empty text names the unnamed location.
        #[schema(value_type = Option<String>, max_length = 128)]
        from: Option<Location>,
    }
    /// A change to an item's stock. Send either `delta` or `count`.
    StockAdjustmentWithId {
        #[schema(inline)]
        id: Id,
    }
}

impl Body for StockAdjustment {
    fn needs_level_3(&self) -> bool {
        self.has_field_of_level_3()
    }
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
        let (location, from) = (self.location.map(|it| it.0).unwrap_or_default(), self.from.map(|it| it.0));
        let bad = |field, what| Err(bad_body(format!("{at}/{field}"), what));
        match (&from, units) {
            (Some(_), Recount::To(_)) => return bad("count", "a transfer cannot count: send a `delta`"),
            (Some(_), Recount::By(..=0)) => {
                return bad("delta", "a transfer moves units to `location`: send 1 or more");
            }
            (Some(from), _) if *from == location => {
                return bad("from", "it equals `location`: name two different locations");
            }
            (Some(_) | None, _) => {}
        }
        Ok(v1::StockAdjustment {
            id,
            units,
            reason: self.reason.0,
            if_version: self.if_version.map(|it| it.0),
            location,
            from,
            actor: None,
        })
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ItemRows {
    #[schema(value_type = Vec<ItemRow>, min_items = 1, max_items = 128)]
    rows: List<ItemRow, ROWS_MAX>,
}

impl Body for ItemRows {
    fn needs_level_3(&self) -> bool {
        self.rows.0.iter().any(|row| {
            row.price.is_none()
                || row.has_field_of_level_3()
                || row.adjustment.as_ref().is_some_and(|it| it.0.has_field_of_level_3())
        })
    }

    fn needs_level_4(&self) -> bool {
        self.rows.0.iter().any(|row| row.name.is_some())
    }
}

impl Bulk for ItemRows {
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem> {
        check_unique(self.rows.0.iter().map(|row| &row.sku.0), "rows", "sku")?;
        let op = |(index, row): (usize, ItemRow)| {
            let ((Id(sku), adjustment), settings) = row.split();
            if settings.is_empty() && adjustment.is_none() {
                let what =
                    "missing field: send `price`, `prices`, `for_sale`, `locations`, `name` or `adjustment`";
                return Err(bad_body(format!("/rows/{index}/price"), what));
            }
            let mut row = settings.into_row(sku);
            if let Some(((Id(id),), adjustment)) = adjustment.map(|it| it.0.split()) {
                row.adjustment = Some(adjustment.check(id, &format!("/rows/{index}/adjustment"))?);
            }
            Ok(V1Op::PutItem(row).into())
        };
        self.rows.0.into_iter().enumerate().map(op).collect()
    }
}
