//! `kassa report`: the sums of a day, a month or a quarter.

mod calendar;
mod debts;
mod taxes;

use super::source::SourceArgs;
use calendar::CalendarPeriod;
use clap::Args;
use jiff::Timestamp;
use kassa_books::report::{Report, Sums, VoidedRefunds, Voids};
use kassa_books::shapes::time;
use kassa_contract::money::Money;
use kassa_maintenance::gaps::FORKED;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use serde_json::{Value, json};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa report --day 2026-03-01 --zone Europe/Berlin
  kassa report --month 2026-03 --zone Europe/Berlin
  kassa report --quarter 2026-Q1 --zone Europe/Berlin    also splits the tax by the quarter of each sale
  kassa report s3://shop/kassa --day 2025-03-01    from a backup, which also has trimmed days

A void counts on its own day: subtract it from the refunds or the shipments.
What is sold or refunded goes through a provider (external), stays unpaid (on invoice, offset), or is the wallets' part.
A sum of payments is what came to the shop, less what went to customers.
The table of tax has the net amount and the tax at each rate. Due are the sales and the voids, less the refunds.
A period that has not ended, or that began before the oldest entries of the ledger, is marked as incomplete.
So is one with a sum above 1.7e20, or whose sales may have a later time because the ledger is ahead of the clocks.
A report also says if a restore or a recovery may have lost entries of its period. If a trim has taken some of its entries, the exit code is 1.
A backup is restored into TMPDIR, which needs room for one copy of the data.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct ReportArgs {
    /// A date such as 2026-03-01, or `today` or `yesterday`
    #[arg(long, value_name = "DATE", default_value = "today")]
    day: String,
    /// A month such as 2026-03, in place of a day. It needs --zone
    #[arg(long, value_name = "MONTH", conflicts_with = "day")]
    month: Option<String>,
    /// A quarter such as 2026-Q1, in place of a day. It needs --zone
    #[arg(long, value_name = "QUARTER", conflicts_with_all = ["day", "month"])]
    quarter: Option<String>,
    /// The time zone in which the period begins and ends, such as Europe/Berlin [default for a day: UTC]
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,
    /// Print the report as one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    pub source: SourceArgs,
}

impl ReportArgs {
    fn zone(&self) -> &str {
        self.zone.as_deref().unwrap_or("UTC")
    }

    fn period(&self) -> Result<CalendarPeriod, fail::Failure> {
        let given_zone = |unit| {
            self.zone.as_deref().ok_or_else(|| {
                fail::usage(format!(
                    "--{unit} needs --zone, because the zone decides to which {unit} a sale near midnight belongs\n\
                     give the zone of your tax return, such as --zone Europe/Berlin"
                ))
            })
        };
        match (&self.month, &self.quarter) {
            (Some(month), _) => CalendarPeriod::month(month, given_zone("month")?),
            (None, Some(quarter)) => CalendarPeriod::quarter(quarter, given_zone("quarter")?),
            (None, None) => CalendarPeriod::day(&self.day, self.zone(), Timestamp::now()),
        }
    }
}

/// # Errors
/// If the period or the zone is invalid, or the cluster or the backup cannot be read.
pub fn run(args: &ReportArgs) -> anyhow::Result<Exit> {
    let CalendarPeriod { unit, name, times, zone } = args.period()?;
    let (report, voids, gaps) =
        args.source.read()?.report(times.clone(), args.quarter.as_ref().map(|_| &zone))?;
    let Report {
        as_of,
        began,
        trimmed,
        sales,
        external,
        units,
        funds_added,
        funds_taken,
        prepaid,
        prepayments_returned,
        shipments,
        units_shipped,
        ref currencies,
        ref taxes,
        ref taxes_by_quarter,
        ref debts,
    } = report;
    let incomplete: Vec<String> = [
        (as_of.0 + 1 < times.end.0).then(|| format!("the {unit} had not ended at {}", time(as_of))),
        (began > times.start).then(|| format!("the ledger began at {}", time(began))),
        (trimmed > times.start).then(|| format!("the ledger is trimmed up to {}", time(trimmed))),
        gaps.ledger_ahead,
        report.has_overflowed().then(|| {
            format!("a sum has stopped counting at {}; `kassa export entries` has every amount", Money::MAX)
        }),
    ]
    .into_iter()
    .flatten()
    .collect();
    let (by_rate, by_quarter) = (taxes::Table::by_rate(taxes), taxes::Table::by_quarter(taxes_by_quarter));
    print::line(&if args.json {
        let currencies: Value = currencies
            .iter()
            .map(|(code, sums)| {
                let object = as_json(sums, voids.refunds_in(Some(*code)));
                (code.to_string(), debts::add_to_json(object, debts.get(&Some(*code))))
            })
            .collect();
        let (voided, voided_count) =
            (voids.refunds_in(None), voids.refunds.values().map(|it| it.count).sum::<u64>());
        let mut report = json!({
            unit: name, "zone": args.zone(), "from": time(times.start), "until": time(times.end), "as_of": time(as_of),
            "complete": incomplete.is_empty(), "incomplete": incomplete, "forked": gaps.has_forked,
            "sales": sales.sales, "sold": sales.sold.to_string(), "units": units.to_string(),
            "refunds": sales.refunds, "refunded": sales.refunded.to_string(),
            "sold_external": external.sold.to_string(), "refunded_external": external.refunded.to_string(),
            "funds_added": funds_added.to_string(), "funds_taken": funds_taken.to_string(),
            "prepaid": prepaid.to_string(), "prepayments_returned": prepayments_returned.to_string(),
            "shipments": shipments, "units_shipped": units_shipped.to_string(), "currencies": currencies,
            "voided_refunds": voided_count, "voided": voided.amount.to_string(), "voided_external": voided.external.to_string(),
            "voided_shipments": voids.shipments, "units_unshipped": voids.units.to_string(), "taxes": by_rate.as_json(),
        });
        if args.quarter.is_some() {
            report["taxes_by_quarter"] = by_quarter.as_json();
        }
        debts::add_to_json(report, debts.get(&None)).to_string()
    } else {
        std::iter::once(format!("{name} in {}", args.zone()))
            .chain(rows(&report, &voids))
            .chain(by_rate.as_text())
            .chain(by_quarter.as_text())
            .chain(incomplete.iter().map(|why| format!("incomplete: {why}")))
            .chain(gaps.has_forked.then(|| FORKED.to_owned()))
            .collect::<Vec<_>>()
            .join("\n")
    });
    Ok(if trimmed > times.start { Exit::Wrong } else { Exit::Done })
}

fn as_json(
    Sums { sales, external, tax, refunded_tax, funds_added, funds_taken }: &Sums,
    voided: VoidedRefunds,
) -> Value {
    json!({
        "sales": sales.sales, "sold": sales.sold.to_string(), "tax": tax.to_string(),
        "refunds": sales.refunds, "refunded": sales.refunded.to_string(), "refunded_tax": refunded_tax.to_string(),
        "sold_external": external.sold.to_string(), "refunded_external": external.refunded.to_string(),
        "funds_added": funds_added.to_string(), "funds_taken": funds_taken.to_string(),
        "voided_refunds": voided.count, "voided": voided.amount.to_string(), "voided_external": voided.external.to_string(),
        "voided_tax": voided.tax.to_string(),
    })
}

/// The report as text. A shop with named currencies gets a block for each currency.
fn rows(report: &Report, voids: &Voids) -> Vec<String> {
    let Report { sales, units, shipments, units_shipped, prepaid, prepayments_returned, .. } = report;
    let shipped = (*shipments > 0)
        .then(|| format!("  shipped               {units_shipped} units in {shipments} shipments"));
    let unshipped = (voids.shipments > 0)
        .then(|| format!("  shipments voided      {} units in {} shipments", voids.units, voids.shipments));
    let shipped = shipped.into_iter().chain(unshipped);
    let mut unnamed = rows_of(&report.unnamed());
    unnamed.push(format!("  prepaid for carts     {prepaid}"));
    unnamed.push(format!("  prepayments returned  {prepayments_returned}"));
    unnamed.extend(voids.refunds.get(&None).into_iter().flat_map(rows_of_voided));
    unnamed.extend(debts::rows(report.debts.get(&None)));
    if report.currencies.is_empty() {
        unnamed[0] += &format!(", {units} units");
        return unnamed.into_iter().chain(shipped).collect();
    }
    let mut rows = vec![format!("  sold                  {units} units in {} checkouts", sales.sales)];
    rows.extend(shipped);
    for (currency, sums) in &report.currencies {
        rows.push(format!("in {currency}"));
        rows.extend(rows_of(sums));
        rows.push(format!("  tax in sales          {}", sums.tax));
        rows.push(format!("  tax in refunds        {}", sums.refunded_tax));
        rows.extend(voids.refunds.get(&Some(*currency)).into_iter().flat_map(rows_of_voided));
        rows.extend(debts::rows(report.debts.get(&Some(*currency))));
    }
    rows.push("without a currency".to_owned());
    rows.extend(unnamed);
    rows
}

fn rows_of(Sums { sales, external, funds_added, funds_taken, .. }: &Sums) -> Vec<String> {
    vec![
        format!("  sold                  {} in {} checkouts", sales.sold, sales.sales),
        format!("    external            {} in {}", external.sold, external.sales),
        format!("  refunded              {} in {} refunds", sales.refunded, sales.refunds),
        format!("    external            {} in {}", external.refunded, external.refunds),
        format!("  wallets topped up     {funds_added}"),
        format!("  wallets adjusted down {funds_taken}"),
    ]
}

fn rows_of_voided(VoidedRefunds { count, amount, external, tax, .. }: &VoidedRefunds) -> [String; 3] {
    [
        format!("  refunds voided        {amount} in {count} refunds"),
        format!("    external            {external}"),
        format!("    tax                 {tax}"),
    ]
}
