//! The queue between a process and its log, so that the process never waits for a reader of standard error.
//!
//! A thread of its own writes the lines. While the queue is full, further lines are dropped and counted. `tracing-appender`
//! does not fit here: it limits lines instead of bytes, and at an exit it may block on standard output.

use std::io::{self, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The most memory that waiting lines take.
const BYTES_MAX: usize = 1 << 20;
/// This part of the queue is kept for the line that says why the process ends.
const LAST_LINE_BYTES: usize = 64 << 10;
/// How long a process that ends waits until its lines are written.
const FLUSH_WITHIN: Duration = Duration::from_secs(1);

static OF_STDERR: OnceLock<LogQueue> = OnceLock::new();

/// Puts a queue in front of standard error. Once the log is written again after a loss, `tell_dropped` gets the number of lost
/// lines, and should log it.
///
/// # Errors
/// If the thread cannot be started.
pub fn start(tell_dropped: fn(u64)) -> io::Result<&'static LogQueue> {
    let queue = LogQueue::start(io::stderr(), tell_dropped)?;
    Ok(OF_STDERR.get_or_init(|| queue))
}

/// The queue in front of standard error, if this process has one.
pub fn get() -> Option<&'static LogQueue> {
    OF_STDERR.get()
}

/// Waits a moment for the queued lines to be written. Call this before the process exits.
pub fn flush() {
    if let Some(queue) = get() {
        queue.flush();
    }
}

#[derive(Debug)]
pub struct LogQueue {
    items: Sender<Item>,
    counts: Arc<Counts>,
}

enum Item {
    Line(Box<str>),
    /// Is answered once all earlier lines are written.
    Flush(Sender<()>),
    /// A line after which nothing is written.
    End(Box<str>),
}

#[derive(Debug, Default)]
struct Counts {
    queued_bytes: AtomicUsize,
    dropped_lines: AtomicU64,
}

impl LogQueue {
    fn start(
        out: impl Write + Send + 'static,
        tell_dropped: impl Fn(u64) + Send + 'static,
    ) -> io::Result<Self> {
        let ((items, queued), counts) = (mpsc::channel(), Arc::<Counts>::default());
        std::thread::Builder::new().name("kassa-stderr".to_owned()).spawn({
            let counts = counts.clone();
            move || write_items(&queued, &counts, out, tell_dropped)
        })?;
        Ok(Self { items, counts })
    }

    /// Queues a line with its newline, or drops it if the queue is full.
    pub fn push(&self, line: String) {
        self.push_within(line, BYTES_MAX - LAST_LINE_BYTES);
    }

    /// Queues a line that may be the last of the process, and waits a moment for it to be written.
    pub(crate) fn push_last(&self, line: String) {
        self.push_within(line, BYTES_MAX);
        self.flush();
    }

    /// Ends the log with this line, although other threads go on until the process exits. Waits a moment for it to be written.
    pub(crate) fn end_with(&self, line: String) {
        if self.items.send(Item::End(line.into())).is_ok() {
            self.flush();
        }
    }

    /// How many lines have found the queue full, or could not be written.
    pub fn dropped_lines(&self) -> u64 {
        self.counts.dropped_lines.load(Relaxed)
    }

    fn push_within(&self, line: String, bytes_max: usize) {
        let with_line = |queued| Some(queued + bytes_of(&line)).filter(|bytes| *bytes <= bytes_max);
        let has_room = self.counts.queued_bytes.try_update(Relaxed, Relaxed, with_line).is_ok();
        if !has_room || self.items.send(Item::Line(line.into())).is_err() {
            self.counts.dropped_lines.fetch_add(1, Relaxed);
        }
    }

    fn flush(&self) {
        let (done, written) = mpsc::channel();
        if self.items.send(Item::Flush(done)).is_ok() {
            let _ = written.recv_timeout(FLUSH_WITHIN);
        }
    }
}

fn bytes_of(line: &str) -> usize {
    line.len() + size_of::<Item>()
}

fn write_items(items: &Receiver<Item>, counts: &Counts, mut out: impl Write, tell_dropped: impl Fn(u64)) {
    let mut told = 0;
    for item in items {
        let line = match item {
            Item::Line(line) => line,
            Item::End(line) => return drop(out.write_all(line.as_bytes())),
            Item::Flush(done) => {
                // An error means that the caller has stopped waiting.
                let _ = done.send(());
                continue;
            }
        };
        let is_written = out.write_all(line.as_bytes()).is_ok();
        let is_empty = counts.queued_bytes.fetch_sub(bytes_of(&line), Relaxed) == bytes_of(&line);
        let dropped = counts.dropped_lines.load(Relaxed);
        if !is_written {
            counts.dropped_lines.fetch_add(1, Relaxed);
        } else if is_empty && dropped > told {
            tell_dropped(dropped - told);
            told = dropped;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader};

    #[test]
    fn a_log_that_nobody_reads_keeps_its_first_lines_and_the_last_and_counts_the_rest() {
        const LINES: u64 = 5_000;
        let ((reader, writer), (tell, told)) = (io::pipe().unwrap(), mpsc::channel());
        let queue = LogQueue::start(writer, move |lines| tell.send(lines).unwrap()).unwrap();
        (0..LINES).for_each(|number| queue.push(format!("{number:999}\n")));
        queue.push_last(format!("{:>1999}\n", "the end"));
        assert!(queue.counts.queued_bytes.load(Relaxed) <= BYTES_MAX);
        let dropped = queue.dropped_lines();
        drop(queue);

        let lines: Vec<String> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        let (last, kept) = lines.split_last().unwrap();
        assert_eq!(last.trim(), "the end");
        assert!(kept.is_sorted() && kept[0].trim() == "0");
        assert!((900..LINES / 2).contains(&(kept.len() as u64)), "{} lines are kept", kept.len());
        assert_eq!(kept.len() as u64 + dropped, LINES);
        assert_eq!(told.iter().sum::<u64>(), dropped);
    }

    #[test]
    fn nothing_follows_the_line_that_ends_the_log() {
        let (reader, writer) = io::pipe().unwrap();
        let queue = LogQueue::start(writer, drop).unwrap();
        queue.push("before\n".to_owned());
        queue.end_with("why\n".to_owned());
        queue.push("after\n".to_owned());
        drop(queue);
        assert_eq!(io::read_to_string(reader).unwrap(), "before\nwhy\n");
    }

    #[test]
    fn lines_that_cannot_be_written_are_counted() {
        let (_, writer) = io::pipe().unwrap();
        let ((items, queued), counts) = (mpsc::channel(), Arc::<Counts>::default());
        let queue = LogQueue { items, counts: counts.clone() };
        (0..3).for_each(|_| queue.push("lost\n".to_owned()));
        drop(queue);
        write_items(&queued, &counts, writer, |_| panic!("this line would be lost too"));
        assert_eq!((counts.dropped_lines.load(Relaxed), counts.queued_bytes.load(Relaxed)), (3, 0));
    }
}
