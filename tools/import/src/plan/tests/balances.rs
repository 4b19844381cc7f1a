//! Which balances are opened.

use super::check;

const HEADER: &str = "customer,balance,currency";

#[test]
fn a_balance_is_opened_once_and_never_changed() {
    let table = [
        ("", "ann,10.50,", "create + pay 10.5"),
        ("", "ann,7,EUR ann,3,", "create + pay 3 + pay 7 EUR"),
        ("", "ann,,", "create"),
        ("customer ann, has 5", "ann,5,", ""),
        ("customer ann, got 5, has 2", "ann,5,", ""),
        ("customer ann, got 5 EUR, has 0 EUR", "ann,5,EUR", ""),
        ("customer ann, got 5, has 2", "ann,6,", "reported: got 5 under this --id, not 6"),
        ("customer ann", "ann,5,", "reported: exists with a balance of 0, not 5"),
        ("customer ann, has 0 EUR", "ann,5,EUR", "reported: exists with a balance of 0, not 5"),
        ("customer ann, has 5 EUR", "ann,4,GBP", "pay 4 GBP"),
        ("customer ann, has 5 EUR", "ann,0,GBP", ""),
    ];
    check("", HEADER, &table);
}

#[test]
fn money_in_a_new_currency_must_not_double_that_without_one() {
    let doubles = "wrong: which this balance would double";
    let table = [
        ("customer ann, has 5", "ann,5,EUR", doubles),
        ("customer ann, got 5, has 0", "ann,5,EUR", doubles),
        ("customer ann", "ann,5,EUR", "pay 5 EUR"),
        ("customer ann, has 5", "ann,5, ann,7,EUR", "pay 7 EUR"),
    ];
    check("", HEADER, &table);
    check("--in-addition", HEADER, &[("customer ann, has 5", "ann,5,EUR", "pay 5 EUR")]);
}

#[test]
fn the_advice_on_a_balance_without_a_currency_lists_the_customer_s_and_chooses_none() {
    let advice = "reported: has money in EUR, GBP; if the file is for one of these, give it with --currency";
    check("", HEADER, &[("customer ann, has 5 EUR, has 4 GBP", "ann,4,", advice)]);
}
