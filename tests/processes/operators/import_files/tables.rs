//! Files that are not exactly one table.

use super::{read_with, refuses, shown};

#[test]
fn a_short_last_row_without_a_line_end_is_cut_off() {
    let start = "sku,stock,price,note\nMUG,10,19.90\n";
    refuses(
        "",
        format!("{start}LAMP,240,1"),
        "row 3: the row has 3 cells, but the header has 4; the file may be cut",
    );
    for last in ["LAMP,240,149\n", "LAMP,240,149,"] {
        assert_eq!(shown(format!("{start}{last}")), "MUG|19.9|10\nLAMP|149|240\n");
    }
    assert_eq!(shown("sku,price,,\nLAMP,149"), "LAMP|149|\n");
}

#[test]
fn a_second_header_with_other_columns_ends_the_import() {
    for (first, second) in [
        ("sku,price\nA,1", "sku,price,stock\nB,2,3"),
        ("sku,price,stock\nA,1,2", "sku,stock,price\nB,3,4"),
        ("sku,price,stock\nA,1,2", "price,sku\n3,B"),
        ("sku,price\nA,1", "customer,balance\nann,3"),
    ] {
        // The header is searched for only in the first hundred rows.
        for gap in [0, 200] {
            let file = format!("{first}\n{}{second}\n", "\n".repeat(gap));
            for flags in ["", "--skip-bad-rows", "--verbatim-ids"] {
                refuses(flags, &file, &format!("row {}: this is a second header", 3 + gap));
            }
        }
    }
}

#[test]
fn a_title_or_a_repeated_header_is_no_second_table() {
    assert_eq!(shown("Price list,by SKU\nsku\nsku,price\nA,1\n"), "A|1|\n");
    let file = "sku,price\nA,1\nsku,price\nB,2\n";
    assert!(shown(file).contains("repeats the header"), "{}", shown(file));
    assert_eq!(read_with("--skip-bad-rows", file), "A|1|\nB|2|\n");
}

#[test]
fn a_header_past_a_limit_gets_that_limit_s_error() {
    let wide = |columns: usize| format!("sku,price{}\nA,1\n", ",x".repeat(columns - 2));
    refuses("", wide(16_385), "row 1: the row has more than 16384 cells");
    assert_eq!(shown(wide(16_384)), "A|1|\n");
    refuses("", format!("sku,price,{}\nA,1\n", "x".repeat(17 << 20)), "row 1: the row is longer than 16 MiB");
}
