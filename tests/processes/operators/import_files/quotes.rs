//! Files whose writers have not doubled the quotes within quoted cells.

use super::{dry_run, read_with, shown};
use expect_test::expect;
use kassa_testkit::{kassa, output, scratch};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;

const ADVICE: &str = "double a quote within a quoted cell";

#[test]
fn a_row_that_a_stray_quote_has_shifted_is_wrong_and_can_be_skipped() {
    let file = r#"sku,name,price,stock,weight
"PAN-1","Pizza pan 12\"","7.25","10","900"
"MUG-1","Mug","3","5","300"
"#;
    expect![[r#"
        kassa: row 2, column "name": "\"Pizza pan 12\\\",\"7.25\"" has a stray quote, which may have moved values into other columns; double a quote within a quoted cell, as in "12"" pan"
        kassa: nothing was imported: file.csv has 1 fault; --skip-bad-rows imports the other rows
        exit 1
    "#]].assert_eq(&dry_run("", file));
    assert_eq!(read_with("--skip-bad-rows", file), "MUG-1|3|5\n");

    for (header, row) in [
        ("sku,name,price,stock,weight", r#""A" , "Pan 12"" , "7.25" , "10" , "900""#),
        ("name,sku,price,stock", r#""Pan 12"","A",7.25,10"#),
        ("sku,price,name,weight,stock,note", r#""A","7.25","Pan 12\" wide, black","900","10","""#),
        ("sku,price,name,weight,stock", r#""A","7.25","Pan 12", black","900","10""#),
        ("customer,name,balance,points", r#""ann","Ann\"","5","200""#),
    ] {
        for separator in [",", ";", "\t", "|"] {
            let said = shown(format!("{header}\n{row}\n").replace(',', separator));
            let names_row_and_remedy = |line: &str| line.starts_with("row 2") && line.contains(ADVICE);
            assert!(said.lines().all(names_row_and_remedy), "{row}: {said}");
        }
    }
}

#[test]
fn quotes_that_move_no_value_that_is_read_are_accepted_without_a_word() {
    for file in [
        r#"sku,name,price,stock,weight / A,"Deluxe, black" pan,7.25,10"#,
        r#"sku,name,price,stock,weight / A,"Pan 12"", black",7.25,10"#,
        r#"sku,name,price,stock,weight / "A",Pan 12",7.25,10,900"#,
        r#"sku,name,price,stock,weight / "A","12\" pan","7.25","10","900""#,
        r#"sku,name,price,stock,weight / "A","Folder C:\","7.25","10","900""#,
        r#"sku,price,stock,name,brand / "A","7.25","10","Pan 12\"","Acme""#,
        r#"sku;name;price;stock / A;"Deluxe" pan;7.25;10;"#,
        r#"name;sku;price;stock / "Deluxe" pan;="A";7.25;10;"#,
        r#"sku;name;price;stock;note;tag / A;"12" pan";"7.25";"10";"5" deep; black";"""#,
        r#""Pans 12"","and more" / sku,price,stock / A,7.25,10"#,
    ] {
        let said = dry_run("", &file.replace(" / ", "\n"));
        assert!(said.starts_with(r#"{"sku":"A","price":"7.25","stock":10}"#), "{file}: {said}");
        assert!(said.ends_with("exit 0\n") && !said.contains("quote"), "{file}: {said}");
    }
}

#[test]
fn a_row_that_may_be_right_keeps_its_values_and_gets_a_warning() {
    for file in [
        r#"sku,name,material,price,stock / "A","Pan 12\"","steel, black","7.25","10""#,
        r#"sku,name,price,stock,weight / A,", black" pan,7.25,10"#,
        r#"sku;name;price;stock / "A";Pan 12";7.25;10;"#,
    ] {
        expect![[r#"
            {"sku":"A","price":"7.25","stock":10}
            kassa: reading items: sku from "sku", price from "price", stock from "stock", no name (--column name=name imports the names)
            kassa: 1 row with a stray quote that may have moved values into other columns (row 2); check the values with --dry-run --print, and double a quote within a quoted cell
            kassa: the file has 1 item and no fault; nothing was imported
            exit 0
        "#]].assert_eq(&dry_run("", &file.replace(" / ", "\n")));
    }
}

#[test]
fn a_column_counts_as_read_only_under_the_flags_that_use_it() {
    const SHOPIFY: &str = "Handle,Variant SKU,Variant Price,Variant Inventory Qty";
    const WOOCOMMERCE: &str = "Published,SKU,Regular price,Stock";
    // The stray quote comes after the first columns, and before the last one.
    for (first, last, flags_that_ignore, flags_that_read) in [
        ("a,sku,price,stock", "name", Some(""), "--column name=name"),
        ("a,sku,price,stock", "currency", Some("--currency="), ""),
        ("a,sku,price,stock", "location", Some("--location="), ""),
        ("a,sku,price,stock", "id_check", None, ""),
        ("a,sku,price,on_hand", "version", Some("--force-counts"), ""),
        ("Handle,SKU,On hand (current),Available", "Committed", Some("--column stock=Available"), ""),
        (SHOPIFY, "Status", Some(""), "--published-only"),
        (SHOPIFY, "Option1 Value", Some(""), "--ids-from-handles all"),
        ("Handle,Variant SKU,Variant Price,Title", "Option1 Value", Some(""), "--column name=Title"),
        (SHOPIFY, "Variant Inventory Tracker", Some(""), "--stock-status"),
        (WOOCOMMERCE, "Type", None, ""),
        (WOOCOMMERCE, "Parent", Some(""), "--published-only"),
        (WOOCOMMERCE, "In stock?", Some(""), "--stock-status"),
        (WOOCOMMERCE, "Sale price", Some(""), "--sale-prices"),
    ] {
        let file = format!("{first},note,{last}\n1,A,7,10,\"12\"\",\"1\"\n");
        assert!(read_with(flags_that_read, &file).contains(ADVICE), "{file}");
        assert!(flags_that_ignore.is_none_or(|flags| read_with(flags, &file).starts_with("A|")), "{file}");
    }
}

#[test]
fn the_variations_of_a_draft_with_a_stray_quote_stay_off_sale() {
    let file = |parent: &str| {
        let others = "2,variation,tee-s,Tee,1,,5,tee,0\n3,simple,mug,Mug,1,,7,,0";
        format!("ID,Type,SKU,Name,Published,Description,Regular price,Parent,Position\n{parent}\n{others}\n")
    };
    // The row is known to be a draft before its stray quote comes, so it is not even wrong.
    let join = file(r#"1,variable,tee,Tee,0,"Tee 12"","","","0""#);
    assert_eq!(read_with("--published-only", &join), "mug|7|\n");
    assert_eq!(read_with("", &join), "tee-s|5|\nmug|7|\n");
    let too_wide = file(r#"1,variable,tee,Tee,0,"Tee 12" wide, black",,,0"#);
    assert_eq!(read_with("--published-only --skip-bad-rows", &too_wide), "mug|7|\n");
    let file = file(r#"1,variable,tee,"Tee 12"","0","Soft","","","0""#);
    assert!(read_with("--published-only", &file).contains(ADVICE));
    assert_eq!(read_with("--published-only --skip-bad-rows", &file), "mug|7|\n");
}

#[test]
fn variants_inherit_nothing_from_the_shifted_cells_of_a_row_that_is_too_wide() {
    let woocommerce = r#"Type,SKU,Name,Published,Regular price,Parent,Position
variable,pan,"Pan 12" wide, black",1,,,0
variation,pan-s,Pan,1,7,pan,1"#;
    assert_eq!(read_with("--published-only --skip-bad-rows", woocommerce), "pan-s|7|\n");
    let shopify = r#"Handle,Title,Option1 Value,Variant SKU,Variant Price
pan,"Pan 12" wide, black",S,pan-s,7
pan,,L,pan-l,9"#;
    assert_eq!(read_with("--column name=Title --skip-bad-rows", shopify), "pan-l|9|\n");
}

struct RandomFile {
    text: String,
    /// What a dry run must print for the file's one item or customer.
    printed: &'static str,
    /// Whether a quote that is not escaped stands where a cell could begin, so that the stray quotes may form valid CSV.
    may_form_valid_csv: bool,
}

/// `quote` is how a quote within a cell is written.
fn random_file(rng: &mut StdRng, separator: &str, quote: &str) -> RandomFile {
    let (fields, printed): (&[_], _) = if rng.random() {
        (&[("sku", "41"), ("price", "7"), ("stock", "10")], r#"{"sku":"41","price":"7","stock":10}"#)
    } else {
        (&[("customer", "41"), ("balance", "7")], r#"{"customer":"41","balance":"7"}"#)
    };
    let mut text = || {
        let words = ["Pan", "12\"", "\"Deluxe\"", "\"", "5", ""];
        let gaps = [" ".to_owned(), separator.to_owned(), format!("{separator} ")];
        let mut text = words[..3].choose(rng).unwrap().to_string();
        for _ in 0..rng.random_range(0..3) {
            text = format!("{text}{}{}", gaps.choose(rng).unwrap(), words.choose(rng).unwrap());
        }
        text
    };
    let (name, note) = (text(), text());
    // All fields are numbers, so that no other check notices a shift.
    let mut columns =
        [fields, &[("name", &name), ("note", &note), ("weight", "900"), ("size", "30")]].concat();
    columns.shuffle(rng);
    columns.extend(vec![("tags", ""); rng.random_range(0..3)]);
    let (header, cells): (Vec<_>, Vec<_>) = columns.into_iter().unzip();
    let quotes_numbers: bool = rng.random();
    let write = |cell: &&str| match cell.parse::<u32>() {
        Ok(number) if !quotes_numbers => number.to_string(),
        _ => format!("\"{}\"", cell.replace('"', quote)),
    };
    let row: Vec<String> = cells.iter().map(write).collect();
    let may_open_cell =
        |text: &String| format!("{separator}{text}\"").replace(' ', "").contains(&format!("{separator}\""));
    RandomFile {
        text: format!("{}\n{}\n", header.join(separator), row.join(separator)),
        printed,
        may_form_valid_csv: quote == "\"" && [&name, &note].into_iter().any(may_open_cell),
    }
}

#[test]
fn no_way_to_write_quotes_changes_an_id_or_a_number_silently() {
    let (dir, mut outcomes) = (scratch(), BTreeSet::new());
    for (seed, separator) in (0..500).zip([",", ";", "\t", "|"].into_iter().cycle()) {
        for quote in ["\"\"", "\\\"", "\""] {
            let RandomFile { text: file, printed: written, may_form_valid_csv } =
                random_file(&mut StdRng::seed_from_u64(seed), separator, quote);
            std::fs::write(dir.path().join("file.csv"), &file).unwrap();
            let run =
                output(kassa().current_dir(dir.path()).args(["import", "file.csv", "--dry-run", "--print"]));
            let [printed, said] = [run.stdout, run.stderr].map(|text| String::from_utf8(text).unwrap());
            let outcome = match run.status.code() {
                Some(1) if said.contains("row 2") => "an error",
                Some(0)
                    if said.contains("stray quote that may have moved values into other columns (row 2)") =>
                {
                    "a warning"
                }
                Some(0) if printed.trim_end() == written => "the values",
                Some(0) if may_form_valid_csv => continue,
                _ => panic!("seed {seed}:\n{file}{printed}{said}"),
            };
            assert!(quote != "\"\"" || outcome == "the values", "seed {seed}:\n{file}{said}");
            outcomes.insert(outcome);
        }
    }
    assert_eq!(outcomes.len(), 3, "{outcomes:?}");
}
