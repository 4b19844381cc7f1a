//! Reads an item's name.

use super::column::{INVALID, INVALID_BYTES};
use super::layout::Format;
use super::products::Product;
use super::records::Record;
use super::survey::Survey;
use crate::options::Field;
use crate::report::{Message, Severity, quote};
use crate::row::{Origin, Wanted};
use crate::spelling::one_line;
use kassa_client::csv;
use kassa_contract::v1::TEXT_BYTES_MAX;

/// The error is only a note if the user has not asked for this name, by `--column name=` or by an edit.
pub fn read(
    file: &Survey,
    record: &Record,
    product: Option<&Product>,
) -> Result<Option<Wanted<String>>, Message> {
    let Some(column) = &file.header.name else { return Ok(None) };
    let tidy = |cell| one_line(file.header.unescape(cell));
    let mut name = if let Some(copy) = file.export.copy_of(record, column) {
        Wanted::beside(tidy(column.text(record)), Some(tidy(copy.text(record))))
    } else {
        let mut name = tidy(column.text(record));
        if file.header.format == Format::WooCommerce {
            // With many attributes, WooCommerce names a variation like its parent. With few, as in `Shirt - Long, S`.
            let attributes = file.products.attributes.iter().filter(|it| it.is_filled(record));
            let values = Vec::from_iter(attributes.map(|it| tidy(it.text(record)).replace("\\,", ",")));
            if !name.is_empty() && !values.is_empty() && product.is_some_and(|it| tidy(&it.title) == name) {
                name = format!("{name} - {}", values.join(", "));
            }
            // WordPress stores a title as HTML.
            name = one_line(&html_escape::decode_html_entities(&name));
        } else if let Some(handles) = file.handles.as_ref().filter(|_| file.products.title.is_some()) {
            // Shopify's title names a product, so a variant adds its options, as in `Mug - Blue / XL`.
            if let Some(product) = product.filter(|_| name.is_empty()) {
                name = tidy(&product.title);
            }
            let options = handles.options(&file.header, record);
            if !name.is_empty() && !options.is_empty() {
                name = one_line(&format!("{name} - {}", options.join(" / ")));
            }
        }
        if name.is_empty() {
            return Ok(None);
        }
        if file.options.column(Field::Name).is_some() { Wanted::stated(name) } else { Wanted::offered(name) }
    };
    let why = if name.value.contains(INVALID) {
        INVALID_BYTES.to_owned()
    } else if name.value.len() > TEXT_BYTES_MAX {
        format!("has more than {TEXT_BYTES_MAX} bytes; shorten it")
    } else if name.is_unedited() {
        // The shop's name may have line breaks, which a copy of the item keeps.
        name.value = Some(csv::unescape(record.cell(column.index)))
            .filter(|exact| exact.len() <= TEXT_BYTES_MAX && one_line(exact) == name.value)
            .map_or(name.value.clone(), str::to_owned);
        return Ok(Some(name));
    } else if name.value.contains(char::is_control) {
        "has a control character; type it again".to_owned()
    } else {
        return Ok(Some(name));
    };
    let message = match name.origin {
        Origin::Stated | Origin::Edited(_) => column.message(Severity::Wrong, record, why),
        Origin::Offered | Origin::Unedited => {
            column.message(Severity::Note, record, format!("is left out, since it {why}"))
        }
    };
    Err(message.with(format_args!("the name {}", quote(&name.value))))
}
