//! Turns the records below the header into items or customers.

use super::column::{Column, key};
use super::currency;
use super::fault::{Fault, Faults, quote};
use super::handles::Handles;
use super::header::{Format, Header, Kind};
use super::id::IdReader;
use super::inventory::{Inventory, Quantity};
use super::name::NameReader;
use super::notes::{Note, Notes, Warning};
use super::number::{Mark, Notation, Number, Unit};
use super::options::Options;
use super::quotes::{LastColumns, StrayQuote};
use super::records::{Record, trim};
use super::repeats::Repeats;
use super::row::Row;
use super::scope::ScopeReader;
use super::shop::{Caveat, CaveatFinder, SaleColumns, read_boolean};
use jiff::civil::Date;
use kassa_contract::currency::Currency;
use kassa_contract::money::Money;
use std::collections::BTreeSet;

/// The shortest common barcode, EAN-8, has eight digits. Hardly any count has as many.
const BARCODE_MIN: u64 = 10_000_000;

/// Facts that are known only after a pass over the whole file, such as which ids occur twice. With them, a later pass
/// can judge each row at once.
pub struct Hindsight {
    repeats: Repeats,
    /// For the decimal point and the decimal comma, whether the file uses that mark and not the other.
    confirmed_marks: [bool; 2],
    has_row_without_surplus: bool,
}

/// How a file is read. All passes over the file share it.
pub struct Reading<'a> {
    pub header: Header,
    pub options: &'a Options,
    pub is_encoding_guessed: bool,
    /// `None` without `--ids-from-handles`.
    pub handles: Option<Handles>,
    /// The date that decides whether a sale price applies.
    pub today: Date,
    pub hindsight: Option<Hindsight>,
}

/// The results of a pass over the file that are complete only after its last row.
pub struct Findings {
    /// The faults that are known only at the end of the file. Empty in a later pass, which has [`Hindsight`] and so
    /// reports each fault when it reads the row.
    pub late_faults: Faults,
    pub notes: Notes,
    /// The rows in which `kassa export` says that the item has a price in the unnamed currency, in ascending order.
    pub priced_rows: Vec<u64>,
    pub hindsight: Hindsight,
}

pub struct RowReader<'a> {
    reading: &'a Reading<'a>,
    header: &'a Header,
    options: &'a Options,
    ids: IdReader<'a>,
    names: Option<NameReader<'a>>,
    scope: ScopeReader<'a>,
    caveats: CaveatFinder,
    sale: Option<SaleColumns>,
    last_columns: LastColumns,
    notation: Notation,
    /// Provisional faults for ambiguous numbers such as `1.234`, listed under the decimal mark (point or comma) that
    /// was assumed for them. These faults are dropped if the whole file turns out to use that mark.
    assumptions: [Faults; 2],
    /// Provisional faults for rows that have more cells than the header, where the extra cells are empty. An unquoted
    /// comma may have shifted such a row's values. These faults are dropped if every row has extra cells.
    surplus: Faults,
    has_row_without_surplus: bool,
    notes: Notes,
    priced_rows: Vec<u64>,
    /// Whether the current row has an amount such as `1.200`, whose point may separate thousands.
    has_two_readings: bool,
}

/// The warnings about one row, collected while the row is read. They are dropped if the row turns out to have a fault.
struct Remarks {
    notes: Vec<Note>,
    caveats: Vec<(Caveat, String)>,
}

impl Remarks {
    fn has(&self, wanted: Caveat) -> bool {
        self.caveats.iter().any(|(caveat, _)| *caveat == wanted)
    }

    fn remove(&mut self, unwanted: Caveat) {
        self.caveats.retain(|(caveat, _)| *caveat != unwanted);
    }

    /// Replaces the row's notes by a single one, which says why the row has nothing to import.
    fn skip_row(&mut self) {
        self.notes =
            vec![if self.notes.contains(&Note::NotStocked) { Note::NotStocked } else { Note::Blank }];
    }

    /// Converts a cell's quantity to the stock count to import. A negative quantity becomes 0, and "not stocked" gives no
    /// count. Both cases add a note for the user.
    fn count_of(&mut self, quantity: Quantity) -> Option<u64> {
        let (count, note) = match quantity {
            Quantity::Empty => (None, None),
            Quantity::NotStocked => (None, Some(Note::NotStocked)),
            Quantity::Units(..0) => (Some(0), Some(Note::Oversold)),
            Quantity::Units(units) => (u64::try_from(units).ok(), None),
        };
        self.notes.extend(note);
        count
    }
}

impl<'a> RowReader<'a> {
    pub fn new(reading: &'a Reading<'a>) -> Self {
        let (header, options) = (&reading.header, reading.options);
        let repeats = reading.hindsight.as_ref().map(|hindsight| &hindsight.repeats);
        Self {
            reading,
            header,
            options,
            ids: IdReader::new(
                header,
                options,
                reading.is_encoding_guessed,
                reading.handles.as_ref(),
                repeats,
            ),
            names: NameReader::new(header, reading.is_encoding_guessed),
            scope: ScopeReader::new(header, options),
            caveats: CaveatFinder::new(header),
            sale: SaleColumns::find(header),
            last_columns: LastColumns::new(header, options),
            notation: Notation::new(options.decimal, header.format != Format::Plain),
            assumptions: Default::default(),
            surplus: Faults::default(),
            has_row_without_surplus: false,
            notes: Notes::default(),
            priced_rows: Vec::new(),
            has_two_readings: false,
        }
    }

    /// Checks the locations that the header names, so that a bad one is reported once, and not for each row.
    pub fn check_header(&mut self) -> Result<(), Fault> {
        let Some(Inventory::Locations(columns)) = &self.header.inventory else { return Ok(()) };
        let mut locations = BTreeSet::new();
        for column in columns {
            if !locations.insert(self.scope.location_of(column, &self.ids)?) {
                let text = "the location has several columns; keep one of them".to_owned();
                return Err(Fault::in_cell(self.header.row, &column.name, text));
            }
        }
        Ok(())
    }

    /// Reads one record as an item or a customer. Returns no row if the record is skipped, and several if it has a column
    /// for each location.
    pub fn read(&mut self, record: &Record) -> Result<Vec<Row>, Vec<Fault>> {
        if record.row <= self.header.row || record.is_empty_from(0) {
            return Ok(Vec::new());
        }
        let stray = self.find_stray_quote(record, self.last_columns.read);
        if let Err(fault) = self.check_width(record, stray.is_some()) {
            // Keep a draft's variants off sale, if the stray quote has not shifted the draft's mark.
            if stray.map(|it| it.index) > self.last_columns.of_product {
                self.caveats.find(record);
            }
            return Err(vec![fault]);
        }
        self.has_two_readings = false;
        // Look for caveats, such as "unpublished", before skipping or refusing the row. A parent product's row may be
        // skipped, but its variants in later rows inherit its caveats. The same goes for its name.
        let mut remarks = Remarks { notes: Vec::new(), caveats: self.caveats.find(record) };
        let name = self.names.as_mut().map_or(Ok(None), |names| names.read(record));
        let reason_to_skip = self.reason_to_skip(record);
        let is_draft = self.options.published_only && remarks.has(Caveat::Unpublished);
        let is_skipped = is_draft || reason_to_skip == Some(Note::Parent);
        let stray =
            if is_skipped { self.find_stray_quote(record, self.last_columns.of_product) } else { stray };
        match stray {
            Some(stray) if stray.is_wrong => return Err(vec![stray.fault(record, self.header)]),
            Some(_) => self.notes.warn(Warning::StrayQuote, record.row),
            None => {}
        }
        if let Some(reason) = reason_to_skip {
            self.notes.add(reason, record.row);
            return Ok(Vec::new());
        }
        let rows = if is_draft {
            remarks.caveats.retain(|(caveat, _)| *caveat == Caveat::Unpublished);
            Vec::new()
        } else if let Some(Inventory::Locations(columns)) = &self.header.inventory {
            self.read_locations(record, columns, name, &mut remarks).map_err(|fault| vec![fault])?
        } else {
            Vec::from_iter(self.read_row(record, name, &mut remarks)?)
        };
        if self.header.groups_rows() {
            rows.iter()
                .try_for_each(|row| self.ids.repeats.check_agreement(row))
                .map_err(|fault| vec![fault])?;
        }
        for location in rows.iter().filter_map(|row| row.location.as_ref()) {
            self.notes.add_count_at(location);
        }
        rows.iter().for_each(|row| self.warn_of_values(row));
        if self.names.is_some() && rows.iter().any(|row| row.name.is_none()) {
            remarks.notes.push(Note::Nameless);
        }
        if self.has_price(record) == Some(true) {
            self.priced_rows.push(record.row);
        }
        for note in remarks.notes {
            self.notes.add(note, record.row);
        }
        for (caveat, column) in remarks.caveats {
            self.notes.add_caveat(caveat, column, record.row);
        }
        Ok(rows)
    }

    pub fn finish(self) -> Findings {
        let hindsight = Hindsight {
            confirmed_marks: Mark::ALL.map(|mark| self.notation.confirms(mark)),
            has_row_without_surplus: self.has_row_without_surplus,
            repeats: self.ids.repeats.found,
        };
        let mut late_faults =
            if hindsight.has_row_without_surplus { self.surplus } else { Faults::default() };
        for (is_confirmed, assumed) in hindsight.confirmed_marks.into_iter().zip(self.assumptions) {
            if !is_confirmed {
                late_faults.append(assumed);
            }
        }
        Findings { late_faults, notes: self.notes, priced_rows: self.priced_rows, hindsight }
    }

    /// Warns of values that the cluster takes, but that are probably of no use.
    fn warn_of_values(&mut self, row: &Row) {
        if let Some((amount, currency)) = row.amount.zip(row.currency) {
            if currency::check_coins(amount, currency).is_err() {
                self.notes.warn(Warning::FractionOfCoin(currency), row.number);
            }
            if self.has_two_readings && !currency::has_thousandths(currency) {
                self.notes.warn(Warning::TwoReadings(currency), row.number);
            }
        }
        if row.stock >= Some(BARCODE_MIN) {
            self.notes.warn(Warning::Barcode, row.number);
        }
    }

    /// Whether `kassa export` says that the item has a price in the unnamed currency. `None` if the record does not say.
    fn has_price(&self, record: &Record) -> Option<bool> {
        read_boolean(record.cell(self.header.has_price.as_ref()?.index))
    }

    fn read_row(
        &mut self,
        record: &Record,
        name: Result<Option<String>, Fault>,
        remarks: &mut Remarks,
    ) -> Result<Option<Row>, Vec<Fault>> {
        let (currency, location) = match (self.scope.currency(record), self.scope.location(record, &self.ids))
        {
            (Ok(currency), Ok(location)) => (currency, location),
            (currency, location) => return Err(currency.err().into_iter().chain(location.err()).collect()),
        };
        let code = currency.map(|it| it.to_string());
        let scope = [&code, &location].map(|name| name.as_deref().unwrap_or_default());
        let id = self.ids.read(record, scope, &mut remarks.notes);
        let amount = self
            .read_amount(record, currency)
            .and_then(|amount| self.apply_sale(record, amount, currency, remarks));
        let stock = self.read_stock(record, remarks);
        let version = if matches!(stock, Ok(Some(_))) {
            self.read_version(record, location.is_some(), remarks)
        } else {
            Ok(None)
        };
        match (id, amount, stock, version, name) {
            (Ok(_), Ok(None), Ok(None), _, Ok(None)) if self.header.kind == Kind::Items => {
                remarks.skip_row();
                Ok(None)
            }
            (Ok(id), Ok(amount), Ok(stock), Ok(version), Ok(name)) => {
                let lacks_amount = self.header.amount.is_some() && amount.is_none();
                if lacks_amount && stock.is_some() && self.has_price(record) != Some(false) {
                    remarks.notes.push(Note::OnlyCounted);
                }
                let is_exported = self.header.id_check.as_ref().is_some_and(|it| !it.is_empty(record));
                if self.header.kind == Kind::Customers && is_exported && lacks_amount {
                    remarks.notes.push(Note::EmptiedBalance);
                }
                let columns = &self.header.scope;
                if columns.currency.is_some() && amount.is_some() && currency.is_none() {
                    remarks.notes.push(Note::UnnamedCurrency);
                }
                if columns.location.is_some() && stock.is_some() && location.is_none() {
                    remarks.notes.push(Note::UnnamedLocation);
                }
                let (currency, location) = (amount.and(currency), stock.and(location));
                Ok(Some(Row { number: record.row, id, amount, currency, stock, location, version, name }))
            }
            (id, amount, stock, version, name) => {
                Err([id.err(), amount.err(), stock.err(), version.err(), name.err()]
                    .into_iter()
                    .flatten()
                    .collect())
            }
        }
    }

    /// Reads a record that has a column for each location.
    fn read_locations(
        &mut self,
        record: &Record,
        columns: &[Column],
        name: Result<Option<String>, Fault>,
        remarks: &mut Remarks,
    ) -> Result<Vec<Row>, Fault> {
        let id = self.ids.read(record, ["", ""], &mut remarks.notes)?;
        let item = Row {
            number: record.row,
            id,
            amount: None,
            currency: None,
            stock: None,
            location: None,
            version: None,
            name: name?,
        };
        let mut rows = Vec::new();
        for column in columns {
            let quantity = self.read_quantity(record, column).map_err(|fault| Fault {
                text: format!("{}; if the column is no location, delete it", fault.text),
                ..fault
            })?;
            if let stock @ Some(_) = remarks.count_of(quantity) {
                let location = Some(self.scope.location_of(column, &self.ids)?);
                rows.push(Row { stock, location, ..item.clone() });
            }
        }
        if rows.is_empty() && item.name.is_some() {
            rows.push(item);
        } else if rows.is_empty() {
            remarks.skip_row();
        }
        Ok(rows)
    }

    fn find_stray_quote(&self, record: &Record, last_read: Option<usize>) -> Option<StrayQuote> {
        StrayQuote::find(record, self.header, last_read).filter(|_| !self.options.tolerates_stray_quotes)
    }

    /// Checks for more cells than the header has. An unquoted separator within a value, as in `MUG,7,25` for a price of
    /// 7,25, would shift the later values into the wrong columns.
    fn check_width(&mut self, record: &Record, has_stray_quote: bool) -> Result<(), Fault> {
        let (cells, width) = (record.cells.len(), self.header.columns.len());
        if cells <= width {
            self.has_row_without_surplus = true;
            return Ok(());
        }
        let separator = quote(&char::from(self.header.separator).to_string());
        let advice =
            if has_stray_quote { "and double a quote within a quoted cell" } else { "or remove the surplus" };
        let text = format!(
            "the row has {cells} cells, but the header has {width}; \
             put quotes around a value that contains {separator}, {advice}"
        );
        if !record.is_empty_from(width) {
            return Err(Fault::in_row(record.row, text));
        }
        match (self.header.separator, &self.reading.hindsight) {
            (b',', None) => self.surplus.push(Fault::in_row(record.row, text)),
            (b',', Some(file)) if file.has_row_without_surplus => {
                return Err(Fault::in_row(record.row, text));
            }
            _ => {}
        }
        Ok(())
    }

    fn reason_to_skip(&self, record: &Record) -> Option<Note> {
        let Header { amount, stock, product_type, .. } = self.header;
        let lacks = |column: Option<&Column>| column.is_none_or(|column| column.is_empty(record));
        let is_parent = |index| {
            let name = key(record.cell(index));
            name.starts_with("variable") || name.starts_with("grouped")
        };
        match self.header.format {
            Format::Shopify if self.header.inventory.is_some() => None,
            Format::Shopify
                if !self.ids.has_own_id(record) && lacks(amount.as_ref()) && lacks(stock.as_ref()) =>
            {
                Some(Note::Image)
            }
            Format::WooCommerce if product_type.is_some_and(is_parent) => Some(Note::Parent),
            // Skip a product without a price, since WooCommerce does not sell it either.
            Format::WooCommerce if amount.as_ref().is_some_and(|price| price.is_empty(record)) => {
                Some(Note::Unpriced)
            }
            Format::Plain | Format::Kassa | Format::Shopify | Format::WooCommerce => None,
        }
    }

    fn read_amount(&mut self, record: &Record, currency: Option<Currency>) -> Result<Option<Money>, Fault> {
        let Some(column) = &self.header.amount else { return Ok(None) };
        match self.read_money(record, column, currency)? {
            // An item with a row for each location needs its price in only one of them.
            None if self.header.scope.location.is_some() || self.has_price(record) == Some(false) => Ok(None),
            None if self.header.kind == Kind::Items => Err(Fault::in_cell(
                record.row,
                &column.name,
                "the item has no price; fill it in, or delete the row".to_owned(),
            )),
            amount => Ok(amount),
        }
    }

    /// Returns the price to import. With `--sale-prices`, the sale price replaces the `regular` one if it is lower and
    /// the sale is running, as in WooCommerce.
    fn apply_sale(
        &mut self,
        record: &Record,
        regular: Option<Money>,
        currency: Option<Currency>,
        remarks: &mut Remarks,
    ) -> Result<Option<Money>, Fault> {
        let Some(sale) = self.sale.as_ref().filter(|sale| !sale.price.is_empty(record)) else {
            return Ok(regular);
        };
        let column = sale.price.clone();
        let (price, caveat) = if self.options.sale_prices {
            let is_running = sale.is_running(record, self.reading.today)?;
            match self.read_money(record, &column, currency)? {
                reduced @ Some(_) if is_running && reduced < regular => (reduced, Caveat::Sale),
                _ => (regular, Caveat::SaleNotRunning),
            }
        } else {
            (regular, Caveat::Sale)
        };
        remarks.caveats.push((caveat, column.name));
        Ok(price)
    }

    /// Reads the row's stock count. With `--stock-status`, a count that Shopify does not track is left out, and an item
    /// marked as out of stock gets 0. Drops the warnings that make no difference to the row, such as "out of stock"
    /// with a count of 0.
    fn read_stock(&mut self, record: &Record, remarks: &mut Remarks) -> Result<Option<u64>, Fault> {
        if let Some(Inventory::States(states)) = &self.header.inventory {
            let (quantity, has_others) = states.for_sale(|column| self.read_quantity(record, column))?;
            remarks.notes.extend(has_others.then_some(Note::SetAside));
            return Ok(remarks.count_of(quantity));
        }
        let column = self.header.stock.as_ref();
        if column.is_none_or(|column| column.is_empty(record)) {
            remarks.remove(Caveat::Untracked);
        }
        if self.options.stock_status && remarks.has(Caveat::Untracked) {
            return Ok(None);
        }
        let count = remarks
            .count_of(column.map_or(Ok(Quantity::Empty), |column| self.read_quantity(record, column))?);
        if count.is_some() {
            remarks.remove(Caveat::InStockWithoutCount);
        }
        if count == Some(0) {
            remarks.remove(Caveat::OutOfStock);
        }
        if self.options.stock_status && remarks.has(Caveat::OutOfStock) {
            return Ok(Some(0));
        }
        remarks.notes.extend((column.is_some() && count.is_none()).then_some(Note::Uncounted));
        Ok(count)
    }

    fn read_quantity(&mut self, record: &Record, column: &Column) -> Result<Quantity, Fault> {
        let (format, cell) = (self.header.format, trim(record.cell(column.index)));
        // WooCommerce writes "parent" instead of a count for a variation that shares its parent's stock.
        if format == Format::WooCommerce && cell.eq_ignore_ascii_case("parent") {
            return Ok(Quantity::Empty);
        }
        if self.header.inventory.is_some() && key(cell) == "notstocked" {
            return Ok(Quantity::NotStocked);
        }
        let Some(number) = self.read_number(record, column, Unit::Pieces)? else {
            return Ok(Quantity::Empty);
        };
        match (number.magnitude.to_whole().map(i128::from), number.is_negative) {
            (None, _) => Err(column.fault(record, "is not a whole number")),
            (Some(units), false) => Ok(Quantity::Units(units)),
            (Some(units), true) if matches!(format, Format::Shopify | Format::WooCommerce) => {
                Ok(Quantity::Units(-units))
            }
            (Some(_), true) => Err(column.fault(record, "is negative, but the stock is a count of units")),
        }
    }

    fn read_version(
        &mut self,
        record: &Record,
        has_location: bool,
        remarks: &mut Remarks,
    ) -> Result<Option<u64>, Fault> {
        let Header { version, id_check, .. } = self.header;
        if self.options.force_counts {
            return Ok(None);
        }
        let Some(column) = version.as_ref().filter(|column| !column.is_empty(record)) else {
            let is_exported = id_check.as_ref().is_some_and(|column| !column.is_empty(record));
            remarks.notes.extend(is_exported.then_some(Note::Unversioned));
            return Ok(None);
        };
        if has_location {
            let why = "cannot guard a count at a named location; give --force-counts to set the count anyway";
            return Err(column.fault(record, why));
        }
        let advice = "correct the cell, or give --force-counts if the column is not that of a kassa export";
        let number = self.read_number(record, column, Unit::Pieces);
        let number = number.map_err(|fault| Fault { text: format!("{}; {advice}", fault.text), ..fault })?;
        let version =
            number.filter(|number| !number.is_negative).and_then(|number| number.magnitude.to_whole());
        version.map(Some).ok_or_else(|| column.fault(record, &format!("is not an item's version; {advice}")))
    }

    fn read_money(
        &mut self,
        record: &Record,
        column: &Column,
        currency: Option<Currency>,
    ) -> Result<Option<Money>, Fault> {
        let Some(number) = self.read_number(record, column, Unit::Money(currency))? else { return Ok(None) };
        if number.is_negative {
            return Err(column.fault(record, "is negative, which no price or balance can be"));
        }
        if let Some(currency) = currency {
            let fault = |why: String| column.fault(record, &why);
            currency::check_signs(&column.name, currency).map_err(fault)?;
            // Only a balance must be a multiple of the currency's smallest coin. An item's price may have fractions of a
            // cent.
            if self.header.kind == Kind::Customers {
                currency::check_coins(number.magnitude, currency).map_err(fault)?;
            }
        }
        self.has_two_readings |= number.assumption.is_some();
        Ok(Some(number.magnitude))
    }

    fn read_number(&mut self, record: &Record, column: &Column, unit: Unit) -> Result<Option<Number>, Fault> {
        let text = self.header.unescape(trim(record.cell(column.index)));
        if text.is_empty() {
            return Ok(None);
        }
        let number = self.notation.read(text, unit).map_err(|why| column.fault(record, &why))?;
        if let Some((mark, why)) = &number.assumption {
            match &self.reading.hindsight {
                None => self.assumptions[*mark as usize].push(column.fault(record, why)),
                Some(file) if file.confirmed_marks[*mark as usize] => {}
                Some(_) => return Err(column.fault(record, why)),
            }
        }
        Ok(Some(number))
    }
}
