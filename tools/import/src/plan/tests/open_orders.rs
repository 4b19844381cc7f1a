//! An advice to count or to transfer units names those of the item's open orders.

use super::check;

#[test]
fn the_advice_to_count_again_names_the_open_orders_of_that_location() {
    let included =
        "reported: Its open orders have 1 held and 2 committed units: ship those first, or include them";
    let item = "item A, adjust 9, hold 1, commit 2, adjust 5 at berlin, commit 5 at berlin";
    let table = [
        (&*format!("{item}, COUNT, adjust 1"), "A,,7", included),
        (&format!("{item}, COUNT, commit 1, write-off 1"), "A,,7", included),
        (&format!("{item}, COUNT, own 1"), "A,,20", &format!("done + {included}")),
        (&format!("{item}, COUNT"), "A,,1", "add -6 if v4 + reported: have 1 held and 2 committed units"),
    ];
    check("", "sku,location,stock", &table);
}

#[test]
fn so_does_the_advice_to_count_an_item_that_is_marked_as_in_stock() {
    let note = "note: Its open orders have 2 committed units: ship those first, or include them in the count";
    let table = [("item A, adjust 2, commit 2", "A,1,1,,5", note)];
    check("--column=stock=", "SKU,Published,In stock?,Stock,Regular price", &table);
}

#[test]
fn so_does_the_advice_to_transfer_units_to_their_locations() {
    let wrong = "wrong: Its open orders have 2 held units: ship or cancel them first";
    let table = [("item A, adjust 9, hold 2", "A,berlin,4 A,leeds,5", &*format!("{wrong} + {wrong}"))];
    check("", "sku,location,stock", &table);
}
