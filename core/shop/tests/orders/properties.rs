//! Random scripts. They run through the same checks as the written ones, and a failing test prints its script.

use crate::commands::{decimals, play};
use crate::shop::Shop;
use kassa_contract::money::Money;
use kassa_contract::orders::{Fingerprint, Order, OrderName, Purchase, PurchaseLine, Terms};
use kassa_contract::pricing::Unrefunded;
use proptest::prelude::*;
use proptest::test_runner::TestRng;

/// A source of choices that proptest can replay.
#[derive(Debug)]
struct Dice(TestRng);

fn dice() -> impl Strategy<Value = Dice> {
    Just(()).prop_perturb(|(), rng| Dice(rng))
}

impl Dice {
    /// A number from 0 to `max`. Both ends are frequent, and so are small numbers.
    fn up_to(&mut self, max: u64) -> u64 {
        let any = self.0.next_u64() % (max + 1);
        self.pick(&[0, max, any % 10, any % 10, any % 1_000, any, any, any])
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.0.next_u32() as usize % choices.len()]
    }

    /// Replaces each `{a|b|c}` with one of its choices.
    fn expand(&mut self, template: &str) -> String {
        let mut text = template.to_owned();
        while let Some(end) = text.find('}') {
            let start = text[..end].rfind('{').expect("braces come in pairs");
            let choice = self.pick(&text[start + 1..end].split('|').collect::<Vec<_>>()).to_owned();
            text.replace_range(start..=end, &choice);
        }
        text
    }
}

/// Places a valid order with `ship`, whose lines have random discounts and taxes.
fn random_order(shop: &mut Shop, dice: &mut Dice, currency: &str) -> Order {
    let (decimals, is_included) = (decimals(currency), dice.pick(&[false, true]));
    let coins_max = dice.pick(&[20, 100_000, 10_u64.pow(14 + u32::from(decimals))]);
    let (mut lines, mut discount_max, is_taxed_fully) = (String::new(), 0, dice.pick(&[false, true]));
    for _ in 0..=dice.up_to(3) {
        let quantity = dice.pick(&[1, 2, 3, 7, 11, 999_983]);
        let price = dice.up_to(coins_max / quantity);
        let discount = dice.up_to(quantity * price);
        let value = quantity * price - discount;
        // An included tax has to fit into what the order's discount leaves of the line.
        let (tax_max, share_max) = match (is_included, is_taxed_fully) {
            (false, _) => (coins_max, value),
            (true, true) => (value, 0),
            (true, false) => (value / 2, value / 2),
        };
        let [price, discount, tax] =
            [price, discount, dice.up_to(tax_max)].map(|coins| format!("{coins}e-{decimals}"));
        lines += &format!(" '{quantity} mug price={price} discount={discount} tax={tax}'");
        discount_max += share_max;
    }
    let (discount, included) = (dice.up_to(discount_max), if is_included { " tax_included" } else { "" });
    play(shop, &format!("(item mug)\n(add mug 9000000)\n(deposit 9e14 currency={currency})"));
    play(
        shop,
        &format!("(buy a{lines} currency={currency} discount={discount}e-{decimals} wallet ship{included})"),
    );
    shop.orders().remove(0)
}

/// Ships, cancels and takes back random units, and at last all that remain.
fn refund_everything(shop: &mut Shop, dice: &mut Dice, order: &Order) {
    // For each line: its committed units, and its units at the customer.
    let mut lines: Vec<(u64, u64)> = order.lines.iter().map(|line| (line.quantity, 0)).collect();
    for _ in 0..dice.up_to(24) {
        let index = dice.pick(&[0, 1, 2, 3][..lines.len()]);
        let (committed, shipped) = &mut lines[index];
        let command = dice.pick(&["ship a", "refund a", "refund a unshipped"]);
        let source = if command == "refund a" { &mut *shipped } else { committed };
        let parts = [dice.up_to(*source / 2), dice.up_to(source.div_ceil(2))];
        *source -= parts[0] + parts[1];
        if command == "ship a" {
            *shipped += parts[0] + parts[1];
        }
        let named: Vec<_> =
            parts.iter().filter(|units| **units > 0).map(|units| format!("'{units} {index}'")).collect();
        if !named.is_empty() {
            play(shop, &format!("({command} {})", named.join(" ")));
        }
    }
    play(shop, "refund a unshipped");
    for (index, (_, shipped)) in lines.iter().enumerate().filter(|(_, (_, shipped))| *shipped > 0) {
        play(shop, &format!("(refund a '{shipped} {index}')"));
    }
}

/// Refunds random units, a random amount, or both. The request names no tax.
fn refund_something(shop: &mut Shop, dice: &mut Dice, order: &Order) {
    let mut request = String::new();
    for (index, progress) in order.progress().iter().enumerate() {
        let units = dice.up_to(progress.committed);
        if units > 0 && dice.pick(&[false, true]) {
            request += &format!(" '{units} {index}'");
        }
    }
    if !request.is_empty() || dice.pick(&[false, false, false, true]) {
        request += " unshipped";
    }
    if request.is_empty() || dice.pick(&[false, true]) {
        let left = order.coin().expect("the order has a currency").count(order.unrefunded().amount);
        let coins = dice.up_to(left.try_into().expect("a total has fewer than 10^19 coins"));
        request += &format!(" amount={coins}e-{}", order.decimals);
    }
    play(shop, &format!("refund a{request}"));
}

/// Templates of requests, for [`Dice::expand`]. `ORDER` is the current order's id, and `EARLIER` is the id before it. The other
/// words in capitals stand for the entries of [`EXTREMES`].
const PURCHASES: &[&str] = &[
    "buy ORDER LINE{| LINE} PAYMENT{| ship| ship}{| replaces=EARLIER}{||| discount=AMOUNT}",
    "buy ORDER TAXED{| TAXED} NAMED PAYMENT{| ship| ship}{| tax_included}{||| discount=AMOUNT}",
    "buy ORDER TAXED NAMED PAYMENT ship{| replaces=EARLIER}",
];

const LATER_REQUESTS: &[&str] = &[
    "{capture|capture|release} ORDER",
    "{extend ORDER|wait_until} {1|604800|604801}",
    "extend ORDER 18446744073709551615",
    "ship ORDER{| 'UNITS 0'| 'UNITS 0' 'UNITS {0|1|18446744073709551615}'}",
    "refund ORDER unshipped{| to_wallet}{|| amount=AMOUNT}",
    "refund ORDER 'UNITS 0{| no_restock}'{|| 'UNITS {0|1}'}{| unshipped}{| to_wallet}",
    "refund ORDER amount=AMOUNT{| tax=AMOUNT}{| to_wallet}",
    "{deposit|fill} AMOUNT{| NAMED}",
    "count ACCOUNT {0|UNITS|9007199254740991}",
    "add ACCOUNT '{1|-1|9007199254740991|9223372036854775807|-9223372036854775808}'{| from=''| from=north}",
];

/// Values at and beyond the ends of each range. An entry may use the entries below it.
const EXTREMES: &[(&str, &str)] = &[
    ("LINE", "'GOODS'"),
    ("TAXED", "'GOODS{| tax=AMOUNT}{||| discount=AMOUNT}'"),
    ("GOODS", "UNITS {ACCOUNT|ACCOUNT|fee no_stock} price=AMOUNT{||| limit=UNITS}"),
    ("PAYMENT", "{wallet|wallet_amount={0|AMOUNT}|hold={1|604800}{| wallet_amount=AMOUNT}}"),
    ("NAMED", "currency={CLF|CLF|JPY}"),
    ("ACCOUNT", "{mug|mug@north}"),
    ("UNITS", "{1|1|1|1|3|170141|9007199254740990|9007199254740991|18446744073709551615}"),
    ("AMOUNT", "{0|1e-18|0.0001|1|1|333333333333333|999999999999999{|.9999|.999999999999999999}}"),
];

fn play_extreme(shop: &mut Shop, dice: &mut Dice, templates: &[&str], order: usize) {
    let request = dice
        .pick(templates)
        .replace("ORDER", &order.to_string())
        .replace("EARLIER", &(order - 1).to_string());
    let template = EXTREMES.iter().fold(request, |text, (name, choices)| text.replace(name, choices));
    play(shop, &dice.expand(&template));
}

/// Templates of requests about one order, with so few ids that repeats and corrections find their originals.
const MISTAKES: &[&str] = &[
    "ship a id={1|2|3}{| '{1|2} {0|1}'| '1 0' '1 {0|1}'}",
    "refund a id={1|2|3|4}{ unshipped| '1 {0|1}{| no_restock}'| '1 0' unshipped| '2 0'}{|| to_wallet}",
    "refund a id={1|2|3|4} amount={1|9|25}{| settled| settled| to_wallet}",
    "void_refund a {1|2|3|4}",
    "void_shipment a {1|2|3}",
    "track a {1|2|3} {x|y}",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(if std::env::var_os("LONG").is_some() { 1_000 } else { 48 }))]

    #[test]
    fn default_refunds_give_back_exactly_the_total_and_the_tax(mut dice in dice()) {
        for currency in ["JPY", "EUR", "KWD", "CLF"] {
            let mut shop = Shop::new();
            let order = random_order(&mut shop, &mut dice, currency);
            refund_everything(&mut shop, &mut dice, &order);
            let refunds = shop.orders().remove(0).refunds;
            assert_eq!(refunds.iter().map(|it| it.amount).sum::<Money>(), order.total);
            assert_eq!(refunds.iter().map(|it| it.tax).sum::<Money>(), order.tax());
            assert!(refunds.iter().all(|it| order.check_coins(it.amount).and(order.check_coins(it.tax)).is_ok()));
            assert_eq!(Ok(shop.wallet().balance(order.currency)), Money::parse("9e14"));
        }
    }

    #[test]
    fn a_default_tax_fits_its_refund_and_its_lines(mut dice in dice()) {
        for currency in ["JPY", "EUR", "KWD"] {
            let mut shop = Shop::new();
            let mut order = random_order(&mut shop, &mut dice, currency);
            for _ in 0..8 {
                refund_something(&mut shop, &mut dice, &order);
                order = shop.orders().remove(0);
                let (Some(refund), Unrefunded { amount: left, tax: tax_left }) = (order.refunds.last(), order.unrefunded()) else { continue };
                assert!(tax_left <= left, "tax would be left after the whole total is refunded");
                assert!(refund.tax <= refund.amount && order.check_coins(refund.tax).is_ok());
                assert!(order.refunds.iter().map(|it| it.tax).sum::<Money>() <= order.tax());
                let has_value = refund.lines.iter().any(|(index, _)| order.line_totals()[*index] > Money::ZERO);
                if has_value && refund.lines.iter().all(|(index, _)| order.lines[*index].tax == Money::ZERO) {
                    assert!(refund.tax == Money::ZERO || tax_left == left, "untaxed lines are refunded with tax");
                }
            }
        }
    }

    #[test]
    fn the_shares_of_a_discount_add_up_and_are_fair_to_a_coin(mut dice in dice()) {
        let currency = dice.pick(&["JPY", "EUR", "KWD", "CLF"]);
        let order = random_order(&mut Shop::new(), &mut dice, currency);
        let coins = |amount: Money| amount.to_units() / 10_i128.pow(18 - u32::from(order.decimals));
        let values = order.lines.iter().map(|it| coins(it.unit_price) * i128::from(it.quantity) - coins(it.discount));
        let (whole, mut shared) = (values.clone().sum::<i128>(), 0);
        for ((line, value), total) in order.lines.iter().zip(values).zip(order.line_totals()) {
            let share = value - coins(total) + if order.tax_included { 0 } else { coins(line.tax) };
            assert!((share * whole - coins(order.discount) * value).abs() < whole.max(1));
            shared += share;
        }
        assert_eq!(shared, coins(order.discount));
    }

    #[test]
    fn extreme_requests_trip_no_assertion_and_lose_nothing(mut dice in dice()) {
        let mut shop = Shop::new();
        play(&mut shop, "(item mug locations=north)\n(add mug 9007199254740991)\n(add mug@north 9007199254740990)");
        play(&mut shop, "(fill 1)\n(fill 0 currency=CLF)");
        for order in 1..=5 {
            while shop.orders().len() < order {
                play_extreme(&mut shop, &mut dice, PURCHASES, order);
            }
            for _ in 0..12 {
                play_extreme(&mut shop, &mut dice, LATER_REQUESTS, order);
            }
        }
        play(&mut shop, "fill 0\nfill 0 currency=CLF\nwait_until 9999999");
    }

    #[test]
    fn corrections_lose_nothing_and_erase_nothing(mut dice in dice()) {
        let mut shop = Shop::new();
        play(&mut shop, "(item mug EUR=5 locations=north)\n(add mug 9)\n(add mug@north 9)\n(deposit 40 currency=EUR)");
        play(&mut shop, &dice.expand("(buy a '4 mug tax=4' '3 mug@north' currency=EUR ship{| wallet| wallet_amount=15})"));
        for _ in 0..40 {
            let (before, template) = (shop.orders().remove(0), dice.pick(MISTAKES));
            play(&mut shop, &dice.expand(template));
            let mut after = shop.orders().remove(0);
            assert_eq!((after.paid_at(), after.is_newly_paid()), (before.paid_at(), after.version == 1));
            if after != before && !template.contains("id=") {
                assert!(after.undo_correction());
                assert_eq!(Order { version: after.version - 1, ..after }, before);
            }
        }
    }

    /// Otherwise a purchase that is repeated across the upgrade to level 3 would get `id_reused`.
    #[test]
    fn a_purchase_without_new_fields_keeps_its_fingerprint(quantity: u64, seconds: u32) {
        let (name, terms) = (OrderName { customer: "ann".into(), id: "a".into() }, Terms::Hold { seconds });
        let released_lines = vec![("mug", quantity, None::<Money>, true)];
        let released = Fingerprint::of(&(&name, released_lines, Money::ZERO, None::<Money>, &terms));
        let lines = vec![PurchaseLine { sku: "mug".into(), quantity, stock: true, ..Default::default() }];
        assert_eq!(Purchase { name, lines, terms, ..Default::default() }.fingerprint(), released);
    }
}
