//! Reports two items if an export of products gives each the name of the other.
//!
//! If staff have swapped two SKUs in the other shop, each item now sells its units as the other product. They may also have
//! swapped only the names, and the file does not tell which. So the rows are imported as usual.

use super::Case;
use super::facts::Decided;
use crate::advice::{BY_ADJUSTMENT, BY_HAND};
use crate::report::{Message, Severity, quote};
use crate::row::{Origin, Row, Wanted};

impl Case<'_> {
    /// `name` differs from the item's. Both items get the same text, so that they share a line.
    pub(super) fn report_swapped_name(&self, row: &Row, name: &Wanted<String>) -> Decided<Option<Message>> {
        let current = self.account.and_then(|item| item.name.as_deref());
        let Some(current) = current.filter(|_| self.header().is_of_products()) else { return Ok(None) };
        let Some(other) = self.catalog()?.renamed_item(&name.value, current) else { return Ok(None) };
        let mut items = [(self.id, name.value.as_str()), (other.as_str(), current)];
        items.sort_unstable();
        let [(first, first_name), (second, second_name)] = items.map(|(id, name)| (quote(id), quote(name)));
        let renaming = if name.origin == Origin::Offered {
            format!(
                "rename {first} to {first_name} and {second} to {second_name} {BY_HAND}, which ends this report"
            )
        } else {
            "this import renames both".to_owned()
        };
        let text = format!(
            "{first} and {second} have each other's names in the file, so their SKUs may have been swapped; {renaming}. If \
             the SKUs were swapped, also count both items {BY_ADJUSTMENT}"
        );
        Ok(Some(Message::new(Severity::Reported, row.number, text)))
    }
}
