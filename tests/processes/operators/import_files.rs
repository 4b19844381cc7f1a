//! How `kassa import` reads files. No test here needs a cluster.

mod names;
mod numbers;
mod quotes;
mod scopes;
mod shops;
mod tables;

use clap::Parser;
use expect_test::expect;
use kassa_import::{Options, Row, Severity, Source, Table};
use kassa_testkit::{kassa, output, printed, scratch, spawn, told};
use proptest::prelude::*;
use std::io::{Read, Write};
use std::process::Stdio;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    options: Options,
}

/// A line for each row, or for each error. Names are left out.
fn read_with(flags: &str, file: impl AsRef<[u8]>) -> String {
    read_as(flags, file, |row| {
        let numbers = [row.money().map(|it| it.to_string()), row.count().map(|it| it.to_string())];
        let more = [
            row.currency.map(|it| format!(" in {it}")),
            row.location.as_ref().map(|it| format!(" at {it}")),
            row.for_sale.as_ref().filter(|it| !it.value).map(|_| " off sale".to_owned()),
        ];
        let [numbers, more] =
            [numbers.map(Option::unwrap_or_default).join("|"), more.map(Option::unwrap_or_default).concat()];
        format!("{}|{numbers}{more}", row.id)
    })
}

fn read_as(flags: &str, file: impl AsRef<[u8]>, show: impl Fn(&Row) -> String) -> String {
    let Flags { options } = Flags::parse_from(["import"].into_iter().chain(flags.split_whitespace()));
    let lines = match Table::read(Source::Memory(file.as_ref().to_vec()), &options) {
        Err(error) => vec![error.to_string()],
        Ok(table) if table.report.rows(Severity::Wrong) > 0 && !flags.contains("--skip-bad-rows") => {
            table.report.short_listing(Severity::Wrong)
        }
        Ok(table) => {
            let mut rows = Vec::from_iter(table.rows_by_id().flat_map(Result::unwrap));
            rows.sort_by_key(|row| row.number);
            rows.iter().map(show).collect()
        }
    };
    lines.into_iter().map(|line| line + "\n").collect()
}

/// The file must have one kind of error, with these words.
#[track_caller]
fn refuses(flags: &str, file: impl AsRef<[u8]>, words: &str) {
    let said = read_with(flags, file);
    assert!(said.contains(words) && said.lines().count() == 1, "{words}: {said}");
}

/// All that a dry run prints, with its exit code.
fn dry_run(flags: &str, text: &str) -> String {
    let dir = scratch();
    std::fs::write(dir.path().join("file.csv"), text).unwrap();
    let args = ["import", "file.csv", "--dry-run", "--print"].into_iter().chain(flags.split_whitespace());
    let output = output(kassa().current_dir(dir.path()).args(args));
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    format!("{printed}exit {}\n", output.status.code().unwrap())
}

fn shown(file: impl AsRef<[u8]>) -> String {
    read_with("", file)
}

#[test]
fn files_as_people_save_them_read_like_a_clean_one() {
    let clean = "sku,price,stock\n007,7.25,1200\nCafé,1234.5,0\n";
    let texts = [
        clean,
        "\u{feff}sku,price,stock\r\n007,7.25,1200\r\nCafé,1234.5,0",
        "sku,price,stock\r007,7.25,1200\rCafe\u{301},1234.5,0\r\u{1a}",
        "sep=;\nSKU ; Price ; STOCK\n007;7,25 €;1.200\nCafé;1.234,50 €;0\n;;\n;;\n",
        "sku\tprice\tstock\n007\t7,25\t1\u{a0}200\nCafé\t1 234,5\t0,0\n",
        "Customer\n\n# Exported, at noon\nstock,name,price,sku\n\n1200,\"Deluxe\" 12\" mug,7.25,007\n  \n0,\"a,\n\"\"b\",1234.5,Café\n",
        "sku, price, stock\n=\"007\", $7.25, \"1,200\",\n \"Café\" , \"$1,234.50\", 0,\n",
        "sku|Price (€)|On Hand\n007|7.25E+00|1.2e3\nCafé|1'234.50|-0\n",
    ];
    let marked = format!("\u{feff}{clean}");
    let encoded =
        [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| marked.encode_utf16().flat_map(bytes).collect());
    for file in texts.map(Vec::from).into_iter().chain(encoded) {
        assert_eq!(shown(&file), "007|7.25|1200\nCafé|1234.5|0\n", "{}", String::from_utf8_lossy(&file));
    }
}

#[test]
fn only_a_cell_that_is_read_needs_valid_bytes() {
    // Characters of three bytes straddle the chunks in which the file is read.
    let start = format!("sku,price,note\nA,1,{}\n", "€".repeat(70_000));
    assert_eq!(shown([start.as_bytes(), b"Caf\xc3\xa9,2,gr\xfcn\n"].concat()), "A|1|\nCafé|2|\n");
    for row in [&b"Gr\xf6\xdfe,2,\n"[..], b"B,2 \x80,\n"] {
        let file = [start.as_bytes(), row].concat();
        refuses("", &file, "--encoding windows-1252");
        assert_eq!(read_with("--skip-bad-rows", &file), "A|1|\n");
    }
}

#[test]
fn a_flag_settles_what_is_ambiguous() {
    let cases: [(&[u8], &str, &str, &str); 18] = [
        (
            b"sku,price\nA,1.234\nB,7.25",
            "may mean 1.234 or 1234; give --decimal point for the first",
            "--decimal point",
            "A|1.234|\nB|7.25|\n",
        ),
        (b"sku;price\nA;1.234", "--decimal comma for the second", "--decimal comma", "A|1234|\n"),
        (b"sku;price;stock\nA;5;1.200", "may mean", "--decimal comma", "A|5|1200\n"),
        (b"sku;price;stock\nA;5,5;1.000", "may mean", "--decimal comma", "A|5.5|1000\n"),
        (
            b"Variant SKU;Variant Price;Status\nA;1.200;active\nB;7,25;active",
            "may mean",
            "--decimal comma",
            "A|1200|\nB|7.25|\n",
        ),
        (b"sku,price\n\xf7\xe0\xe9-1,2", "--encoding", "--encoding windows-1251", "чай-1|2|\n"),
        (b"sku,price\nCaf\x8e,2", "--encoding", "--encoding macintosh", "Café|2|\n"),
        (b"sku,price\nKo\xe8ka,2", "--encoding", "--encoding windows-1250", "Kočka|2|\n"),
        (b"sku;price\nCaf\xe9;2 \x80", "--encoding windows-1252", "--encoding windows-1252", "Café|2|\n"),
        (
            b"s\0k\0u\0,\0p\0r\0i\0c\0e\0\n\0A\0,\x002\0",
            "--encoding utf-16le",
            "--encoding utf-16le",
            "A|2|\n",
        ),
        (b"sku,name,Preis\nA,Mug,2", "--column price=NAME", "--column price=Preis", "A|2|\n"),
        (b"UGS,Nom\nA,Mug", "WooCommerce must be in English", "--column sku=UGS --column name=Nom", "A||\n"),
        (b"sku,price\nTotal,2", "--verbatim-ids", "--verbatim-ids", "Total|2|\n"),
        (b"sku,price\na\xc2\xa0b,2", "no-break space", "--verbatim-ids", "a\u{a0}b|2|\n"),
        (b"Nr,Preis\nA,2", "--column sku=NAME", "--column sku=nr --column price=Preis", "A|2|\n"),
        (
            b"sku,price,customer,balance\nA,2,ann,3",
            "--column customer=",
            "--column customer=customer",
            "ann|3|\n",
        ),
        (b"sku,unit_price,stock\nA,3,4", "--column stock=\"stock\"", "--column stock=stock", "A||4\n"),
        (b"customer,sku,unit_price\nann,A,3", "--column price=NAME", "--column price=unit_price", "A|3|\n"),
    ];
    for (file, advice, flags, rows) in cases {
        let refusal = shown(file);
        assert!(refusal.starts_with("row ") && refusal.contains(advice), "{advice}: {refusal}");
        assert_eq!(read_with(flags, file), rows);
    }
}

#[test]
fn each_fault_is_named_with_its_row_and_column() {
    let file = format!(
        "sku,price,stock,name\r\nA,1,1,\"two\r\nlines\"\r\n\r\nA,,-1\r\n,n/a,1.5\r\nB,7,25,3,mug\r\nC,7,25,3,\r\na/../b,-2\r\n\
         \u{1b}[2JD,$1\r\n4.00638E+12,2 €\r\n{},1e20\r\nsku,1\r\n",
        "é".repeat(65)
    );
    expect![[r#"
        2 rows (2, 4), such as row 2: "A" is also in row 4; keep one of the rows
        row 4, column "price": the cell is empty; fill it in, or delete the row
        row 4, column "stock": "-1" is negative, but the stock is a count of units
        row 5, column "price": "n/a" is not a number such as 7.25
        row 5, column "sku": the item has no id; fill it in
        row 5, column "stock": "1.5" is not a whole number
        2 rows (6-7), such as row 6: the row has 5 cells, but the header has 4; put quotes around a value that contains ",", or remove the surplus
        row 8, column "price": "-2" is negative, which no price or balance can be
        row 8, column "sku": "a/../b" is or has `.` or `..` between slashes, which proxies and clients resolve: send another id
        row 9, column "sku": "\u001b[2JD" has a control character: send an id without one
        row 10, column "price": "2 €" is in €, but an earlier row is in $; convert all amounts to one currency
        row 10, column "sku": "4.00638E+12" is a long number that a spreadsheet has rounded; format the column as text and fill it again, or give --verbatim-ids if the id is right
        row 11, column "price": "1e20" has more than 15 digits before the point
        row 11, column "sku": "é…" is over 128 bytes long: send a shorter id
        row 12, column "sku": "sku" repeats the header; delete the row, or give --verbatim-ids if the id is right
    "#]].assert_eq(&shown(file).replace(&"é".repeat(65), "é…"));
}

#[test]
fn a_file_that_is_no_table_is_told_so() {
    let files: [&[u8]; 5] =
        [b"", b"PK\x03\x04\x14\0", b"A,7.25\nB,3\n", b"sku,price,Price\nA,1,2\n", b"customer\n\"ann\nbob\n"];
    expect![[r#"
        the file is empty, or begins with a quote that is not closed
        the file is a workbook or a zip archive; save the sheet as CSV, or unpack the archive
        row 1: there is no column "sku" among "A", "7.25". An export of WooCommerce must be in English; in any other file, name the column with --column sku=NAME, or --column customer=NAME for customers
        row 1: several columns are called "price"; rename all but the right one
        row 2: a cell begins with a quote that is not closed; close the quote or remove it
    "#]].assert_eq(&files.map(shown).concat());
    assert!(
        dry_run("", "sku,price\n")
            .ends_with("no item with a value to import follows the header of file.csv\nexit 1\n")
    );
}

const SHOPIFY: &str = "\
Handle,Title,Body (HTML),Variant SKU,Variant Inventory Qty,Variant Price,Variant Compare At Price,Image Src,Price / India,Status
mug,Mug,\"<p>Blue,\nlarge</p>\",'0042,5,1.250,9.00,a.jpg,600,active
mug,,,MUG-XL,-2,8.00,,,,
mug,,,,,,,b.jpg,,
card,Card,,'tis,,25.00,,,,active
";

#[test]
fn exports_are_read_as_they_are() {
    assert_eq!(shown(SHOPIFY), "0042|1.25|5\nMUG-XL|8|0\n'tis|25|\n");
    let newer = "Title,URL handle,SKU,Price,Inventory quantity,Product image URL\nMug,mug,M,7.25,3,a.jpg\n,mug,,,,b.jpg\n";
    assert_eq!(read_with("--partial", newer), "M|7.25|3\n");
    let without_sku = read_with("--partial", "Handle,Variant SKU,Variant Price\nmug,,7.25\n");
    assert!(without_sku.starts_with("row 2, column \"Variant SKU\": the item has no id"), "{without_sku}");

    let woocommerce = "\u{feff}ID,Type,SKU,\"In stock?\",Stock,\"Sale price\",\"Regular price\",Parent\n\
        1,variable,tee,1,40,,,\n2,variation,tee-s,1,parent,9,\"12,50\",tee\n3,\"variation, virtual\",'-tee,0,'-3,,13,tee\n\
        4,grouped,set,1,,,20,\n5,simple,draft,1,,,,\n6,simple,'007,1,4,,2,\n";
    let rows = "tee|| off sale\ntee-s|12.5|\n-tee|13|0\nset|| off sale\ndraft|| off sale\n'007|2|4\n";
    assert_eq!(read_with("--sale-prices=false --partial", woocommerce), rows);

    let kassa = "\u{feff}sku,price,available,reserved,held,on_hand,version\r\n'=1,1.234,1,2,3,6,9\r\n''a,1,0,0,0,0,1\r\n e\u{301} ,1,0,0,0,0,1\r\n";
    assert_eq!(shown(kassa), "=1|1.234|6\n'a|1|0\n e\u{301} |1|0\n");
    assert_eq!(shown("customer,balance,version\n'+49,0.5,2\n'ann,0,1\n"), "+49|0.5|\n'ann|0|\n");
    assert_eq!(shown("customer,balance\n'+49,0.5\nann,\n"), "'+49|0.5|\nann||\n");
}

/// The checks are written out, since exports that exist must stay readable.
#[test]
fn an_id_must_match_its_check() {
    let exported = "customer,balance,version,id_check\n0042,1,2,xf3d4897c\n1E5,2,2,x216a0884\n3-4,3,2,x834ae0af\n\
        12345678901234567,4,2,xe4c4d5cf\n'+49,5,2,xe3b19fb2\n''=1,6,2,x1587cb2b\n Total ,7,2,x3dc5dcf8\n";
    let rows = "0042|1|\n1E5|2|\n3-4|3|\n12345678901234567|4|\n+49|5|\n'=1|6|\n Total |7|\n";
    assert_eq!(shown(exported), rows);
    // A spreadsheet may drop the export's apostrophes, and a user may delete a column and add a row.
    let edited = exported.replace("\n'", "\n").replace(",version,", ",").replace(",2,x", ",x") + " ann ,8\n";
    assert_eq!(shown(edited), format!("{rows}ann|8|\n"));

    let changes =
        [("0042,", "42,"), ("1E5,", "100000,"), ("3-4,", "04-Mar,"), ("4567,", "4500,"), ("'+49,", "49,")];
    let saved = changes.iter().fold(exported.to_owned(), |file, (from, to)| file.replace(from, to));
    expect![[r#"
        row 2, column "customer": "42" does not match its id_check, which is that of "0042"; format the column as text and put the zeros back
        4 rows (3-6), such as row 3, column "customer": "100000" does not match its id_check, so a spreadsheet may have changed it; take the id from the export again, or empty the id_check if you have typed a new id
    "#]].assert_eq(&read_with("--verbatim-ids", &saved));
    assert_eq!(read_with("--skip-bad-rows", &saved), "'=1|6|\n Total |7|\n");

    // These columns of somebody's own table are not those of an export.
    assert_eq!(shown("customer,balance,ID check\nann,1,passed\n"), "ann|1|\n");
    assert_eq!(shown("sku,price,stock,version\nA,1,2,1.0.3\n"), "A|1|2\n");
}

const SHOPIFY_WITHOUT_SKUS: &str = "\
Handle,Option1 Value,Option2 Value,Variant SKU,Variant Inventory Qty,Variant Price
hat,Blue,XL,HAT,4,9
hat,Red,XL,HAT,2,9
hat,,,,,
wrap,Default Title,,,0,2
map,Default Title,,MAP,1,5
";

#[test]
fn a_refusal_of_a_shopify_export_names_the_flags_that_get_past_it() {
    expect![[r#"
        kassa: 2 rows (2-3), such as row 2: "HAT" is also in row 3; give each product a SKU of its own, or give --ids-from-handles missing-or-repeated if that SKU is no item yet
        kassa: row 5, column "Variant SKU": the item has no id; give --ids-from-handles missing, or fill it in
        kassa: nothing was imported: file.csv has 3 bad rows; --skip-bad-rows imports the other rows
        exit 1
    "#]].assert_eq(&dry_run("--partial", SHOPIFY_WITHOUT_SKUS));
    expect![[r#"
        {"sku":"wrap","price":"2","stock":0}
        {"sku":"MAP","price":"5","stock":1}
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", stock from "Variant Inventory Qty"
        kassa: row 4: skipped, with only an image
        kassa: skipped 2 rows (2-3), such as row 2: "HAT" is also in row 3; give each product a SKU of its own, or give --ids-from-handles missing-or-repeated if that SKU is no item yet
        kassa: the file has 2 items and 2 bad rows; nothing was imported
        exit 1
    "#]].assert_eq(&dry_run("--partial --skip-bad-rows --ids-from-handles missing", SHOPIFY_WITHOUT_SKUS));
    let made = read_with("--partial --ids-from-handles all", SHOPIFY_WITHOUT_SKUS);
    assert_eq!(made, "hat:Blue:XL|9|4\nhat:Red:XL|9|2\nwrap|2|0\nmap|5|1\n");

    let no_column = "Handle,Option1 Value,Variant Price\nhat,Blue,9\nhat,,\n";
    assert!(shown(no_column).contains("--ids-from-handles all"), "{}", shown(no_column));
    assert_eq!(read_with("--partial --ids-from-handles all", no_column), "hat:Blue|9|\n");
    assert!(read_with("--ids-from-handles all", "sku,price\nA,1\n").contains("needs items with a column"));
}

#[test]
fn an_export_of_products_needs_its_column_of_skus_unless_a_flag_names_other_ids() {
    for (file, column, other_column, made_id) in [
        ("Handle,Variant Price\nhat,9\n", "Variant SKU", "Handle", "hat"),
        ("ID,Regular price\nhat,9\n", "SKU", "ID", "id:hat"),
    ] {
        for mode in ["missing", "missing-or-repeated"] {
            let flags = format!("--partial --ids-from-handles {mode}");
            refuses(&flags, file, &format!("there is no column \"{column}\""));
        }
        assert_eq!(read_with("--partial --ids-from-handles all", file), format!("{made_id}|9|\n"));
        assert_eq!(read_with(&format!("--partial --column sku={other_column}"), file), "hat|9|\n");
    }
    let flags = "--partial --ids-from-handles missing";
    assert_eq!(read_with(flags, "Handle,Variant SKU,Variant Price\nhat,,9\n"), "hat|9|\n");
    // Neither Shopify's inventory nor a plain table is an export of products.
    assert_eq!(read_with(flags, "Handle,Location,Available\nhat,x,4\n"), "hat||4 at x\n");
    assert_eq!(read_with(flags, "Handle,price\nhat,9\n"), "hat|9|\n");
}

#[test]
fn only_missing_and_repeated_skus_are_replaced_alike_in_products_and_inventory() {
    let flag = "--partial --ids-from-handles missing-or-repeated";
    assert_eq!(read_with(flag, SHOPIFY_WITHOUT_SKUS), "hat:Blue:XL|9|4\nhat:Red:XL|9|2\nwrap|2|0\nMAP|5|1\n");
    let inventory = "Handle,Option1 Value,Option2 Value,SKU,Location,Available\n\
        hat,Blue,XL,HAT,x,4\nhat,Red,XL,HAT,y,2\nmap,,,MAP,x,1\nmap,,,MAP,y,3\n";
    assert_eq!(
        read_with(flag, inventory),
        "hat:Blue:XL||4 at x\nhat:Red:XL||2 at y\nMAP||1 at x\nMAP||3 at y\n"
    );
}

/// The hashes are written out, since a later import must find the same items.
#[test]
fn a_long_id_from_a_handle_ends_in_a_hash() {
    let handle = "é".repeat(63);
    let file = format!("Handle,Option1 Value,Variant Price\n{handle},S,1\n{handle},XL,2\n{handle},XS,3\n");
    let start = "é".repeat(55);
    assert_eq!(
        read_with("--partial --ids-from-handles all", file),
        format!("{handle}:S|1|\n{start}~0554539465c3d695|2|\n{start}~72bc2a3000e6dad0|3|\n")
    );
}

#[test]
fn a_refusal_of_a_woocommerce_export_names_the_flag_for_product_numbers() {
    for (file, mode, rows) in [
        ("ID,SKU,Regular price\n7,,1\n8,A,2\n", "missing", "id:7|1|\nA|2|\n"),
        ("ID,SKU,Regular price\n7,A,1\n8,A,2\n", "missing-or-repeated", "id:7|1|\nid:8|2|\n"),
        ("ID,Regular price\n7,1\n8,2\n", "all", "id:7|1|\nid:8|2|\n"),
    ] {
        refuses("--partial", file, &format!("--ids-from-handles {mode}"));
        assert_eq!(read_with(&format!("--partial --ids-from-handles {mode}"), file), rows);
    }
}

#[test]
fn all_bad_rows_are_skipped_and_listed() {
    let skipping = |file: &str| read_with("--skip-bad-rows", file);
    // Only a later row shows that the first row is wrong.
    assert_eq!(skipping("sku,price,stock\nA,7,25,\nB,1,2\n"), "B|1|2\n");
    assert_eq!(skipping("Variant SKU;Variant Price;Status\nA;1.200;active\nB;7,25;active\n"), "B|7.25|\n");
    assert_eq!(skipping("customer,balance\nann,1\nbob,2\nann,3\n"), "bob|2|\n");
    // Nothing tells how many rows an open quote has swallowed.
    assert!(skipping("sku,price\nA,1\n\"B,2\nC,3\n").starts_with("row 3: a cell begins with a quote"));
    assert!(dry_run("--skip-bad-rows", "sku,price\nA,1\nA,2\n").ends_with("has 2 bad rows\nexit 1\n"));

    let rows: String = (0..60).map(|n| format!("A{n},1\n,1\n")).collect();
    let said = dry_run("--skip-bad-rows", &format!("sku,price\n{rows}"));
    assert!(said.contains("skipped 60 rows (3, 5, ") && said.contains(", 119, 121)"), "{said}");
}

#[test]
fn a_dry_run_shows_what_it_has_read_even_from_a_pipe() {
    let mut child =
        spawn(kassa().args(["import", "/dev/stdin", "--dry-run", "--print"]).stdin(Stdio::piped()));
    child.stdin.take().unwrap().write_all(SHOPIFY.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    expect![[r#"
        {"sku":"0042","price":"1.25","stock":5,"name":"Mug","for_sale":true}
        {"sku":"MUG-XL","price":"8","stock":0,"name":"Mug","for_sale":true}
        {"sku":"'tis","price":"25","stock":null,"name":"Card","for_sale":true}
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", stock from "Variant Inventory Qty", name from "Title"
        kassa: row 2, column "Price / India": the price of another market is not imported, unless --column price=NAME names it
        kassa: row 3: a negative stock is counted as 0
        kassa: row 4: skipped, with only an image
        kassa: the file has 3 items and no fault; nothing was imported
    "#]].assert_eq(&String::from_utf8([output.stdout, output.stderr].concat()).unwrap());
    assert!(output.status.success());
}

#[test]
fn the_command_tells_a_wrong_file_from_wrong_use() {
    let dir = scratch();
    let file = dir.path().join("items.csv");
    let import = |flags: &[&str]| {
        let mut command = kassa();
        command.arg("import").arg(&file).args(flags);
        command
    };
    assert_eq!(told(&mut import(&["--dry-run"])).0, Some(2));
    std::fs::write(&file, "sku,price\nA,1\n").unwrap();
    let summary = "the file has 1 item and no fault; nothing was imported\n";
    assert_eq!(printed(&mut import(&["--dry-run"])), (Some(0), summary.to_owned()));
    for flags in [&["--dry-run", "--id", ".."][..], &["--dry-run", "--column", "colour=x"]] {
        assert_eq!(output(&mut import(flags)).status.code(), Some(2), "{flags:?}");
    }
    std::fs::write(&file, format!("sku,price\n{}", ",1\n".repeat(60))).unwrap();
    let (code, said) = told(&mut import(&["--dry-run"]));
    assert_eq!((code, said.lines().count()), (Some(1), 2));
    assert!(said.contains("60 rows (2-61), column \"sku\"") && said.ends_with("has 60 bad rows\n"), "{said}");
}

#[test]
fn a_file_that_changes_after_its_check_is_read_no_further() {
    let dir = scratch();
    let file = dir.path().join("items.csv");
    // The output is far more than a pipe holds, so the command waits in the middle of the file.
    let rows: String = (0..2000).map(|n| format!("{n:0100},1\n")).collect();
    std::fs::write(&file, format!("sku,price\n{rows}")).unwrap();
    let mut child = spawn(kassa().arg("import").arg(&file).args(["--dry-run", "--print"]));
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    std::fs::write(&file, format!("sku,price\n{rows}late,1\n")).unwrap();
    let output = child.wait_with_output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(3) && said.contains("was changed during the import"), "{said}");
}

proptest! {
    #[test]
    fn what_the_csv_crate_writes_is_read_back(
        names in prop::collection::vec("[a\"',;\t\r\n é]{0,6}", 1..5),
        separator in prop::sample::select(b",;\t|".to_vec()),
    ) {
        let mut writer = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
        writer.write_record(["sku", "name", "price"]).unwrap();
        for (n, name) in names.iter().enumerate() {
            writer.write_record([&format!("a\";,{n}"), name, "7,25"]).unwrap();
        }
        let rows: String = (0..names.len()).map(|n| format!("a\";,{n}|7.25|\n")).collect();
        prop_assert_eq!(shown(writer.into_inner().unwrap()), rows);
    }
}

#[test]
fn a_cell_cannot_close_the_quotes_of_its_message() {
    let said = shown("sku,price\n\"A\"\" is fine, but \"\"B\\\",1\n\"A\"\" is fine, but \"\"B\\\",2\n");
    assert!(said.contains(r#": "A\" is fine, but \"B\\" is also in row 3"#), "{said}");
}

#[test]
fn an_export_in_json_is_refused_as_such() {
    let said = shown("{\"sku\":\"MUG\",\"price\":\"5\"}\n");
    assert!(said.contains("export it with --format csv"), "{said}");
}
