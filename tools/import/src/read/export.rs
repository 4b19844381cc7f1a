//! The further columns of `kassa export`. An export has a *copy* of each value, by which the import tells what was edited.
//!
//! A spreadsheet reformats a cell and its copy alike, so cells that differ as text are compared by value.

use super::column::{Column, filled, key};
use super::header::{Header, is_exported};
use super::layout::Format;
use super::records::Record;
use super::values::ValueReader;
use crate::options::{Field, Options};
use crate::report::Message;
use crate::row::{Exported, Kind, Origin, Row, Wanted};
use clap::ValueEnum;
use kassa_client::csv;

pub struct ExportColumns {
    is_export: bool,
    id_check: Option<Column>,
    version: Option<Column>,
    pub has_price: Option<Column>,
    pub available: Option<Column>,
    /// The held and the committed units.
    promised: Vec<Column>,
    /// The copies, by the indexes of their columns.
    copies: Vec<Option<Column>>,
    /// The columns that have a copy, but cannot be imported.
    read_only: Vec<Column>,
}

impl ExportColumns {
    pub fn find(header: &Header, options: &Options) -> Self {
        let is_export = header.format == Format::Kassa;
        let find = |name: &str| header.column(&[name]).filter(|_| is_export && header.kind == Kind::Items);
        let counts_on_hand = header.stock.as_ref().is_some_and(|column| column.is_called("on_hand"));
        let copy = |it: &Column| (is_export && is_exported(&key(&it.name))).then(|| header.copy_of(it))?;
        let copies = Vec::from_iter(header.columns.iter().map(copy));
        let is_ignored =
            |it: &Column| Field::from_str(&it.name, true).is_ok_and(|field| options.ignores(field));
        let is_read_only = |it: &&Column| {
            copies[it.index].is_some() && !header.reads(it) && !it.is_called("on_hand") && !is_ignored(it)
        };
        Self {
            is_export,
            id_check: header.id_check.clone(),
            // In a user's own table, "version" counts only beside "on_hand".
            version: find("version").or_else(|| header.column(&["version"]).filter(|_| counts_on_hand)),
            has_price: find("has_price"),
            available: find("available"),
            promised: ["held", "committed"].into_iter().filter(|_| counts_on_hand).filter_map(find).collect(),
            read_only: header.columns.iter().filter(is_read_only).cloned().collect(),
            copies,
        }
    }

    /// Whether `kassa export` wrote the record. A row that the user has added has an empty `id_check`.
    pub fn has_written(&self, record: &Record) -> bool {
        self.is_export && self.id_check.as_ref().is_none_or(|column| column.is_filled(record))
    }

    /// The copy of a record's cell.
    pub fn copy_of(&self, record: &Record, column: &Column) -> Option<&Column> {
        self.copies[column.index].as_ref().filter(|_| self.has_written(record))
    }

    /// Reads a cell with `read`, and compares it with its copy. Without a copy, the value is stated.
    pub fn read<T: PartialEq>(
        &self,
        record: &Record,
        column: &Column,
        read: impl Fn(&Column) -> Result<Option<T>, Message>,
    ) -> Result<Option<Wanted<T>>, Message> {
        Ok(match self.copy_of(record, column) {
            None => read(column)?.map(Wanted::stated),
            Some(copy) if copy.text(record) == column.text(record) => {
                read(copy)?.map(|value| Wanted { value, origin: Origin::Unedited })
            }
            Some(copy) => {
                let exported = read(copy)?;
                read(column)?.map(|value| Wanted::beside(value, exported))
            }
        })
    }

    /// Adds what only an export says to a row whose values are read.
    pub fn complete(&self, values: &ValueReader, record: &Record, row: &mut Row) -> Result<(), Message> {
        let count = |column: &Column| {
            let number = values.whole(record, column).ok().flatten()?;
            u64::try_from(number).ok()
        };
        // With `--location`, the version is that of another location.
        let is_own_version = row.location.is_none() || values.header.location.is_some();
        if let Some(column) = filled(&self.version, record).filter(|_| is_own_version) {
            row.version = count(column);
            if row.version.is_none() && row.stock.is_some() && !values.options.force_counts {
                let why = "is not a version; correct it, or rename the column if it is not that of an export";
                return Err(column.wrong(record, why));
            }
        }
        if !self.has_written(record) {
            return Ok(());
        }
        let promised = self.promised.iter().filter_map(|it| count(self.copy_of(record, it).unwrap_or(it)));
        row.export = Some(Exported {
            is_checked: self.id_check.is_some(),
            has_price: self.has_price.as_ref().and_then(|column| column.boolean(record)) == Some(true),
            promised: promised.sum(),
        });
        let edited =
            self.read_only.iter().find(|column| self.has_edit_without_effect(values, record, column, row));
        edited.map_or(Ok(()), |column| {
            let why = "is an edit that cannot be imported; undo it. A count goes into on_hand, and no import removes a price";
            Err(column.wrong(record, why))
        })
    }

    /// An edit has its effect if it follows from another, as `available` does from `on_hand`.
    fn has_edit_without_effect(
        &self,
        values: &ValueReader,
        record: &Record,
        column: &Column,
        row: &Row,
    ) -> bool {
        let Some(copy) = self.copy_of(record, column) else { return false };
        if !column.is_filled(record) || column.text(record) == copy.text(record) {
            return false;
        } else if self.has_price.as_ref() == Some(column) {
            return ![copy.boolean(record), Some(row.amount.is_some())].contains(&column.boolean(record));
        }
        let [now, exported] = [column, copy].map(|it| values.whole(record, it).ok().flatten());
        let follows_count = |change: i128| match row.stock {
            Some(Wanted { value, origin: Origin::Edited(Some(exported)) }) => {
                self.available.as_ref() == Some(column) && change == i128::from(value) - i128::from(exported)
            }
            _ => false,
        };
        now.zip(exported).is_none_or(|(now, exported)| now != exported && !follows_count(now - exported))
    }
}

/// The columns of an export whose edits can be neither imported nor proved: those that the user has added, and those that
/// only show named amounts.
pub fn ignored_columns(header: &Header) -> impl Iterator<Item = &Column> {
    let is_ignored = |column: &&Column| {
        let is_known = is_exported(&key(&column.name)) && !csv::NAMED_AMOUNTS.contains(&&*column.name);
        !column.name.is_empty() && !is_known && !header.reads(column)
    };
    header.columns.iter().filter(|_| header.format == Format::Kassa).filter(is_ignored)
}
