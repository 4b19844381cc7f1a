//! The bodies that correct a refund or a shipment.

use super::Body;
use crate::problem::Problem;
use crate::v1::fields::{Count, Note, bad_body};
use kassa_contract::orders::{Correction, CorrectionRequest, RefundId, ShipmentId};
use serde::Deserialize;
use utoipa::ToSchema;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewVoid)]
pub struct Void {
    #[schema(inline)]
    reason: Note,
    /// The request is refused unless the order's current `version` equals this number. A repeat ignores this field.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

impl Body for Void {
    fn needs_level_4(&self) -> bool {
        true
    }
}

impl Void {
    pub fn of_refund(self, id: RefundId) -> CorrectionRequest {
        let correction = Correction::VoidRefund { reason: self.reason.0 };
        CorrectionRequest { id, correction, if_version: self.if_version.map(|it| it.0), actor: None }
    }

    pub fn of_shipment(self, id: ShipmentId) -> CorrectionRequest {
        let correction = Correction::VoidShipment { reason: self.reason.0 };
        CorrectionRequest { id, correction, if_version: self.if_version.map(|it| it.0), actor: None }
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewFailure)]
pub struct Failure {
    #[schema(inline)]
    reason: Note,
    /// The request is refused unless the order's current `version` equals this number. A repeat ignores this field.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

impl Body for Failure {
    fn needs_level_7(&self) -> bool {
        true
    }
}

impl Failure {
    pub fn of_refund(self, id: RefundId) -> CorrectionRequest {
        let correction = Correction::FailRefund { reason: self.reason.0 };
        CorrectionRequest { id, correction, if_version: self.if_version.map(|it| it.0), actor: None }
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Tracking {
    /// The carrier's tracking number. It cannot be changed afterwards.
    #[schema(value_type = String, min_length = 1, max_length = 256)]
    reference: Note,
}

impl Body for Tracking {
    fn needs_level_4(&self) -> bool {
        true
    }
}

impl Tracking {
    pub fn check(self, id: ShipmentId) -> Result<CorrectionRequest, Problem> {
        let Note(reference) = self.reference;
        if reference.trim().is_empty() {
            return Err(bad_body("/reference", "the text is empty: send the tracking number"));
        }
        Ok(CorrectionRequest {
            id,
            correction: Correction::Track { reference },
            if_version: None,
            actor: None,
        })
    }
}
