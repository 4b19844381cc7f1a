//! Decides whether to ignore a file's columns `currency` and `location`, as release 0.2.0 did.
//!
//! That release put all money into the unnamed (default) currency, and all units at the unnamed location. If a shop imports
//! the same kind of file after an upgrade, say every night, the columns must still be ignored. Otherwise the import would
//! fail, or would add the units and money a second time, at a named location or in a named currency.
//!
//! Such a shop is recognized by what the file's items or customers already have in the cluster. If that evidence is mixed,
//! the user must decide with a flag.

mod conflicts;

use super::batch::Import;
use super::client::{Account, Client, is_amount};
use super::column::Column;
use super::encoding::Decoder;
use super::fault::quote;
use super::file::Checked;
use super::header::{COUNT, Header, Kind};
use super::options::{Field, Options};
use super::row::Row;
use super::source::Source;
use super::{ImportArgs, stopped};
use kassa_client::{place, repeat};
use kassa_contract::v1::ROWS_MAX;
use kassa_terminal::exit::say;
use kassa_terminal::fail;
use std::collections::HashMap;

/// Evidence of whether earlier imports ignored the column `currency` or `location`. It comes from those of the file's items
/// or customers that already exist in the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    NoAccounts,
    /// No account has a named location or currency. The number is the sum of each account's [`vote`]: a positive sum means
    /// that the column should be ignored, and a negative sum that it should be read.
    Votes(i64),
    SomeAreNamed,
}

/// Returns the user's options, changed to ignore the column `currency` or `location` if earlier imports seem to have ignored
/// it.
///
/// Warns of each such column. Fails, and asks for a flag, if a column can neither be ignored nor be read safely.
pub fn settle_options(args: &ImportArgs, source: &mut Source) -> anyhow::Result<Options> {
    let mut options = args.options.clone();
    // Earlier imports took rows with stray quotes, so such a row does not show that the file is of another kind.
    let mut old_options = Options { skip_bad_rows: false, tolerates_stray_quotes: true, ..options.clone() };
    old_options.ignore(Field::Currency);
    old_options.ignore(Field::Location);
    let header =
        Decoder::detect(source, options.encoding).and_then(|it| Header::find(source, it, &old_options));
    let mut columns = header.map(|header| unsettled_columns(&header, &options)).unwrap_or_default();
    if columns.is_empty() {
        return Ok(options);
    }
    let Ok(mut file) = Checked::new(&mut *source, &old_options, |_| {}) else { return Ok(options) };
    if let Some(name) = args.id.clone().filter(|_| !args.dry_run) {
        let import = Import { kind: file.kind(), name };
        let targets = place::shop(&args.url, args.data.as_deref())?;
        let runtime = kassa_client::runtime()?;
        let mut client = runtime.block_on(async {
            repeat::reach(&targets).await?;
            anyhow::Ok(Client::new(&targets, 0))
        })?;
        if runtime.block_on(client.has_level_3()).map_err(stopped)? {
            let evidence = runtime.block_on(gather(&columns, &mut client, &mut file)).map_err(stopped)?;
            drop(file);
            for (column, evidence) in std::mem::take(&mut columns).into_iter().zip(evidence) {
                if runtime.block_on(is_ignored(&import, &column, evidence, &options, &mut client, source))? {
                    columns.push(column);
                }
            }
        }
    }
    for (field, column) in columns {
        let fate = if args.dry_run {
            "is read here, but an import that continues one of release 0.2.0 ignores it"
        } else {
            options.ignore(field);
            "is ignored, since this import seems to continue one of release 0.2.0"
        };
        say(&format!("the column {} {fate}; {}", quote(&column.name), advice(field, &column)));
    }
    Ok(options)
}

fn advice(field: Field, column: &Column) -> String {
    format!("--column {field}={} reads it, and --{field} '' ignores it", quote(&column.name))
}

/// The file's columns `currency` and `location`, which release 0.2.0 ignored, unless a flag already says whether to read
/// them.
fn unsettled_columns(header: &Header, options: &Options) -> Vec<(Field, Column)> {
    // A file without prices or with `id_check` is not one from the time of release 0.2.0. That release refused items without
    // prices, and did not export `id_check`.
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

/// Whether earlier imports have evidently ignored the column. Fails if the evidence is mixed.
async fn is_ignored(
    import: &Import,
    (field, column): &(Field, Column),
    evidence: Evidence,
    options: &Options,
    client: &mut Client,
    source: &mut Source,
) -> anyhow::Result<bool> {
    match evidence {
        Evidence::Votes(1..) => return Ok(true),
        Evidence::NoAccounts | Evidence::Votes(..0) => return Ok(false),
        Evidence::Votes(0) | Evidence::SomeAreNamed => {}
    }
    let mut options = Options { skip_bad_rows: true, tolerates_stray_quotes: true, ..options.clone() };
    options.ignore(if *field == Field::Currency { Field::Location } else { Field::Currency });
    // If the file is rejected when the column is read, do not ignore the column. The import's own check will report the
    // faults.
    let Ok(mut file) = Checked::new(source, &options, |_| {}) else { return Ok(false) };
    match conflicts::find(import, *field, client, &mut file).await.map_err(stopped)? {
        Some(conflict) if evidence == Evidence::SomeAreNamed => Err(fail::usage(format!(
            "nothing was imported: some {}s have a named {field}, but if the column {} is read, {conflict}; {}",
            import.kind.noun(),
            quote(&column.name),
            advice(*field, column)
        ))
        .into()),
        // The accounts' current values did not decide, as when all units are sold or all money is spent. Ignore the column
        // if reading it would import something twice, since that shows that an earlier run ignored it.
        conflict => Ok(conflict.is_some()),
    }
}

/// Looks up the file's items or customers in the cluster, and collects for each of `columns` the evidence that earlier
/// imports ignored it.
async fn gather(
    columns: &[(Field, Column)],
    client: &mut Client,
    file: &mut Checked<'_, &mut Source>,
) -> anyhow::Result<Vec<Evidence>> {
    let kind = file.kind();
    let (mut rows, mut evidence) = (file.rows()?, vec![Evidence::NoAccounts; columns.len()]);
    while evidence.iter().any(|it| *it != Evidence::SomeAreNamed) {
        let batch: Vec<Row> = rows.by_ref().take(ROWS_MAX).collect::<Result<_, _>>()?;
        if batch.is_empty() {
            break;
        }
        let accounts = look_up(client, kind, &batch).await?;
        for (row, account) in batch.iter().filter_map(|row| Some((row, accounts.get(&row.id)?))) {
            for (so_far, (field, _)) in evidence.iter_mut().zip(columns) {
                *so_far = match (*so_far, vote(kind, *field, row, account)) {
                    (Evidence::SomeAreNamed, _) | (_, None) => Evidence::SomeAreNamed,
                    (Evidence::NoAccounts, Some(vote)) => Evidence::Votes(vote),
                    (Evidence::Votes(sum), Some(vote)) => Evidence::Votes(sum + vote),
                };
            }
        }
    }
    Ok(evidence)
}

async fn look_up(client: &mut Client, kind: Kind, batch: &[Row]) -> anyhow::Result<HashMap<String, Account>> {
    let ids: Vec<&str> = batch.iter().map(|row| row.id.as_str()).collect();
    client.accounts(kind, &ids).await
}

/// Whether an existing account suggests that earlier imports ignored the column of `field`: 1 for yes, -1 for no, and 0 if
/// it gives no hint. `None` if the account already has a named location or currency.
fn vote(kind: Kind, field: Field, row: &Row, account: &Account) -> Option<i64> {
    if field == Field::Location {
        return account.locations.is_empty().then_some(i64::from(account.on_hand > 0));
    }
    account.amounts.is_empty().then(|| match kind {
        Kind::Customers => i64::from(account.amount != "0"),
        Kind::Items if row.amount.is_some_and(|price| is_amount(&account.amount, price)) => 1,
        // The row's price differs from the item's, so the file may be the shop's first price list in another currency.
        // Ignoring the column would overwrite the prices in the unnamed currency.
        Kind::Items => -1,
    })
}
