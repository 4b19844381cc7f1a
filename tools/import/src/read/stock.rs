//! Reads an item's count.

use super::column::{Column, key_chars};
use super::inventory::{Inventory, Quantity};
use super::layout::Format;
use super::number::is_barcode;
use super::records::Record;
use super::survey::Survey;
use super::values::ValueReader;
use crate::report::{Message, Severity};
use crate::row::{Row, Wanted};

pub struct StockReader<'a> {
    pub file: &'a Survey<'a>,
    pub values: &'a ValueReader<'a>,
    pub record: &'a Record,
    pub notes: &'a mut Vec<Message>,
}

/// What a record says about the units at one location.
pub enum Count {
    Units(Wanted<u64>),
    /// Shopify does not keep the product there.
    NotStocked,
}

impl Count {
    pub fn put_into(self, row: &mut Row) {
        row.is_not_stocked = matches!(self, Self::NotStocked);
        row.stock = Some(match self {
            Self::Units(units) => units,
            Self::NotStocked => Wanted::stated(0),
        });
    }
}

impl StockReader<'_> {
    /// The record's one count.
    pub fn read(mut self) -> Result<Option<Count>, Message> {
        let Survey { header, shop, export, .. } = self.file;
        let record = self.record;
        if !self.file.has_counts() {
            return Ok(None);
        }
        if let Some(Inventory::States(states)) = &header.inventory {
            let (quantity, has_others) = states.for_sale(|column| self.quantity(column))?;
            if quantity == Quantity::Empty && states.has_only_new_counts {
                self.note(r#"nothing is counted, since "On hand (new)" is empty"#);
            } else if has_others {
                self.note("units that are committed or unavailable in Shopify are not counted");
            }
            return Ok(self.count(quantity));
        }
        let cell = header.stock.as_ref().map_or("", |column| column.text(record));
        if shop.tracker.as_ref().is_some_and(|column| !column.is_filled(record)) {
            if !matches!(cell, "" | "0") {
                self.note("the quantity is left out, since Shopify does not track it; --stock-status=false takes it");
            }
            return Ok(None);
        }
        if shop.in_stock.as_ref().is_some_and(|column| column.boolean(record) == Some(false)) {
            if !matches!(cell, "" | "0") {
                self.note("the count is 0, since the product is out of stock; --stock-status=false takes the number");
            }
            return Ok(Some(Count::Units(Wanted::stated(0))));
        }
        match &header.stock {
            Some(column) if header.format == Format::Kassa => {
                let read_units = |column: &Column| match self.quantity(column)? {
                    Quantity::Units(units) => Ok(units.try_into().ok()),
                    Quantity::Empty | Quantity::NotStocked => Ok(None),
                };
                Ok(export.read(record, column, read_units)?.map(Count::Units))
            }
            Some(column) => self.read_column(column),
            None => Ok(None),
        }
    }

    pub fn read_column(&mut self, column: &Column) -> Result<Option<Count>, Message> {
        Ok(self.count(self.quantity(column)?))
    }

    fn count(&mut self, quantity: Quantity) -> Option<Count> {
        match quantity {
            Quantity::Empty => None,
            Quantity::NotStocked => Some(Count::NotStocked),
            Quantity::Units(units) => {
                if units < 0 {
                    self.note("a negative stock is counted as 0");
                }
                Some(Count::Units(Wanted::stated(units.try_into().unwrap_or_default())))
            }
        }
    }

    fn quantity(&self, column: &Column) -> Result<Quantity, Message> {
        let Survey { header, export, .. } = self.file;
        let record = self.record;
        let cell = column.text(record);
        // WooCommerce writes "parent" for a variation that shares its parent's stock.
        if header.format == Format::WooCommerce && cell.eq_ignore_ascii_case("parent") {
            return Ok(Quantity::Empty);
        } else if header.inventory.is_some() && key_chars(cell).eq("notstocked".chars()) {
            return Ok(Quantity::NotStocked);
        }
        let Some(units) = self.values.whole(record, column)? else { return Ok(Quantity::Empty) };
        // An export without copies shows that a count is unedited only by the same number of available units.
        let is_unedited = || {
            column.is_copy()
                || export.available.as_ref().is_some_and(|it| it != column && it.text(record) == cell)
        };
        if units < 0 && !header.is_of_shop() {
            Err(column.wrong(record, "is negative, but the stock is a count of units"))
        } else if (is_barcode(cell) || is_barcode(&units.to_string())) && !is_unedited() {
            Err(column.wrong(record, "is a barcode, and no count; write the number of units"))
        } else {
            Ok(Quantity::Units(units))
        }
    }

    fn note(&mut self, text: &'static str) {
        self.notes.push(Message::new(Severity::Note, self.record.row, text));
    }
}
