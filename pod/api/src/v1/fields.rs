//! The types of the fields in `/v1` bodies. Each type validates its value during parsing, and its error says what is allowed.

use crate::arguments::Argument;
use crate::problem::{Code, Problem};
use kassa_books::shapes::{ledger_time, money_schema};
use kassa_contract::items::LocationId;
use kassa_contract::ledger::{AccountId, LedgerTime};
use kassa_contract::money::{Money, MoneyError};
use kassa_contract::orders::{Payment, Via};
use kassa_contract::request::{ItemId, UNITS_MAX};
use kassa_contract::taxes::{REGION_BYTES_MAX, TaxRate, TaxRegion};
use kassa_contract::v1::{TEXT_BYTES_MAX, check_id};
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};

/// The most characters of a client's text that an error message quotes.
const QUOTED_CHARS_MAX: usize = 160;

/// Builds the error for an invalid body. `pointer` locates the invalid value, as a JSON Pointer (RFC 6901).
pub fn bad_body(pointer: impl Into<String>, what: impl fmt::Display) -> Problem {
    Problem::at(Code::BadBody, pointer.into(), what)
}

/// Cuts a client's text to the length that an error message may quote.
pub fn shorten(text: &str) -> String {
    text.char_indices()
        .nth(QUOTED_CHARS_MAX)
        .map_or_else(|| text.to_owned(), |(at, _)| format!("{}…", &text[..at]))
}

/// Reads a string with `parse`. `allowed` describes the expected value, for the error when the value is not a string.
pub struct Text<T> {
    pub allowed: &'static str,
    pub parse: fn(&str) -> Result<T, String>,
}

impl<T> Visitor<'_> for Text<T> {
    type Value = T;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.allowed)
    }
    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        (self.parse)(text).map_err(E::custom)
    }
}

/// Reads a whole number in a range.
struct Whole(i64, i64);

impl Visitor<'_> for Whole {
    type Value = i64;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a whole number from {} to {}, without quotes", self.0, self.1)
    }
    fn visit_i64<E: Error>(self, number: i64) -> Result<i64, E> {
        let wrong = || {
            E::custom(format!("{number} is out of range: send a whole number from {} to {}", self.0, self.1))
        };
        Some(number).filter(|number| (self.0..=self.1).contains(number)).ok_or_else(wrong)
    }
    fn visit_u64<E: Error>(self, number: u64) -> Result<i64, E> {
        let number = i64::try_from(number)
            .map_err(|_| E::invalid_value(serde::de::Unexpected::Unsigned(number), &self))?;
        self.visit_i64(number)
    }
}

/// Declares newtypes for the fields of bodies, each with a serde visitor (`$read`) and an OpenAPI schema (`$schema`). Do not
/// put a doc comment on a required field of such a type: utoipa would wrap the schema in an `allOf` that no value satisfies.
macro_rules! fields {
    ($($(#[$doc:meta])* $name:ident($type:ty): $read:expr, $schema:expr;)*) => {$(
        $(#[$doc])*
        pub struct $name(pub $type);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value = deserializer.deserialize_any($read)?;
                value.try_into().map(Self).map_err(|_| Error::custom("the value is out of range"))
            }
        }

        impl utoipa::PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                $schema.into()
            }
        }
        impl utoipa::ToSchema for $name {}
    )*};
}

const UNITS: i64 = UNITS_MAX.cast_signed();
const HOLD_SECONDS_MAX: i64 = kassa_contract::orders::HOLD_SECONDS_MAX as i64;
const AMOUNT: &str = "an amount in quotes, such as \"7.25\"";
const RATE: &str = "a percentage in quotes from \"0\" to \"100\", with up to four decimals, such as \"5.5\", or \"none\" for a line outside tax";
const PAYMENT: &str = "\"wallet\", \"external\" or \"invoice\"";
const VIA: &str = "\"provider\", \"wallet\" or \"other\"";
const TIME: &str = "a time with its zone, as in RFC 3339, such as \"2026-03-01T09:30:00Z\"";

fields! {
    Id(AccountId): Text { allowed: "an id in quotes", parse: id }, ItemId::schema();
    /// Free text of limited length, such as the reason for a refund or a payment provider's reference.
    Note(String): Text { allowed: "text in quotes", parse: note }, text().max_length(Some(TEXT_BYTES_MAX)).description(Some("Why, for people."));
    Amount(Money): Text { allowed: AMOUNT, parse: amount }, decimal("");
    /// An item's price: an [`Amount`] for which the OpenAPI document shows an example.
    Price(Money): Text { allowed: AMOUNT, parse: amount }, decimal("").examples(["7.25"]);
    /// An amount of money that may be negative, as a multiple of 10^-18.
    SignedAmount(i128): Text { allowed: AMOUNT, parse: signed_amount }, decimal("-?").examples(["7.25"]).description(Some("Money to add, or to take if it begins with a minus."));
    PaidBy(Payment): Text { allowed: PAYMENT, parse: payment }, text().enum_values(Some(["wallet", "external", "invoice"]))
        .description(Some("`wallet` pays at once, and `external` is an outside provider. With `invoice`, the sale counts at once, and the customer pays later. The last two open an unknown customer."));
    PaidVia(Via): Text { allowed: VIA, parse: via }, text().enum_values(Some(["provider", "wallet", "other"]))
        .description(Some("`provider` is for money that the provider has withdrawn or returned, as in a chargeback. With `wallet`, kassa moves store credit. `other` is for a bank transfer, or cash."));
    /// A location's id, or the empty text for the unnamed location.
    Location(LocationId): Text { allowed: "a location's id in quotes", parse: location }, text();
    Time(LedgerTime): Text { allowed: TIME, parse: time }, text().format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)));
    /// The only value of a refund's `to`.
    ToWallet(bool): Text { allowed: "\"wallet\"", parse: to_wallet }, text().enum_values(Some(["wallet"]));
    Rate(TaxRate): Text { allowed: RATE, parse: rate }, text().pattern(Some(r"^[0-9]{1,3}(\.[0-9]{1,4})?$|^none$")).examples(["19"])
        .description(Some("A rate of tax, as a percentage from 0 to 100, or `none` for the lines outside tax."));
    Region(TaxRegion): Text { allowed: "a label in quotes", parse: region }, text().min_length(Some(1)).max_length(Some(REGION_BYTES_MAX));
    Quantity(u64): Whole(1, UNITS), whole(1, UNITS);
    Count(u64): Whole(0, UNITS), whole(0, UNITS);
    Delta(i64): Whole(-UNITS, UNITS), whole(-UNITS, UNITS);
    HoldSeconds(u32): Whole(1, HOLD_SECONDS_MAX), whole(1, HOLD_SECONDS_MAX);
}

fn text() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String)
}

fn decimal(sign: &str) -> ObjectBuilder {
    money_schema().pattern(Some(format!(r"^{sign}[0-9]{{1,15}}(\.[0-9]{{1,18}})?$")))
}

fn whole(min: i64, max: i64) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(min)).maximum(Some(max))
}

fn id(text: &str) -> Result<AccountId, String> {
    check_id(text).map(|()| text.into()).map_err(|what| format!("the id {what}"))
}

fn location(text: &str) -> Result<LocationId, String> {
    if text.is_empty() { Ok(LocationId::default()) } else { id(text) }
}

fn time(text: &str) -> Result<LedgerTime, String> {
    text.parse().map(ledger_time).map_err(|_| format!("\"{}\" is not {TIME}", shorten(text)))
}

fn to_wallet(text: &str) -> Result<bool, String> {
    let wrong = || format!("a refund cannot go to \"{}\": send \"wallet\", or leave this out", shorten(text));
    (text == "wallet").then_some(true).ok_or_else(wrong)
}

fn rate(text: &str) -> Result<TaxRate, String> {
    TaxRate::parse(text).ok_or_else(|| format!("\"{}\" is no rate: send {RATE}", shorten(text)))
}

fn region(text: &str) -> Result<TaxRegion, String> {
    if !(1..=REGION_BYTES_MAX).contains(&text.len()) {
        Err(format!("the label has {} bytes: send 1 to {REGION_BYTES_MAX}, or leave this out", text.len()))
    } else if text.chars().any(char::is_control) {
        Err("the label has a control character: send a label without one".to_owned())
    } else {
        Ok(text.into())
    }
}

fn note(text: &str) -> Result<String, String> {
    let wrong = || format!("the text has {} bytes: send up to {TEXT_BYTES_MAX}", text.len());
    (text.len() <= TEXT_BYTES_MAX).then(|| text.to_owned()).ok_or_else(wrong)
}

fn payment(text: &str) -> Result<Payment, String> {
    text.parse().map_err(|_| format!("\"{}\" is no way to pay: send {PAYMENT}", shorten(text)))
}

fn via(text: &str) -> Result<Via, String> {
    text.parse().map_err(|_| format!("money cannot go via \"{}\": send {VIA}", shorten(text)))
}

/// Accepts only plain decimals, so that a float which a client printed as `1e-7` is rejected.
fn amount(text: &str) -> Result<Money, String> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let what = if text.contains(',') {
        "has a comma: write the decimals behind a point, and nothing between thousands".to_owned()
    } else if text.starts_with('-') {
        "is negative: send 0 or more".to_owned()
    } else if !is_digits(whole) || !is_digits(fraction) {
        "is not a plain decimal: send digits and at most one point, without sign, space or currency"
            .to_owned()
    } else if whole.len() > kassa_contract::money::WHOLE_DIGITS_MAX {
        MoneyError::TooLarge.to_string()
    } else if fraction.len() > kassa_contract::money::FRACTION_DIGITS {
        MoneyError::TooFine.to_string()
    } else {
        return Money::parse(text).map_err(|error| error.to_string());
    };
    Err(format!("\"{}\" {what}; an amount looks like \"7.25\"", shorten(text)))
}

fn signed_amount(text: &str) -> Result<i128, String> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    amount(digits).map(|amount| sign * amount.to_units())
}
