//! The bodies that open customers and change their wallets.

use super::{Body, Bulk, check_unique};
use crate::problem::Problem;
use crate::v1::containers::{List, Object};
use crate::v1::currencies::IsoCurrency;
use crate::v1::fields::{Id, Note, SignedAmount};
use kassa_contract::ledger::AccountId;
use kassa_contract::money::Money;
use kassa_contract::request::UserId;
use kassa_contract::v1::{self, ROWS_MAX, V1Op};
use serde::Deserialize;
use std::sync::Arc;
use utoipa::ToSchema;

with_row! {
    WalletAdjustment {
        #[schema(inline)]
        delta: SignedAmount,
        #[schema(inline)]
        reason: Note,
    }
    level 3 {
        /// The currency of `delta`, as a code of ISO 4217. The default is the unnamed currency.
        #[schema(inline)]
        currency: Option<IsoCurrency>,
    }
    WalletAdjustmentWithId {
        #[schema(inline)]
        id: Id,
    }
}

impl Body for WalletAdjustment {
    fn needs_level_3(&self) -> bool {
        self.has_field_of_level_3()
    }
}

impl WalletAdjustment {
    /// Validates the adjustment. `at` is this object's JSON Pointer within the body, for error messages.
    pub fn check(self, id: AccountId, at: &str) -> Result<v1::WalletAdjustment, Problem> {
        let Self { delta: SignedAmount(delta), reason: Note(reason), currency } = self;
        if let Some((currency, amount)) = currency.zip(Money::from_units(delta.abs())) {
            currency.check_coins(amount, format_args!("{at}/delta"))?;
        }
        Ok(v1::WalletAdjustment { id, delta, reason, currency: currency.map(|it| it.code), actor: None })
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerRows {
    #[schema(value_type = Vec<CustomerRow>, min_items = 1, max_items = 128)]
    rows: List<CustomerRow, ROWS_MAX>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerRow {
    #[schema(inline)]
    id: Id,
    #[schema(value_type = Option<WalletAdjustmentWithId>)]
    adjustment: Option<Object<WalletAdjustmentWithId>>,
}

impl Body for CustomerRows {
    fn needs_level_3(&self) -> bool {
        self.rows.0.iter().any(|row| row.adjustment.as_ref().is_some_and(|it| it.0.has_field_of_level_3()))
    }
}

impl Bulk for CustomerRows {
    fn into_ops(self) -> Result<Vec<Arc<V1Op>>, Problem> {
        check_unique(self.rows.0.iter().map(|row| &row.id.0), "rows", "id")?;
        let op = |(index, CustomerRow { id, adjustment })| {
            let check =
                |((Id(id),), it): (_, WalletAdjustment)| it.check(id, &format!("/rows/{index}/adjustment"));
            let adjustment = adjustment.map(|Object(it)| check(it.split())).transpose()?;
            Ok(V1Op::PutCustomer(UserId(id.0), adjustment).into())
        };
        self.rows.0.into_iter().enumerate().map(op).collect()
    }
}
