//! The orders of `/v1` in an archive: ids still take effect once, the outbox drains, and open holds end as they should.

use crate::released::cluster::{Cluster, Request};
use crate::released::data::PROSE;
use jiff::Timestamp;
use kassa_testkit::released::contains;
use kassa_testkit::{eventually_some, read};
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Sends each request of `answers.tsv` again. These include lists of a trimmed ledger, and a cursor of each list.
pub fn requests_get_their_answers(cluster: &Cluster) {
    for row in read(&cluster.directory.join("purchases/answers.tsv")).lines() {
        let [method, path, body, answer, status] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("this is not a row: {row}")
        };
        let mut released: Map<String, Value> = serde_json::from_str(answer).unwrap();
        // A new cursor may have another form.
        released.retain(|name, _| name != "cursor" && !PROSE.contains(&name.as_str()));
        let today = cluster.ask_all(&[Request::with_body(method, path.to_owned(), body)]).remove(0);
        assert!(
            today.status.to_string() == status
                && contains(&serde_json::from_str(&today.body).unwrap(), &released.into()),
            "{method} {path} {body}:\nreleased {status} {answer}\ntoday    {today:?}"
        );
    }
}

/// Orders of one unit each, as payment showed them while stock was down. Stock still counts all their units as held.
#[derive(Deserialize)]
struct Holds {
    sku: String,
    /// The units of the item before the first hold.
    units: usize,
    orders: Vec<Order>,
}

#[derive(Deserialize)]
struct Order {
    r#ref: String,
    state: String,
    expires_at: Option<String>,
}

impl Order {
    fn state_at(&self, now: Timestamp) -> &str {
        let is_due = || self.expires_at.as_ref().unwrap().parse::<Timestamp>().unwrap() < now;
        if self.state == "held" && is_due() { "expired" } else { &self.state }
    }

    fn request(&self, method: &str, action: &str) -> Request {
        Request::new(method, format!("/v1/orders/{}{action}", self.r#ref), None)
    }
}

/// The holds of one archive were due long before any test runs, and those of the other are due in a century.
pub fn outbox_drains_and_holds_end(cluster: &Cluster) {
    let Holds { sku, units, orders } =
        serde_json::from_str(&read(&cluster.directory.join("purchases/holds.json"))).unwrap();
    let now = Timestamp::now();
    let count = |state: &str| orders.iter().filter(|order| order.state_at(now) == state).count();
    let (paid, held) = (count("paid"), count("held"));
    assert!(paid > 0 && count("released") > 0 && held + count("expired") > 0, "the archive lacks a case");
    let item_has = |sold: usize, held: usize| {
        let item: Value = cluster.ask("GET", format!("/v1/items/{sku}"));
        let expected = json!({"on_hand": units - sold, "held": held, "available": units - sold - held});
        if contains(&item, &expected) { Ok(()) } else { Err(format!("{item} instead of {expected}")) }
    };

    // No request has touched these orders since the start.
    eventually_some("stock has carried out each capture, release and expiry", || item_has(paid, held));
    let shown = cluster.ask_all(&orders.iter().map(|order| order.request("GET", "")).collect::<Vec<_>>());
    for (order, answer) in orders.iter().zip(shown) {
        let today: Value = serde_json::from_str(&answer.body).unwrap();
        assert_eq!(today["state"], order.state_at(now), "{today}");
    }

    let captures: Vec<Request> = orders.iter().map(|order| order.request("POST", "/capture")).collect();
    for (order, answer) in orders.iter().zip(cluster.ask_all(&captures)) {
        let expected = match order.state_at(now) {
            "held" | "paid" => json!({"state": "paid"}),
            ended => json!({"status": 409, "code": format!("order_{ended}")}),
        };
        assert!(
            contains(&serde_json::from_str(&answer.body).unwrap(), &expected),
            "{answer:?} lacks {expected}"
        );
    }
    item_has(paid + held, 0).unwrap();
}

/// Goes on with the orders of `tests/record/commerce.sh` after the upgrade. Of two equal orders, the release has refunded one's
/// book, with `released_tax`.
pub fn old_orders_are_shipped_and_refunded(cluster: &Cluster, released_tax: &str) {
    let refund = json!({"lines": [{"line": 0, "quantity": 1}], "amount": "99", "reason": "worn"});
    for (order, tax) in [("taxed", released_tax), ("unrefunded", "0")] {
        let path = format!("customers/eve/orders/{order}/refunds/book");
        let answer = cluster.gives("PUT", &path, refund.clone(), json!({"state": "paid"}));
        assert_eq!(answer["refunds"][0]["tax"], tax, "{answer}");
    }
    cluster.gives(
        "PUT",
        "customers/eve/orders/parcels/shipments/rest",
        json!({}),
        json!({"fulfilment": "shipped"}),
    );
    cluster.up.operate(&["audit"]);
}
