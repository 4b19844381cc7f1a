//! Checks currency codes (`EUR`), currency signs (`€`) and the decimals of amounts against ISO 4217, so that a dry run finds
//! what the cluster would refuse.

use kassa_contract::currency::{Coin, Currency};
use kassa_contract::money::Money;

pub const SIGNS: [char; 10] = ['$', '€', '£', '¥', '₹', '₩', '₽', '₺', '₪', '฿'];

pub const TOO_MANY: &str = "has 16 currencies, which is the most that kassa keeps, so this one is left out";

/// Parses a currency code in any letter case. As with all errors in this file, the caller puts the bad text in front of the
/// error to make a sentence.
pub fn parse(code: &str) -> Result<Currency, &'static str> {
    Currency::parse(&code.to_ascii_uppercase())
        .filter(|currency| coin(*currency).is_some())
        .ok_or("is not a currency's code of ISO 4217, such as EUR, GBP or USD")
}

/// Removes the currency's code or sign from either end of an amount. Refuses the code or sign of another currency.
pub fn strip(amount: &str, currency: Currency) -> Result<&str, String> {
    check_signs(amount, currency)?;
    let mut words = amount.split(|c: char| !c.is_ascii_alphabetic());
    if let Some(other) = words.find_map(|word| parse(word).ok().filter(|other| *other != currency)) {
        return Err(contradiction(&other.to_string(), currency));
    }
    let strip = |mark: String| amount.strip_prefix(&mark).or_else(|| amount.strip_suffix(&mark));
    let mut marks = [currency.to_string(), symbol(currency)].into_iter().chain(SIGNS.map(String::from));
    Ok(marks.find_map(strip).map_or(amount, str::trim))
}

/// Refuses a text that has the sign of another currency, such as `€` when `currency` is USD. One sign may be right for many
/// currencies, as `$` is.
pub fn check_signs(text: &str, currency: Currency) -> Result<(), String> {
    let wrong = text.matches(SIGNS).find(|sign| !symbol(currency).contains(sign));
    wrong.map_or(Ok(()), |sign| Err(contradiction(sign, currency)))
}

/// Whether a whole cell is the currency's sign, such as `€` or `zł`.
pub fn is_sign_of(cell: &str, currency: Currency) -> bool {
    let symbol = symbol(currency);
    symbol == cell || symbol.matches(SIGNS).any(|sign| sign == cell)
}

/// Whether `amount` is what a spreadsheet shows for `exact` with two decimals or more, and so has lost fractions of a cent.
pub fn is_rounded(amount: Money, exact: &str) -> bool {
    let Ok(exact) = Money::parse(exact) else { return false };
    let step = (2..=18).map(Coin::new).find(|step| step.divides(amount));
    let lost = exact.to_units().abs_diff(amount.to_units());
    lost > 0 && step.is_some_and(|step| 2 * lost <= step.value().to_units().unsigned_abs())
}

pub fn check_coins(amount: Money, currency: Currency) -> Result<(), String> {
    match coin(currency).filter(|coin| !coin.divides(amount)) {
        Some(coin) => {
            Err(format!("is no multiple of {}, the smallest coin of {currency}; round it", coin.value()))
        }
        None => Ok(()),
    }
}

/// Whether amounts with three decimals are usual in the currency, as in Kuwait's dinar.
pub fn has_thousandths(currency: Currency) -> bool {
    coin(currency).is_some_and(|coin| coin.divides(Coin::new(3).value()))
}

fn contradiction(found: &str, currency: Currency) -> String {
    format!("is in {found}, but the row's currency is {currency}; correct one of the two")
}

fn symbol(currency: Currency) -> String {
    let code = currency.to_string();
    iso_currency::Currency::from_code(&code).map_or(code, |known| known.symbol().symbol)
}

fn coin(currency: Currency) -> Option<Coin> {
    let decimals = iso_currency::Currency::from_code(&currency.to_string())?.exponent()?;
    u8::try_from(decimals).ok().map(Coin::new)
}
