//! Recognizes an import that continues one of release 0.2.0, which ignored the columns `currency` and `location`.
//!
//! Such an import must go on ignoring them. Otherwise an upgraded shop's nightly file would fail, or would add its units and
//! money a second time, at a named location or in a named currency.

use super::client::{Account, Client, is_amount};
use super::column::Column;
use super::encoding::Decoder;
use super::fault::quote;
use super::file::Checked;
use super::header::{COUNT, Header, Kind};
use super::options::{Field, Options};
use super::row::Row;
use super::source::Source;
use super::{ImportArgs, customers, items};
use kassa_client::{place, repeat};
use kassa_contract::exit::say;
use kassa_contract::fail;
use kassa_contract::v1::ROWS_MAX;

/// The user's options, changed to ignore each column for which the import continues one of 0.2.0. Warns of those columns.
pub fn settle_options(args: &ImportArgs, source: &mut Source) -> anyhow::Result<Options> {
    let mut options = args.options.clone();
    let mut old_options = Options { skip_bad_rows: false, ..options.clone() };
    old_options.ignore(Field::Currency);
    old_options.ignore(Field::Location);
    let header =
        Decoder::detect(source, options.encoding).and_then(|it| Header::find(source, it, &old_options));
    let mut columns = header.map(|header| unsettled_columns(&header, &options)).unwrap_or_default();
    if columns.is_empty() {
        return Ok(options);
    }
    let Ok(mut file) = Checked::new(source, &old_options, |_| {}) else { return Ok(options) };
    if !args.dry_run {
        let targets = place::shop(&args.url, args.data.as_deref())?;
        kassa_client::runtime()?.block_on(async {
            repeat::reach(&targets).await?;
            let asked = retain_ignored(&mut columns, &mut Client::new(&targets, 0), &mut file).await;
            anyhow::Ok(asked.map_err(|error| fail::impossible(format!("{error}\nnothing was imported")))?)
        })?;
    }
    for (field, column) in columns {
        let fate = if args.dry_run {
            "is read here, but an import that continues one of release 0.2.0 ignores it"
        } else {
            options.ignore(field);
            "is ignored, since this import seems to continue one of release 0.2.0"
        };
        let name = quote(&column.name);
        say(&format!(
            "the column {name} {fate}; --column {field}={name} reads it, and --{field} '' ignores it"
        ));
    }
    Ok(options)
}

/// The columns that 0.2.0 ignored, and about which no flag decides.
fn unsettled_columns(header: &Header, options: &Options) -> Vec<(Field, Column)> {
    // Release 0.2.0 refused items without prices, and its exports had no `id_check`.
    if options.names_scope() || header.amount.is_none() || header.id_check.is_some() {
        return Vec::new();
    }
    let has_counts =
        header.kind == Kind::Items && (header.stock.is_some() || header.column(&[COUNT]).is_some());
    let fields = [Field::Currency].into_iter().chain(has_counts.then_some(Field::Location));
    fields
        .filter(|field| !options.ignores(*field))
        .filter_map(|field| Some((field, header.column(&[field.to_string().as_str()])?)))
        .collect()
}

/// Keeps the columns that the cluster cannot take, or that earlier imports have evidently ignored.
async fn retain_ignored(
    columns: &mut Vec<(Field, Column)>,
    client: &mut Client,
    file: &mut Checked<'_, &mut Source>,
) -> anyhow::Result<()> {
    if !client.has_level_3().await? {
        return Ok(());
    }
    let kind = file.kind();
    let (mut rows, mut votes) = (file.rows()?, vec![Some(0); columns.len()]);
    while votes.iter().any(Option::is_some) {
        let batch: Vec<Row> = rows.by_ref().take(ROWS_MAX).collect::<Result<_, _>>()?;
        if batch.is_empty() {
            break;
        }
        let ids: Vec<&str> = batch.iter().map(|row| row.id.as_str()).collect();
        let accounts = match kind {
            Kind::Items => client.accounts(items::PATH, "sku", "price", &ids).await?,
            Kind::Customers => client.accounts(customers::PATH, "id", "balance", &ids).await?,
        };
        for (row, account) in batch.iter().filter_map(|row| Some((row, accounts.get(&row.id)?))) {
            for (sum, (field, _)) in votes.iter_mut().zip(columns.iter()) {
                *sum = sum.and_then(|sum: i64| Some(sum + vote(kind, *field, row, account)?));
            }
        }
    }
    let mut votes = votes.into_iter();
    columns.retain(|_| votes.next().flatten().is_some_and(|sum| sum > 0));
    Ok(())
}

/// An existing account's vote for ignoring a column. `None` is a veto: the account has a named location or currency.
fn vote(kind: Kind, field: Field, row: &Row, account: &Account) -> Option<i64> {
    if field == Field::Location {
        return account.locations.is_empty().then_some(i64::from(account.on_hand > 0));
    }
    account.amounts.is_empty().then(|| match kind {
        Kind::Customers => i64::from(account.amount != "0"),
        Kind::Items if row.amount.is_some_and(|price| is_amount(&account.amount, price)) => 1,
        // A first price list in another currency must not overwrite the unnamed prices.
        Kind::Items => -1,
    })
}
