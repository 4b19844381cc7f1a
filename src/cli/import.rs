//! `kassa import`. The command is in [`kassa_import`], and only its time is read here, like those of the other commands.

use super::time;
pub use kassa_import::ImportArgs;
use kassa_terminal::fail::{self, Exit};

pub fn run(args: &ImportArgs) -> anyhow::Result<Exit> {
    let Some(text) = &args.counted_at else { return kassa_import::run(args, None) };
    // A repeat after an interruption must mean the same moment.
    if time::is_relative(text) {
        let why = "give the time with its date, such as \"2026-03-01 18:00\"";
        return Err(fail::usage(format!("--counted-at {text}: {why}")).into());
    }
    let time = jiff::Timestamp::from_millisecond(time::read("--counted-at", text)?.0.try_into()?)?;
    kassa_import::run(args, Some(time))
}
