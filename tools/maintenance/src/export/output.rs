//! Writes an export's records to standard output.

use super::Format;
use ::csv::{ByteRecord, QuoteStyle, Terminator, Writer, WriterBuilder};
use kassa_client::csv;
use serde::Serialize;
use std::fmt::{Display, Write as _};
use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, StdoutLock, Write};
use std::os::fd::AsFd;

const BUFFER_BYTES: usize = 256 << 10;
/// Text with one of these characters is quoted. By default, LibreOffice splits a row at semicolons and tabs as well as at
/// commas. The crate `csv` quotes for only one separator, so its own quoting is turned off.
const NEEDS_QUOTES: [char; 6] = [',', ';', '\t', '"', '\r', '\n'];

/// A value that is exported as one or more rows.
pub trait Rows {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()>;
}

pub struct Output {
    sink: Sink,
    pub count: u64,
    /// The first write error, if any. Nothing more is written after an error.
    result: io::Result<()>,
}

enum Sink {
    Csv(Box<Csv>),
    Lines(BufWriter<StdoutLock<'static>>),
}

impl Output {
    pub fn new(format: Format, header: &[&str]) -> Self {
        let mut stdout = io::stdout().lock();
        if format == Format::Jsonl {
            return Self {
                sink: Sink::Lines(BufWriter::with_capacity(BUFFER_BYTES, stdout)),
                count: 0,
                result: Ok(()),
            };
        }
        let marked = stdout.write_all(csv::BYTE_ORDER_MARK.as_bytes());
        let mut writer = WriterBuilder::new()
            .terminator(Terminator::CRLF)
            .quote_style(QuoteStyle::Never)
            .buffer_capacity(BUFFER_BYTES)
            .from_writer(stdout);
        let result = marked.and_then(|()| writer.write_record(header).map_err(io_error));
        let csv = Csv { writer, row: ByteRecord::new(), cell: String::new() };
        Self { sink: Sink::Csv(Box::new(csv)), count: 0, result }
    }

    /// Returns `false` once a write has failed. [`Self::flush`] returns the error.
    pub fn write(&mut self, records: impl IntoIterator<Item: Rows + Serialize>) -> bool {
        for record in records {
            self.count += 1;
            self.result = match &mut self.sink {
                _ if self.result.is_err() => break,
                Sink::Csv(csv) => record.write_rows(csv),
                Sink::Lines(writer) => serde_json::to_writer(&mut *writer, &record)
                    .map_err(io::Error::from)
                    .and_then(|()| writer.write_all(b"\n")),
            };
        }
        self.result.is_ok()
    }

    pub fn flush(&mut self) -> io::Result<()> {
        std::mem::replace(&mut self.result, Ok(()))?;
        match &mut self.sink {
            Sink::Csv(csv) => csv.writer.flush(),
            Sink::Lines(writer) => writer.flush(),
        }
    }
}

/// Makes the flushed output durable, if standard output is a file.
pub fn sync() -> io::Result<()> {
    let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    if !file.metadata()?.is_file() {
        return Ok(());
    }
    match file.sync_all() {
        // Some file systems cannot sync. The export is whole there too.
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

/// Writes rows cell by cell, through buffers that all rows share. A cell that is `None` stays empty.
pub struct Csv {
    writer: Writer<StdoutLock<'static>>,
    row: ByteRecord,
    cell: String,
}

impl Csv {
    /// Adds a cell that kassa has made, such as an amount or a time. The cell is never quoted.
    pub fn plain<'a>(&mut self, cell: impl Into<Option<&'a str>>) -> &mut Self {
        self.row.push_field(cell.into().unwrap_or_default().as_bytes());
        self
    }

    /// Adds a cell with a user's text, which a spreadsheet must neither split nor run as a formula.
    pub fn text<'a>(&mut self, cell: impl Into<Option<&'a str>>) -> &mut Self {
        let text = cell.into().map(csv::text).unwrap_or_default();
        if text.contains(NEEDS_QUOTES) {
            self.plain(&*format!("\"{}\"", text.replace('"', "\"\"")))
        } else {
            self.plain(&*text)
        }
    }

    /// Adds a cell with a number or a boolean.
    pub fn value(&mut self, value: Option<impl Display>) -> &mut Self {
        self.cell.clear();
        if let Some(value) = value {
            write!(self.cell, "{value}").expect("a string takes any text");
        }
        self.row.push_field(self.cell.as_bytes());
        self
    }

    pub fn end_row(&mut self) -> io::Result<()> {
        let written = self.writer.write_byte_record(&self.row);
        self.row.clear();
        written.map_err(io_error)
    }
}

/// Converts a CSV error to an IO error of the same kind, so that a closed pipe can be recognized. The conversion of the
/// crate `csv` would lose the kind.
fn io_error(error: ::csv::Error) -> io::Error {
    let kind =
        if let ::csv::ErrorKind::Io(error) = error.kind() { error.kind() } else { io::ErrorKind::Other };
    io::Error::new(kind, error)
}
