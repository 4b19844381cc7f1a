//! The report's table by currency, region and rate.

use comfy_table::{CellAlignment, Table, presets};
use kassa_books::report::{TaxGroup, TaxSums, TaxTable};
use kassa_contract::text::escape;
use serde_json::{Value, json};

const LABELS: [&str; 3] = ["currency", "region", "rate"];

pub fn as_json(TaxTable(rows): &TaxTable) -> Value {
    let of_row = |(group, sums): (&TaxGroup, &TaxSums)| {
        let [currency, region, rate] = labels(group);
        let mut row = json!({"currency": currency, "tax_region": region, "rate": rate});
        for (name, sum) in sums.columns() {
            row[format!("{name}_net")] = sum.net.into();
            row[format!("{name}_tax")] = sum.tax.into();
        }
        row
    };
    rows.iter().map(of_row).collect()
}

/// `None` for a period without sales, refunds and voids.
pub fn as_text(TaxTable(rows): &TaxTable) -> Option<String> {
    let names = rows.values().next()?.columns().map(|(name, _)| [format!("{name} net"), "tax".to_owned()]);
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(LABELS.map(String::from).into_iter().chain(names.into_iter().flatten()));
    for (group, sums) in rows {
        let labels = labels(group).map(|label| label.map_or("-".to_owned(), |it| escape(&it).to_string()));
        table.add_row(
            labels.into_iter().chain(sums.columns().into_iter().flat_map(|(_, it)| [it.net, it.tax])),
        );
    }
    table.column_iter_mut().skip(2).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    let lines = table.lines().map(|line| format!("\n {}", line.trim_end()));
    Some(format!("tax by rate{}", lines.collect::<String>()))
}

fn labels(TaxGroup { currency, region, rate }: &TaxGroup) -> [Option<String>; 3] {
    [
        currency.map(|it| it.to_string()),
        region.as_ref().map(ToString::to_string),
        rate.0.map(|it| it.to_string()),
    ]
}
