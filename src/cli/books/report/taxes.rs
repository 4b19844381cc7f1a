//! The report's tables of tax: by currency, region and rate, and for a quarter also by the quarter of each sale.

use comfy_table::{CellAlignment, presets};
use kassa_books::report::{TaxGroup, TaxSums, TaxTable, TaxesByQuarter};
use kassa_contract::text::escape;
use serde_json::{Map, Value};

/// A column that tells the rows apart: its key in JSON, and its heading.
type Label = (&'static str, &'static str);

const LABELS: [Label; 4] =
    [("sale_quarter", "sold in"), ("currency", "currency"), ("tax_region", "region"), ("rate", "rate")];

pub struct Table {
    title: &'static str,
    labels: &'static [Label],
    /// Each row has a cell for each label.
    rows: Vec<(Vec<Option<String>>, TaxSums)>,
}

impl Table {
    pub fn by_rate(TaxTable(rows): &TaxTable) -> Self {
        let rows = rows.iter().map(|(group, sums)| (cells(group).into(), *sums));
        Self { title: "tax by rate", labels: &LABELS[1..], rows: rows.collect() }
    }

    pub fn by_quarter(TaxesByQuarter(tables): &TaxesByQuarter) -> Self {
        let mut rows = Vec::new();
        for (quarter, TaxTable(of_quarter)) in tables {
            let quarter = [quarter.0.map(|it| it.to_string())];
            rows.extend(
                of_quarter.iter().map(|(group, sums)| ([&quarter[..], &cells(group)].concat(), *sums)),
            );
        }
        Self { title: "tax by the quarter of the sale", labels: &LABELS, rows }
    }

    pub fn as_json(&self) -> Value {
        let of_row = |(cells, sums): &(Vec<Option<String>>, TaxSums)| {
            let keys = self.labels.iter().map(|(key, _)| (*key).to_owned());
            let mut row: Map<_, _> = keys.zip(cells.iter().cloned().map(Value::from)).collect();
            for (name, sum) in sums.columns() {
                row.insert(format!("{name}_net"), sum.net.into());
                row.insert(format!("{name}_tax"), sum.tax.into());
            }
            row
        };
        self.rows.iter().map(of_row).collect()
    }

    /// `None` for a period without sales, refunds and voids.
    pub fn as_text(&self) -> Option<String> {
        let names = self.rows.first()?.1.columns().map(|(name, _)| [format!("{name} net"), "tax".to_owned()]);
        let headings = self.labels.iter().map(|(_, heading)| (*heading).to_owned());
        let mut table = comfy_table::Table::new();
        table.load_style(presets::NOTHING);
        table.set_header(headings.chain(names.into_iter().flatten()));
        for (cells, sums) in &self.rows {
            let cells =
                cells.iter().map(|cell| cell.as_ref().map_or("-".to_owned(), |it| escape(it).to_string()));
            table.add_row(cells.chain(sums.columns().into_iter().flat_map(|(_, it)| [it.net, it.tax])));
        }
        let numbers = table.column_iter_mut().skip(self.labels.len() - 1);
        numbers.for_each(|column| column.set_cell_alignment(CellAlignment::Right));
        let lines = table.lines().map(|line| format!("\n {}", line.trim_end()));
        Some(format!("{}{}", self.title, lines.collect::<String>()))
    }
}

fn cells(TaxGroup { currency, region, rate }: &TaxGroup) -> [Option<String>; 3] {
    [
        currency.map(|it| it.to_string()),
        region.as_ref().map(ToString::to_string),
        rate.0.map(|it| it.to_string()),
    ]
}
