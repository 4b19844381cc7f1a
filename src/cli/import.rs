//! `kassa import`. The command is in [`kassa_import`], and only its time is read here, like those of the other commands.

use super::time;
pub use kassa_import::ImportArgs;
use kassa_terminal::fail::{self, Exit};

pub fn run(args: &ImportArgs) -> anyhow::Result<Exit> {
    let Some(text) = args.options.counted_at.as_ref().filter(|text| *text != "file") else {
        return kassa_import::run(args, None);
    };
    // A repeat after an interruption must mean the same moment, and an evening's count must not be taken as midnight's.
    let mut after_date = text.split([' ', 'T', 't']).filter(|word| !word.is_empty()).skip(1);
    if time::is_relative(text)
        || !after_date.next().is_some_and(|word| word.starts_with(|c: char| c.is_ascii_digit()))
    {
        let why = "give the time of day with its date, such as \"2026-03-01 18:00\", or the word file";
        return Err(fail::usage(format!("--counted-at {text}: {why}")).into());
    }
    let time = jiff::Timestamp::from_millisecond(time::read("--counted-at", text)?.0.try_into()?)?;
    kassa_import::run(args, Some(time))
}
