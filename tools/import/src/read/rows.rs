//! Turns a record into the rows of an item or a customer.

use super::column::filled;
use super::groups::Group;
use super::layout::Format;
use super::name;
use super::products::Product;
use super::records::Record;
use super::scope::ScopeReader;
use super::stock::StockReader;
use super::survey::{Survey, hash_id};
use super::values::ValueReader;
use crate::currency;
use crate::options::ForSale;
use crate::report::{Message, Severity};
use crate::row::{Kind, Origin, Row, Wanted};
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
        let (marks, marks_of_copies, first_sign) = (*marks, *marks_of_copies, OnceCell::new());
        let values = ValueReader { header, options, marks, marks_of_copies, first_sign };
        Self { file, values, scope: ScopeReader::new(file.ids()) }
    }

    /// A record has one row, or one for each column of a location. It has none if it is skipped, or if its id or its scope is
    /// wrong. With other errors it has a row, so that a repeat of that row is noticed.
    pub fn read(&mut self, record: &Record) -> Group {
        let mut messages = Vec::new();
        let rows = self.read_rows(record, &mut messages);
        let is_wrong = rows.as_ref().is_err_and(|it| it.severity == Severity::Wrong);
        let wrong_id = is_wrong.then(|| self.file.ids().read(record).ok()).flatten().map(|id| hash_id(&id));
        Group { rows: or_report(rows, &mut messages), messages, wrong_id }
    }

    fn read_rows(&mut self, record: &Record, messages: &mut Vec<Message>) -> Result<Vec<Row>, Message> {
        let Survey { header, options, shape, shop, products, .. } = self.file;
        let note = |text: &'static str| Message::new(Severity::Note, record.row, text);
        shape.check(record)?;
        let own_status = shop.is_published(record)?;
        let has_values = self.file.ids().has_own_id(record)
            || filled(&header.amount, record).or(filled(&header.stock, record)).is_some();
        if header.format == Format::Shopify && header.inventory.is_none() && !has_values {
            return Err(note("skipped, with only an image"));
        } else if shop.is_parent(record) {
            return Err(note("skipped, as a parent product"));
        }
        let product = products.of_variant(record)?;
        let is_draft = own_status == Some(false) || product.is_some_and(|it| it.is_published == Some(false));
        // WooCommerce does not sell a product without a price either.
        let is_unpriced = header.format == Format::WooCommerce
            && header.amount.as_ref().is_some_and(|it| !it.is_filled(record));
        let sells_all = options.for_sale == Some(ForSale::All);
        if is_draft && (options.published_only || is_unpriced) {
            messages.push(note(if options.published_only {
                "skipped, since the product is not published; an existing item is taken off sale"
            } else {
                "skipped, without a price; the product is not published, so an existing item is taken off sale"
            }));
            let (number, for_sale) = (record.row, Some(Wanted::stated(false)));
            let row = |id| Row { number, id, for_sale, is_draft, is_optional: true, ..Row::default() };
            return Ok(Vec::from_iter(self.file.ids().read(record).ok().filter(|_| !sells_all).map(row)));
        } else if is_unpriced {
            return Err(note("skipped, without a price"));
        } else if is_draft && !sells_all {
            messages.push(note("the product is not published, so it is imported as not for sale"));
        }
        messages.extend(shop.notes(record));
        self.read_values(record, product, is_draft && !sells_all, messages)
    }

    fn read_values(
        &mut self,
        record: &Record,
        product: Option<&Product>,
        is_draft: bool,
        messages: &mut Vec<Message>,
    ) -> Result<Vec<Row>, Message> {
        let (file, values) = (self.file, &self.values);
        let id = or_report(file.ids().read(record).map(Some), messages);
        let (currency, location) = (self.scope.currency(record)?, self.scope.location(record)?);
        let mut row = Row {
            number: record.row,
            amount: or_report(self.read_amount(record, currency, messages), messages),
            currency,
            stock: or_report(StockReader { file, values, record, notes: messages }.read(), messages),
            location,
            name: or_report(name::read(file, record, product), messages),
            for_sale: or_report(self.read_for_sale(record, is_draft), messages),
            is_draft,
            is_published: !is_draft && filled(&file.header.for_sale, record).is_none(),
            other_id: file.ids().other_id(record),
            ..Row::default()
        };
        or_report(file.export.complete(values, record, &mut row), messages);
        let Some(id) = id else { return Ok(Vec::new()) };
        row.id = id;
        let mut rows = Vec::new();
        for (column, location) in &file.location_columns {
            let advise =
                |it: Message| Message { text: it.text + "; if the column is no location, delete it", ..it };
            let stock =
                StockReader { file, values, record, notes: messages }.read_column(column).map_err(advise);
            if let stock @ Some(_) = or_report(stock, messages) {
                rows.push(Row { stock, location: Some(location.clone()), ..row.clone() });
            }
        }
        // In a file of prices or counts, a name alone is no reason to report an unknown SKU.
        row.is_optional = (file.header.amount.is_some() || file.header.has_counts())
            && (&row.amount, &row.stock, &row.for_sale) == (&None, &None, &None)
            && row.name.as_ref().is_some_and(|name| name.origin == Origin::Offered);
        Ok(if rows.is_empty() { vec![row] } else { rows })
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

    fn read_for_sale(&self, record: &Record, is_draft: bool) -> Result<Option<Wanted<bool>>, Message> {
        let Survey { header, options, export, shop, .. } = self.file;
        let wanted = match filled(&header.for_sale, record) {
            Some(column) => export.read(record, column, |column| match column.boolean(record) {
                None if column.is_filled(record) => {
                    Err(column.wrong(record, "is neither true nor false; write one of them"))
                }
                value => Ok(value),
            })?,
            None => shop.has_status().then_some(Wanted::stated(!is_draft)),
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
