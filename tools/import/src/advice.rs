//! The pieces of advice that several messages share.
//!
//! A user will paste a message's first advice into a nightly job. So that advice must be harmless there, and any other way on
//! comes later, with its condition or its consequence.

use crate::account::Units;

/// Where staff change an item's settings.
pub const BY_HAND: &str = "in the office or with PUT /v1/items/{sku}";

/// Where staff change an item's units.
pub const BY_ADJUSTMENT: &str = "in the office or with PUT /v1/items/{sku}/adjustments/{id}";

/// Follows each advice to give `--counted-at`. A system that misses a shipment still lists the shipped units, and the flag would
/// put them on sale again.
pub const COUNTED_AT_CONDITION: &str = "--counted-at is right only for a physical count, or for a system that sees every \
                                        shipment, return and write-off";

/// A cancellation restocks by default, which would put the missing units on sale.
pub const CANCEL_MISSING_UNITS: &str =
    r#"cancel only the missing units, without restocking ("restock": false)"#;

pub const OVERWRITE: &str =
    "--overwrite sets all of the file's prices, names and for_sale, which ends recalls";

/// How staff move units from an old item to a new one, since a transfer stays within one item. The new item may have got the
/// same units already, from the file or from a count.
pub fn move_units(has_open_orders: bool) -> String {
    let orders_first = if has_open_orders {
        "ship or cancel the old item's open orders first, since a count of the new item would include their units. Then "
    } else {
        ""
    };
    format!(
        "{orders_first}give the new item the old one's locations, and move the available units by two adjustments with \
         \"delta\" at each location. If the new item has units already, count it instead of adding to it"
    )
}

/// A sentence that follows an advice to count an item. It is empty if no order is open.
pub fn count_open_orders(units: Units) -> String {
    open_orders(units, "ship those first, or include them in the count")
}

/// A sentence that names the units of an item's open orders, and the `step` to take about them. It is empty if there are none.
pub fn open_orders(units: Units, step: &str) -> String {
    units
        .describe_promised()
        .map(|units| format!(". Its open orders have {units}: {step}"))
        .unwrap_or_default()
}
