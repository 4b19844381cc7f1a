//! The time zone in which a command reads a time that names none.

use jiff::ZonedDateTime;
use jiff::tz::TimeZone;
use kassa_contract::text::quote;

/// Why the variable `TZ` does not settle what a local time means. Each variant has the variable's value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnclearZone {
    #[error("TZ is {}, which is no known time zone", quote(.0))]
    Unknown(String),
    /// WordPress and most people mean by `UTC+2` the zone that POSIX calls `UTC-2`.
    #[error("TZ is {}, whose offset programs read in opposite directions", quote(.0))]
    Offset(String),
}

/// The zone of `TZ`, or else this machine's. A machine without a zone is in UTC.
///
/// # Errors
/// If `TZ` is unknown, or has two meanings.
pub fn local() -> Result<TimeZone, UnclearZone> {
    let Some(variable) = std::env::var_os("TZ") else {
        return Ok(TimeZone::try_system().unwrap_or(TimeZone::UTC));
    };
    let variable = variable.to_string_lossy().into_owned();
    if is_offset_from_utc(&variable) {
        return Err(UnclearZone::Offset(variable));
    }
    TimeZone::try_system().map_err(|_| UnclearZone::Unknown(variable))
}

/// The name of the time's zone, or else its offset, as in `UTC+09:00`.
pub fn name(time: &ZonedDateTime) -> String {
    time.time_zone().iana_name().map_or_else(|| format!("UTC{}", time.strftime("%:z")), str::to_owned)
}

/// Whether the text begins with `UTC` or `GMT`, and an offset other than 0.
fn is_offset_from_utc(text: &str) -> bool {
    let text = text.to_ascii_uppercase();
    let rest = text.strip_prefix("UTC").or_else(|| text.strip_prefix("GMT")).unwrap_or_default();
    rest.trim_start_matches(['+', '-', '0', ':']).starts_with(|c: char| c.is_ascii_digit())
}
