//! `GET /v1/reports/sales`: the sales and refunds of each day, by currency.

use super::pod::Pod;
use super::query;
use crate::problem::Problem;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use kassa_books::sales;
use kassa_books::shapes::ledger_time;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::orders::Via;
use kassa_contract::sales::{DaySums, MoneySum, REPORT_DAYS_MAX, SalesSums};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};

pub const PARAMETERS: &[&str] = &["from", "to", "zone"];

#[derive(Serialize, ToSchema)]
pub struct SalesReport {
    /// Sorted by day and currency. A day has rows only for the currencies with a sale, a refund, a void, a failure or a payment.
    data: Vec<SalesRow>,
    /// Whether orders from before cluster level 3 are missing, because they are still being indexed.
    truncated: bool,
}

impl SalesReport {
    pub async fn of(pod: &Pod, Period { days, midnights }: Period, level: Level) -> Result<Self, Problem> {
        let (sales, mut data) = (sales::by_day(pod, &midnights, level).await?, Vec::new());
        for (day, currencies) in days.into_iter().zip(&sales.days) {
            data.extend(currencies.iter().map(|(currency, sums)| SalesRow::new(day, *currency, sums)));
        }
        Ok(Self { data, truncated: sales.truncated })
    }
}

#[derive(Serialize, ToSchema)]
struct SalesRow {
    #[schema(format = Date)]
    day: String,
    /// `null` for the shop's unnamed currency.
    #[schema(required)]
    currency: Option<String>,
    /// How many orders were paid.
    orders: u64,
    /// The totals of those orders: after discounts, with tax, and before refunds.
    #[schema(format = "money")]
    sales: String,
    /// The discounts of those orders and of their lines.
    #[schema(format = "money")]
    discounts: String,
    /// The tax that `sales` contains.
    #[schema(format = "money")]
    tax: String,
    /// The amount that was refunded on this day, for orders of any day.
    #[schema(format = "money")]
    refunds: String,
    /// The tax that `refunds` contains.
    #[schema(format = "money")]
    refunded_tax: String,
    /// The part of `sales` that wallets paid.
    #[schema(format = "money")]
    wallet_sales: String,
    /// The part of `sales` that payment providers took.
    #[schema(format = "money")]
    external_sales: String,
    /// The part of `refunds` that went to wallets.
    #[schema(format = "money")]
    wallet_refunds: String,
    /// The part of `refunds` that payment providers have to pay, or have settled.
    #[schema(format = "money")]
    external_refunds: String,
    /// The refunds of any day that were voided on this day. Subtract this amount from `refunds`.
    #[schema(format = "money")]
    voided_refunds: String,
    /// The tax that `voided_refunds` contains.
    #[schema(format = "money")]
    voided_tax: String,
    /// The part of `voided_refunds` that was taken back from wallets.
    #[schema(format = "money")]
    voided_wallet_refunds: String,
    /// The part of `voided_refunds` that payment providers had to pay, or had settled.
    #[schema(format = "money")]
    voided_external_refunds: String,
    /// The part of `sales` that invoices left unpaid.
    #[schema(format = "money")]
    invoiced_sales: String,
    /// The part of `refunds` that only lowered what is outstanding.
    #[schema(format = "money")]
    offset_refunds: String,
    /// The part of `voided_refunds` that was offset, or had failed.
    #[schema(format = "money")]
    voided_offset_refunds: String,
    /// The `external_refunds` of any day that have failed on this day.
    #[schema(format = "money")]
    failed_refunds: String,
    /// The sum of the payments via `provider`. Here and below, money that went to customers counts as negative.
    #[schema(format = "money")]
    provider_payments: String,
    /// The sum of the payments via `wallet`.
    #[schema(format = "money")]
    wallet_payments: String,
    /// The sum of the payments via `other`.
    #[schema(format = "money")]
    other_payments: String,
}

impl SalesRow {
    fn new(day: Date, currency: Option<Currency>, DaySums { sales: sums, voided, debts }: &DaySums) -> Self {
        let external_refunds =
            |it: &SalesSums, offset: MoneySum| it.refunds.minus(it.wallet_refunds).minus(offset).to_string();
        Self {
            day: day.to_string(),
            currency: currency.map(|currency| currency.to_string()),
            orders: sums.orders,
            sales: sums.sales.to_string(),
            discounts: sums.discounts.to_string(),
            tax: sums.tax.to_string(),
            refunds: sums.refunds.to_string(),
            refunded_tax: sums.refunded_tax.to_string(),
            wallet_sales: sums.wallet_sales.to_string(),
            external_sales: sums.sales.minus(sums.wallet_sales).minus(debts.invoiced).to_string(),
            wallet_refunds: sums.wallet_refunds.to_string(),
            external_refunds: external_refunds(sums, debts.offset),
            voided_refunds: voided.refunds.to_string(),
            voided_tax: voided.refunded_tax.to_string(),
            voided_wallet_refunds: voided.wallet_refunds.to_string(),
            voided_external_refunds: external_refunds(voided, debts.voided_offset),
            invoiced_sales: debts.invoiced.to_string(),
            offset_refunds: debts.offset.to_string(),
            voided_offset_refunds: debts.voided_offset.to_string(),
            failed_refunds: debts.failed.to_string(),
            provider_payments: debts.show_payments(Via::Provider),
            wallet_payments: debts.show_payments(Via::Wallet),
            other_payments: debts.show_payments(Via::Other),
        }
    }
}

/// The days that a report covers.
pub struct Period {
    days: Vec<Date>,
    /// The time at which each day begins, followed by the time at which the last day ends.
    midnights: Vec<LedgerTime>,
}

impl Period {
    pub fn parse(text: &str, now: Timestamp) -> Result<Self, Problem> {
        let (mut from, mut to, mut zone) = (None, None, TimeZone::UTC);
        query::for_each(text, PARAMETERS, &[], &mut |name, value| {
            let no_zone = "is not the name of a time zone, such as Europe/Berlin or UTC; write `+` as %2B";
            match name {
                "from" => from = Some(parse_day(value)?),
                "to" => to = Some(parse_day(value)?),
                _ => zone = TimeZone::get(value).map_err(|_| no_zone)?,
            }
            Ok(())
        })?;
        let to = to.unwrap_or_else(|| now.to_zoned_datetime(zone.clone()).date());
        let from = from.unwrap_or(to);
        if from > to {
            return Err(query::bad("from", &format!("is after `to`, which is {to}")));
        }
        let onwards = std::iter::successors(Some(from), |day| day.tomorrow().ok());
        let days: Vec<Date> = onwards.take_while(|day| *day <= to).take(REPORT_DAYS_MAX).collect();
        if days.last() != Some(&to) {
            let what = format!(
                "is too long before `to`, which is {to}: a report covers at most {REPORT_DAYS_MAX} days"
            );
            return Err(query::bad("from", &what));
        }
        let start = |day: Result<Date, jiff::Error>| {
            Ok(ledger_time(day?.to_zoned_datetime(zone.clone())?.timestamp()))
        };
        let midnights: Result<_, jiff::Error> =
            days.iter().copied().map(Ok).chain([to.tomorrow()]).map(start).collect();
        Ok(Self { days, midnights: midnights.map_err(|_| query::bad("to", "is too far in the future"))? })
    }
}

fn parse_day(text: &str) -> Result<Date, &'static str> {
    // Check the length too, because the date parser also accepts a full timestamp, and silently drops its time and UTC
    // offset.
    text.parse().ok().filter(|_| text.len() == "2026-03-01".len()).ok_or("is not a day such as 2026-03-01")
}

/// A parameter's description and schema for the OpenAPI document.
pub fn describe(name: &str) -> (&'static str, Schema) {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let day = || text().format(Some(SchemaFormat::KnownFormat(KnownFormat::Date))).into();
    match name {
        "from" => ("The first day, by default `to`. A report covers at most 92 days.", day()),
        "to" => ("The last day, by default today.", day()),
        _ => ("The time zone of the days, such as `Europe/Berlin`. The default is UTC.", text().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_follow_the_clocks_of_their_zone() {
        let now = "2026-03-29T22:30:00Z".parse().unwrap();
        let Period { days, midnights } = Period::parse("from=2026-03-28&zone=Europe/Berlin", now).unwrap();
        assert_eq!(days.last().unwrap().to_string(), "2026-03-30");
        let hours: Vec<_> = midnights.windows(2).map(|pair| (pair[1].0 - pair[0].0) / 3_600_000).collect();
        assert_eq!(hours, [24, 23, 24]);
    }
}
