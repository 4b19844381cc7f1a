//! Prints orders, wallets and stock for the scripts.

use crate::shop::Shop;
use kassa_contract::currency::Currency;
use kassa_contract::debts::Parts;
use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{Order, Refund};
use kassa_contract::request::Refusal;
use kassa_contract::taxes::RatePart;
use kassa_contract::v1::Declined;

/// One line for each order, refund, voided or tracked shipment, balance and stock account. A command prints the lines
/// that it has changed.
pub fn state(shop: &mut Shop) -> Vec<String> {
    let (mut lines, mut orders, wallet) = (Vec::new(), shop.orders(), shop.wallet());
    orders.sort_by(|a, b| a.name.id.cmp(&b.name.id));
    for order in &orders {
        lines.push(summary(order));
        lines.extend(order.refunds.iter().zip(1..).map(|(it, number)| refund(order, it, number)));
        for shipment in &order.shipments {
            let state = if shipment.voided.is_some() {
                Some("voided")
            } else {
                shipment.current_reference().map(String::as_str)
            };
            lines
                .extend(state.map(|state| format!("shipment {} of {}: {state}", shipment.id, order.name.id)));
        }
    }
    for currency in wallet.balances.keys().copied().map(Some).chain([None]) {
        let balance = wallet.balance(currency);
        let room = Money::MAX.saturating_sub(balance);
        let (words, amount) = if room < balance { ("its bound minus ", room) } else { ("", balance) };
        lines.push(format!("wallet: {words}{}", money(amount, currency)));
    }
    for account in shop.stock_accounts() {
        let pools = [
            (account.reserved, "reserved"),
            (account.balance.held(), "held"),
            (account.committed, "committed"),
        ];
        let available =
            account.balance.value() - pools.iter().map(|(units, _)| i128::from(*units)).sum::<i128>();
        let mut parts = vec![format!("{available} available")];
        parts.extend(
            pools.iter().filter(|(units, _)| *units > 0).map(|(units, pool)| format!("{units} {pool}")),
        );
        parts.extend(account.listing.prices.iter().map(|(currency, price)| format!("at {price} {currency}")));
        parts.extend((!account.listing.name.is_empty()).then(|| format!("called {}", account.listing.name)));
        parts.extend(account.listing.off_sale.then(|| "not for sale".to_owned()));
        lines.push(format!("{}: {}", account.id.replace(char::is_control, "@"), parts.join(", ")));
    }
    lines
}

pub fn refusal(refusal: &Refusal) -> String {
    if let Refusal::V1(why) = refusal
        && let Declined::TotalMismatch(total) = **why
    {
        return format!("refused: TotalMismatch({total})");
    }
    if let Refusal::V1(why) = refusal
        && let Declined::TooManyPayments(outstanding) = **why
    {
        return format!("refused: TooManyPayments({outstanding})");
    }
    let why = if let Refusal::V1(why) = refusal { format!("{why:?}") } else { format!("{refusal:?}") };
    format!("refused: {}", why.replace("\\u{1f}", "@"))
}

fn summary(order: &Order) -> String {
    let mut state = <&str>::from(order.state).to_owned();
    state.extend(order.expires_at.map(|time| format!(" until {}", time.0 / 1_000)));
    state.extend(order.paid_at().map(|time| format!(" at {}", time.0 / 1_000)));
    let mut total = format!("total {}", money(order.total, order.currency));
    if order.lines.len() > 1 && order.currency.is_some() {
        total += &format!(
            " = {}",
            order.line_totals().iter().map(Money::to_string).collect::<Vec<_>>().join(" + ")
        );
    }
    let mut parts = vec![state, total];
    parts.extend(unless_zero("tax", order.tax()));
    parts.extend(order.taxes().iter().map(rate_part));
    parts.extend(unless_zero("from the wallet", order.wallet_part));
    parts.extend(order.replaced_by.as_ref().map(|id| format!("replaced by {id}")));
    parts.extend(order.fulfilment().map(|it| format!("fulfilment {}", <&str>::from(it))));
    let outstanding = order.outstanding();
    parts.extend(
        (outstanding != SignedMoney::ZERO || !order.payments.is_empty())
            .then(|| format!("outstanding {outstanding}")),
    );
    format!("order {}: {}", order.name.id, parts.join(", "))
}

fn refund(order: &Order, refund: &Refund, number: u32) -> String {
    let mut parts = vec![money(refund.amount, order.currency)];
    parts.extend(unless_zero("tax", refund.tax));
    parts.extend(refund.taxes.iter().map(rate_part));
    let Parts { wallet, external, unpaid, .. } = refund.parts(order.payment);
    if refund.wallet_part.max(unpaid) > Money::ZERO {
        parts.push(format!("by the provider {external}, to the wallet {wallet}"));
    }
    parts.extend(unless_zero("offset", unpaid));
    parts.extend(refund.failed.as_ref().map(|_| "failed".to_owned()));
    parts.extend(refund.settled.then(|| "settled".to_owned()));
    parts.extend(refund.reference.clone());
    parts.extend(refund.voided.as_ref().map(|_| "voided".to_owned()));
    format!("refund {number} of {}: {}", order.name.id, parts.join(", "))
}

fn rate_part(RatePart { rate, amount, tax }: &RatePart) -> String {
    format!("{amount} with {tax} at {rate:?}")
}

fn money(amount: Money, currency: Option<Currency>) -> String {
    currency.map_or(amount.to_string(), |currency| format!("{amount} {currency}"))
}

fn unless_zero(label: &str, amount: Money) -> Option<String> {
    (amount > Money::ZERO).then(|| format!("{label} {amount}"))
}
