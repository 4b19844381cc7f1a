//! The query parameters of lists. An error names the invalid parameter.

use crate::arguments::Argument;
use crate::problem::{Code, Problem};
use kassa_books::feed::{Part, Start};
use kassa_books::shapes::ledger_time;
use kassa_contract::event::{self, event_type, event_types};
use kassa_contract::ledger::AccountId;
use kassa_contract::level::Level;
use kassa_contract::request::ItemId;
use std::borrow::Cow;
use utoipa::openapi::schema::{ArrayBuilder, ObjectBuilder, Schema, Type};

const LIMIT_DEFAULT: u16 = 100;
const LIMIT_MAX: u16 = 1_000;
/// The most `id` parameters in a query.
const IDS_MAX: usize = 128;

#[derive(Debug, Default)]
pub struct Query {
    pub limit: u16,
    pub available_below: Option<u64>,
    /// Patterns for the types of events.
    pub types: Vec<String>,
    pub cursor: Option<String>,
    pub ids: Vec<AccountId>,
    pub from: Option<Start>,
    pub location: Option<AccountId>,
    pub part: Option<Part>,
}

pub fn bad(name: &str, what: &str) -> Problem {
    Problem::new(Code::BadQuery, format!("the parameter `{}` {what}", name.escape_debug()))
}

/// Calls `take` with the name and value of each parameter in the query string `text`. Returns the names that were found.
///
/// # Errors
/// If `take` rejects a value, if a name is not listed in `takes`, or if a name occurs twice and is not listed in `repeatable`.
pub fn for_each<'a>(
    text: &'a str,
    takes: &[&str],
    repeatable: &[&str],
    take: &mut dyn FnMut(&str, &str) -> Result<(), String>,
) -> Result<Vec<Cow<'a, str>>, Problem> {
    let mut seen = Vec::new();
    for (name, value) in form_urlencoded::parse(text.as_bytes()) {
        if !takes.contains(&&*name) {
            let known =
                if takes.is_empty() { "none".to_owned() } else { format!("`{}`", takes.join("`, `")) };
            return Err(bad(&name, &format!("is unknown: this route takes {known}")));
        }
        let times_before = seen.iter().filter(|earlier| **earlier == name).count();
        if !repeatable.contains(&&*name) && times_before > 0 {
            return Err(bad(&name, "is given twice: send it once"));
        } else if times_before == IDS_MAX {
            return Err(bad(&name, &format!("is given more than {IDS_MAX} times")));
        }
        take(&name, &value).map_err(|what| bad(&name, &what))?;
        seen.push(name);
    }
    Ok(seen)
}

impl Query {
    pub fn first_page() -> Self {
        Self { limit: LIMIT_DEFAULT, ..Self::default() }
    }

    /// Parses a query string. `takes` has the names of the parameters that the route accepts.
    ///
    /// # Errors
    /// If a parameter is invalid, or is not listed in `takes`. The problem names the first such parameter.
    pub fn parse(text: &str, takes: &[&str]) -> Result<Self, Problem> {
        let mut query = Self::first_page();
        let seen = for_each(text, takes, &["id", "type"], &mut |name, value| query.take(name, value))?;
        // These pairs of parameters exclude each other. `limit` has no effect together with `id`, but that pair is allowed,
        // because clients generated from the OpenAPI document send the default `limit` with every request.
        let conflict = [("cursor", "from"), ("id", "cursor"), ("id", "available_below")]
            .into_iter()
            .find(|(one, other)| [one, other].iter().all(|name| seen.iter().any(|it| it == *name)));
        conflict.map_or(Ok(query), |(one, other)| {
            Err(bad(one, &format!("cannot go with `{other}`: send one of them")))
        })
    }

    /// The cluster level that the query's filters need.
    pub const fn level(&self) -> Level {
        if self.available_below.is_some() || !self.types.is_empty() { Level::COMMERCE } else { Level::LEDGER }
    }

    pub fn take(&mut self, name: &str, value: &str) -> Result<(), String> {
        let number =
            |text: &str| text.parse::<u16>().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
        match name {
            "limit" => {
                let limit = number(value).filter(|limit| (1..=LIMIT_MAX).contains(limit));
                self.limit = limit.ok_or(format!("is not a whole number from 1 to {LIMIT_MAX}"))?;
            }
            "cursor" => self.cursor = Some(value.to_owned()),
            "id" | "location" if value.is_empty() => {
                return Err("is empty: send an id, or leave the parameter out".to_owned());
            }
            "id" => {
                let ItemId(id) = Argument::parse(value).map_err(|(_, what)| what)?;
                self.ids.extend(Some(id).filter(|id| !self.ids.contains(id)));
            }
            "location" => {
                self.location = Some(<ItemId as Argument>::parse(value).map_err(|(_, what)| what)?.0)
            }
            "from" => {
                let wrong = "is not `start`, `now` or a time such as 2026-03-01T09:30:00Z; in a zone, write `+` as %2B";
                self.from = Some(match value {
                    "start" => Start::Beginning,
                    "now" => Start::Now,
                    time => Start::Time(ledger_time(time.parse().map_err(|_| wrong)?)),
                });
            }
            "available_below" => {
                let units = value.parse().ok().filter(|_| !value.starts_with('+'));
                self.available_below = Some(units.ok_or("is not a whole number of units, such as 5")?);
            }
            "type" => self.types.push(type_pattern(value)?),
            _ => {
                let part =
                    value.split_once('/').and_then(|(i, n)| Some(Part { i: number(i)?, n: number(n)? }));
                self.part =
                    Some(part.filter(|it| it.i < it.n).ok_or("is not `i/n` with i below n, such as 0/4")?);
            }
        }
        Ok(())
    }
}

/// Parses a pattern for event types, such as `kassa.stock.*`. The prefix `kassa.` may be left out. A pattern that matches no type
/// is refused: with a misspelled pattern, the reader's cursor would silently move past the events that the reader wants.
fn type_pattern(text: &str) -> Result<String, String> {
    let types = event_types();
    let is_known = |pattern: &String| types.iter().any(|name| event::matches(pattern, name));
    let known = [text.to_owned(), event_type(text)].into_iter().find(is_known);
    known.ok_or_else(|| format!("matches no type of event; the types are {}", types.join(", ")))
}

/// A parameter's description and schema for the OpenAPI document.
pub fn describe(name: &str) -> (&'static str, Schema) {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    match name {
        "limit" => {
            let number = ObjectBuilder::new().schema_type(Type::Integer).default(Some(LIMIT_DEFAULT.into()));
            ("The most elements of the page.", number.minimum(Some(1)).maximum(Some(LIMIT_MAX)).into())
        }
        "available_below" => (
            "Only items with fewer available units, at all their locations together. Send it with each page.",
            ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(0)).into(),
        ),
        "type" => (
            "Only events of these types, such as `kassa.order.paid` or `kassa.stock.*`. Send them with each page.",
            ArrayBuilder::new().items(text()).max_items(Some(IDS_MAX)).into(),
        ),
        "cursor" => ("The `cursor` of the page before.", text().into()),
        "id" => {
            let ids = ArrayBuilder::new().items(<ItemId as Argument>::schema()).max_items(Some(IDS_MAX));
            (
                "Only these accounts, all on one page: it takes no `cursor`, and `limit` has no effect. Unknown ones are left out.",
                ids.into(),
            )
        }
        "location" => {
            ("List the entries of this location of the item.", <ItemId as Argument>::schema().into())
        }
        "from" => ("Without a cursor: `start` (the default), `now`, or a time in RFC 3339.", text().into()),
        _ => (
            "`i/n` reads every n-th shard, so that n readers share the feed.",
            text().pattern(Some("^[0-9]+/[0-9]+$")).into(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn a_bad_parameter_is_named() {
        let texts = "limit=0 limit=%2B5 limit=1&limit=1 limt=1 %1b=1 id= id=a&cursor=b from=today part=4/4 from=now&cursor=a";
        let problem =
            |text| Query::parse(text, &["limit", "cursor", "id", "from", "part"]).unwrap_err().detail + "\n";
        expect![[r#"
            the parameter `limit` is not a whole number from 1 to 1000
            the parameter `limit` is not a whole number from 1 to 1000
            the parameter `limit` is given twice: send it once
            the parameter `limt` is unknown: this route takes `limit`, `cursor`, `id`, `from`, `part`
            the parameter `\u{1b}` is unknown: this route takes `limit`, `cursor`, `id`, `from`, `part`
            the parameter `id` is empty: send an id, or leave the parameter out
            the parameter `id` cannot go with `cursor`: send one of them
            the parameter `from` is not `start`, `now` or a time such as 2026-03-01T09:30:00Z; in a zone, write `+` as %2B
            the parameter `part` is not `i/n` with i below n, such as 0/4
            the parameter `cursor` cannot go with `from`: send one of them
        "#]].assert_eq(&texts.split(' ').map(problem).collect::<String>());
    }

    #[test]
    fn ids_are_decoded_and_count_once() {
        assert_eq!(Query::parse("id=a%2Fb&id=c+d&id=a/b", &["id"]).unwrap().ids, ["a/b", "c d"]);
    }
}
