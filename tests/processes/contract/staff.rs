//! What level 4 brings for a shop's staff: actors, the names of items, and the list of parcels. These tests need tokens or a
//! lower level, so each starts a pod of its own.

use super::v1::{has, with};
use kassa_contract::level::Level;
use kassa_testkit::http::Conn;
use kassa_testkit::{Plan, Process, eventually_some, expect, kassa, printed, scratch};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const ORDER: &str = "/v1/customers/ann/orders/1";

/// A shop in which Ann has ordered two mugs for 10 each.
struct Shop {
    _pods: Vec<Process>,
    plan: Plan,
    tokens: BTreeMap<&'static str, String>,
    _dir: tempfile::TempDir,
}

impl Shop {
    fn start(level: Level) -> Self {
        let dir = scratch();
        let store = dir.path().join("tokens");
        let rights =
            [("desk", "shop"), ("renewed", "shop"), ("packer-2", "warehouse"), ("operator", "operate")];
        let tokens = rights.map(|(name, right)| {
            let (_, token) = printed(
                kassa().args(["token", "new", "--right", right, "--name", name, "--dir"]).arg(&store),
            );
            (name, token.trim().to_owned())
        });
        let plan = Plan::new(
            dir.path(),
            1,
            &["--set=cluster.shards=2", &format!("--set=api.tokens={}", store.display())],
        );
        crate::operators::form_at(&plan, level);
        let shop = Self { _pods: plan.start_all(), plan, tokens: tokens.into(), _dir: dir };
        let row =
            |sku| json!({"sku": sku, "price": "10", "adjustment": {"id": "first", "count": 9, "reason": ""}});
        shop.done("desk", "POST /v1/items", json!({"rows": [row("MUG"), row("CUP")]}));
        shop.buy(ORDER, "MUG");
        shop
    }

    /// The final answer to a request with the token called `name`.
    fn send(&self, name: &str, request: &str, body: Value) -> Value {
        let (token, body) = (&self.tokens[name], body.to_string());
        let headers =
            format!("Host: kassa\r\nAuthorization: Bearer {token}\r\nContent-Length: {}\r\n", body.len());
        eventually_some("the request has a final answer", || {
            let mut connection = Conn::open(([127, 0, 0, 1], self.plan.http(0)).into());
            connection.send(format!("{request} HTTP/1.1\r\n{headers}\r\n{body}").as_bytes());
            let answer = connection.response(true).unwrap();
            if matches!(answer.status, 429 | 503 | 504) {
                Err(answer)
            } else {
                Ok(serde_json::from_str(&answer.body).unwrap())
            }
        })
    }

    #[track_caller]
    fn done(&self, name: &str, request: &str, body: Value) -> Value {
        let answer = self.send(name, request, body);
        assert!(answer["code"].is_null() && answer["refused"][0].is_null(), "{request}: {answer}");
        answer
    }

    fn buy(&self, order: &str, sku: &str) {
        let purchase = json!({"lines": [{"sku": sku, "quantity": 2}], "payment": "external", "ship": true});
        self.done("desk", &format!("PUT {order}"), purchase);
    }

    fn list(&self, path: &str) -> Value {
        self.done("packer-2", &format!("GET /v1/{path}"), json!({}))["data"].take()
    }

    fn last_entry(&self, account: &str) -> Value {
        self.list(&format!("{account}/entries?limit=1"))[0].take()
    }

    fn operate(&self, arguments: &[&str]) {
        expect(0, self.plan.operate(0, arguments).env("KASSA_TOKEN", &self.tokens["operator"]));
    }
}

#[test]
#[rustfmt::skip]
fn entries_name_the_token_that_made_them() {
    let (shop, ann, cup) = (Shop::start(Level::HIGHEST), "customers/ann", "items/CUP");
    has(shop.last_entry(ann), json!({"kind": "order.paid", "actor": null}));
    let (gift, why) = (json!({"delta": "500", "reason": ""}), json!({"reason": ""}));
    has(shop.send("packer-2", "PUT /v1/customers/ann/adjustments/a", gift.clone()), json!({"code": "forbidden"}));
    let gifts = json!({"rows": [{"id": "ann", "adjustment": with(gift.clone(), json!({"id": "b"}))}]});
    for (actor, request, body, account, kind) in [
        ("desk", "PUT /v1/customers/ann/adjustments/a", gift, ann, "wallet.adjusted"),
        ("desk", "PUT ORDER/refunds/a", json!({"amount": "5", "to": "wallet", "reason": ""}), ann, "order.credited"),
        ("desk", "POST ORDER/refunds/a/void", why.clone(), ann, "order.refund_voided"),
        ("desk", "PUT ORDER/refunds/b", json!({"amount": "7", "settled": true, "reason": ""}), ann, "order.refund_settled"),
        ("desk", "POST /v1/customers", gifts, ann, "wallet.adjusted"),
        ("packer-2", "PUT ORDER/shipments/a", json!({}), ann, "order.shipped"),
        ("packer-2", "PUT ORDER/shipments/a/reference", json!({"reference": "1Z9"}), ann, "order.shipment_tracked"),
        ("packer-2", "POST ORDER/shipments/a/void", why, ann, "order.shipment_voided"),
        ("packer-2", "PUT /v1/items/CUP/adjustments/a", json!({"count": 8, "reason": ""}), cup, "stock.adjusted"),
        ("desk", "PUT /v1/items/CUP", json!({"price": "11"}), cup, "item.repriced"),
        ("desk", "POST /v1/items", json!({"rows": [{"sku": "CUP", "name": "Cup"}]}), cup, "item.changed"),
    ] {
        let request = request.replace("ORDER", ORDER);
        let first = shop.done(actor, &request, body.clone());
        assert_eq!(shop.done("renewed", &request, body), first, "{request}");
        has(shop.last_entry(account), json!({"kind": kind, "actor": actor}));
    }
    has(shop.done("desk", "GET /v1/items/CUP/adjustments/a", json!({})), json!({"actor": "packer-2"}));
    has(shop.list("events?type=order.shipment_voided"), json!([{"data": {"actor": "packer-2"}}]));
    for (path, account, delta) in [
        ("payment/add_funds/ann/3", ann, "3"),
        ("payment/pay/ann/2", ann, "-2"),
        ("stock/add/CUP/3", cup, "3"),
        ("stock/subtract/CUP/2", cup, "-2"),
    ] {
        shop.done("desk", &format!("POST /{path}"), json!({}));
        has(shop.last_entry(account), json!({"delta": delta, "actor": "desk"}));
    }

    // The test may run across midnight.
    let days = shop.list(&format!("reports/sales?from={}", &shop.list("orders")[0]["created_at"].as_str().unwrap()[..10]));
    let sum = |column: &str| days.as_array().unwrap().iter().map(|day| day[column].as_str().unwrap().parse::<u64>().unwrap()).sum::<u64>();
    assert_eq!(["sales", "refunds", "external_refunds"].map(sum), [20, 12, 7]);
    assert_eq!(["voided_refunds", "voided_wallet_refunds", "voided_external_refunds"].map(sum), [5, 5, 0]);
    shop.operate(&["audit"]);
}

#[test]
fn a_packer_sees_names_and_the_oldest_parcel_first() {
    let shop = Shop::start(Level::HIGHEST);
    let change = |body| shop.done("desk", "PUT /v1/items/CUP", body);
    has(change(json!({"name": "Café cup"})), json!({"name": "Café cup", "price": "10"}));
    has(shop.last_entry("items/CUP"), json!({"item": {"name": "Café cup"}}));
    change(json!({"price": "11"}));
    change(json!({"prices": {"EUR": "9"}, "locations": ["leeds"], "name": null}));
    has(shop.list("items?id=CUP"), json!([{"name": "Café cup"}]));
    has(change(json!({"name": ""})), json!({"name": null}));

    shop.buy("/v1/customers/bob/orders/2", "CUP");
    shop.buy("/v1/customers/cy/orders/3", "MUG");
    let mut parcels = shop.list("orders?fulfilment=open&order=oldest");
    parcels.as_array_mut().unwrap().reverse();
    assert_eq!(parcels, shop.list("orders?order=newest"));
    shop.done("packer-2", &format!("PUT {ORDER}/shipments/a"), json!({}));
    has(shop.list("orders?fulfilment=open&sku=MUG"), json!([{"id": "3"}]));
    has(shop.list("orders?state=held&sku=MUG"), json!([]));
}

#[test]
#[rustfmt::skip]
fn level_3_records_no_actor_and_refuses_all_that_is_new_until_its_upgrade() {
    let shop = Shop::start(Level::COMMERCE);
    let refund = |fields| with(json!({"amount": "1", "reason": ""}), fields);
    let send_old_requests = || {
        shop.done("desk", &format!("PUT {ORDER}/refunds/a"), refund(json!({})));
        shop.done("packer-2", &format!("PUT {ORDER}/shipments/a"), json!({}));
        has(shop.last_entry("customers/ann"), json!({"kind": "order.shipped", "actor": null}));
    };
    shop.done("desk", "POST /payment/add_funds/ann/1", json!({}));
    send_old_requests();
    let new_requests = [
        ("PUT ORDER/refunds/b", refund(json!({"if_version": 3}))),
        ("PUT ORDER/refunds/c", refund(json!({"settled": false}))),
        ("PUT ORDER/refunds/d", refund(json!({"settled": true}))),
        ("POST ORDER/refunds/a/void", json!({"reason": ""})),
        ("PUT ORDER/shipments/a", json!({"if_version": 1})),
        ("PUT ORDER/shipments/a/reference", json!({"reference": "1Z9"})),
        ("POST ORDER/shipments/a/void", json!({"reason": ""})),
        ("PUT /v1/items/MUG", json!({"name": ""})),
        ("POST /v1/items", json!({"rows": [{"sku": "CUP", "price": "1"}, {"sku": "MUG", "name": "Mug"}]})),
        ("GET /v1/orders?order=newest", json!({})),
        ("GET /v1/orders?state=held&sku=MUG", json!({})),
    ].map(|(request, body)| (request.replace("ORDER", ORDER), body));
    for (request, body) in &new_requests {
        has(shop.send("desk", request, body.clone()), json!({"status": 409, "code": "upgrade_needed"}));
    }
    has(shop.list("items?id=CUP"), json!([{"price": "10"}]));
    shop.list("reports/sales");

    shop.operate(&["upgrade", "--yes"]);
    send_old_requests();
    for (request, body) in new_requests {
        shop.done("desk", &request, body);
    }
    shop.operate(&["audit"]);
}
