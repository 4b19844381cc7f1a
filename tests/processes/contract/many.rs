//! Many checkouts in one request: each is paid or refused by itself, and at most once.

use super::shop::{new_key, shop};
use kassa_testkit::http::Response;
use serde_json::{Value, json};

fn path(orders: &[&str]) -> String {
    format!("/orders/checkout_many/{}", orders.join(","))
}

fn body(response: Response) -> Value {
    serde_json::from_str(&response.body).unwrap()
}

#[test]
fn each_order_gets_the_answer_that_it_would_get_alone() {
    let shop = shop();
    let (plenty, none) = (shop.item("2.5", 10), shop.item("1", 0));
    let (rich, poor) = (shop.user("100"), shop.user("1"));
    let (one, other) = (shop.order(&rich, &[(&plenty, 1)]), shop.order(&rich, &[(&plenty, 2)]));
    let (out, dear) = (shop.order(&rich, &[(&plenty, 1), (&none, 1)]), shop.order(&poor, &[(&plenty, 1)]));
    let answer = body(shop.post(&path(&[&out, &one, "unknown", &dear, &other, &one])));
    assert_eq!((shop.stock(&plenty), &*shop.credit(&rich), &*shop.credit(&poor)), (7, "92.5", "1"));

    let alone = |order: &str| body(shop.checkout(order));
    let refused = [&out, "unknown", &dear].map(|order| json!({"order_id": order, "problem": alone(order)}));
    assert_eq!(answer, json!({"paid": [alone(&one), alone(&other)], "refused": refused}));
}

#[test]
fn the_largest_request_sells_no_more_than_there_is() {
    let shop = shop();
    let (item, user) = (shop.item("1", 10), shop.user("1000"));
    let orders: Vec<String> = (0..128).map(|_| shop.order(&user, &[(&item, 1)])).collect();
    let answer = body(shop.post(&path(&[&orders.join(",")])));
    let count = |list: &str| answer[list].as_array().map(Vec::len);
    assert_eq!((count("paid"), count("refused")), (Some(10), Some(118)), "{answer}");
    assert_eq!((shop.stock(&item), &*shop.credit(&user)), (0, "990"));
}

/// After a refund, only the key tells a repeat from a new checkout.
#[test]
fn any_part_of_a_request_can_be_repeated_with_its_key() {
    let shop = shop();
    let (item, user, key) = (shop.item("1", 10), shop.user("10"), new_key());
    let [one, other] = [(); 2].map(|()| shop.order(&user, &[(&item, 1)]));
    let both = path(&[&one, &other]);
    let first = body(shop.call_as(&key, "POST", &both));
    shop.post(&format!("/payment/cancel/{user}/{other}")).ok();

    assert_eq!(body(shop.call_as(&key, "POST", &both)), first);
    assert_eq!(body(shop.call_as(&key, "POST", &path(&[&other])))["paid"][0], first["paid"][1]);
    assert_eq!(body(shop.call_as(&key, "POST", &format!("/orders/checkout/{other}"))), first["paid"][1]);
    assert_eq!((shop.stock(&item), &*shop.credit(&user)), (8, "9"));

    shop.call_as(&new_key(), "POST", &both).ok();
    assert_eq!((shop.stock(&item), &*shop.credit(&user)), (7, "8"));
}

#[test]
fn a_wrong_request_checks_nothing_out() {
    let shop = shop();
    let order = shop.order(&shop.user("0"), &[]);
    for (more, code, detail) in [
        ("", "bad_id", "has an empty id"),
        ("a%0Ab", "bad_id", "control character"),
        ("%FF", "bad_id", "order_ids"),
        (&"x".repeat(129), "bad_id", "over 128 bytes"),
        (&["x"; 128].join(","), "bad_amount", "has 129 ids: send up to 128"),
    ] {
        let told = shop.post(&path(&[&order, more])).refused(400, code);
        assert!(told.contains(detail), "{told}");
    }
    shop.conn().request("POST", &path(&[&order]), Some("a b")).refused(400, "bad_key");
    assert!(!shop.find(&order).paid);
}
