//! The first stage turns a file into rows. It needs no cluster.
//!
//! The rows are not kept: each later pass reads the file again, so that memory holds little more than the hashes of the ids.
//!
//! | module | job |
//! |---|---|
//! | `source`, `records` | bytes to text, and text to cells |
//! | `layout`, `header`, `column`, `inventory` | the header's row, and the column of each field |
//! | `survey`, `products` | what only the whole file shows |
//! | `shape` | whether a record's cells are in their columns |
//! | `rows` | a record to rows, with `id`, `handles`, `scope`, `values`, `number`, `stock`, `name` and `other_ids` for its cells |
//! | `shop`, `sale`, `export` | the further columns of Shopify, WooCommerce and kassa |
//! | `groups` | the rows of one id |
//! | `linked` | the ids that a variant of Shopify's inventory may have in the export of products |

mod column;
mod export;
mod groups;
mod handles;
mod header;
mod id;
mod inventory;
mod layout;
mod linked;
mod name;
mod number;
mod other_ids;
mod products;
mod records;
mod rows;
mod sale;
mod scope;
mod shape;
mod shop;
mod source;
mod stock;
mod survey;
mod values;

pub use header::Header;
pub use inventory::Inventory;
pub use layout::Format;
pub use linked::Labels;
pub use source::Source;

use crate::options::{Field, Options};
use crate::report::{FileError, Report, counted, list, quote};
use crate::row::{Kind, Row};
use groups::{Group, Waiting};
use kassa_contract::items::LOCATIONS_MAX;
use linked::Links;
use rows::RowReader;
use std::collections::{BTreeMap, HashSet};
use survey::{Survey, hash_id};

/// A file whose rows are checked.
pub struct Table<'a> {
    source: Source,
    survey: Survey<'a>,
    /// The notes, and the wrong rows.
    pub report: Report,
    /// The number of items or customers that have a right row.
    pub accounts: u64,
    /// The number of counts at each named location.
    pub locations: BTreeMap<String, u64>,
    /// The locations that the file names, with a count or without.
    named_locations: HashSet<String>,
    /// Whether a row has a value that is not as `kassa export` wrote it.
    pub has_edits: bool,
    /// Whether an id or a location has a slash.
    pub has_slash: bool,
    /// The hashes of the ids that have a wrong row.
    wrong_ids: HashSet<u128>,
    /// `None` unless the file is a whole catalogue.
    named_ids: Option<NamedIds>,
    /// The rows that may be meant for an item, but whose ids cannot be read.
    pub rows_without_id: Vec<u64>,
    /// What the labels in Shopify's inventory mean.
    links: Links,
}

/// The hashes of the ids that any row names, even a skipped or wrong one. Each list is sorted.
#[derive(Default)]
struct NamedIds {
    of_parents: Vec<u128>,
    of_other_rows: Vec<u128>,
    /// Those of the other ids whose rows are all unpublished.
    unpublished: Vec<u128>,
}

impl<'a> Table<'a> {
    /// Checks the whole file.
    ///
    /// # Errors
    /// If the file cannot be read to its end, is not one table with a known header, or does not fit a flag.
    pub fn read(source: Source, options: &'a Options) -> Result<Self, FileError> {
        let survey = Survey::new(&source, Header::find(&source, options)?, options)?;
        let checked = check_flags(&survey).and_then(|()| check_columns(&survey));
        checked.map_err(|why| FileError::in_row(survey.header.row, why))?;
        let mut report = Report::default();
        let mut locations = BTreeMap::new();
        let mut named_locations =
            HashSet::from_iter(survey.location_columns.iter().map(|(_, name)| name.clone()));
        let mut wrong_ids = HashSet::new();
        let is_whole_catalogue = survey.header.is_of_products() && !options.partial;
        let mut named_ids = is_whole_catalogue.then(NamedIds::default);
        let mut rows_without_id = Vec::new();
        let mut accounts = 0;
        let mut has_edits = false;
        let mut has_slash = false;
        for group in groups(&source, &survey) {
            let group = group?;
            named_locations.extend(group.rows.iter().filter_map(|row| row.location.clone()));
            let Group { rows, messages, wrong_id, named_id, is_parent, row_without_id } =
                group.settle(survey.ids());
            wrong_ids.extend(wrong_id);
            if let Some(ids) = &mut named_ids {
                if is_parent { &mut ids.of_parents } else { &mut ids.of_other_rows }.extend(named_id);
                let is_unpublished = !is_parent && !rows.is_empty() && rows.iter().all(|row| row.is_unsold);
                ids.unpublished.extend(named_id.filter(|_| is_unpublished));
            }
            rows_without_id.extend(row_without_id);
            has_slash |=
                rows.iter().flat_map(|row| row.location.iter().chain([&row.id])).any(|id| id.contains('/'));
            report.extend(messages);
            accounts += u64::from(!rows.is_empty());
            has_edits = has_edits || !rows.iter().all(Row::has_only_unedited_values);
            for location in rows.iter().filter_map(Row::counted_location) {
                *locations.entry(location.clone()).or_default() += 1;
            }
        }
        if let Some(ids) = &mut named_ids {
            ids.of_parents.sort_unstable();
            ids.of_other_rows.sort_unstable();
            ids.unpublished.sort_unstable();
        }
        Ok(Self {
            source,
            survey,
            report,
            accounts,
            locations,
            named_locations,
            has_edits,
            has_slash,
            wrong_ids,
            named_ids,
            rows_without_id,
            links: Links::default(),
        })
    }

    /// Reads the file again, and yields the right rows of each item or customer.
    pub fn rows_by_id(&self) -> impl Iterator<Item = Result<Vec<Row>, FileError>> {
        let rows = groups(&self.source, &self.survey).map(|group| {
            let mut rows = group?.settle(self.survey.ids()).rows;
            if let Some(item) = rows.first().and_then(|row| self.links.items.get(&row.id)) {
                rows.iter_mut().for_each(|row| row.id.clone_from(item));
            }
            Ok(rows)
        });
        rows.filter(|rows| !rows.as_ref().is_ok_and(Vec::is_empty))
    }

    /// `None` unless the file is Shopify's inventory, and has ids that are made from options.
    pub(crate) fn labels(&self) -> Result<Option<Labels>, FileError> {
        Labels::find(&self.source, &self.survey)
    }

    /// From now on, the rows of a variant with labels have the id of the item that it means. `labels` has seen all items.
    pub(crate) fn link(&mut self, labels: &Labels) -> Result<(), FileError> {
        let links = labels.links(&self.source, &self.survey)?;
        for (id, item) in &links.items {
            if self.has_wrong_row(id) {
                self.wrong_ids.insert(hash_id(item));
            }
        }
        self.links = links;
        Ok(())
    }

    /// The items that an id of Shopify's inventory could mean, if there is any doubt.
    pub(crate) fn doubtful_items(&self, id: &str) -> Option<&[String]> {
        self.links.doubts.get(id).map(Vec::as_slice)
    }

    pub(crate) fn describe_links(&self) -> Option<String> {
        let (id, item) = self.links.items.first_key_value()?;
        let variants = counted(self.links.items.len() as u64, "variant");
        let [id, item] = [id, item].map(|it| quote(it));
        Some(format!(
            "the options of {variants} are linked to metafields, so that {id} means the item {item}"
        ))
    }

    /// Whether the file is to name each item that is on sale.
    pub(crate) const fn is_whole_catalogue(&self) -> bool {
        self.named_ids.is_some()
    }

    /// Whether the file is a whole catalogue, and no row names this id.
    pub(crate) fn lacks(&self, id: &str) -> bool {
        self.named_ids
            .as_ref()
            .is_some_and(|ids| !has_id(&ids.of_other_rows, id) && !has_id(&ids.of_parents, id))
    }

    /// Whether the file is a whole catalogue, and only the row of a parent names this id.
    pub(crate) fn is_parent(&self, id: &str) -> bool {
        self.named_ids
            .as_ref()
            .is_some_and(|ids| has_id(&ids.of_parents, id) && !has_id(&ids.of_other_rows, id))
    }

    /// Whether the file is a whole catalogue, and has only unpublished products with this id.
    pub(crate) fn is_unpublished(&self, id: &str) -> bool {
        self.named_ids.as_ref().is_some_and(|ids| has_id(&ids.unpublished, id))
    }

    pub(crate) fn status_columns(&self) -> String {
        self.survey.shop.status_columns(self.header().format)
    }

    pub(crate) fn has_counts(&self) -> bool {
        self.survey.has_counts()
    }

    pub(crate) fn names_location(&self, location: &str) -> bool {
        self.named_locations.contains(location)
    }

    pub(crate) fn has_wrong_row(&self, id: &str) -> bool {
        self.wrong_ids.contains(&hash_id(id))
    }

    pub(crate) const fn header(&self) -> &Header {
        &self.survey.header
    }

    pub(crate) const fn options(&self) -> &'a Options {
        self.survey.options
    }

    /// Says which column each field is read from, so that the user notices a column that was missed, or a mistyped location.
    pub(crate) fn describe(&self) -> Vec<String> {
        let header = self.header();
        let is_items = header.kind == Kind::Items;
        let (id, amount) =
            if is_items { (Field::Sku, Field::Price) } else { (Field::Customer, Field::Balance) };
        let from = |field: Field, column: &column::Column| format!("{field} from {}", quote(&column.name));
        let or_none =
            |field, column: &Option<_>| column.as_ref().map_or(format!("no {field}"), |it| from(field, it));
        let mut fields = vec![from(id, &header.id), or_none(amount, &header.amount)];
        let stock = header.stock.clone().or(self.survey.shop.in_stock.clone()).filter(|_| self.has_counts());
        fields.extend(match &header.inventory {
            Some(Inventory::States(states)) => {
                let names = Vec::from_iter(states.counts().map(|it| quote(&it.name)));
                Some(format!("stock from {}", names.join(" or else ")))
            }
            Some(Inventory::Locations(_)) => Some("stock from a column for each location".to_owned()),
            None => is_items.then(|| or_none(Field::Stock, &stock)),
        });
        let further = [
            (Field::Currency, &header.currency),
            (Field::Location, &header.location),
            (Field::Name, &header.name),
            (Field::ForSale, &header.for_sale),
        ];
        fields.extend(further.into_iter().filter_map(|(field, column)| Some(from(field, column.as_ref()?))));
        let currency = self.options().named_currency().filter(|_| header.amount.is_some());
        fields.extend(currency.map(|it| format!("in {it}")));
        let Header { format, kind, .. } = header;
        let origin = if *format == Format::Plain { String::new() } else { format!(" of a {format} export") };
        let mut lines = vec![format!("reading {kind}s{origin}: {}", fields.join(", "))];
        if header.row > 1 {
            lines.push(format!("the header is row {}, and all above it is skipped", header.row));
        }
        lines.extend(self.survey.sale.as_ref().and_then(|sale| sale.describe(self.options())));
        let ignored = list(export::ignored_columns(header).map(|it| quote(&it.name)), LOCATIONS_MAX);
        if !ignored.is_empty() {
            lines.push(format!("edits in these columns are not read: {ignored}"));
        }
        if !self.locations.is_empty() {
            let show = |(name, rows): (&String, &u64)| format!("{} ({})", quote(name), counted(*rows, "row"));
            lines.push(format!("the counts are at {}", list(self.locations.iter().map(show), LOCATIONS_MAX)));
        }
        lines
    }
}

fn has_id(sorted_hashes: &[u128], id: &str) -> bool {
    sorted_hashes.binary_search(&hash_id(id)).is_ok()
}

/// The rows of each id, before they are compared with each other.
fn groups<'a>(source: &'a Source, file: &'a Survey) -> impl Iterator<Item = Result<Group, FileError>> {
    let mut records = survey::records(source, &file.header, file.options);
    let mut reader = RowReader::new(file);
    let mut waiting = Waiting::new(&file.repeated_ids);
    std::iter::from_fn(move || {
        let complete = records.find_map(|record| record.map(|it| waiting.add(reader.read(&it))).transpose());
        complete.or_else(|| waiting.pop().map(Ok))
    })
}

/// Refuses an export of products that lacks a column on which all its rows depend.
fn check_columns(Survey { header, options, shop, .. }: &Survey) -> Result<(), String> {
    let lacks_statuses = header.is_of_products() && shop.statuses.is_empty() && header.for_sale.is_none();
    let reads_sales =
        header.format == Format::WooCommerce && header.amount.is_some() && options.sale_prices == Some(true);
    if lacks_statuses && !options.partial {
        Err(format!(
            "there is no column {}, so a product that is no longer published would stay on sale; export or add that column. \
             For a list that is only to change existing items, give --partial",
            shop.status_columns(header.format)
        ))
    } else if reads_sales && header.column(&[sale::PRICE]).is_none() {
        Err(format!(
            "there is no column {}, so each running sale would end; export or add that column, and the dates of sales. \
             --sale-prices=false takes the regular prices",
            quote(sale::PRICE)
        ))
    } else {
        Ok(())
    }
}

/// Refuses a flag that would do nothing with this file.
fn check_flags(Survey { header, options, shop, sale, .. }: &Survey) -> Result<(), String> {
    let names_location = options.named_location().or(options.column(Field::Location)).is_some();
    // A job that gets `--column stock=` may keep its other flags.
    let lacks_stock = !header.has_stock_column() && !options.ignores(Field::Stock);
    let has_stock_status = shop.tracker.is_some() || shop.in_stock.is_some();
    let stock_statuses = r#""In stock?" or "Inventory tracker""#;
    let has_for_sale = shop.has_status() || header.for_sale.is_some();
    let of_shops = [
        ("--published-only", options.published_only, shop.has_status(), r#""Published" or "Status""#),
        ("--sale-prices", options.sale_prices == Some(true), sale.is_some(), r#""Sale price""#),
        ("--stock-status", options.stock_status == Some(true), has_stock_status, stock_statuses),
        ("--for-sale", options.for_sale.is_some(), has_for_sale, "for_sale"),
    ];
    let unused = of_shops.into_iter().find(|(_, is_given, has_column, _)| *is_given && !has_column);
    if let Some((flag, .., columns)) = unused.filter(|_| !header.is_of_shop()) {
        Err(format!(
            "{flag} needs an export of Shopify or WooCommerce, which must be in English, or a column {columns}"
        ))
    } else if options.overwrite && header.format != Format::Kassa {
        Err("--overwrite needs a file that `kassa export` wrote".into())
    } else if names_location && lacks_stock {
        Err("a location is given, but the file has no column with the stock of items".into())
    } else if options.location.is_some() && matches!(header.inventory, Some(Inventory::Locations(_))) {
        Err("the file has a column for each location; leave out --location, or choose a column with --column stock=NAME".into())
    } else {
        Ok(())
    }
}
