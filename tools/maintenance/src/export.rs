//! Writes the books of a cluster or a backup to standard output, as CSV or as JSON lines. All rows come from one cut.

mod output;
mod parts;
mod rows;

use crate::gaps::FORKED;
use crate::source::{Books, Source};
use clap::ValueEnum;
use kassa_books::cut::Settled;
use kassa_books::export::{self, each_account, each_entry_row, each_order, each_shipped_order, each_tax_row};
use kassa_books::period::Period;
use kassa_books::shapes::{ItemOrCustomer, time};
use kassa_client::books::failure;
use kassa_client::{csv, progress};
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::{Module, Shard};
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit, Failure};
use output::Output;
use std::io;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Table {
    Items,
    Customers,
    /// Each order, and each checkout of a cart. CSV has a row for each of its lines
    Orders,
    /// All entries that are not trimmed, shard by shard
    Entries,
    /// The units at each named location of each item
    Locations,
    /// The items' prices in named currencies
    Prices,
    /// The customers' balances in named currencies
    Balances,
    /// A row for each line of each shipment, and of each void of a shipment
    Shipments,
    /// The net amount and the tax of each sale, refund and void, with a row for each rate
    Taxes,
}

impl Table {
    /// Whether the table shows the state of accounts at one moment. The other tables list events, each with its own
    /// time.
    const fn is_of_accounts(self) -> bool {
        !matches!(self, Self::Orders | Self::Entries | Self::Shipments | Self::Taxes)
    }

    /// Names the kind of rows that this export lacks after a trim of the ledger, for a warning to the user.
    const fn trimmed_rows(self) -> Option<&'static str> {
        match self {
            Self::Items
            | Self::Customers
            | Self::Locations
            | Self::Prices
            | Self::Balances
            | Self::Shipments => None,
            Self::Orders => Some("checkouts of carts"),
            Self::Entries => Some("entries"),
            Self::Taxes => Some("sales, refunds and voids"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Csv,
    Jsonl,
}

/// # Errors
/// If the table cannot show that period, the source cannot be read to the end, or the output cannot be written.
pub fn run(source: Source, table: Table, format: Format, period: Period) -> anyhow::Result<Exit> {
    if table.is_of_accounts() && period.from.is_some() {
        return Err(fail::usage(
            "--from works only with orders, entries, shipments and taxes, because the other tables show one moment\n\
             give only --to for the closing balances of a period, and export `entries` for the changes",
        )
        .into());
    }
    let (modules, header): (&[Module], _) = match table {
        Table::Items => (&[Module::Stock], csv::ITEMS),
        Table::Customers => (&[Module::Payment], csv::CUSTOMERS),
        Table::Orders => (&[Module::Payment], rows::ORDERS),
        Table::Entries => (&[Module::Stock, Module::Payment], rows::ENTRIES),
        Table::Locations => (&[Module::Stock], csv::LOCATIONS),
        Table::Prices => (&[Module::Stock], csv::PRICES),
        Table::Balances => (&[Module::Payment], csv::BALANCES),
        Table::Shipments => (&[Module::Payment], parts::SHIPMENTS),
        Table::Taxes => (&[Module::Payment], rows::TAXES),
    };
    kassa_client::runtime()?.block_on(async {
        let books = source.open(period.times().start).await?;
        let settled = Settled::take(&books).await.map_err(failure)?;
        let closing = period.to.filter(|to| table.is_of_accounts() && *to <= settled.cut.time);
        if let Some(to) = closing {
            check_closing_time(&books, &settled, to)?;
        }
        let (shards, mut out) = (export::shards(&books, modules), Output::new(format, header));
        let gaps = books.gaps(&shards, period.times(), settled.cut.time).await.map_err(failure)?;
        let unwritten = |error| fail::impossible(format!("the output cannot be written: {error}"));
        let mut progress = progress::show("exporting");
        for (done, &shard) in (1..).zip(&shards) {
            let read = write_shard(&books, &settled, shard, table, period, &mut out).await;
            read.map_err(|error| fail::impossible(format!("{error}\nthe output is incomplete")))?;
            match out.flush() {
                // A reader such as `head` has closed the pipe because it needs no more.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(Exit::Done),
                other => other.map_err(unwritten)?,
            }
            progress(done, shards.len() as u64);
        }
        output::sync().map_err(unwritten)?;
        drop(progress);

        let as_of = closing.map_or(settled.cut.time, |to| LedgerTime(to.0 - 1));
        say(&format!("exported {} records as of {}", out.count, time(as_of)));
        gaps.ledger_ahead.iter().for_each(|why| say(&format!("incomplete: {why}")));
        if gaps.has_forked {
            say(FORKED);
        }
        Ok(report_missing_rows(&books, &settled, table, period))
    })
}

async fn write_shard(
    books: &Books,
    settled: &Settled,
    shard: Shard,
    table: Table,
    period: Period,
    out: &mut Output,
) -> kassa_books::Result<()> {
    let write_account: fn(&mut Output, ItemOrCustomer) -> bool = match table {
        Table::Items | Table::Customers => |out, it| out.write([it]),
        Table::Locations => |out, it| out.write(parts::locations(&it)),
        Table::Prices | Table::Balances => |out, it| out.write(parts::amounts(&it)),
        Table::Orders => return each_order(books, settled, shard, period, |it| out.write([it])).await,
        Table::Shipments => {
            let write = |order| out.write(parts::shipments(&order));
            return each_shipped_order(books, settled, shard, period, write).await;
        }
        Table::Entries => return each_entry_row(books, settled, shard, period, |it| out.write([it])).await,
        Table::Taxes => return each_tax_row(books, settled, shard, period, |it| out.write([it])).await,
    };
    each_account(books, settled, shard, period.to, |it| write_account(out, it)).await
}

/// Checks that balances as of `to` can be computed, which needs all entries since that time.
fn check_closing_time(books: &Books, settled: &Settled, to: LedgerTime) -> Result<(), Failure> {
    let why = if to <= settled.cut.began() {
        format!("the ledger began at {}", time(settled.cut.began()))
    } else if to < settled.horizon {
        format!(
            "the ledger is trimmed up to {}\n{}",
            time(settled.horizon),
            books.where_trimmed_entries_are()
        )
    } else {
        return Ok(());
    };
    Err(fail::impossible(format!("the accounts of {} are not known: {why}", time(to))))
}

/// Says which rows the export lacks. The export has failed if `--from` asked for rows that are trimmed. Without that flag, it
/// is of whatever the ledger still has.
fn report_missing_rows(books: &Books, settled: &Settled, table: Table, period: Period) -> Exit {
    let (began, now) = (settled.cut.began(), settled.cut.time);
    if period.to.is_some_and(|to| to.0 > now.0 + 1) || period.from > Some(now) {
        say(&format!("incomplete: the period had not ended at {}", time(now)));
    }
    let Some(rows) = table.trimmed_rows() else { return Exit::Done };
    if period.times().start < settled.horizon {
        say(&format!(
            "incomplete: the ledger is trimmed up to {}, so the earlier {rows} are left out\n{}",
            time(settled.horizon),
            books.where_trimmed_entries_are()
        ));
        if period.from.is_some() {
            return Exit::Wrong;
        }
    } else if period.from.is_some_and(|from| from < began) {
        say(&format!("the ledger began at {}, and has no earlier {rows}", time(began)));
    }
    Exit::Done
}
