//! Orders: their lines, and when they are closed. Nothing is sold here.

use super::shop::{Order, batch_turn, shop};
use kassa_testkit::http::number;

#[test]
fn an_order_needs_no_user_until_its_checkout() {
    let shop = shop();
    let item = shop.item("1", 5);
    let order = shop.order("nobody-knows-me", &[(&item, 1)]);
    assert_eq!(shop.find(&order).user, "nobody-knows-me");
    shop.checkout(&order).refused(404, "user_not_found");
    assert_eq!(shop.stock(&item), 5);
    assert!(!shop.find(&order).paid);
    shop.checkout(&shop.order("nobody-knows-me", &[])).refused(404, "user_not_found");
}

#[test]
fn an_item_needs_no_stock_until_the_checkout() {
    let shop = shop();
    let (user, item) = (shop.user("100"), shop.item("1", 0));
    let order = shop.order(&user, &[(&item, 3)]);
    assert_eq!(shop.find(&order).units(&item), 3);
    shop.checkout(&order).refused(409, "out_of_stock");
    shop.post(&format!("/stock/add/{item}/3")).ok();
    shop.checkout(&order).ok();
    assert_eq!(shop.stock(&item), 0);
}

#[test]
fn items_are_one_pair_each_in_order_of_first_adding() {
    let shop = shop();
    let (a, b, c) = (shop.item("1", 0), shop.item("10", 0), shop.item("100", 0));
    let order = shop.order("u", &[(&c, 1), (&a, 2), (&b, 1), (&c, 1), (&a, 1)]);
    let want = vec![(c.clone(), 2), (a.clone(), 3), (b.clone(), 1)];
    for _ in &shop.pods {
        let found = shop.find(&order);
        assert_eq!((&found.items, found.total_cost.as_str()), (&want, "213"));
    }
    let left = Order::of(shop.delete(&format!("/orders/removeItem/{order}/{c}/1")));
    assert_eq!(left.items, [(c, 1), (a, 3), (b, 1)]);
    assert_eq!(left.total_cost, "113");
}

#[test]
fn no_more_is_removed_than_there_is() {
    let shop = shop();
    let (a, b) = (shop.item("1", 0), shop.item("1", 0));
    let order = shop.order("u", &[(&a, 2)]);
    shop.delete(&format!("/orders/removeItem/{order}/{a}/3")).refused(400, "bad_amount");
    shop.delete(&format!("/orders/removeItem/{order}/{b}")).refused(404, "item_not_found");
    assert_eq!(shop.find(&order).units(&a), 2);
    let left = Order::of(shop.delete(&format!("/orders/removeItem/{order}/{a}/2")));
    assert_eq!((left.items, left.total_cost.as_str()), (vec![], "0"));
    shop.delete(&format!("/orders/removeItem/{order}/{a}")).refused(404, "item_not_found");
    let again = Order::of(shop.post(&format!("/orders/addItem/{order}/{a}")));
    assert_eq!(again.items, [(a, 1)]);
}

#[test]
fn a_removed_order_is_404_everywhere() {
    let shop = shop();
    let (user, item) = (shop.user("10"), shop.item("1", 5));
    let order = shop.order(&user, &[(&item, 1)]);
    shop.delete(&format!("/orders/remove/{order}")).ok();
    for _ in &shop.pods {
        for (method, path) in [
            ("GET", format!("/orders/find/{order}")),
            ("POST", format!("/orders/addItem/{order}/{item}")),
            ("POST", format!("/orders/addItem/{order}/{item}/2")),
            ("DELETE", format!("/orders/removeItem/{order}/{item}")),
            ("DELETE", format!("/orders/removeItem/{order}/{item}/1")),
            ("POST", format!("/orders/checkout/{order}")),
            ("DELETE", format!("/orders/remove/{order}")),
            ("POST", format!("/payment/pay/{user}/{order}/1")),
            ("GET", format!("/payment/status/{user}/{order}")),
            ("POST", format!("/payment/status/{user}/{order}")),
        ] {
            shop.call(method, &path).refused(404, "order_not_found");
        }
        let cancel = shop.post(&format!("/payment/cancel/{user}/{order}"));
        assert_eq!(cancel.status, 404, "{cancel:?}");
    }
    assert_eq!((shop.credit(&user).as_str(), shop.stock(&item)), ("10", 5));
}

#[test]
fn a_paid_order_is_closed_until_its_payment_is_cancelled() {
    let shop = shop();
    let (user, item, other) = (shop.user("10"), shop.item("2", 9), shop.item("1", 9));
    let order = shop.order(&user, &[(&item, 2)]);
    shop.checkout(&order).ok();
    let paid = shop.find(&order);
    assert!(paid.paid);
    for _ in &shop.pods {
        for (method, path) in [
            ("POST", format!("/orders/addItem/{order}/{other}")),
            ("POST", format!("/orders/addItem/{order}/{item}/2")),
            ("DELETE", format!("/orders/removeItem/{order}/{item}")),
            ("DELETE", format!("/orders/removeItem/{order}/{item}/2")),
            ("DELETE", format!("/orders/remove/{order}")),
        ] {
            shop.call(method, &path).refused(409, "order_paid");
        }
        assert_eq!(shop.find(&order), paid);
    }
    shop.post(&format!("/payment/cancel/{user}/{order}")).ok();
    let open = shop.find(&order);
    assert_eq!(open, Order { paid: false, ..paid });
    let edited = Order::of(shop.post(&format!("/orders/addItem/{order}/{other}/3")));
    assert_eq!(edited.items, [(item.clone(), 2), (other.clone(), 3)]);
    assert_eq!(edited.total_cost, "7");
    let edited = Order::of(shop.delete(&format!("/orders/removeItem/{order}/{item}")));
    assert_eq!((edited.units(&item), edited.total_cost.as_str()), (1, "5"));
    shop.delete(&format!("/orders/remove/{order}")).ok();
    shop.get(&format!("/orders/find/{order}")).refused(404, "order_not_found");
}

#[test]
fn an_edit_that_was_answered_is_in_every_later_read_and_checkout() {
    let shop = shop();
    let user = shop.user("1000");
    let item = shop.item("1", 1_000);
    let order = shop.order(&user, &[]);
    for n in 1..=30 {
        let shown = Order::of(shop.post(&format!("/orders/addItem/{order}/{item}")));
        assert_eq!(shown.units(&item), n);
        assert_eq!(shop.find(&order).units(&item), n);
    }
    shop.checkout(&order).ok();
    assert_eq!((shop.stock(&item), shop.credit(&user).as_str()), (970, "970"));
}

#[test]
fn what_another_user_paid_for_a_removed_order_can_be_had_back() {
    let shop = shop();
    let owner = shop.user("10");
    let order = shop.order(&owner, &[]);
    let payer = shop.user("10");
    shop.post(&format!("/payment/pay/{payer}/{order}/4")).ok();
    shop.delete(&format!("/orders/remove/{order}")).ok();
    shop.post(&format!("/payment/pay/{payer}/{order}/4")).refused(404, "order_not_found");
    assert_eq!(shop.credit(&payer), "6");
    let cancel = format!("/payment/cancel/{payer}/{order}");
    assert_eq!(number(&shop.post(&cancel).ok(), "credit"), "10");
    shop.post(&cancel).refused(404, "payment_not_found");
    assert_eq!(shop.credit(&payer), "10");
}

#[test]
fn a_cart_takes_items_however_often_it_was_edited() {
    let shop = shop();
    let (user, item) = (shop.user("10"), shop.item("1", 5));
    let order = shop.order(&user, &[]);
    for _ in 0..1_050 {
        shop.post(&format!("/orders/addItem/{order}/{item}")).ok();
        shop.delete(&format!("/orders/removeItem/{order}/{item}")).ok();
    }
    assert_eq!(shop.find(&order).items, []);
    shop.post(&format!("/orders/addItem/{order}/{item}/2")).ok();
    assert_eq!(number(&shop.checkout(&order).ok(), "total_cost"), "2");
}

#[test]
fn an_order_is_full_by_the_different_items_in_it() {
    const ITEMS_MAX: usize = 2_048;
    let shop = shop();
    let _turn = batch_turn();
    shop.post(&format!("/stock/batch_init/{}/10/1", ITEMS_MAX + 1)).ok();
    let order = shop.order(&shop.user("10000"), &[]);
    for item in 0..ITEMS_MAX {
        shop.post(&format!("/orders/addItem/{order}/{item}")).ok();
    }
    let another = format!("/orders/addItem/{order}/{ITEMS_MAX}");
    shop.post(&another).refused(409, "order_full");
    shop.post(&format!("/orders/addItem/{order}/7")).ok();
    shop.delete(&format!("/orders/removeItem/{order}/0")).ok();
    shop.post(&another).ok();
    assert_eq!(number(&shop.checkout(&order).ok(), "total_cost"), (ITEMS_MAX + 1).to_string());
}

#[test]
fn a_quantity_outside_the_path_is_refused_and_all_else_there_is_ignored() {
    let shop = shop();
    let item = shop.item("1", 5);
    let order = shop.order(&shop.user("0"), &[(&item, 50)]);
    let multipart = "--b\r\nContent-Disposition: form-data; name=\"quantity\"\r\n\r\n3\r\n--b--\r\n";
    for (edit, sign) in [("POST /orders/addItem", 1), ("DELETE /orders/removeItem", -1)] {
        for (rest, body, expected) in [
            ("?quantity=3", "", Err("bad_query")),
            ("?a=b&quantit%79=1", "", Err("bad_query")),
            ("", r#"{"note":"x","quantity":3}"#, Err("bad_body")),
            ("", "\u{feff}{\"quantity\":\"3\"}", Err("bad_body")),
            ("", "note=x&quantity=3", Err("bad_body")),
            ("", multipart, Err("bad_body")),
            ("/2?quantity=3", "", Err("bad_query")),
            ("/2", r#"{"quantity":3}"#, Err("bad_body")),
            ("/3?quantity=3", r#"{"quantity":3}"#, Ok(3)),
            ("/3", multipart, Ok(3)),
            ("?note=quantity&max_quantity=3&%FF", "quantity is no field here", Ok(1)),
            ("", r#"{"quantity":null,"was":{"quantity":3},"note":"a&quantity=3"}"#, Ok(1)),
            ("", "[3]", Ok(1)),
        ] {
            let (before, length) = (shop.find(&order).units(&item), body.len());
            let head =
                format!("{edit}/{order}/{item}{rest} HTTP/1.1\r\nHost: kassa\r\nContent-Length: {length}");
            let answer = shop.raw(format!("{head}\r\n\r\n{body}").as_bytes());
            match expected {
                Ok(_) => drop(answer.ok()),
                Err(code) => assert!(answer.refused(400, code).contains("last part of the path")),
            }
            let after = before.strict_add_signed(sign * expected.unwrap_or(0));
            assert_eq!(shop.find(&order).units(&item), after, "{head} {body}");
        }
    }
    assert_eq!(number(&shop.post(&format!("/stock/add/{item}/1?quantity=3")).ok(), "stock"), "6");
}
