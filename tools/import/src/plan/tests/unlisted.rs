//! Which items an export of products lacks, and which items Shopify's inventory means.

use super::{Shop, check};

const SHOPIFY: &str = "Handle,Status,Option1 Value,Variant SKU,Variant Price";
const WOOCOMMERCE: &str = "ID,Type,SKU,Published,Regular price";
const NIGHTLY: &str = "--column=stock= --ids-from-handles=missing";
const NO_A: &str = r#"reported: no row names "A""#;

#[test]
fn an_item_on_sale_that_no_row_names_is_reported_and_does_not_change() {
    let row = "b,active,,B,5";
    let units = r#"reported: "A", which is on sale with 9 available units (2 without a location, 3 at "berlin", 4 at "leeds") plus 1 committed unit"#;
    let table = [
        ("item B, item A", row, NO_A),
        ("item B, item A, adjust 3, commit 1, adjust 3 at berlin, adjust 4 at leeds", row, units),
        ("item B, item A", "b,active,,B,6", &format!("price 6 + {NO_A}")),
        ("item B, item A, recall", row, ""),
        ("item B, draft A", row, ""),
        ("item tee:S, item tee:M", "tee,active,M,,5", r#"reported: no row names "tee:S""#),
    ];
    check(NIGHTLY, SHOPIFY, &table);
    check(NIGHTLY, WOOCOMMERCE, &[("item B, item A", "2,simple,B,1,5", NO_A)]);
}

#[test]
fn the_first_50_items_that_are_off_sale_with_units_and_no_row_are_named() {
    let note = |events: &str, flags: &str| {
        Shop::after(events)
            .plan(flags, &format!("{SHOPIFY}\nb,draft,,B,5\n"))
            .unlisted
            .note_stranded_units(false)
            .next()
    };
    let archived = "item A, adjust 9, recall";
    assert!(
        note(archived, NIGHTLY).unwrap().contains(r#"now a parent: "A" with 9 available units. Only if"#)
    );
    assert!(!note(archived, NIGHTLY).unwrap().contains("open orders"));
    let sold = note("item A, adjust 9, commit 9, recall", NIGHTLY).unwrap();
    assert!(sold.contains("plus 9 committed units") && sold.contains("open orders first"), "{sold}");
    assert_eq!(note(archived, "--partial"), None);
    for events in ["item A, adjust 9", "item A, recall", "draft B, adjust 9"] {
        assert_eq!(note(events, NIGHTLY), None, "{events}");
    }
    let many = String::from_iter((10..62).map(|number| format!("draft A{number}, adjust 1, ")));
    assert!(note(&many, NIGHTLY).unwrap().contains(r#""A59" with 1 available unit, and 2 more. Only if"#));
}

#[test]
fn the_units_of_a_parent_are_noted_unless_a_variation_has_its_sku() {
    let is_noted = |flags: &str, rows: &str| {
        let plan =
            Shop::after("item A, adjust 9, recall").plan(flags, &format!("{WOOCOMMERCE},Parent\n{rows}"));
        plan.unlisted.note_stranded_units(false).next().is_some()
    };
    for flags in [NIGHTLY, "--for-sale=all"] {
        assert!(is_noted(flags, "1,variable,A,1,,\n2,variation,B,1,5,A\n"), "{flags}");
        assert!(!is_noted(flags, "1,variable,A,1,,\n2,variation,A,1,5,A\n"), "{flags}");
        assert!(!is_noted(flags, "1,simple,A,1,,\n"), "{flags}");
    }
}

#[test]
fn only_partial_turns_the_check_off() {
    let case = |expected| [("item B, item A", "b,active,,B,5", expected)];
    check("--partial", SHOPIFY, &case(""));
    let others =
        ["--allow-similar-ids", "--skip-bad-rows", "--published-only", "--for-sale=all", "--for-sale=keep"];
    for flags in others.into_iter().chain(["--for-sale=file", "--in-addition", "--force-counts"]) {
        check(flags, SHOPIFY, &case(NO_A));
    }
}

#[test]
fn other_files_are_no_catalogue() {
    let exported = format!("B,5,{},5", kassa_client::csv::id_check("B"));
    for flags in ["", "--partial"] {
        check(flags, "sku,price", &[("item B, item A", "B,5", "")]);
        check(flags, "sku,price,id_check,exported_price", &[("item B, item A", &exported, "")]);
        check(flags, "Handle,SKU,COO,Shop", &[("item B, own 3 at Shop, item A", "b,B,,3", "done")]);
    }
}

#[test]
fn a_wrong_or_skipped_row_names_its_own_item_and_a_row_with_an_image_names_none() {
    let flags = format!("{NIGHTLY} --skip-bad-rows");
    let table = [
        ("item A", "a,active,,A,much", ""),
        ("item A", "a,perhaps,,A,5", ""),
        ("item A", "a,active,,A,5,surplus", ""),
        ("item A", "a,active,,A,5 b,active,,A,6", ""),
        ("item a", "a,active,,A,much", r#"reported: no row names "a""#),
        ("item mug, item mug:S", "mug,active,S,,5 mug,,,,", r#"reported: no row names "mug""#),
        ("item t:S, item t:M", "t,active,S,,5 t,,M,,", ""),
        ("item t:S, item t:M", "t,draft,S,,5 t,,M,,", "off sale + off sale"),
        ("item mug", "mug,active,Default_Title,,5 mug,,,,", ""),
    ];
    check(&flags, SHOPIFY, &table);
    let table = [("item A", "1,variable,A,1,", ""), ("item A", "1,simple,A,1,", "")];
    check(&format!("{NIGHTLY} --for-sale=all"), WOOCOMMERCE, &table);
    check("--column=price=Trade", "SKU,Published,Regular price,Trade", &[("item A", "A,1,5,", "")]);
}

#[test]
fn without_prices_a_variant_is_told_from_an_image_by_its_options() {
    let table = [
        ("item tee:S, item tee:M", "tee,Tee,active,S,, tee,,,M,,", "name Tee - S + name Tee - M"),
        (
            "item tee, item tee:S",
            "tee,Tee,active,S,, tee,,,,,",
            r#"name Tee - S + reported: no row names "tee""#,
        ),
    ];
    let header = "Handle,Title,Status,Option1 Value,Variant SKU,Variant Price";
    check(&format!("{NIGHTLY} --column=price= --column=name=Title"), header, &table);
}

const INVENTORY: &str = "Handle,Option1 Value,Option2 Value,SKU,COO,Shop";
const COUNTED: &str = "if item v1 + set 2 at Shop if v0";
const UNKNOWN: &str = "reported: does not exist";
const IN_DOUBT: &str = "reported: gets no count, since its options do not tell";

#[test]
fn an_inventory_s_labels_mean_the_item_with_their_handles() {
    let table = [
        ("item shirt:light-blue:3-5", "shirt,Light_blue,3.5,,,2", COUNTED),
        ("item shirt:light-blue:XL", "shirt,Light_blue,XL,,,2", COUNTED),
        ("item shirt:mens:1-18", "shirt,Men's,1:18,,,2", COUNTED),
        ("item shirt:creme-weiss:10-eu", "shirt,Crème_/_Weiß,10_(EU),,,2", COUNTED),
        ("item shirt:синий", "shirt,Синий,,,,2", COUNTED),
        // The id exists, so it means no other.
        ("item shirt:3-5, adjust 1, item shirt:3.5", "shirt,3.5,,,,2", COUNTED),
        // A label is no handle of another label, and a product's handle is never changed.
        ("item shirt:3/5", "shirt,3.5,,,,2", UNKNOWN),
        ("item shirt:35", "shirt,3.5,,,,2", UNKNOWN),
        ("item t-shirt:3-5", "t.shirt,3.5,,,,2", UNKNOWN),
        ("item shirt:3-5", "shirt,3.5,,S-35,,2", UNKNOWN),
    ];
    check("--ids-from-handles=missing", INVENTORY, &table);
    let created = r#"create, price 5, if item v0 + note: has no units + reported: no row names "shirt:3-5""#;
    check(NIGHTLY, SHOPIFY, &[("item shirt:3-5", "shirt,active,3.5,,5", created)]);
}

#[test]
fn labels_mean_no_item_if_there_is_a_second_item_or_a_second_variant() {
    let one_counted = format!("{IN_DOUBT} + {COUNTED}");
    let table = [
        ("item s:3-5:1-2, item s:3-5:1/2", "s,3.5,1/2,,,2", IN_DOUBT),
        ("item s:3-5", "s,3.5,,,,2 s,3/5,,,,2", &format!("{IN_DOUBT} + {IN_DOUBT}")),
        ("item s:3-5", "s,3.5,,,,2 s,3-5,,,,2", &one_counted),
        ("item s:3-5", "s,3.5,,,,2 t,,,s:3-5,,2", &one_counted),
        ("item s:3-5", "s,3.5,,,,2 s,3/5,,,,many", IN_DOUBT),
        // Each item fits only one of the variants.
        ("item s:3-5:A, item s:3-5:A+", "s,3.5,A,,,2 s,3.5,A+,,,2", &format!("{COUNTED} + {COUNTED}")),
    ];
    check("--ids-from-handles=missing --skip-bad-rows", INVENTORY, &table);
}

#[test]
fn a_label_is_in_doubt_beside_a_numbered_handle_that_no_variant_accounts_for() {
    let both_counted = format!("{COUNTED} + {COUNTED}");
    let table = [
        (
            "item t:orange, item t:orange-1",
            "t,Orange,,,,2",
            r#"reported: whether it is "t:orange" or "t:orange-1""#,
        ),
        ("item t:orange, item t:orange-12", "t,orange,,,,2", IN_DOUBT),
        ("item t:orange:S, item t:orange-1:S", "t,Orange,S,,,2", IN_DOUBT),
        ("item t:red:s, item t:red-1:s-2", "t,Red,S,,,2", IN_DOUBT),
        ("item t:eu-38, item t:eu-38-5", "t,EU_38,,,,2 t,EU_38.5,,,,2", &both_counted),
        ("item t:38, item t:38-5", "t,38,,,,2 t,38.5,,,,2", &both_counted),
        ("item t:orange, item t:orange-red, item u:orange-1", "t,Orange,,,,2", COUNTED),
        ("item t:orange:S, item t:orange-1:M", "t,Orange,S,,,2", COUNTED),
        // These options are no handles, and so are not linked.
        ("item t:Orange, item t:Orange-1", "t,Orange,,,,2", COUNTED),
    ];
    for flags in ["", "--published-only"] {
        check(&format!("--ids-from-handles=missing {flags}"), INVENTORY, &table);
    }
}

#[test]
fn the_guards_of_counts_hold_for_an_item_that_labels_mean() {
    let flags = "--ids-from-handles=missing --skip-bad-rows";
    let header = "Handle,Option1 Value,SKU,Location,Available";
    let stocked = "item s:3-5, adjust 9 at old, COUNT";
    let table = [
        (stocked, "s,3.5,,old,7 s,3.5,,new,2", "add -2 at old if v2 + add 2 at new if v0"),
        (stocked, "s,3.5,,new,9", r#"wrong: "s:3-5" has units at "old""#),
        (stocked, "s,3.5,,old,none s,3.5,,new,9", "reported: is not raised"),
    ];
    check(flags, header, &table);
}
