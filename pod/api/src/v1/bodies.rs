//! The request bodies of `/v1`, and their conversion to operations. The doc comments of the bodies appear in the OpenAPI
//! document.

use super::fields::bad_body;
use crate::problem::Problem;
use kassa_contract::level::Level;
use kassa_contract::v1::V1Op;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use utoipa::ToSchema;

/// Declares two structs with the same fields: `$body` for a single request, and `$row` for use within a bulk request. `$row`
/// also has fields of its own, such as the ids that a single request has in its path.
///
/// The block `level 3` lists the fields that need cluster level 3 or higher.
macro_rules! with_row {
    (
        $(#[$doc:meta])* $body:ident { $($(#[$about:meta])* $field:ident: $type:ty,)* }
        level 3 { $($(#[$new_about:meta])* $new:ident: $new_type:ty,)* }
        $(#[$row_doc:meta])* $row:ident { $($(#[$own_about:meta])* $own:ident: $own_type:ty,)* }
    ) => {
        $(#[$doc])*
        #[derive(Deserialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $body {
            $($(#[$about])* $field: $type,)*
            $($(#[$new_about])* $new: $new_type,)*
        }

        $(#[$row_doc])*
        #[derive(Deserialize, ToSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $row {
            $($(#[$own_about])* $own: $own_type,)*
            $($(#[$about])* $field: $type,)*
            $($(#[$new_about])* $new: $new_type,)*
        }

        impl $body {
            const fn has_field_of_level_3(&self) -> bool {
                $(self.$new.is_some())||*
            }
        }

        impl $row {
            const fn has_field_of_level_3(&self) -> bool {
                $(self.$new.is_some())||*
            }

            fn split(self) -> (($($own_type,)*), $body) {
                (($(self.$own,)*), $body { $($field: self.$field,)* $($new: self.$new,)* })
            }
        }
    };
}

pub mod corrections;
pub mod customers;
pub mod items;
pub mod orders;
pub mod payments;
pub mod purchases;

pub trait Body: DeserializeOwned + ToSchema {
    /// Whether a request may leave the body out.
    const MAY_BE_EMPTY: bool = false;
    /// Whether the metrics count the request as a purchase.
    const IS_PURCHASE: bool = false;

    /// Whether the body has a field that needs cluster level 3, even if the field is set to its default value.
    fn needs_level_3(&self) -> bool {
        false
    }

    /// Likewise for cluster level 4.
    fn needs_level_4(&self) -> bool {
        false
    }

    /// Likewise for cluster level 6.
    fn needs_level_6(&self) -> bool {
        false
    }

    /// Likewise for cluster level 7.
    fn needs_level_7(&self) -> bool {
        false
    }

    /// The lowest cluster level that accepts the body.
    fn level(&self) -> Level {
        if self.needs_level_7() {
            Level::DEBTS
        } else if self.needs_level_6() {
            Level::TAX_RATES
        } else if self.needs_level_4() {
            Level::CORRECTIONS
        } else if self.needs_level_3() {
            Level::COMMERCE
        } else {
            Level::LEDGER
        }
    }
}

/// A request whose rows succeed or fail independently.
pub trait Bulk: Body {
    /// Validates the rows, and converts each row to one operation.
    ///
    /// # Errors
    /// If a row is malformed, or has the same id as another row. Duplicates are rejected because a shard that refuses one
    /// of the two rows would give the other the same refusal.
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem>;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NoFields {}

impl Body for NoFields {
    const MAY_BE_EMPTY: bool = true;
}

fn check_unique<T: Eq + Hash>(
    mut names: impl Iterator<Item = T>,
    list: &str,
    field: &str,
) -> Result<(), Problem> {
    let mut seen = HashSet::with_capacity(names.size_hint().0);
    let twice = names.position(|name| !seen.insert(name));
    twice.map_or(Ok(()), |index| {
        Err(bad_body(format!("/{list}/{index}/{field}"), "an earlier row has it too: send it once"))
    })
}
