//! Parses times as people type them, such as `2026-03-01 14:05` or `10min ago`.

use jiff::civil::{Date, Time};
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};
use kassa_books::shapes::{self, ledger_time};
use kassa_client::zone::{self, UnclearZone};
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Failure};

/// Why a text cannot be read as a time.
#[derive(Debug, PartialEq, Eq)]
enum Fault {
    Text(&'static str),
    /// The text names no zone, and the default zone is unclear.
    Zone(UnclearZone),
}

/// Parses the time that was given for `flag`, and prints how it was understood. The default time zone is this
/// machine's.
///
/// # Errors
/// If the text is not a time, or is ambiguous.
pub fn read(flag: &str, text: &str) -> Result<LedgerTime, Failure> {
    let found = parse(text, Timestamp::now(), zone::local()).map_err(|fault| match fault {
        Fault::Text(why) => fail::usage(format!(
            "{flag} {text}: {why}\ngive a time such as \"2026-03-01 14:05\", \"2026-03-01 14:05:30 Europe/Berlin\", \
             2026-03-01T13:05:00Z or \"10min ago\""
        )),
        Fault::Zone(why) => fail::usage(format!(
            "{flag} {text}: this time needs a zone, but {why}\nset TZ to the name of your zone, which has the form \
             Area/City, or write that name after the time"
        )),
    })?;
    let (time, zone) = (ledger_time(found.timestamp()), zone::name(&found));
    say(&format!(
        "{flag} is read as {} in {zone}, which is {}",
        found.strftime("%A, %Y-%m-%d %H:%M:%S"),
        shapes::time(time)
    ));
    Ok(time)
}

/// Like [`read`], for a time before which data is deleted. Refuses the unit `m`: someone who means months would keep only
/// minutes.
///
/// # Errors
/// If the text is not a time, or is ambiguous.
pub fn read_for_deletion(flag: &str, text: &str) -> Result<LedgerTime, Failure> {
    if has_word(text, "m") {
        return Err(fail::usage(format!("{flag} {text}: m may be months or minutes: write mo or min")));
    }
    read(flag, text)
}

/// Whether `word` is one of the text's runs of letters.
fn has_word(text: &str, word: &str) -> bool {
    text.split(|it: char| !it.is_ascii_alphabetic()).any(|letters| letters == word)
}

/// Whether the text's meaning depends on the current time, as with "10m ago" or "yesterday".
pub fn is_relative(text: &str) -> bool {
    !text.trim_start().get(..5).is_some_and(|year| year.ends_with('-'))
}

fn parse(text: &str, now: Timestamp, local: Result<TimeZone, UnclearZone>) -> Result<ZonedDateTime, Fault> {
    const NO_TIME: Fault = Fault::Text("this is no time");
    let now = now.to_zoned_datetime(local.clone().unwrap_or(TimeZone::UTC));
    let text = text.trim();
    let lower = text.to_ascii_lowercase();
    if lower == "now" {
        return Ok(now);
    } else if lower.split_whitespace().next_back() == Some("ago") {
        if has_word(text, "M") {
            return Err(Fault::Text("M may be months or minutes: write mo or min"));
        }
        return lower.parse::<Span>().and_then(|span| now.checked_add(span)).map_err(|_| NO_TIME);
    }
    // First try a timestamp with a UTC offset, such as `2026-03-01T13:05:00Z`, which is the form that kassa and other
    // programs print.
    if let Ok(pieces) = Pieces::parse(text)
        && let Some(offset) = pieces.to_numeric_offset()
    {
        let time = pieces.date().to_datetime(pieces.time().unwrap_or_default());
        return time.to_zoned_datetime(TimeZone::fixed(offset)).map_err(|_| NO_TIME);
    }

    let mut words: Vec<&str> = text.split_whitespace().collect();
    let is_zone = |word: &mut &str| !word.starts_with(|first: char| first.is_ascii_digit());
    let zone = match (words.len() > 1).then(|| words.pop_if(is_zone)).flatten() {
        Some(word) => parse_zone(word).ok_or(Fault::Text("the time zone is unknown"))?,
        None => local.map_err(Fault::Zone)?,
    };
    if let [both] = words[..]
        && let Some((day, time)) = both.split_once('T').filter(|(day, _)| !day.is_empty())
    {
        words = vec![day, time];
    }
    let today = now.with_time_zone(zone.clone()).date();
    let day = |word: &str| match &*word.to_ascii_lowercase() {
        "today" => Some(today),
        "yesterday" => today.yesterday().ok(),
        _ => Date::strptime("%Y-%m-%d", word).ok().filter(|date| date.year() >= 1970),
    };
    let time =
        |word: &str| ["%H:%M", "%H:%M:%S%.f"].iter().find_map(|format| Time::strptime(format, word).ok());
    let (day, time) = match words[..] {
        [word] if word.contains(':') => (Some(today), time(word)),
        [word] => return day(word).and_then(|day| day.to_zoned_datetime(zone).ok()).ok_or(NO_TIME),
        [first, second] => (day(first), time(second)),
        _ => (None, None),
    };
    let (day, time) = day.zip(time).ok_or(NO_TIME)?;
    let twice_or_never =
        "the zone's clocks change then, so they show this time twice or never: add an offset such as +01:00";
    zone.into_ambiguous_zoned_datetime(day.to_datetime(time))
        .unambiguous()
        .map_err(|_| Fault::Text(twice_or_never))
}

fn parse_zone(word: &str) -> Option<TimeZone> {
    if word.starts_with(['+', '-']) || word == "Z" {
        return Pieces::parse(&format!("2000-01-01T00:00{word}"))
            .ok()?
            .to_numeric_offset()
            .map(TimeZone::fixed);
    }
    TimeZone::get(word).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_type_them() {
        let now: Timestamp = "2026-03-02T00:30:00+01:00".parse().unwrap();
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        let read =
            |text| parse(text, now, Ok(berlin.clone())).map(|it| shapes::time(ledger_time(it.timestamp())));
        for (text, time) in [
            ("2026-03-01 14:05", "2026-03-01T13:05:00.000Z"),
            (" 2026-03-01T14:05:30.25 ", "2026-03-01T13:05:30.250Z"),
            ("2026-3-1 9:05", "2026-03-01T08:05:00.000Z"),
            ("2026-03-01T14:05:00.123Z", "2026-03-01T14:05:00.123Z"),
            ("2026-03-01 14:05+02:00", "2026-03-01T12:05:00.000Z"),
            ("2026-03-01 14:05:00 -0500", "2026-03-01T19:05:00.000Z"),
            ("2026-03-01 14:05 UTC", "2026-03-01T14:05:00.000Z"),
            ("2026-03-01 14:05 america/new_york", "2026-03-01T19:05:00.000Z"),
            ("2026-03-01", "2026-02-28T23:00:00.000Z"),
            ("00:10", "2026-03-01T23:10:00.000Z"),
            ("14:05 UTC", "2026-03-01T14:05:00.000Z"),
            ("Yesterday 14:05", "2026-03-01T13:05:00.000Z"),
            ("10m ago", "2026-03-01T23:20:00.000Z"),
            ("1 hour 30 minutes ago", "2026-03-01T22:00:00.000Z"),
            ("2d ago", "2026-02-27T23:30:00.000Z"),
        ] {
            assert_eq!(read(text).as_deref(), Ok(time), "{text}");
        }
        for text in [
            "",
            "10m",
            "ago",
            "6M ago",
            "01.03.2026",
            "26-03-01",
            "2026-02-30 10:00",
            "2026-03-01 25:00",
            "2026-03-01 2:05 pm",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
        assert!(matches!(read("2026-10-25 02:30"), Err(Fault::Text(why)) if why.contains("twice or never")));
        assert_eq!(["10m ago", "14:05", "2026-03-01 14:05"].map(is_relative), [true, true, false]);
    }

    #[test]
    fn only_a_local_time_without_a_zone_needs_a_clear_default() {
        let now: Timestamp = "2026-03-02T12:00:00Z".parse().unwrap();
        let unclear = UnclearZone::Unknown("PST".to_owned());
        let read = |text| parse(text, now, Err(unclear.clone())).map(|it| it.timestamp().to_string());
        for text in
            ["2026-03-01 14:05", "2026-03-01T14:05", "2026-03-01", "14:05", "today", "yesterday 14:05"]
        {
            assert_eq!(read(text), Err(Fault::Zone(unclear.clone())), "{text}");
        }
        for (text, time) in [
            ("now", "2026-03-02T12:00:00Z"),
            ("10min ago", "2026-03-02T11:50:00Z"),
            ("2026-03-01T14:05:00Z", "2026-03-01T14:05:00Z"),
            ("2026-03-01 14:05 +02:00", "2026-03-01T12:05:00Z"),
            ("yesterday 14:05 Asia/Tokyo", "2026-03-01T05:05:00Z"),
        ] {
            assert_eq!(read(text).as_deref(), Ok(time), "{text}");
        }
    }

    #[test]
    fn every_zone_is_read_in_every_form() {
        let now: Timestamp = "2026-03-02T12:00:00Z".parse().unwrap();
        let zones: Vec<_> = jiff::tz::db().available().map(|name| name.to_string()).collect();
        assert!(zones.iter().any(|zone| zone == "America/Chicago"));
        for zone in &zones {
            for time in ["2026-03-01 18:00", "2026-03-01T18:00:30", "2026-03-01", "18:00", "yesterday 18:00"]
            {
                for name in [zone.clone(), zone.to_lowercase()] {
                    let text = format!("{time} {name}");
                    let read = parse(&text, now, Ok(TimeZone::UTC))
                        .map(|it| it.time_zone().iana_name().map(str::to_owned));
                    assert_eq!(read, Ok(Some(zone.clone())), "{text}");
                    assert_eq!(is_relative(&text), !time.starts_with("2026"), "{text}");
                    assert!(!has_word(&text, "m"), "a trim would refuse {text}");
                }
            }
        }
    }
}
