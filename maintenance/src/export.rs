//! Writes the books of a running cluster to standard output, as CSV or as JSON lines. All rows come from one cut.

mod parts;
mod rows;

use clap::ValueEnum;
use kassa_books::cut::Settled;
use kassa_books::{export, shapes};
use kassa_client::books::{Remote, failure};
use kassa_client::csv;
use kassa_client::operate::Cluster;
use kassa_client::progress;
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit};
use kassa_protocols::ids::Module;
use rows::Rows;
use serde::Serialize;
use std::io::{self, BufWriter, StdoutLock, Write};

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
    /// A row for each line of each shipment
    Shipments,
}

impl Table {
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
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    Csv,
    Jsonl,
}

/// # Errors
/// If the cluster cannot be read to the end, or the output cannot be written.
pub fn run(cluster: &Cluster, table: Table, format: Format) -> anyhow::Result<Exit> {
    let items = [csv::ITEMS, rows::ITEMS_ADDED].concat();
    let (modules, header): (&[Module], _) = match table {
        Table::Items => (&[Module::Stock], &items[..]),
        Table::Customers => (&[Module::Payment], csv::CUSTOMERS),
        Table::Orders => (&[Module::Payment], rows::ORDERS),
        Table::Entries => (&[Module::Stock, Module::Payment], rows::ENTRIES),
        Table::Locations => (&[Module::Stock], csv::LOCATIONS),
        Table::Prices => (&[Module::Stock], csv::PRICES),
        Table::Balances => (&[Module::Payment], csv::BALANCES),
        Table::Shipments => (&[Module::Payment], parts::SHIPMENTS),
    };
    kassa_client::runtime()?.block_on(async {
        let remote = Remote::connect(cluster).await?;
        let settled = Settled::take(&remote).await.map_err(failure)?;
        let (shards, mut out) = (export::shards(&remote, modules), Output::new(format, header));
        let mut progress = progress::show("exporting");
        for (done, &shard) in (1..).zip(&shards) {
            let accounts = || export::accounts(&remote, &settled, shard);
            let orders = || export::orders(&remote, &settled, shard);
            let read = match table {
                Table::Items | Table::Customers => accounts().await.map(|it| out.write(it)),
                Table::Locations => {
                    accounts().await.map(|it| out.write(it.iter().flat_map(parts::locations)))
                }
                Table::Prices | Table::Balances => {
                    accounts().await.map(|it| out.write(it.iter().flat_map(parts::amounts)))
                }
                Table::Orders => orders().await.map(|it| out.write(it)),
                Table::Shipments => orders().await.map(|it| out.write(it.iter().flat_map(parts::shipments))),
                Table::Entries => {
                    export::each_entry(&remote, &settled, shard, |it| out.write(shapes::Entry::of(&it))).await
                }
            };
            read.map_err(|error| fail::impossible(format!("{error}\nthe output is incomplete")))?;
            match out.flush() {
                // A reader such as `head` has closed the pipe because it needs no more.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(Exit::Done),
                other => other
                    .map_err(|error| fail::impossible(format!("the output cannot be written: {error}")))?,
            }
            progress(done, shards.len() as u64);
        }
        drop(progress);
        say(&format!("exported {} records as of {}", out.count, shapes::time(settled.cut.time)));
        if let Some((time, rows)) = settled.trimmed().zip(table.trimmed_rows()) {
            say(&format!(
                "incomplete: the ledger is trimmed up to {}, so the earlier {rows} are left out",
                shapes::time(time)
            ));
        }
        Ok(Exit::Done)
    })
}

struct Output {
    sink: Sink,
    count: u64,
    /// The first write error, if any. Nothing more is written after an error.
    result: io::Result<()>,
}

enum Sink {
    Csv(Box<::csv::Writer<StdoutLock<'static>>>),
    Lines(BufWriter<StdoutLock<'static>>),
}

impl Output {
    fn new(format: Format, header: &[&str]) -> Self {
        let mut stdout = io::stdout().lock();
        if format == Format::Jsonl {
            return Self { sink: Sink::Lines(BufWriter::new(stdout)), count: 0, result: Ok(()) };
        }
        let marked = stdout.write_all(csv::BYTE_ORDER_MARK.as_bytes());
        let mut writer = ::csv::WriterBuilder::new().terminator(::csv::Terminator::CRLF).from_writer(stdout);
        let result = marked.and_then(|()| writer.write_record(header).map_err(io_error));
        Self { sink: Sink::Csv(Box::new(writer)), count: 0, result }
    }

    fn write(&mut self, records: impl IntoIterator<Item: Rows + Serialize>) {
        for record in records {
            self.count += 1;
            self.result = match &mut self.sink {
                _ if self.result.is_err() => return,
                Sink::Csv(writer) => {
                    record.rows().iter().try_for_each(|row| writer.write_record(row)).map_err(io_error)
                }
                Sink::Lines(writer) => serde_json::to_writer(&mut *writer, &record)
                    .map_err(io::Error::from)
                    .and_then(|()| writer.write_all(b"\n")),
            };
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        std::mem::replace(&mut self.result, Ok(()))?;
        match &mut self.sink {
            Sink::Csv(writer) => writer.flush(),
            Sink::Lines(writer) => writer.flush(),
        }
    }
}

/// Converts a CSV error to an IO error of the same kind, so that a closed pipe can be recognized. The conversion of the
/// crate `csv` would lose the kind.
fn io_error(error: ::csv::Error) -> io::Error {
    let kind =
        if let ::csv::ErrorKind::Io(error) = error.kind() { error.kind() } else { io::ErrorKind::Other };
    io::Error::new(kind, error)
}
