//! What one row of a file asks for.

use kassa_contract::currency::Currency;
use kassa_contract::money::Money;

/// An item or a customer, in one currency and at one location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The row's number as a spreadsheet shows it, counted from 1.
    pub number: u64,
    pub id: String,
    /// An item's price, or a customer's balance. `None` if the file gives none.
    pub amount: Option<Money>,
    /// The currency of `amount`. `None` is the unnamed currency.
    pub currency: Option<Currency>,
    pub stock: Option<u64>,
    /// The location of `stock`. `None` is the unnamed location.
    pub location: Option<String>,
    /// The item's version when `kassa export` wrote the row. If the item has changed since, `stock` is not imported.
    pub version: Option<u64>,
    /// An item's name. `None` leaves the name as it is.
    pub name: Option<String>,
}
