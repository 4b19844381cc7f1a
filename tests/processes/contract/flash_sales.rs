//! Limits for each customer, and items that are not for sale.

use super::shop::shop;
use super::v1::{comes_to_have, customer_with, done, has, hold, item, new_order, put, with};
use serde_json::{Value, json};

#[test]
fn one_buyer_gets_no_more_than_the_limit_however_many_orders_race() {
    let (ann, sku) = (customer_with("0"), item(50));
    let limited = with(hold(&sku, 1, 6_000), json!({"lines": [{"sku": sku, "quantity": 1, "limit": 2}]}));
    let buy = &|id: u32| put(&format!("{ann}/orders/{id}"), limited.clone());
    let (held, refused): (Vec<_>, Vec<_>) = std::thread::scope(|scope| {
        let buyers: Vec<_> = (0..12).map(|id| scope.spawn(move || buy(id))).collect();
        buyers.into_iter().map(|it| it.join().unwrap()).partition(|it| it["state"] == "held")
    });
    assert_eq!(held.len(), 2);
    for problem in refused {
        has(problem, json!({"status": 409, "code": "limit_exceeded", "item_id": sku}));
    }
    has(put(&new_order(), limited.clone()), json!({"lines": [{"limit": 2}]}));
    comes_to_have(&format!("items/{sku}"), json!({"held": 3, "available": 47}));
}

#[test]
fn a_recall_stops_purchases_and_checkouts_but_not_holds() {
    let (order, sku) = (new_order(), item(5));
    let cart = shop().order(&shop().user("9"), &[(&sku, 1)]);
    done("PUT", &order, &hold(&sku, 1, 6_000));
    has(put(&format!("items/{sku}"), json!({"for_sale": false})), json!({"for_sale": false, "price": "2.5"}));
    has(put(&new_order(), hold(&sku, 1, 60)), json!({"status": 409, "code": "not_for_sale", "item_id": sku}));
    shop().checkout(&cart).refused(409, "not_for_sale");
    done("POST", &format!("{order}/capture"), &Value::Null);
    done("PUT", &format!("items/{sku}"), &json!({"for_sale": true}));
    shop().checkout(&cart).ok();
}
