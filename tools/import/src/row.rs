//! What one row of a file asks for. `read` makes rows, and `plan` compares them with the cluster.

use crate::report::{Message, Severity, Text, quote};
use kassa_contract::currency::Currency;
use kassa_contract::money::Money;

/// Whether a file lists items or customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub enum Kind {
    #[strum(to_string = "item")]
    Items,
    #[strum(to_string = "customer")]
    Customers,
}

/// An item or a customer, in one currency and at one location. A value that is `None` stays as it is.
#[derive(Clone, Debug, Default)]
pub struct Row {
    pub number: u64,
    pub id: String,
    /// An item's price, or a customer's balance.
    pub amount: Option<Wanted<Money>>,
    /// The currency of `amount`. `None` is the unnamed currency.
    pub currency: Option<Currency>,
    pub stock: Option<Wanted<u64>>,
    /// The location of `stock`. `None` is the unnamed location.
    pub location: Option<String>,
    /// `stock` is 0 because Shopify says "not stocked". Such a count creates no location.
    pub is_not_stocked: bool,
    pub stock_status: StockStatus,
    /// The empty name removes an item's name.
    pub name: Option<Wanted<String>>,
    pub for_sale: Option<Wanted<bool>>,
    /// The version of the item or location at which `stock` was true.
    pub version: Option<u64>,
    /// `None` unless `kassa export` wrote the row.
    pub export: Option<Exported>,
    /// Shopify or WooCommerce does not sell the product: it is a draft, has no price, or is only a parent.
    pub is_unsold: bool,
    /// `for_sale` is true because Shopify or WooCommerce sells the product.
    pub is_published: bool,
    /// WooCommerce's product only groups others.
    pub is_parent: bool,
    /// The file should say whether this product is published, but does not.
    pub status_gap: Option<StatusGap>,
    /// The row is ignored if its item does not exist.
    pub is_optional: bool,
    pub other_ids: Vec<OtherId>,
}

/// What Shopify or WooCommerce says about a product's units, apart from their number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StockStatus {
    /// The shop keeps count of the units, or the file does not say.
    #[default]
    Unremarkable,
    /// The shop sells the product without keeping count.
    Untracked,
    /// WooCommerce does not keep count, so a person has set this mark.
    MarkedInStock,
    /// WooCommerce does not keep count, so a person has set this mark.
    MarkedOutOfStock,
    /// The file lacks the column `Stock`, so the mark may come from a person, or from WooCommerce's own number.
    OutOfStockForUnknownReason,
}

/// Why a file does not say whether a product is published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusGap {
    MissingStatusColumn,
    /// The file lacks the column in which a variant names its product.
    MissingProductColumn,
    /// The file lacks the product's row, or a cell with a status is empty.
    EmptyCellOrMissingRow,
}

/// An id that an earlier import may have given to a product of Shopify or WooCommerce.
#[derive(Clone, Debug)]
pub struct OtherId {
    pub id: String,
    /// How the product gets that id again.
    pub advice: &'static str,
    /// For an id that another product may have by chance: the product's names. An item with another name is not this product.
    pub names: Option<Vec<String>>,
}

impl OtherId {
    pub fn fits_name(&self, name: Option<&str>) -> bool {
        self.names.as_ref().zip(name).is_none_or(|(names, name)| names.iter().any(|it| it == name))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted<T> {
    pub value: T,
    pub origin: Origin<T>,
}

/// Where a value comes from, which decides whether it replaces the shop's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin<T> {
    /// The value replaces the shop's.
    Stated,
    /// The value must not replace the shop's unasked: a name, or `true` for `for_sale`.
    Offered,
    /// The value is as `kassa export` wrote it.
    Unedited,
    /// The user has edited an export, which had this value.
    Edited(Option<T>),
}

#[derive(Clone, Copy, Debug)]
pub struct Exported {
    /// The id matches its `id_check`.
    pub is_checked: bool,
    /// The export says that the item has a price in the unnamed currency.
    pub has_price: bool,
    /// The held and committed units among `stock`.
    pub promised: u64,
}

impl<T: PartialEq> Wanted<T> {
    pub const fn stated(value: T) -> Self {
        Self { value, origin: Origin::Stated }
    }

    pub const fn offered(value: T) -> Self {
        Self { value, origin: Origin::Offered }
    }

    /// A value of an export, whose copy has the value `exported`.
    pub fn beside(value: T, exported: Option<T>) -> Self {
        let origin =
            if exported.as_ref() == Some(&value) { Origin::Unedited } else { Origin::Edited(exported) };
        Self { value, origin }
    }

    pub const fn is_edited(&self) -> bool {
        matches!(self.origin, Origin::Edited(_))
    }

    pub fn is_unedited(&self) -> bool {
        self.origin == Origin::Unedited
    }
}

impl Row {
    /// The row of a product that is skipped since its shop does not sell it. It takes an existing item off sale, and creates none.
    pub fn unsold(number: u64, id: String) -> Self {
        let for_sale = Some(Wanted::stated(false));
        Self { number, id, for_sale, is_unsold: true, is_optional: true, ..Self::default() }
    }

    pub fn money(&self) -> Option<Money> {
        self.amount.as_ref().map(|it| it.value)
    }

    pub fn count(&self) -> Option<u64> {
        self.stock.as_ref().map(|it| it.value)
    }

    /// The named location that the row's count adds to an item that lacks it.
    pub fn counted_location(&self) -> Option<&String> {
        self.location.as_ref().filter(|_| self.stock.is_some() && !self.is_not_stocked)
    }

    /// Whether the row has no value to import.
    pub const fn is_blank(&self) -> bool {
        self.amount.is_none() && self.stock.is_none() && self.name.is_none() && self.for_sale.is_none()
    }

    /// Whether the row counts this location.
    pub fn counts(&self, location: Option<&str>) -> bool {
        self.stock.is_some() && self.location.as_deref() == location
    }

    pub fn has_only_unedited_values(&self) -> bool {
        self.amount.as_ref().is_none_or(Wanted::is_unedited)
            && self.stock.as_ref().is_none_or(Wanted::is_unedited)
            && self.name.as_ref().is_none_or(Wanted::is_unedited)
            && self.for_sale.as_ref().is_none_or(Wanted::is_unedited)
    }

    /// A message that begins with the row's id.
    pub fn message(&self, severity: Severity, text: impl Into<Text>) -> Message {
        Message::new(severity, self.number, text).with(quote(&self.id))
    }

    pub fn report_count(&self, text: impl Into<Text>) -> Message {
        Message::reported_at(self.number, &self.id, self.location.as_deref(), text)
    }
}
