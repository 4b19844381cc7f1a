//! `kassa export`: the books at a cut, on standard output.

use clap::{Args, ValueEnum};
use kassa_books::cut::Settled;
use kassa_books::{export, shapes};
use kassa_client::books::{Remote, failure};
use kassa_client::csv::{self, Rows};
use kassa_client::operate::Cluster;
use kassa_client::progress;
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit};
use kassa_protocols::ids::Module;
use serde::Serialize;
use std::io::{self, BufWriter, StdoutLock, Write};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa export customers > customers.csv
  kassa export entries --format jsonl > ledger.jsonl

All rows are of one moment, while the cluster sells. Items and customers that only a batch has made are left out, and so are
checkouts from before the ledger. The command says if a trim has taken rows away.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct ExportArgs {
    what: What,
    #[arg(long, default_value = "csv")]
    format: Format,
    #[command(flatten)]
    cluster: Cluster,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum What {
    Items,
    Customers,
    /// Each order, and each checkout of a cart. CSV has a row for each of its lines
    Orders,
    /// All entries that are not trimmed, shard by shard
    Entries,
}

impl What {
    /// The rows that a trim takes out of this export.
    const fn trimmed_rows(self) -> Option<&'static str> {
        match self {
            Self::Items | Self::Customers => None,
            Self::Orders => Some("checkouts of carts"),
            Self::Entries => Some("entries"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    Csv,
    Jsonl,
}

/// # Errors
/// If the cluster cannot be read to the end, or the output cannot be written.
pub fn run(args: &ExportArgs) -> anyhow::Result<Exit> {
    let (modules, header): (&[Module], _) = match args.what {
        What::Items => (&[Module::Stock], csv::ITEMS),
        What::Customers => (&[Module::Payment], csv::CUSTOMERS),
        What::Orders => (&[Module::Payment], csv::ORDERS),
        What::Entries => (&[Module::Stock, Module::Payment], csv::ENTRIES),
    };
    kassa_client::runtime()?.block_on(async {
        let remote = Remote::connect(&args.cluster).await?;
        let settled = Settled::take(&remote).await.map_err(failure)?;
        let (shards, mut out) = (export::shards(&remote, modules), Output::new(args.format, header));
        let mut progress = progress::show("exporting");
        for (done, &shard) in (1..).zip(&shards) {
            let read = match args.what {
                What::Items | What::Customers => {
                    export::accounts(&remote, &settled, shard).await.map(|it| out.write(it))
                }
                What::Orders => export::orders(&remote, &settled, shard).await.map(|it| out.write(it)),
                What::Entries => {
                    export::each_entry(&remote, &settled, shard, |it| out.write(shapes::Entry::of(&it))).await
                }
            };
            read.map_err(|error| fail::impossible(format!("{error}\nthe output is incomplete")))?;
            match out.flush() {
                // The reader has all that it wants, as `head` does.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(Exit::Done),
                other => other
                    .map_err(|error| fail::impossible(format!("the output cannot be written: {error}")))?,
            }
            progress(done, shards.len() as u64);
        }
        drop(progress);
        say(&format!("exported {} records as of {}", out.count, shapes::time(settled.cut.time)));
        if let Some((time, rows)) = settled.trimmed().zip(args.what.trimmed_rows()) {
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
    /// The first error ends all writing.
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

/// Keeps the kind of the error, which `csv`'s own conversion hides.
fn io_error(error: ::csv::Error) -> io::Error {
    let kind =
        if let ::csv::ErrorKind::Io(error) = error.kind() { error.kind() } else { io::ErrorKind::Other };
    io::Error::new(kind, error)
}
