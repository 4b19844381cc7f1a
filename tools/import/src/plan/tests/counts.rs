//! Which counts are set, and where.

use super::{Shop, check};

const PLAIN: &str = "sku,stock,location";
const LEFT_OUT: &str = "reported: has had units";

#[test]
fn a_count_without_a_time_is_set_only_for_an_item_that_never_had_units() {
    let table = [
        ("item A", "A,5,", "if item v1 + set 5 if v1"),
        ("item A, adjust 0, idle 3", "A,5,", "if item v5 + set 5 if v5"),
        ("item A", "A,5,berlin A,0,leeds", "if item v1 + set 0 at leeds if v0 + set 5 at berlin if v0"),
        ("item A, idle 0 at berlin", "A,5,berlin", "if item v1 + set 5 at berlin if v1"),
        ("item A, adjust 3", "A,5,", LEFT_OUT),
        ("item A, adjust 3", "A,3,", LEFT_OUT),
        ("item A, adjust 3", "A,1,", LEFT_OUT),
        ("item A, adjust 3, sell 3", "A,3,", LEFT_OUT),
        ("item A, adjust 3, sell 3", "A,0,", LEFT_OUT),
        ("item A, adjust 3, adjust -3, idle 500", "A,3,", LEFT_OUT),
        ("item A, return 1, sell 1", "A,3,", LEFT_OUT),
        ("item A, adjust 3, sell 3", "A,3,berlin", LEFT_OUT),
        ("item A, adjust 3 at leeds, sell 3 at leeds", "A,3,berlin", LEFT_OUT),
        ("item A, adjust 3 at leeds, sell 3 at leeds", "A,0,", LEFT_OUT),
    ];
    check("", PLAIN, &table);
}

#[test]
fn never_needs_a_statement_that_reaches_the_creation_within_1000_entries() {
    let unknown = "reported: may have had units";
    let table = [
        ("item A, idle 999", "A,5,", "if item v1000 + set 5 if v1000"),
        ("item A, idle 1000", "A,5,", unknown),
        ("item A, idle 1, trim", "A,5,", unknown),
        ("item A, idle 1000 at leeds", "A,5,berlin", unknown),
    ];
    check("", PLAIN, &table);
}

#[test]
fn the_import_s_own_counts_are_no_units_until_something_else_changes_them() {
    let rows = "A,5,berlin A,2,leeds";
    let stopped = format!("done + {LEFT_OUT}");
    let table = [
        ("item A, own 5 at berlin", rows, "if item v1 + set 2 at leeds if v0 + done"),
        ("item A, own 5 at berlin, idle 2 at berlin", rows, "if item v1 + set 2 at leeds if v0 + done"),
        ("item A, own 5 at berlin, sell 1 at berlin", rows, &stopped),
        ("item A, own 5 at berlin, sell 1 at berlin, return 1 at berlin", rows, &stopped),
        ("item A, adjust 1 at berlin, sell 1 at berlin, own 5 at berlin", rows, &stopped),
        ("item A, own 5 at berlin, own 2 at leeds, sell 2 at leeds, trim", rows, "done + done"),
        (
            "item A, own 4 at berlin",
            rows,
            "if item v1 + reported: under a new --id, and give --counted-at + reported: is not raised",
        ),
    ];
    check("", PLAIN, &table);
}

#[test]
fn in_addition_fills_a_location_that_never_had_units_unless_another_count_is_left_out() {
    let table = [
        ("item A, adjust 3", "A,5,berlin", "set 5 at berlin if v0"),
        ("item A, adjust 3, idle 1 at berlin", "A,5,berlin", "set 5 at berlin if v2"),
        ("item A, adjust 3 at berlin", "A,5,berlin", LEFT_OUT),
        ("item A, adjust 3 at berlin, sell 3 at berlin", "A,5,berlin", LEFT_OUT),
        ("item A, adjust 3", "A,9, A,5,berlin", "reported: has had units + reported: is not raised"),
        ("item A, adjust 3", "A,3, A,5,berlin", "reported: has had units + reported: is not raised"),
    ];
    check("--in-addition", PLAIN, &table);
}

#[test]
fn a_count_without_a_time_costs_one_lookup_for_a_location_with_units() {
    for (events, rows, lookups) in [
        ("item A, adjust 3, idle 50", "A,5,", 1),
        ("item A, own 5, sell 1", "A,5,", 1),
        ("item A, adjust 3 at berlin, adjust 3 at leeds", "A,5,berlin\nA,5,leeds", 2),
        ("item A, own 5 at berlin, own 0 at leeds", "A,5,berlin\nA,0,leeds", 2),
        ("item A", "A,5,", 1),
    ] {
        assert_eq!(Shop::after(events).plan("", &format!("{PLAIN}\n{rows}\n")).lookups, lookups, "{events}");
    }
}

#[test]
fn a_forced_count_is_set_once_whatever_has_happened() {
    let table = [
        ("item A, adjust 3, sell 1", "A,5,", "set 5"),
        ("item A, own 5, sell 1", "A,5,", "done"),
        ("item A, own 4", "A,5,", "reported: another count under this --id"),
    ];
    check("--force-counts", PLAIN, &table);
}

#[test]
fn a_count_with_a_version_is_set_at_that_version() {
    let table = [
        ("item A, adjust 3", "A,5,2", "set 5 if v2"),
        ("item A, adjust 3, sell 1", "A,5,2", "reported: has changed since the export"),
        ("item A, adjust 3, own 2, sell 1", "A,5,2", "done"),
    ];
    check("", "sku,on_hand,version", &table);
}

#[test]
fn a_count_with_a_time_applies_its_difference_once() {
    let adjusted = "reported: was adjusted after --counted-at";
    let table = [
        ("item A, adjust 10, COUNT", "A,7,", "add -3 if v2"),
        ("item A, adjust 10, COUNT, sell 2, return 1", "A,7,", "add -3 if v4"),
        ("item A, adjust 10, sell 2, COUNT, sell 8", "A,9,", "add 1 if v4"),
        ("COUNT, item A", "A,7,", "add 7 if v1"),
        ("item A, COUNT", "A,8,berlin", "add 8 at berlin if v0"),
        ("item A, adjust 10, COUNT, adjust -3", "A,7,", adjusted),
        ("item A, adjust 10, COUNT, sell 1, adjust 0, sell 1", "A,7,", adjusted),
        ("item A, COUNT, adjust 8 at berlin", "A,8,berlin", adjusted),
        ("item A, adjust 10, COUNT, own -3, sell 1, adjust 6", "A,7,", "done"),
        ("item A, own 7, COUNT, sell 1", "A,7,", "done"),
        ("item A, adjust 10, COUNT, own -3", "A,8,", "done + reported: another count under this --id"),
        ("item A, adjust 10, sell 2, COUNT, void 2", "A,10,", adjusted),
        ("item A, adjust 10, sell 2, void 2, COUNT", "A,10,", "add 0 if v4"),
        (
            "item A, adjust 10, commit 3, COUNT, write-off 3",
            "A,7,",
            "reported: which may be the missing ones",
        ),
        ("item A, adjust 10, commit 3, COUNT, write-off 3", "A,10,", "add 0 if v4"),
        ("item A, adjust 10, commit 3, write-off 3, COUNT", "A,6,", "add -1 if v4"),
    ];
    check("", PLAIN, &table);
}

#[test]
fn a_shortfall_takes_what_is_available_and_a_repeat_takes_what_has_come_back() {
    let table = [
        ("item A, adjust 10, COUNT, sell 6", "A,1,", "add -4 if v3 + reported: shortfall of 5 units"),
        ("item A, adjust 10, COUNT, sell 6, own -4", "A,1,", "done + reported: shortfall of 5 units"),
        ("item A, adjust 10, COUNT, sell 6, own -4, return 6", "A,1,", "add -5 as own@#1 if v5 + done"),
        ("item A, adjust 10, COUNT, sell 6, own -4, return 6, own-step -5", "A,1,", "done"),
        (
            "item A, adjust 10, COUNT, sell 6, own -4, adjust 9",
            "A,1,",
            "done + reported: shortfall of 5 units",
        ),
        (
            "item A, adjust 10, COUNT, sell 6",
            "A,0, A,10,berlin",
            "add -4 if v3 + reported: shortfall + reported: is not raised",
        ),
    ];
    check("", PLAIN, &table);
}

#[test]
fn units_that_are_released_between_the_plan_s_reads_are_no_shortfall() {
    let held = "item A, adjust 10, hold 8, COUNT";
    let table = [
        (&*format!("{held}, LOOKUP, release 8"), "A,5,", "add -5 if v4"),
        (&format!("{held}, LOOKUP, release 1"), "A,5,", "add -3 if v4 + reported: shortfall of 2 units"),
        (&format!("{held}, own -2, LOOKUP, release 8"), "A,5,", "add -3 as own@#1 if v5 + done"),
    ];
    check("", PLAIN, &table);
    // A further lookup would leave more time for a sale before the write.
    let lookups =
        |events: &str| Shop::after(&format!("{held}, {events}")).plan("", "sku,stock\nA,5\n").lookups;
    assert_eq!(["LOOKUP", "LOOKUP, hold 1, sell 1", "LOOKUP, release 1"].map(lookups), [2, 2, 3]);
}

#[test]
fn a_repeat_takes_no_units_that_were_cancelled_as_missing() {
    let advice = r#"cancel only the missing units, without restocking ("restock": false). Then count again, under a new --id"#;
    let sold = "item A, adjust 5, commit 3, COUNT";
    let table = [
        (sold, "A,0,", &*format!("add -2 if v3 + reported: {advice}")),
        (&format!("{sold}, own -2, write-off 3"), "A,0,", "done"),
        (&format!("{sold}, own -2, write-off 3, return 4"), "A,0,", "done"),
        (&format!("{sold}, own -2, write-off 2"), "A,0,", "done + reported: shortfall of 1 unit:"),
        (&format!("{sold}, own -2, write-off 2, return 4"), "A,0,", "add -1 as own@#1 if v6 + done"),
        (&format!("{sold}, own -2, write-off 3"), "A,3,", "done"),
    ];
    check("", PLAIN, &table);
}

#[test]
fn once_a_new_count_is_filled_in_an_empty_one_counts_nothing() {
    let header = "SKU,Location,Committed,Unavailable,Available,On hand (current),On hand (new)";
    let shipped = "item A, adjust 10 at x, sell 10 at x, item B, adjust 6 at x";
    let [some_new, none_new] = ["A,x,0,0,10,10, B,x,0,0,6,6,4", "A,x,0,0,10,10, B,x,0,0,6,6,"];
    let counted = format!("{shipped}, COUNT");
    let table = [
        (&*counted, some_new, "add -2 at x if v2"),
        (
            &counted,
            "A,x,0,0,10,10,0 B,x,0,0,not_stocked,not_stocked,",
            "add 0 at x if v3 + note: has no units",
        ),
        (&counted, none_new, "add 10 at x if v3 + add 0 at x if v2"),
    ];
    check("", header, &table);
    check("--force-counts", header, &[(shipped, some_new, "set 4 at x")]);
    let opened = "if item v1 + set 10 at x if v0 + if item v1 + set 4 at x if v0";
    check("", header, &[("item A, item B", some_new, opened)]);
}

const COLUMNS: &str = "Handle,SKU,COO,Shop,Depot";

#[test]
fn not_stocked_is_a_count_of_0_that_creates_no_location() {
    let moved = "a,A,,not_stocked,12";
    let table = [
        ("item A", moved, "if item v1 + set 12 at Depot if v0"),
        ("item A, idle 0 at Shop", moved, "if item v1 + set 12 at Depot if v0"),
        ("item A, adjust 12 at Shop, COUNT", moved, "add -12 at Shop if v2 + add 12 at Depot if v0"),
        (
            "item A, adjust 12 at Shop, COUNT, sell 12 at Shop",
            moved,
            "add 0 at Shop if v3 + reported: shortfall of 12 + reported: is not raised",
        ),
        ("item A, adjust 12 at Shop", moved, "reported: has had units + reported: has had units"),
        ("item A", "b,B,,not_stocked,not_stocked", ""),
    ];
    check("", COLUMNS, &table);
}

#[test]
fn a_location_that_may_be_a_new_name_of_another_makes_all_its_rows_wrong() {
    let wrong = r#"wrong: has units at "old", which the file does not name"#;
    let both_wrong = format!("{wrong} + {wrong}");
    let table = [
        ("item A, adjust 9 at old, COUNT", "A,9,new", wrong),
        ("item A, adjust 9 at old, item B, COUNT", "B,0,new A,9,new", &both_wrong),
        ("item A, adjust 9 at a, adjust 4 at b, COUNT", "A,9,new", r#"wrong: has units at "a", "b", which"#),
        // Some item has the location.
        ("item A, adjust 9 at old, item B, idle 0 at new, COUNT", "A,9,new", "add 9 at new if v0"),
        // The file names the other location, if only for another item, or without a count.
        (
            "item A, adjust 9 at old, item B, COUNT",
            "A,9,new B,1,old",
            "add 9 at new if v0 + add 1 at old if v0",
        ),
        ("item A, adjust 9 at old, COUNT", "A,9,new A,,old", "add 9 at new if v0"),
        // No item has units at both.
        ("item A, adjust 9 at old, sell 9 at old, COUNT", "A,9,new", "add 9 at new if v0"),
        (
            "item A, adjust 9 at old, item B, COUNT",
            "A,0,new B,1,new",
            "add 0 at new if v0 + add 1 at new if v0",
        ),
    ];
    check("", PLAIN, &table);
    let confirmed = [("item A, adjust 9 at old, COUNT", "A,9,new", "add 9 at new if v0")];
    check("--in-addition", PLAIN, &confirmed);
    check("--location=new --in-addition", PLAIN, &confirmed);
    check("", COLUMNS, &[("item A, adjust 9 at old, COUNT", "a,A,,9,not_stocked", wrong)]);
}

#[test]
fn the_flag_s_location_is_guarded_too_and_the_advice_lists_all_locations() {
    let wrong = r#"wrong: The shop's locations are "leeds", "york"; if --location means one of them, correct the flag"#;
    let shop = "item B, adjust 1 at york, item A, adjust 10 at leeds, COUNT";
    check(
        "--location=leds",
        "sku,stock",
        &[(shop, "A,10", wrong), ("item A, COUNT", "A,9", "add 9 at leds if v0")],
    );
    check("--location=leds", "sku,stock", &[(shop, "A,0", wrong)]);
    check("--location=leeds", "sku,stock", &[(shop, "A,9", "add -1 at leeds if v2")]);
    check("--location=york", "sku,stock", &[(shop, "A,9", "add 9 at york if v0")]);
}

#[test]
fn the_advice_on_a_count_without_a_location_lists_the_item_s_and_chooses_none() {
    let wrong = r#"wrong: is stocked at "a", "b", but the row names no location; give --location with the one that the file is for"#;
    check("", "sku,stock", &[("item A, adjust 3 at a, adjust 20 at b, COUNT", "A,19", wrong)]);
}

#[test]
fn a_shop_s_products_whose_units_are_at_named_locations_are_to_be_imported_without_counts() {
    let table = [
        ("item A, adjust 3 at Shop", "A,5,3", "wrong: names no location; give --column stock="),
        ("item A, idle 0 at Shop", "A,5,3", "wrong: names no location; give --location with"),
    ];
    check("--partial", "SKU,Regular price,Stock", &table);
}

#[test]
fn the_first_advice_fits_the_file() {
    let stocked = "item A, adjust 3 at Shop";
    let condition = "--counted-at is right only for a physical count";
    for (flags, file, advice) in [
        (
            "--location=Shop --partial",
            "Variant SKU,Variant Price,Variant Inventory Qty\nA,5,3\n",
            "give --column stock= to",
        ),
        ("--location=Shop --partial", "SKU,Regular price,Stock\nA,5,3\n", "give --column stock= to"),
        ("", "Handle,SKU,COO,Shop\na,A,,3\n", "stop importing this file"),
        (
            "--location=Shop",
            "sku,stock\nA,3\n",
            "give --counted-at with the time of the count, under the same --id",
        ),
    ] {
        let plan = Shop::after(stocked).plan(flags, file);
        let text = &plan.changes[0].writes.messages[0].text;
        assert!(text.contains(&format!("is left out; {advice}")) && text.contains(condition), "{text}");
    }
}
