//! The pieces of advice that several messages share.
//!
//! A user will paste a message's first advice into a nightly job. So that advice must be harmless there, and any other way on
//! comes later, with its condition or its consequence.

/// Where staff change an item's settings.
pub const BY_HAND: &str = "in the office or with PUT /v1/items/{sku}";

/// Where staff change an item's units.
pub const BY_ADJUSTMENT: &str = "in the office or with PUT /v1/items/{sku}/adjustments/{id}";

/// How staff move units from an old item to a new one, since a transfer stays within one item.
pub const MOVE_UNITS: &str = "give the new item the old one's locations, and move the available units by two adjustments \
                              with \"delta\" at each location";

/// Follows each advice to give `--counted-at`. A system that misses a shipment still lists the shipped units, and the flag would
/// put them on sale again.
pub const COUNTED_AT_CONDITION: &str = "--counted-at is right only for a physical count, or for a system that sees every \
                                        shipment, return and write-off";

/// A cancellation restocks by default, which would put the missing units on sale.
pub const CANCEL_MISSING_UNITS: &str =
    r#"cancel only the missing units, without restocking ("restock": false)"#;

pub const OVERWRITE: &str =
    "--overwrite sets all of the file's prices, names and for_sale, which ends recalls";
