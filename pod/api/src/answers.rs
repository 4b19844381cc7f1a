//! The JSON bodies of successful answers, for all routes outside `/v1`.

use axum::Json;
use axum::response::{IntoResponse, Response};
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, OrderId, OrderView};
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ObjectBuilder, Schema, Type};
use utoipa::{Number, PartialSchema, ToSchema};

/// Money as a JSON number with all of its digits: a binary float would lose some.
pub struct Decimal(Money);

impl Serialize for Decimal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Some(whole) = self.0.to_whole() {
            return serializer.serialize_u64(whole);
        }
        let digits = RawValue::from_string(self.0.to_string()).map_err(serde::ser::Error::custom)?;
        digits.serialize(serializer)
    }
}

impl PartialSchema for Decimal {
    fn schema() -> RefOr<Schema> {
        let exact = "An exact decimal. Read it with a decimal type, not as a binary float.";
        let number = ObjectBuilder::new().schema_type(Type::Number).minimum(Some(Number::Int(0)));
        number.description(Some(exact)).examples([7.25]).into()
    }
}
impl ToSchema for Decimal {}

macro_rules! bodies {
    ($($name:ident { $($(#[$attribute:meta])* $member:ident: $type:ty),* $(,)? })*) => {
        $(#[derive(Serialize, ToSchema)]
        pub struct $name {
            $($(#[$attribute])* $member: $type),*
        })*
    };
}

bodies! {
    OrderNamed { order_id: String }
    Order {
        order_id: String,
        /// Whether the order is checked out.
        paid: bool,
        #[schema(schema_with = super::document::order_lines)]
        items: Vec<(String, u64)>,
        user_id: String,
        total_cost: Decimal,
        /// Present, and true, if the pod that owns the order did not answer in time and a replica answered instead. The order may
        /// have been edited, paid, refunded or removed since. An edit whose answer has `stale` is lost if the order is paid
        /// before the edit reaches the owning pod.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        #[schema(required = false)]
        stale: bool,
    }
    CheckedOut { order_id: String, paid: bool, total_cost: Decimal }
    ItemNamed { item_id: String }
    Item {
        item_id: String,
        /// Units that can be sold now.
        stock: u64,
        price: Decimal,
    }
    Stock { item_id: String, stock: u64 }
    UserNamed { user_id: String }
    Credit { user_id: String, credit: Decimal }
    Funds { done: bool, user_id: String, credit: Decimal }
    PaymentStatus { paid: bool }
    Loaded { msg: String }
    Replaced { disk: String, replaced: u32 }
    Scaled { pods: u8 }
    Forgotten { shards: u16 }
}

impl CheckedOut {
    pub(super) fn new(order: OrderId, total_cost: Money) -> Self {
        Self { order_id: order.0.into(), paid: true, total_cost: Decimal(total_cost) }
    }
}

/// The response that shows a cart. `stale` means that a replica may have answered in place of the cart's owner.
#[must_use]
pub fn order(OrderView { order, user, paid, items, total_cost }: OrderView, stale: bool) -> Response {
    let items = items.into_iter().map(|(item, units)| (item.0.into(), units)).collect();
    let (order_id, user_id) = (order.0.into(), user.0.into());
    Json(Order { order_id, paid, items, user_id, total_cost: Decimal(total_cost), stale }).into_response()
}

/// Converts a successful answer to its JSON response.
#[must_use]
pub fn response(answer: Answer) -> Response {
    match answer {
        Answer::OrderCreated(order) | Answer::OrderRemoved(order) => {
            Json(OrderNamed { order_id: order.0.into() }).into_response()
        }
        Answer::Order(view) => order(view, false),
        Answer::CheckedOut { order, total_cost } => Json(CheckedOut::new(order, total_cost)).into_response(),
        Answer::ItemCreated(item) => Json(ItemNamed { item_id: item.0.into() }).into_response(),
        Answer::Item { item, stock, price } => {
            Json(Item { item_id: item.0.into(), stock, price: Decimal(price) }).into_response()
        }
        Answer::Stock { item, stock } => Json(Stock { item_id: item.0.into(), stock }).into_response(),
        Answer::UserCreated(user) => Json(UserNamed { user_id: user.0.into() }).into_response(),
        Answer::User { user, credit } | Answer::Credit { user, credit } => {
            Json(Credit { user_id: user.0.into(), credit: Decimal(credit) }).into_response()
        }
        Answer::Funds { user, credit } => {
            Json(Funds { done: true, user_id: user.0.into(), credit: Decimal(credit) }).into_response()
        }
        Answer::PaymentStatus(paid) => Json(PaymentStatus { paid }).into_response(),
        Answer::Loaded(n) => Json(Loaded { msg: format!("Batch init successful: {n} made") }).into_response(),
        Answer::Ledger(_) | Answer::Accounts(_) | Answer::BackupNoted => {
            unreachable!("the routes of the ledger read their own answers")
        }
        Answer::V1(_) => unreachable!("`v1` shows its own answers"),
        Answer::Forgotten(shards) => Json(Forgotten { shards }).into_response(),
        Answer::Scaled(pods) => Json(Scaled { pods }).into_response(),
        Answer::Replaced(new) => {
            Json(Replaced { disk: new.disk.to_string(), replaced: new.count }).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::to_bytes;
    use expect_test::{Expect, expect};

    async fn check(answer: Answer, want: Expect) {
        let body = to_bytes(response(answer).into_body(), usize::MAX).await.unwrap();
        want.assert_eq(std::str::from_utf8(&body).unwrap());
    }

    fn money(text: &str) -> Money {
        Money::parse(text).unwrap()
    }

    #[tokio::test]
    async fn money_keeps_all_its_digits() {
        let credit = money("7.289374982374123");
        check(
            Answer::Credit { user: "u".into(), credit },
            expect![[r#"{"user_id":"u","credit":7.289374982374123}"#]],
        )
        .await;
        let (stock, price) = (9_007_199_254_740_991, money("999999999999999.000000000000000001"));
        check(
            Answer::Item { item: "i".into(), stock, price },
            expect![[
                r#"{"item_id":"i","stock":9007199254740991,"price":999999999999999.000000000000000001}"#
            ]],
        )
        .await;
    }

    #[tokio::test]
    async fn text_is_escaped() {
        let view = OrderView {
            order: "\"o\"\\".into(),
            user: "\u{1}é".into(),
            paid: false,
            items: vec![("i\n".into(), 2), ("j".into(), 1)],
            total_cost: Money::ZERO,
        };
        check(
            Answer::Order(view),
            expect![[
                r#"{"order_id":"\"o\"\\","paid":false,"items":[["i\n",2],["j",1]],"user_id":"\u0001é","total_cost":0}"#
            ]],
        )
        .await;
    }
}
