//! The flags `--from` and `--to`.

use super::time;
use clap::Args;
use kassa_books::period::Period;
use kassa_books::shapes;
use kassa_terminal::fail::{self, Failure};

#[derive(Args, Clone, Debug)]
pub struct PeriodArgs {
    /// Begin at this time, such as 2026-03-01, "2026-03-01 14:05 UTC" or yesterday. The default time zone is this machine's
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End just before this time. A date means the start of that day, so `--from yesterday --to today` is one day
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

impl PeriodArgs {
    /// # Errors
    /// If a flag's value is not a valid time, or the period is empty.
    pub fn read(&self) -> Result<Period, Failure> {
        let read =
            |flag, text: &Option<String>| text.as_deref().map(|text| time::read(flag, text)).transpose();
        match (read("--from", &self.from)?, read("--to", &self.to)?) {
            (Some(from), Some(to)) if from >= to => Err(fail::usage(format!(
                "--from {} is not before --to {}\nthe period ends just before --to: for one day, give the next day's date",
                shapes::time(from),
                shapes::time(to)
            ))),
            (from, to) => Ok(Period { from, to }),
        }
    }
}
