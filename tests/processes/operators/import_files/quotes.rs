//! Files whose writers have not doubled the quotes within quoted cells.

use super::{dry_run, read_with, refuses, shown};
use expect_test::expect;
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
        kassa: row 2: a stray quote may have moved values into other columns, or joined rows; double a quote within a quoted cell, as in "12"" pan"
        kassa: nothing was imported: file.csv has 1 bad row; --skip-bad-rows imports the other rows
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
fn a_stray_quote_is_text_in_a_row_of_the_header_s_width() {
    for file in [
        r#"sku,name,price,stock,weight / A,12" pan,7.25,10"#,
        r#"sku,name,price,stock,weight / A,"Deluxe" mug,7.25,10,900"#,
        r#"sku,name,price,stock,weight / A,"Pan 12"", black",7.25,10"#,
        r#"sku,name,price,stock,weight / "A",Pan 12",7.25,10,900"#,
        r#"sku,name,price,stock,weight / "A","12\" pan","7.25","10","900""#,
        r#"sku,name,price,stock,weight / "A","Folder C:\","7.25","10","900""#,
        r#"name;sku;price;stock / "Deluxe pan";="A";7.25;10;"#,
        r#""Pans 12"","and more" / sku,price,stock / A,7.25,10"#,
    ] {
        assert_eq!(shown(file.replace(" / ", "\n") + "\n"), "A|7.25|10\n", "{file}");
    }
}

#[test]
fn a_stray_quote_is_wrong_beside_another_width_or_a_swallowed_separator() {
    for file in [
        r#"sku,name,price,stock,weight / A,"Deluxe" mug,7.25,10"#,
        r#"sku;name;price;stock / A;"Deluxe" mug;7.25;10;"#,
        r#"sku;name;price;stock / "A";Pan 12";7.25;10;"#,
        r#"sku,name,price,stock / A,"Deluxe, black" pan,7.25,10"#,
        r#"sku,name,price,stock / A,"Deluxe / black" pan,7.25,10"#,
        r#"sku,price,stock,name,brand / "A","7.25","10","Pan 12\"","Acme""#,
        r#"sku,name,price,stock,weight / "A","Pan 12"","7.25","10","900","#,
        r#"sku,name,note,price,stock,weight / "A","Pan 12", black","fits 12"","7.25","10","900""#,
    ] {
        refuses("", file.replace(" / ", "\n") + "\n", ADVICE);
    }
}

#[test]
fn the_variants_of_a_product_whose_row_is_wrong_are_wrong_too() {
    let woocommerce = |parent: &str| {
        let others = "2,variation,tee-s,Tee,1,,5,tee,0\n3,simple,mug,Mug,1,,7,,0";
        format!("ID,Type,SKU,Name,Published,Description,Regular price,Parent,Position\n{parent}\n{others}\n")
    };
    let shopify = |product: &str| {
        format!("Title,URL handle,Status,SKU,Price\n{product}\n,tee,,tee-l,9\nMug,mug,active,mug,7\n")
    };
    for file in [
        woocommerce(r#"1,variable,tee,Tee,0,"Tee 12"","","","0""#),
        woocommerce(r#"1,variable,tee,"Tee 12"","0","Soft","","","0""#),
        woocommerce("1,variable,tee,Tee,0,Soft, black,,,0"),
        shopify(r#""Tee 12" wide, black",tee,draft,tee-s,7"#),
        shopify("Tee, black,tee,draft,tee-s,7"),
    ] {
        assert!(shown(&file).contains("the row of its product is wrong"), "{file}");
        for flags in ["--skip-bad-rows", "--skip-bad-rows --published-only"] {
            assert_eq!(read_with(flags, &file), "mug|7|\n", "{file}");
        }
    }
}

struct RandomFile {
    text: String,
    /// The values of the file's one item or customer.
    written: &'static str,
    /// Whether a quote that is not escaped stands where a cell could begin, so that the stray quotes may form valid CSV.
    may_form_valid_csv: bool,
}

/// `quote` is how a quote within a cell is written.
fn random_file(rng: &mut StdRng, separator: &str, quote: &str) -> RandomFile {
    let (fields, written): (&[_], _) = if rng.random() {
        (&[("sku", "41"), ("price", "7"), ("stock", "10")], "41|7|10\n")
    } else {
        (&[("customer", "41"), ("balance", "7")], "41|7|\n")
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
        written,
        may_form_valid_csv: quote == "\"" && [&name, &note].into_iter().any(may_open_cell),
    }
}

/// Doubled quotes are always read, and quotes behind a backslash never give a wrong value. Bare quotes may, but only where they
/// can form valid CSV.
#[test]
fn only_bare_quotes_that_may_form_valid_csv_can_change_an_id_or_a_number() {
    let mut outcomes = BTreeSet::new();
    for (seed, separator) in (0..2000).zip([",", ";", "\t", "|"].into_iter().cycle()) {
        for quote in ["\"\"", "\\\"", "\""] {
            let RandomFile { text, written, may_form_valid_csv } =
                random_file(&mut StdRng::seed_from_u64(seed), separator, quote);
            let read = shown(&text);
            assert!(
                read == written || read.starts_with("row 2") || may_form_valid_csv,
                "seed {seed}:\n{text}{read}"
            );
            outcomes.insert((quote, read == written));
        }
    }
    let expected = [("\"\"", true), ("\\\"", true), ("\\\"", false), ("\"", true), ("\"", false)];
    assert_eq!(outcomes, expected.into());
}
