//! The kinds of events, as statements, the feed, exports and webhooks name them. `docs/api.md#entries` says when each occurs.

/// Clients rely on these names, so a kind is never renamed or removed.
#[derive(Clone, Copy, strum::IntoStaticStr, strum::VariantNames)]
pub enum EventKind {
    #[strum(serialize = "batch.loaded")]
    BatchLoaded,
    #[strum(serialize = "cart.cancelled")]
    CartCancelled,
    #[strum(serialize = "cart.paid")]
    CartPaid,
    #[strum(serialize = "cart.prepaid")]
    CartPrepaid,
    #[strum(serialize = "customer.opened")]
    CustomerOpened,
    #[strum(serialize = "history.forked")]
    HistoryForked,
    #[strum(serialize = "item.changed")]
    ItemChanged,
    #[strum(serialize = "item.opened")]
    ItemOpened,
    #[strum(serialize = "item.repriced")]
    ItemRepriced,
    #[strum(serialize = "order.credited")]
    OrderCredited,
    #[strum(serialize = "order.expired")]
    OrderExpired,
    #[strum(serialize = "order.extended")]
    OrderExtended,
    #[strum(serialize = "order.held")]
    OrderHeld,
    #[strum(serialize = "order.paid")]
    OrderPaid,
    #[strum(serialize = "order.refunded")]
    OrderRefunded,
    #[strum(serialize = "order.released")]
    OrderReleased,
    #[strum(serialize = "order.shipped")]
    OrderShipped,
    #[strum(serialize = "stock.adjusted")]
    StockAdjusted,
    #[strum(serialize = "stock.committed")]
    StockCommitted,
    #[strum(serialize = "stock.held")]
    StockHeld,
    #[strum(serialize = "stock.released")]
    StockReleased,
    #[strum(serialize = "stock.returned")]
    StockReturned,
    #[strum(serialize = "stock.shipped")]
    StockShipped,
    #[strum(serialize = "stock.sold")]
    StockSold,
    #[strum(serialize = "stock.written_off")]
    StockWrittenOff,
    #[strum(serialize = "wallet.adjusted")]
    WalletAdjusted,
    #[strum(serialize = "order.refund_settled")]
    OrderRefundSettled,
    #[strum(serialize = "order.refund_voided")]
    OrderRefundVoided,
    #[strum(serialize = "order.shipment_tracked")]
    OrderShipmentTracked,
    #[strum(serialize = "order.shipment_voided")]
    OrderShipmentVoided,
    #[strum(serialize = "stock.unshipped")]
    StockUnshipped,
    #[strum(serialize = "order.payment_recorded")]
    OrderPaymentRecorded,
    #[strum(serialize = "order.refund_failed")]
    OrderRefundFailed,
}

/// The CloudEvents `type` for the name of an [`EventKind`].
#[must_use]
pub fn event_type(kind: &str) -> String {
    format!("kassa.{kind}")
}

/// The CloudEvents `type` of every kind.
#[must_use]
pub fn event_types() -> Vec<String> {
    <EventKind as strum::VariantNames>::VARIANTS.iter().copied().map(event_type).collect()
}

/// Whether a pattern selects this type. A pattern is a type, or a prefix followed by `*`.
#[must_use]
pub fn matches(pattern: &str, event_type: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == event_type, |beginning| event_type.starts_with(beginning))
}
