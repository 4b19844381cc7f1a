//! Turns a record into the rows of an item or a customer.

use super::column::filled;
use super::groups::Group;
use super::layout::Format;
use super::products::Product;
use super::records::Record;
use super::scope::ScopeReader;
use super::stock::StockReader;
use super::survey::{Survey, hash_id};
use super::values::ValueReader;
use super::{name, other_ids};
use crate::currency;
use crate::options::ForSale;
use crate::report::{Message, Severity};
use crate::row::{Kind, Origin, Row, StatusGap, Wanted};
use kassa_contract::currency::Currency;
use kassa_contract::money::Money;
use std::cell::OnceCell;

pub struct RowReader<'a> {
    file: &'a Survey<'a>,
    values: ValueReader<'a>,
    scope: ScopeReader<'a>,
}

impl<'a> RowReader<'a> {
    pub fn new(file: &'a Survey<'a>) -> Self {
        let Survey { header, options, marks, marks_of_copies, .. } = file;
        let marks = *marks;
        let marks_of_copies = *marks_of_copies;
        let first_sign = OnceCell::new();
        let values = ValueReader { header, options, marks, marks_of_copies, first_sign };
        Self { file, values, scope: ScopeReader::new(file.ids()) }
    }

    /// A record has one row, or one for each column of a location. It has none if it is skipped, or if its id or its scope is
    /// wrong. With other errors it has a row, so that a repeat of that row is noticed.
    pub fn read(&mut self, record: &Record) -> Group {
        let mut messages = Vec::new();
        let rows = self.read_rows(record, &mut messages);
        let rows = or_report(rows, &mut messages);
        let Some(first) = rows.first() else { return self.without_rows(record, messages) };
        Group {
            named_id: Some(hash_id(&first.id)),
            is_parent: first.is_parent,
            rows,
            messages,
            ..Group::default()
        }
    }

    /// The group of a record that is skipped or wrong. It still names its item, unless it has only an image.
    fn without_rows(&self, record: &Record, messages: Vec<Message>) -> Group {
        let ids = self.file.ids();
        let id = ids.read(record).ok().map(|id| hash_id(&id));
        let is_wrong = messages.iter().any(|message| message.severity == Severity::Wrong);
        // A parent needs no id. In a record of the wrong shape, the id may have moved into another column.
        let lacks_id =
            (id.is_none() && (is_wrong || ids.has_own_id(record))) || self.file.shape.check(record).is_err();
        Group {
            rows: Vec::new(),
            messages,
            wrong_id: id.filter(|_| is_wrong),
            named_id: id.filter(|_| !self.has_only_image(record)),
            is_parent: !is_wrong && self.is_parent(record),
            row_without_id: lacks_id.then_some(record.row),
        }
    }

    /// Shopify writes a row for each further image of a product, with the product's handle.
    fn has_only_image(&self, record: &Record) -> bool {
        let is_variant = self.file.ids().handles.is_some_and(|handles| handles.is_variant(record));
        self.lacks_shopify_values(record) && !is_variant
    }

    /// Whether a record of Shopify's products has neither a SKU, nor a price or a quantity that is read.
    fn lacks_shopify_values(&self, record: &Record) -> bool {
        let header = &self.file.header;
        let has_number = filled(&header.amount, record).or(filled(&header.stock, record)).is_some();
        let has_values = has_number || self.file.ids().has_own_id(record);
        header.format == Format::Shopify && header.is_of_products() && !has_values
    }

    /// Whether the file says that the record's product is published, or that it is not. `own` is what the record's cells say.
    fn status(&self, record: &Record, own: Option<bool>, product: Option<&Product>) -> Option<bool> {
        let of_product = product.and_then(|product| product.is_published);
        if own == Some(false) || of_product == Some(false) {
            Some(false)
        } else if self.is_variation(record) {
            // A variation of WooCommerce has a status of its own, which says nothing about its parent's.
            own.and(of_product)
        } else {
            own.or(of_product)
        }
    }

    /// Whether the record is a parent of WooCommerce, by its type or because a variation names it.
    fn is_parent(&self, record: &Record) -> bool {
        self.file.shop.is_parent(record) || self.file.products.has_variations(record)
    }

    /// Whether the record is a variation of WooCommerce.
    fn is_variation(&self, record: &Record) -> bool {
        let Survey { header, shop, products, .. } = self.file;
        header.format == Format::WooCommerce && (shop.is_variation(record) || products.has_reference(record))
    }

    /// Why the record has no status. `None` if the file is not one that states statuses.
    fn status_gap(&self, record: &Record) -> Option<StatusGap> {
        let Survey { header, shop, products, .. } = self.file;
        let needs_product = header.format == Format::Shopify || self.is_variation(record);
        if shop.statuses.is_empty() {
            header.is_of_products().then_some(StatusGap::MissingStatusColumn)
        } else if needs_product && !products.has_reference_column() {
            Some(StatusGap::MissingProductColumn)
        } else {
            Some(StatusGap::EmptyCellOrMissingRow)
        }
    }

    fn read_rows(&mut self, record: &Record, messages: &mut Vec<Message>) -> Result<Vec<Row>, Message> {
        let Survey { header, options, shape, shop, products, .. } = self.file;
        let note = |text: &'static str| Message::new(Severity::Note, record.row, text);
        shape.check(record)?;
        let own_status = shop.is_published(record)?;
        if self.has_only_image(record) {
            return Err(note("skipped, with only an image"));
        } else if shop.is_parent(record) {
            return Ok(self.skip_unsold(record, "as a parent product", messages));
        }
        let product = products.of_variant(record)?;
        let status = self.status(record, own_status, product);
        let is_draft = status == Some(false);
        let may_lack_price = header.format == Format::WooCommerce || self.lacks_shopify_values(record);
        let empty_price = header.amount.as_ref().filter(|column| may_lack_price && !column.is_filled(record));
        if is_draft && (options.published_only || empty_price.is_some()) {
            let why =
                if options.published_only { "since the product is not published" } else { "without a price" };
            return Ok(self.skip_unsold(record, why, messages));
        }
        match empty_price {
            // WooCommerce does not sell a product without a regular price. It needs none in any other column.
            Some(column) if column.is_called("Regular price") => {
                return Ok(self.skip_unsold(record, "without a price", messages));
            }
            Some(_) => return Err(note("skipped, without a price")),
            None => {}
        }
        let is_sold = status.map(|is_published| is_published || options.for_sale == Some(ForSale::All));
        if is_sold == Some(false) {
            messages.push(note("the product is not published, so it is imported as not for sale"));
        }
        messages.extend(shop.notes(record));
        self.read_values(record, product, is_sold, messages)
    }

    /// Skips a product that its shop does not sell. Its only row takes an item that exists off sale, and creates none.
    fn skip_unsold(&self, record: &Record, why: &str, messages: &mut Vec<Message>) -> Vec<Row> {
        let leaves_item_alone = self.file.options.for_sale == Some(ForSale::All);
        let effect = if leaves_item_alone { "" } else { "; an existing item is taken off sale" };
        messages.push(Message::new(Severity::Note, record.row, format!("skipped, {why}{effect}")));
        let Some(id) = self.file.ids().read(record).ok().filter(|_| !leaves_item_alone) else {
            return Vec::new();
        };
        let row = Row { is_parent: self.is_parent(record), ..Row::unsold(record.row, id) };
        vec![Row { other_ids: other_ids::read(self.file, record, &row), ..row }]
    }

    /// `is_sold` is `None` if the file does not say whether its shop sells the product.
    fn read_values(
        &mut self,
        record: &Record,
        product: Option<&Product>,
        is_sold: Option<bool>,
        messages: &mut Vec<Message>,
    ) -> Result<Vec<Row>, Message> {
        let file = self.file;
        let values = &self.values;
        let id = or_report(file.ids().read(record).map(Some), messages);
        let currency = self.scope.currency(record)?;
        let location = self.scope.location(record)?;
        let amount = or_report(self.read_amount(record, currency, messages), messages);
        let count = or_report(StockReader { file, values, record, notes: messages }.read(), messages);
        let is_parent_tracked = self.is_variation(record) && product.is_some_and(|parent| parent.is_tracked);
        let mut row = Row {
            number: record.row,
            amount,
            currency,
            location,
            stock_status: file.shop.stock_status(record, is_parent_tracked),
            name: or_report(name::read(file, record, product), messages),
            for_sale: or_report(self.read_for_sale(record, is_sold), messages),
            is_unsold: is_sold == Some(false),
            is_published: is_sold == Some(true) && filled(&file.header.for_sale, record).is_none(),
            status_gap: self.status_gap(record).filter(|_| is_sold.is_none()),
            ..Row::default()
        };
        if let Some(count) = count {
            count.put_into(&mut row);
        }
        or_report(file.export.complete(values, record, &mut row), messages);
        let Some(id) = id else { return Ok(Vec::new()) };
        row.id = id;
        row.other_ids = other_ids::read(file, record, &row);
        let mut rows = self.read_location_columns(record, &row, messages);
        if rows.is_empty() {
            rows.push(row);
        }
        for row in &mut rows {
            row.is_optional = self.asks_nothing_of_unknown_sku(row);
        }
        Ok(rows)
    }

    /// A copy of the record's row for each location's column that has a count.
    fn read_location_columns(&self, record: &Record, row: &Row, messages: &mut Vec<Message>) -> Vec<Row> {
        let advise =
            |it: Message| Message { text: it.text + "; if the column is no location, delete it", ..it };
        let mut rows = Vec::new();
        for (column, location) in &self.file.location_columns {
            let mut reader = StockReader { file: self.file, values: &self.values, record, notes: messages };
            if let Some(count) = or_report(reader.read_column(column).map_err(advise), messages) {
                count.put_into(rows.push_mut(Row { location: Some(location.clone()), ..row.clone() }));
            }
        }
        rows
    }

    /// In a file of prices or counts, neither a name alone nor "not stocked" is a reason to report an unknown SKU.
    fn asks_nothing_of_unknown_sku(&self, row: &Row) -> bool {
        let has_prices_or_counts = self.file.header.amount.is_some() || self.file.has_counts();
        let has_value =
            row.amount.is_some() || row.for_sale.is_some() || (row.stock.is_some() && !row.is_not_stocked);
        let asks_for_name = row.name.as_ref().is_some_and(|name| name.origin != Origin::Offered);
        has_prices_or_counts && !has_value && !asks_for_name && !row.is_blank()
    }

    fn read_amount(
        &self,
        record: &Record,
        currency: Option<Currency>,
        notes: &mut Vec<Message>,
    ) -> Result<Option<Wanted<Money>>, Message> {
        let Survey { header, export, sale, .. } = self.file;
        let Some(column) = &header.amount else { return Ok(None) };
        let Some(mut amount) =
            export.read(record, column, |column| self.values.money(record, column, currency))?
        else {
            let was_empty = export.copy_of(record, column).map(|copy| !copy.is_filled(record));
            let lacks_price = export.has_price.as_ref().is_some_and(|it| it.boolean(record) == Some(false));
            // An item with a row for each location needs its price in only one of them.
            if was_empty.unwrap_or(header.kind == Kind::Customers || header.location.is_some() || lacks_price)
            {
                return Ok(None);
            }
            let text = "the cell is empty; fill it in, or delete the row";
            return Err(column.message(Severity::Wrong, record, text));
        };
        // With `--currency`, the export's copy is an amount in another currency.
        if currency.is_some() && header.currency.is_none() && !amount.is_unedited() {
            amount.origin = Origin::Stated;
        }
        if let Some(sale) = sale {
            amount.value = sale.choose(&self.values, record, amount.value, currency)?;
        }
        match currency.map(|currency| currency::check_coins(amount.value, currency)) {
            Some(Err(why)) if header.kind == Kind::Customers => return Err(column.wrong(record, why)),
            Some(Err(why)) => {
                let text = format!("the price {why}, or an order for one unit is refused");
                notes.push(column.message(Severity::Note, record, text));
            }
            Some(Ok(())) | None => {}
        }
        Ok(Some(amount))
    }

    fn read_for_sale(&self, record: &Record, is_sold: Option<bool>) -> Result<Option<Wanted<bool>>, Message> {
        let Survey { header, options, export, .. } = self.file;
        let wanted = match filled(&header.for_sale, record) {
            Some(column) => export.read(record, column, |column| match column.boolean(record) {
                None if column.is_filled(record) => {
                    Err(column.wrong(record, "is neither true nor false; write one of them"))
                }
                value => Ok(value),
            })?,
            None => is_sold.map(Wanted::stated),
        };
        Ok(wanted.map(|wanted| match options.for_sale {
            Some(ForSale::File) => Wanted::stated(wanted.value),
            Some(ForSale::Keep | ForSale::All) | None if wanted == Wanted::stated(true) => {
                Wanted::offered(true)
            }
            Some(ForSale::Keep | ForSale::All) | None => wanted,
        }))
    }
}

/// Gives the value, or else records the message and gives an empty value.
fn or_report<T: Default>(result: Result<T, Message>, messages: &mut Vec<Message>) -> T {
    result.map_err(|message| messages.push(message)).unwrap_or_default()
}
