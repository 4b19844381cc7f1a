//! Ledger entries, as statements, the feed and exports show them.

use super::{AccountName, Listing, TaxByRate, time};
use crate::taxes::Turnover;
use kassa_contract::debts::Parts;
use kassa_contract::event::EventKind;
use kassa_contract::items::is_location;
use kassa_contract::ledger::{AccountId, Balance};
use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{OrderName, OrderState, RecordedPayment, Ref, Refund, Via};
use kassa_contract::request::UserId;
use kassa_contract::v1::Adjusted;
use kassa_protocols::ids::Module;
use kassa_shop::batch::Load;
use kassa_shop::ledger::{self, Body, CartEvent, Change, MoveKind, OrderEvent, Posting};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Entry {
    /// The kind of change, such as `stock.sold` or `cart.paid`. Later releases may add kinds.
    pub kind: &'static str,
    #[schema(format = DateTime)]
    pub time: String,
    /// The item, location or customer that has changed. For `batch.loaded` and `history.forked` it is `null`, and so are `version`,
    /// `delta` and `balance`.
    #[schema(required)]
    pub account: Option<AccountName>,
    /// The account's version after this entry, which is one more than in the account's previous entry.
    #[schema(required)]
    pub version: Option<u64>,
    /// The change of the units on hand, or of the wallet.
    #[schema(required, format = "money")]
    pub delta: Option<String>,
    /// The item's units on hand, or the money in the customer's wallet, after the change.
    #[schema(required, format = "money")]
    pub balance: Option<String>,
    /// The units of the item or location that wait for a payment, after the change.
    #[schema(required)]
    pub held: Option<u64>,
    /// The price in the unnamed currency. Only an item's entry has a price.
    #[schema(required, format = "money")]
    pub price: Option<String>,
    /// The total of the order or cart, the sum refunded, voided or failed, or a payment's amount with its sign. Only a
    /// customer's entry has an amount.
    #[schema(required, format = "money")]
    pub amount: Option<String>,
    #[schema(required)]
    pub order: Option<OrderVersion>,
    /// The id of the cart that the entry is about. The routes under `/orders` call a cart an order.
    #[schema(required)]
    pub cart: Option<String>,
    /// The id of a refund.
    #[schema(required)]
    pub refund: Option<String>,
    /// The id of an adjustment.
    #[schema(required)]
    pub adjustment: Option<String>,
    /// For an adjustment, a refund, a void, a failure or a payment, this is the reason that the client gave. For a newly opened account, it says
    /// why: `created`, `upgrade`, `batch` or `kept`. For `batch.loaded`, it says which test data was loaded: `items`,
    /// `customers` or `carts`. For `history.forked`, it is `restore` or `recovery`.
    #[schema(required)]
    pub reason: Option<String>,
    /// The units of the item or location that wait to be shipped, after the change.
    pub committed: Option<u64>,
    /// The named currency of an order or of a wallet's adjustment. `delta`, `balance` and `amount` always count the unnamed
    /// currency, so `delta` and `amount` are then 0.
    pub currency: Option<String>,
    /// The change of the wallet in `currency`.
    #[schema(format = "money")]
    pub currency_delta: Option<String>,
    /// The wallet's money in `currency` after the change.
    #[schema(format = "money")]
    pub currency_balance: Option<String>,
    /// What `amount` would be, in `currency`.
    #[schema(format = "money")]
    pub currency_amount: Option<String>,
    /// The wallet's part of the order's total, of the refund or of the payment, in the order's currency.
    #[schema(format = "money")]
    pub wallet_amount: Option<String>,
    /// The provider's part of the order's total, of the refund or of the payment, in the order's currency. For
    /// `order.refund_failed`: what the provider has not paid.
    #[schema(format = "money")]
    pub external_amount: Option<String>,
    /// The id of a shipment.
    pub shipment: Option<String>,
    /// For `order.held` and `order.extended`: when the hold ends.
    #[schema(format = DateTime)]
    pub expires_at: Option<String>,
    /// For `order.released`: the id of the order that has taken the hold over, if any.
    pub replaced_by: Option<String>,
    /// For `item.changed`: the item's new settings.
    pub item: Option<Listing>,
    /// The name of the token that made a refund, a shipment, a payment, a correction, an adjustment or a change of an item.
    pub actor: Option<String>,
    /// The part of a refund that the provider had already given back, in the order's currency. It is not in `external_amount`.
    #[schema(format = "money")]
    pub settled_amount: Option<String>,
    /// For a settled refund and its void: the provider's id of the refund or of the dispute.
    pub refund_reference: Option<String>,
    /// For `order.shipment_tracked`: the tracking number.
    pub shipment_reference: Option<String>,
    /// For a sale, a refund or a refund's void: the money and the tax at each rate. It is empty if the money has no rates.
    pub taxes: Option<Vec<TaxByRate>>,
    /// For a sale, a refund or a refund's void: the order's `tax_region`.
    pub tax_region: Option<String>,
    /// The part of a refund, or of a voided one, that only lowered the order's `outstanding`. It is in the order's currency.
    #[schema(format = "money")]
    pub offset_amount: Option<String>,
    /// The change of the order's `outstanding`, in the order's currency. Each of a customer's entries about an order has it.
    #[schema(format = "money")]
    pub outstanding_delta: Option<String>,
    /// The id of a payment.
    pub payment: Option<String>,
    /// For a payment: `provider`, `wallet` or `other`.
    pub via: Option<&'static str>,
    /// For a payment: the provider's or the bank's id of it.
    pub payment_reference: Option<String>,
}

impl Entry {
    /// Converts a ledger entry to its public form. Returns `None` for an internal entry, which only backups need.
    #[must_use]
    pub fn of(entry: &ledger::Entry) -> Option<Self> {
        let time = time(entry.time);
        match &entry.body {
            Body::Posting(posting) => Some(Self { time, ..Self::of_posting(posting) }),
            Body::Batch(batch) => {
                let reason = match batch.load {
                    Load::Items { .. } => "items",
                    Load::Users { .. } => "customers",
                    Load::Orders { .. } => "carts",
                };
                let reason = Some(reason.to_owned());
                Some(Self { kind: EventKind::BatchLoaded.into(), time, reason, ..Self::default() })
            }
            Body::Fork(fork) => {
                let reason = Some(<&str>::from(fork.reason).to_owned());
                Some(Self { kind: EventKind::HistoryForked.into(), time, reason, ..Self::default() })
            }
            Body::Cart(..) | Body::VoidedSale(..) => None,
        }
    }

    #[must_use]
    pub fn of_adjustment(adjusted: Adjusted) -> Self {
        let Adjusted { account, time: at, version, balance, adjustment, committed, currency_balance, actor } =
            adjusted;
        let change = Change::Adjusted(adjustment);
        let posting =
            Posting { account, version, previous: None, balance, change, committed, currency_balance, actor };
        Self { time: time(at), ..Self::of_posting(&posting) }
    }

    /// The fields that every kind of change has: the account, and its state afterwards.
    fn of_account(posting: &Posting) -> Self {
        let Posting { account, version, balance, change, committed, currency_balance, actor, previous: _ } =
            posting;
        let price = if let Balance::Item { price, .. } = balance { Some(price) } else { None };
        let (is_stock, currency) = (price.is_some(), change.currency());
        Self {
            account: Some(AccountName::new(if is_stock { Module::Stock } else { Module::Payment }, account)),
            version: Some(*version),
            delta: Some(balance.show(change.delta())),
            balance: Some(balance.show(balance.value())),
            held: is_stock.then(|| balance.held()),
            committed: is_stock.then_some(*committed),
            price: price.filter(|_| !is_location(account)).map(ToString::to_string),
            currency: currency.map(|currency| currency.to_string()),
            currency_delta: currency.map(|_| balance.show(change.delta_in_currency())),
            currency_balance: currency.map(|_| currency_balance.to_string()),
            actor: actor.as_ref().map(ToString::to_string),
            ..Self::default()
        }
    }

    fn of_posting(posting: &Posting) -> Self {
        let mut entry = Self::of_account(posting);
        let is_stock = matches!(posting.balance, Balance::Item { .. });
        let kind = match &posting.change {
            Change::Opened { reason, .. } => {
                entry.reason = Some(<&str>::from(reason).to_owned());
                if is_stock { EventKind::ItemOpened } else { EventKind::CustomerOpened }
            }
            Change::UnitsAdded(_) | Change::UnitsTaken(_) => EventKind::StockAdjusted,
            Change::FundsAdded(_) | Change::FundsTaken(_) => EventKind::WalletAdjusted,
            Change::Sold(sale) => {
                entry.cart = sale.cart.as_ref().map(ToString::to_string);
                EventKind::StockSold
            }
            Change::Cart(event, amount, cart) => {
                (entry.amount, entry.cart) = (Some(amount.to_string()), Some(cart.id.to_string()));
                match event {
                    CartEvent::Prepaid => EventKind::CartPrepaid,
                    CartEvent::Paid | CartEvent::PaidBefore => EventKind::CartPaid,
                    CartEvent::Refunded | CartEvent::Returned => EventKind::CartCancelled,
                }
            }
            Change::Repriced => EventKind::ItemRepriced,
            Change::Listed(listing) => {
                entry.item = Some(Listing::from(&**listing));
                EventKind::ItemChanged
            }
            Change::Adjusted(it) | Change::Transferred(it) => {
                (entry.adjustment, entry.reason) = (Some(it.id.to_string()), Some(it.reason.clone()));
                if is_stock { EventKind::StockAdjusted } else { EventKind::WalletAdjusted }
            }
            Change::Placed(order) => {
                entry.order = Some(OrderVersion::new(&order.name, order.version));
                entry.expires_at = order.expires_at.map(time);
                entry.show_sale(order.total, order.parts());
                entry.outstanding_delta = Some(order.outstanding().to_string());
                match order.state {
                    OrderState::Held => EventKind::OrderHeld,
                    OrderState::Paid => EventKind::OrderPaid,
                    OrderState::Released => EventKind::OrderReleased,
                    OrderState::Expired => EventKind::OrderExpired,
                }
            }
            Change::Decided(decision) => entry.show_decision(&posting.account, decision),
            Change::Moved { cause, .. } => entry.show_move(cause),
        };
        if let Some(turnover) = Turnover::of(&posting.change) {
            entry.taxes = Some(TaxByRate::list(&turnover.taxes));
            entry.tax_region = turnover.region.map(ToString::to_string);
        }
        Self { kind: kind.into(), ..entry }
    }

    /// Fills in the fields of a decision about an order, and gives its kind.
    fn show_decision(&mut self, customer: &AccountId, decision: &ledger::Decision) -> EventKind {
        let name = OrderName { customer: UserId(customer.clone()), id: decision.order.clone() };
        self.order = Some(OrderVersion::new(&name, decision.version));
        self.show_sale(decision.total, decision.parts());
        self.outstanding_delta = Some(decision.outstanding_delta().to_string());
        match &decision.event {
            OrderEvent::Captured { .. } => EventKind::OrderPaid,
            OrderEvent::Released => EventKind::OrderReleased,
            OrderEvent::Expired => EventKind::OrderExpired,
            OrderEvent::Refunded(it) => {
                self.show_refund(it, it.parts(decision.payment));
                self.reason = Some(it.reason.clone());
                // A program may react to `order.refunded` by paying the whole amount back through the provider. So a
                // refund gets another kind if a part of it is settled, offset, or paid to the wallet instead.
                if it.settled {
                    EventKind::OrderRefundSettled
                } else if it.wallet_part.max(it.offset) > Money::ZERO {
                    EventKind::OrderCredited
                } else {
                    EventKind::OrderRefunded
                }
            }
            OrderEvent::Extended(until) => {
                self.expires_at = Some(time(*until));
                EventKind::OrderExtended
            }
            OrderEvent::Replaced { by, .. } => {
                self.replaced_by = Some(by.to_string());
                EventKind::OrderReleased
            }
            OrderEvent::Shipped(shipment) => {
                self.shipment = Some(shipment.id.to_string());
                EventKind::OrderShipped
            }
            OrderEvent::RefundVoided(refund) => {
                self.show_refund(refund, refund.parts(decision.payment));
                self.reason = refund.voided.as_ref().map(|void| void.reason.clone());
                EventKind::OrderRefundVoided
            }
            OrderEvent::ShipmentVoided(shipment) => {
                self.shipment = Some(shipment.id.to_string());
                self.reason = shipment.voided.as_ref().map(|void| void.reason.clone());
                EventKind::OrderShipmentVoided
            }
            OrderEvent::ShipmentTracked(shipment) => {
                self.shipment = Some(shipment.id.to_string());
                self.shipment_reference = shipment.current_reference().cloned();
                EventKind::OrderShipmentTracked
            }
            OrderEvent::RefundFailed(refund) => {
                let failed = refund.parts_as_made(decision.payment).external.into();
                self.show_amount(failed, SignedMoney::ZERO, failed);
                self.refund = Some(refund.id.to_string());
                self.reason = refund.failed.as_ref().map(|failure| failure.reason.clone());
                EventKind::OrderRefundFailed
            }
            OrderEvent::PaymentRecorded(payment) => {
                self.show_payment(payment);
                EventKind::OrderPaymentRecorded
            }
        }
    }

    fn show_sale(&mut self, total: Money, parts: Parts) {
        self.show_amount(total.into(), parts.wallet.into(), parts.external.into());
    }

    fn show_refund(&mut self, refund: &Refund, parts: Parts) {
        (self.refund, self.refund_reference) = (Some(refund.id.to_string()), refund.reference.clone());
        self.show_amount(refund.amount.into(), parts.wallet.into(), parts.external.into());
        self.settled_amount = Some(parts.settled.to_string());
        self.offset_amount = Some(parts.unpaid.to_string());
    }

    fn show_payment(&mut self, payment: &RecordedPayment) {
        self.show_amount(payment.amount, payment.amount_via(Via::Wallet), payment.amount_via(Via::Provider));
        (self.payment, self.via) = (Some(payment.id.to_string()), Some(payment.via.into()));
        (self.reason, self.payment_reference) = (Some(payment.reason.clone()), payment.reference.clone());
    }

    /// Fills in the entry's amount, and the wallet's and the provider's parts of it.
    fn show_amount(&mut self, amount: SignedMoney, wallet: SignedMoney, external: SignedMoney) {
        self.amount = Some(if self.currency.is_some() { SignedMoney::ZERO } else { amount }.to_string());
        self.currency_amount = self.currency.as_ref().map(|_| amount.to_string());
        self.wallet_amount = Some(wallet.to_string());
        self.external_amount = Some(external.to_string());
        self.settled_amount = Some(Money::ZERO.to_string());
        self.offset_amount = Some(Money::ZERO.to_string());
    }

    /// Fills in the fields of a stock entry that carries out a decision, and returns the entry's kind.
    fn show_move(&mut self, cause: &ledger::Move) -> EventKind {
        if cause.is_recovery() {
            self.reason = Some("recovery".to_owned());
        } else {
            self.order = Some(OrderVersion::new(&cause.order, cause.version));
        }
        if let MoveKind::Restock(refund) | MoveKind::Cancel(refund) | MoveKind::WriteOff(refund) = &cause.kind
        {
            self.refund = (!cause.is_recovery()).then(|| refund.to_string());
        }
        match &cause.kind {
            MoveKind::Sell | MoveKind::Capture => EventKind::StockSold,
            MoveKind::Hold | MoveKind::Inherit => EventKind::StockHeld,
            MoveKind::Commit | MoveKind::CommitHeld => EventKind::StockCommitted,
            MoveKind::Release | MoveKind::Cancel(_) => EventKind::StockReleased,
            MoveKind::Restock(_) => EventKind::StockReturned,
            MoveKind::WriteOff(_) => EventKind::StockWrittenOff,
            MoveKind::Ship(shipment) => {
                self.shipment = Some(shipment.to_string());
                EventKind::StockShipped
            }
            MoveKind::Unship(shipment) => {
                self.shipment = Some(shipment.to_string());
                EventKind::StockUnshipped
            }
        }
    }
}

/// The order that a ledger entry is about, and the order's version after the change that the entry records.
#[derive(Debug, Serialize, ToSchema)]
pub struct OrderVersion {
    r#ref: String,
    pub customer: String,
    pub id: String,
    version: u64,
}

impl OrderVersion {
    fn new(name: &OrderName, version: u64) -> Self {
        Self {
            r#ref: Ref::of(name).to_string(),
            customer: name.customer.to_string(),
            id: name.id.to_string(),
            version,
        }
    }
}
