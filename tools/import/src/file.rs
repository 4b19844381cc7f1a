//! Checks a whole file, and then gives its rows.

use super::encoding::Decoder;
use super::fault::{Fault, Faults};
use super::handles::Handles;
use super::header::{Header, Kind, advise_on_names};
use super::options::{HandleIds, Options};
use super::records::{Record, Records};
use super::repeats::GroupSizes;
use super::row::Row;
use super::rows::{Findings, Reading, RowReader};
use super::shop::Caveat;
use std::collections::HashSet;
use std::io::{Cursor, Read, Seek};

/// Reads a file that is in memory, exactly as `kassa import` does.
///
/// # Errors
/// The file's faults, of which there is at least one.
pub fn read(bytes: &[u8], options: &Options) -> Result<(Kind, Vec<Row>), Faults> {
    let mut file = Checked::new(Cursor::new(bytes), options, |_| {}).map_err(|rejection| rejection.faults)?;
    let rows = file.rows()?.collect::<Result<_, _>>()?;
    Ok((file.kind(), rows))
}

/// A file that is ready for import: it has no faults, or its bad rows will be skipped.
pub struct Checked<'a, R> {
    source: R,
    decoder: Decoder,
    reading: Reading<'a>,
    group_sizes: GroupSizes,
    /// The rows that are left out because of what the cluster holds.
    skipped_rows: HashSet<u64>,
    /// The rows in which `kassa export` says that the item has a price in the unnamed currency, in ascending order.
    pub priced_rows: Vec<u64>,
    /// The number of items or customers in the file, which is at least one.
    pub count: u64,
    /// How many rows `--skip-bad-rows` leaves out.
    pub bad_rows: u64,
    /// Lines that tell the user how the file is read, and which rows are skipped or special.
    pub notes: Vec<String>,
    /// Further lines for a dry run. An import compares those columns with the cluster instead.
    pub dry_run_notes: Vec<String>,
}

/// The faults for which a whole file is rejected.
pub struct Rejection {
    pub faults: Faults,
    /// Only some rows have faults, so `--skip-bad-rows` would help.
    pub has_good_rows: bool,
}

impl From<Fault> for Rejection {
    fn from(fault: Fault) -> Self {
        Self { faults: fault.into(), has_good_rows: false }
    }
}

/// The result of one pass over a file.
struct Pass {
    /// The number of different ids in the good rows.
    ids: u64,
    group_sizes: GroupSizes,
    bad_rows: u64,
    faults: Faults,
    /// The file could not be read to its end, as after a quote that is not closed.
    is_cut_short: bool,
    findings: Findings,
}

impl<'a, R: Read + Seek> Checked<'a, R> {
    /// Checks the whole file. Calls `skipped` with each fault in the rows that `--skip-bad-rows` leaves out.
    pub fn new(mut source: R, options: &'a Options, skipped: impl FnMut(&Fault)) -> Result<Self, Rejection> {
        let decoder = Decoder::detect(&mut source, options.encoding)?;
        let header = Header::find(&mut source, decoder, options)?;
        let today = jiff::ZonedDateTime::now().date();
        let mut handles = options.ids_from_handles.and_then(|_| Handles::new(&header));
        if let (Some(handles), Some(HandleIds::MissingOrRepeated)) = (&mut handles, options.ids_from_handles)
        {
            let text = decoder.decode(&mut source).map_err(Fault::from)?;
            handles.find_repeated_skus(&header, Records::new(text, header.separator));
        }
        let reading = Reading {
            header,
            options,
            is_encoding_guessed: decoder.is_guess,
            handles,
            today,
            hindsight: None,
        };
        let mut file = Self {
            source,
            decoder,
            reading,
            group_sizes: GroupSizes::default(),
            skipped_rows: HashSet::new(),
            priced_rows: Vec::new(),
            count: 0,
            bad_rows: 0,
            notes: Vec::new(),
            dry_run_notes: Vec::new(),
        };
        let mut pass = file.check(|_| {})?;
        if pass.faults.count() > 0 {
            let has_good_rows = pass.ids > 0 && !pass.is_cut_short;
            if !(options.skip_bad_rows && has_good_rows) {
                return Err(Rejection { faults: pass.faults, has_good_rows });
            }
            file.reading.hindsight = Some(pass.findings.hindsight);
            pass = file.check(skipped)?;
            if pass.ids == 0 || pass.is_cut_short {
                return Err(Rejection { faults: pass.faults, has_good_rows: false });
            }
        }
        let dry_run_notes = pass.findings.notes.split_off(Caveat::NotForSale).lines(options);
        let (header, mut notes) = (&file.reading.header, pass.findings.notes.lines(options));
        if pass.ids == 0 {
            let text = format!("no {} follows the header", header.kind.noun());
            notes.insert(0, text);
            notes.extend(header.unread_name().filter(|_| header.is_export()).as_ref().map(advise_on_names));
            return Err(Fault::in_row(header.row, notes.join("; ")).into());
        }
        notes.insert(0, header.describe(options));
        if header.row > 1 {
            notes.insert(1, format!("the header is row {}, and all above it is skipped", header.row));
        }
        Ok(Self {
            count: pass.ids,
            bad_rows: pass.bad_rows,
            notes,
            dry_run_notes,
            group_sizes: pass.group_sizes,
            priced_rows: pass.findings.priced_rows,
            ..file
        })
    }

    pub const fn kind(&self) -> Kind {
        self.reading.header.kind
    }

    pub const fn header(&self) -> &Header {
        &self.reading.header
    }

    /// Counts these rows as bad, and leaves them out of [`Self::groups`].
    pub fn skip(&mut self, rows: HashSet<u64>) {
        self.bad_rows += rows.len() as u64;
        self.skipped_rows = rows;
    }

    /// Reads the file again, and yields its good rows. The rows were checked before, so only a read error can cause a
    /// fault.
    pub fn rows(&mut self) -> Result<impl Iterator<Item = Result<Row, Fault>>, Fault> {
        let (mut reader, has_bad_rows) = (RowReader::new(&self.reading), self.bad_rows > 0);
        let records = Records::new(self.decoder.decode(&mut self.source)?, self.reading.header.separator);
        let mut read = move |record: Record| match reader.read(&record) {
            Err(_) if has_bad_rows => Ok(Vec::new()),
            row => row.map_err(|mut faults| faults.remove(0)),
        };
        Ok(records.flat_map(move |record| {
            let (rows, fault) = record
                .and_then(&mut read)
                .map_or_else(|fault| (Vec::new(), Some(fault)), |rows| (rows, None));
            rows.into_iter().map(Ok).chain(fault.map(Err))
        }))
    }

    /// Reads the file again, and yields the records below the header, including those that are skipped.
    pub fn records(&mut self) -> Result<impl Iterator<Item = Result<Record, Fault>>, Fault> {
        let Header { row, separator, .. } = self.reading.header;
        let records = Records::new(self.decoder.decode(&mut self.source)?, separator);
        Ok(records
            .filter(move |record| !record.as_ref().is_ok_and(|it| it.row <= row || it.is_empty_from(0))))
    }

    /// With `--ids-from-handles`, reads the file again, and calls `found` with each row's number and [`Handles::alternative_id`].
    pub fn find_alternative_ids(&mut self, mut found: impl FnMut(u64, &str)) -> Result<(), Fault> {
        let Reading { header, handles: Some(handles), .. } = &self.reading else { return Ok(()) };
        for record in Records::new(self.decoder.decode(&mut self.source)?, header.separator) {
            let record = record?;
            if let Some(id) = handles.alternative_id(header, &record) {
                found(record.row, &id);
            }
        }
        Ok(())
    }

    /// Like [`Self::rows`], but yields the rows of each id together. Call it only once.
    pub fn groups(&mut self) -> Result<impl Iterator<Item = Result<Vec<Row>, Fault>>, Fault> {
        let skipped = std::mem::take(&mut self.skipped_rows);
        let keep = move |mut rows: Vec<Row>| {
            rows.retain(|row| !skipped.contains(&row.number));
            (!rows.is_empty()).then_some(rows)
        };
        let groups = std::mem::take(&mut self.group_sizes).group(self.rows()?);
        Ok(groups.filter_map(move |rows| rows.map(&keep).transpose()))
    }

    fn check(&mut self, mut on_bad_row: impl FnMut(&Fault)) -> Result<Pass, Fault> {
        let mut reader = RowReader::new(&self.reading);
        reader.check_header()?;
        let (mut group_sizes, groups_rows) = (GroupSizes::default(), self.reading.header.groups_rows());
        let (mut ids, mut bad_rows, mut faults, mut is_cut_short) = (0, 0, Faults::default(), false);
        for record in Records::new(self.decoder.decode(&mut self.source)?, self.reading.header.separator) {
            match record.map(|record| reader.read(&record)) {
                Ok(Ok(rows)) => {
                    for row in &rows {
                        ids += u64::from(!groups_rows || group_sizes.add(row));
                    }
                }
                Ok(Err(found)) => {
                    bad_rows += 1;
                    for fault in found {
                        on_bad_row(&fault);
                        faults.push(fault);
                    }
                }
                Err(fault) => {
                    is_cut_short = true;
                    faults.push(fault);
                }
            }
        }
        let mut findings = reader.finish();
        faults.append(std::mem::take(&mut findings.late_faults));
        Ok(Pass { ids, group_sizes, bad_rows, faults, is_cut_short, findings })
    }
}
