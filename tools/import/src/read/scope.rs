//! A row's *scope*: the currency of its amount, and the location of its count. Each comes from a column or from a flag.

use super::column::{Column, filled};
use super::id::IdReader;
use super::inventory::Inventory;
use super::records::Record;
use crate::currency;
use crate::report::{FileError, Message, quote};
use kassa_contract::currency::Currency;
use std::collections::HashMap;

pub struct ScopeReader<'a> {
    ids: IdReader<'a>,
    /// The first spelling of each location, by its spelling in lower case.
    spellings: HashMap<String, String>,
}

impl<'a> ScopeReader<'a> {
    pub fn new(ids: IdReader<'a>) -> Self {
        Self { ids, spellings: HashMap::new() }
    }

    pub fn currency(&self, record: &Record) -> Result<Option<Currency>, Message> {
        let flag = self.ids.options.named_currency();
        let Some(column) = filled(&self.ids.header.currency, record) else { return Ok(flag) };
        let cell = column.text(record);
        let why = match (currency::parse(cell), flag) {
            (Ok(currency), _) if flag.is_none_or(|flag| flag == currency) => return Ok(Some(currency)),
            (_, Some(flag)) if currency::is_sign_of(cell, flag) => return Ok(Some(flag)),
            (Ok(_), Some(flag)) => {
                format!("contradicts --currency {flag}; leave the flag out to read each row's own currency")
            }
            (_, Some(flag)) => format!(
                "is neither the code nor the sign of {flag}; write the row's code. --column currency= takes all rows as {flag}"
            ),
            (_, None) => {
                "is not a currency's code of ISO 4217; write the code, or name the currency of all rows with \
                          --currency"
                    .to_owned()
            }
        };
        Err(column.wrong(record, why))
    }

    pub fn location(&mut self, record: &Record) -> Result<Option<String>, Message> {
        let flag = self.ids.options.named_location();
        let Some(column) = filled(&self.ids.header.location, record) else {
            return Ok(flag.map(str::to_owned));
        };
        let location = self.read_name(record.cell(column.index)).map_err(|why| column.wrong(record, why))?;
        let Some(flag) = flag.filter(|flag| *flag != location).map(quote) else { return Ok(Some(location)) };
        let why = format!(
            "contradicts --location {flag}; if the column has shelves, ignore it with --column location=. Without the flag, \
             each of its values becomes a location for good"
        );
        Err(column.wrong(record, why))
    }

    /// For a file that has a column of counts for each location: these columns, each with its location.
    pub fn location_columns(mut self) -> Result<Vec<(Column, String)>, FileError> {
        let header = self.ids.header;
        let Some(Inventory::Locations(columns)) = &header.inventory else { return Ok(Vec::new()) };
        let mut found: Vec<(Column, String)> = Vec::new();
        for column in columns {
            let wrong = |why: &str| {
                FileError::in_row(header.row, format!("the location {} {why}", quote(&column.name)))
            };
            let location = self
                .read_name(&column.name)
                .map_err(|why| wrong(&why.replace("the row", "the column").replace("a row", "a column")))?;
            if found.iter().any(|(_, earlier)| *earlier == location) {
                return Err(wrong("has several columns; keep one of them"));
            }
            found.push((column.clone(), location));
        }
        Ok(found)
    }

    /// Checks a location's name as strictly as an id, since a mistyped location could never be removed from an item.
    fn read_name(&mut self, cell: &str) -> Result<String, String> {
        let options = self.ids.options;
        let name = self.ids.text(cell, options.verbatim_ids);
        self.ids.check(&name, options.verbatim_ids)?;
        let first = self.spellings.entry(name.to_lowercase()).or_insert_with(|| name.clone());
        if *first != name && !options.verbatim_ids && !options.allow_similar_ids {
            let first = quote(first);
            return Err(format!(
                "is also written {first}; use one spelling, or give --allow-similar-ids if these are two locations"
            ));
        }
        Ok(name)
    }
}
