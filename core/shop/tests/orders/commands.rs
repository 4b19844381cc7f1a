//! The commands of a script. Options have the names of the fields of `/v1`, and times are seconds since the script began.
//!
//! | command | options |
//! |---|---|
//! | `item SKU` | `name=`, `price=`, `EUR=`, `GBP=`, `for_sale=`, `locations="A B"` |
//! | `add ACCOUNT UNITS`, `count ACCOUNT UNITS` | `from=`, `id=`. An account is `SKU` or `SKU@LOCATION`. |
//! | `deposit AMOUNT`, `fill ROOM` | `currency=`. `fill` brings the wallet to its bound minus `ROOM`. |
//! | `buy ORDER LINE…` | `currency=`, `discount=`, `expected_total=`, `tax_included`, `own_taxes`, `ship`, `hold=SECONDS`, `wallet`, `invoice`, `wallet_amount=`, `replaces=`, `customer=` |
//! | `reserve ORDER LINE…`, `decide` | The two halves of `buy`. |
//! | `capture ORDER`, `release ORDER`, `extend ORDER TIME`, `wait_until TIME` | |
//! | `ship ORDER LINE…` | `id=`, `reference=`, `if_version=` |
//! | `refund ORDER LINE…` | `id=`, `amount=`, `tax=`, `taxes="RATE:AMOUNT[:TAX] …"`, `unshipped`, `to_wallet`, `settled`, `reference=`, `if_version=` |
//! | `void_refund ORDER ID`, `fail ORDER ID`, `void_shipment ORDER ID`, `track ORDER ID REFERENCE` | `if_version=` |
//! | `pay ORDER AMOUNT VIA` | `id=`, `reference=`, `if_version=` |
//!
//! A line of a purchase is `"QUANTITY ACCOUNT"`, with the options `price=`, `discount=`, `tax=`, `rate=`, `limit=` and `no_stock`. Any
//! other line is `"QUANTITY SKU"` or `"QUANTITY INDEX"`, in a refund with the option `no_restock`.
//!
//! `times=N` repeats a command under new ids. A command in parentheses prints nothing.

use crate::shop::{CUSTOMER, Shop};
use crate::{conservation, show};
use goldenscript::{Argument, Context, Runner};
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::{Money, SignedMoney, parse_signed};
use kassa_contract::orders::{
    Correction, CorrectionRequest, LineName, Locator, OrderName, PaymentRequest, Purchase, PurchaseLine,
    RefundRequest, Returned, ShipmentRequest, Terms,
};
use kassa_contract::request::{ItemId, Refusal};
use kassa_contract::taxes::{AskedPart, TaxRate};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, WalletAdjustment};
use kassa_protocols::ids::OpId;
use kassa_shop::payment::Command;
use kassa_shop::stock;
use std::error::Error;
use std::str::FromStr;

/// Runs commands outside a script, and returns what a script would show. A test that fails prints the commands.
pub fn play(shop: &mut Shop, commands: &str) -> String {
    println!("{commands}");
    goldenscript::generate(shop, &format!("{commands}\n---\n")).expect("the commands are valid")
}

impl Runner for Shop {
    type Command = goldenscript::Command;

    fn run(&mut self, command: &Self::Command, context: &Context) -> Result<String, Box<dyn Error>> {
        let mut words = Words::of_command(command);
        let (before, mut output) = (show::state(self), Vec::new());
        for _ in 0..words.option("times").map_or(1_u32, parse) {
            self.serial += 1;
            let mut words = words.clone();
            output.extend(self.execute(&command.name, &mut words).err().as_ref().map(show::refusal));
            words.finish();
            self.settle();
            conservation::check(self);
        }
        assert!(output.is_empty() || !context.silent, "{command}: {output:?}");
        output.extend(show::state(self).into_iter().filter(|line| !before.contains(line)));
        Ok(if output.is_empty() { "no change".to_owned() } else { output.join("\n  ") })
    }
}

impl Shop {
    fn execute(&mut self, name: &str, words: &mut Words) -> Result<(), Refusal> {
        let id = words.option("id").unwrap_or_else(|| self.serial.to_string());
        match name {
            "item" => {
                _ = self.ask_stock(&stock::Command::Put {
                    key: OpId(self.serial.into()),
                    row: item(words).into(),
                })?
            }
            "add" | "count" => self.adjust_stock(name == "count", id, words)?,
            "deposit" | "fill" => self.adjust_wallet(name == "fill", id, words)?,
            "buy" => {
                if let Some(reserved) = self.reserve(purchase(words))? {
                    self.decide(reserved)?;
                }
            }
            "reserve" => self.undecided = self.reserve(purchase(words))?,
            "decide" => {
                let reserved = self.undecided.take().expect("`reserve` comes first");
                self.decide(reserved)?;
            }
            "wait_until" => self.wait_until(words.time()),
            _ => self.ask_payment(&decision(name, id, self.now, words).at_level(self.level))?,
        }
        Ok(())
    }

    fn adjust_stock(&mut self, is_count: bool, id: String, words: &mut Words) -> Result<(), Refusal> {
        let (item, location) = words.account();
        let (units, from, account) = (words.first(), words.option("from"), item.at(&location));
        let (units, delta): (_, i128) = if is_count {
            let before = self.stock_accounts().into_iter().find(|it| it.id == account.0);
            (Recount::To(parse(&units)), parse::<i128>(&units) - before.map_or(0, |it| it.balance.value()))
        } else {
            (Recount::By(parse(&units)), parse(&units))
        };
        let source = from.as_ref().map(|from| (item.at(from), -delta));
        let adjustment = StockAdjustment {
            id: id.into(),
            units,
            location: location.into(),
            from: from.map(Into::into),
            ..Default::default()
        };
        self.ask_stock(&stock::Command::Adjust { item, adjustment: adjustment.into() })?;
        for (account, delta) in source.into_iter().chain([(account, delta)]) {
            *self.supply.units.entry(account).or_default() += delta;
        }
        Ok(())
    }

    fn adjust_wallet(&mut self, fills: bool, id: String, words: &mut Words) -> Result<(), Refusal> {
        let (amount, currency) = (money(words.first()).to_units(), words.option("currency").map(currency));
        let delta =
            if fills { i128::MAX - amount - self.wallet().balance(currency).to_units() } else { amount };
        let adjustment = WalletAdjustment { id: id.into(), delta, currency, ..Default::default() };
        self.ask_payment(&Command::Adjust { user: CUSTOMER.into(), adjustment })?;
        let supply = self.supply.money.entry(currency).or_default();
        *supply = supply.wrapping_add(delta);
        Ok(())
    }
}

/// The number of decimals of the currencies that the tests use.
pub fn decimals(code: &str) -> u8 {
    match code {
        "JPY" => 0,
        "KWD" => 3,
        "CLF" => 4,
        _ => 2,
    }
}

fn item(words: &mut Words) -> ItemRow {
    let price = words.option("price").map(money);
    let prices: Amounts = ["EUR", "GBP"]
        .into_iter()
        .filter_map(|code| Some((currency(code), money(words.option(code)?))))
        .collect();
    ItemRow {
        name: words.option("name"),
        sku: words.first().into(),
        price: price.unwrap_or_default(),
        keeps_price: price.is_none(),
        prices: Some(prices).filter(|prices| !prices.is_empty()),
        for_sale: words.option("for_sale").map(parse),
        locations: words.option("locations").unwrap_or_default().split_whitespace().map(Into::into).collect(),
        ..Default::default()
    }
}

fn purchase(words: &mut Words) -> Purchase {
    let code = words.option("currency");
    Purchase {
        name: words.order(),
        terms: match words.option("hold").map(parse) {
            Some(seconds) => Terms::Hold { seconds },
            None if words.flag("wallet") => Terms::Wallet,
            None if words.flag("invoice") => Terms::Invoice { reference: None, due_at: None },
            None => Terms::External { reference: None },
        },
        discount: words.amount("discount"),
        expected_total: words.option("expected_total").map(money),
        decimals: code.as_deref().map_or(0, decimals),
        currency: code.map(currency),
        tax_included: words.flag("tax_included"),
        ship: words.flag("ship"),
        wallet_part: words.amount("wallet_amount"),
        replaces: words.option("replaces").map(Into::into),
        has_own_taxes: words.flag("own_taxes"),
        lines: words.lines(|quantity, line| {
            let (sku, location) = line.account();
            PurchaseLine {
                sku,
                quantity,
                location: location.into(),
                unit_price: line.option("price").map(money),
                stock: !line.flag("no_stock"),
                discount: line.amount("discount"),
                tax: line.amount("tax"),
                limit: line.option("limit").map(parse),
                tax_rate: line.option("rate").map(rate),
            }
        }),
        ..Default::default()
    }
}

/// A command about an order that exists.
fn decision(name: &str, id: String, now: LedgerTime, words: &mut Words) -> Command {
    let order = Locator::Name(words.order());
    let (if_version, reference) = (words.option("if_version").map(parse), words.option("reference"));
    match name {
        "capture" => Command::Capture { order, reference },
        "release" => Command::Release(order),
        "extend" => Command::Extend { order, until: words.time(), now },
        "ship" => {
            let lines = words.lines(|quantity, line| (line.line_name(), quantity));
            Command::Ship {
                order,
                shipment: ShipmentRequest { id: id.into(), lines, reference, if_version, actor: None }.into(),
            }
        }
        "refund" => {
            let taxes: Vec<_> =
                words.option("taxes").unwrap_or_default().split_whitespace().map(part).collect();
            let sum = (!taxes.is_empty()).then(|| taxes.iter().map(|it| it.amount).sum());
            let refund = RefundRequest {
                id: id.into(),
                amount: words.option("amount").map(money).or(sum),
                taxes,
                tax: words.option("tax").map(money),
                unshipped: words.flag("unshipped"),
                to_wallet: words.flag("to_wallet"),
                settled: words.flag("settled"),
                reference,
                if_version,
                actor: None,
                reason: String::new(),
                lines: words.lines(|quantity, line| {
                    (line.line_name(), Returned { quantity, restock: !line.flag("no_restock") })
                }),
            };
            Command::Refund { order, refund: refund.into() }
        }
        "pay" => {
            let amount = SignedMoney(parse_signed(&words.first()).expect("the payment has an amount"));
            let (id, via, reason) = (id.into(), parse(words.first()), String::new());
            let payment = PaymentRequest { id, amount, via, reason, reference, if_version, actor: None };
            Command::RecordPayment { order, payment: payment.into() }
        }
        _ => {
            let (id, reason) = (words.first().into(), "a mistake".to_owned());
            let correction = match name {
                "void_refund" => Correction::VoidRefund { reason },
                "fail" => Correction::FailRefund { reason },
                "void_shipment" => Correction::VoidShipment { reason },
                "track" => Correction::Track { reference: words.first() },
                _ => panic!("there is no command `{name}`"),
            };
            Command::Correct {
                order,
                request: CorrectionRequest { id, correction, if_version, actor: None }.into(),
            }
        }
    }
}

/// The unread arguments of a command or of one of its lines.
#[derive(Clone)]
struct Words(Vec<String>);

impl Words {
    fn of_command(command: &goldenscript::Command) -> Self {
        let word = |argument: &Argument| match argument {
            Argument::KeyValue(key, value) => format!("{key}={value}"),
            Argument::Positional(value) => value.clone(),
            _ => panic!("unknown kind of argument: {argument}"),
        };
        Self(command.args.iter().map(word).collect())
    }

    fn first(&mut self) -> String {
        assert!(!self.0.is_empty(), "an argument is missing");
        self.0.remove(0)
    }

    fn option(&mut self, key: &str) -> Option<String> {
        let at = self.0.iter().position(|word| word.split_once('=').is_some_and(|(it, _)| it == key))?;
        Some(self.0.remove(at).split_off(key.len() + 1))
    }

    fn flag(&mut self, name: &str) -> bool {
        self.0.extract_if(.., |word| word == name).count() > 0
    }

    fn amount(&mut self, key: &str) -> Money {
        self.option(key).map(money).unwrap_or_default()
    }

    fn time(&mut self) -> LedgerTime {
        LedgerTime(parse::<u64>(self.first()).saturating_mul(1_000))
    }

    fn order(&mut self) -> OrderName {
        OrderName {
            customer: self.option("customer").as_deref().unwrap_or(CUSTOMER).into(),
            id: self.first().into(),
        }
    }

    fn account(&mut self) -> (ItemId, String) {
        let word = self.first();
        let (sku, location) = word.split_once('@').unwrap_or((&word, ""));
        (sku.into(), location.into())
    }

    fn line_name(&mut self) -> LineName {
        let word = self.first();
        word.parse().map_or(LineName::Sku(word.as_str().into()), LineName::Index)
    }

    /// Reads all remaining arguments as lines. `read` gets a line's quantity and its other words.
    fn lines<T>(&mut self, read: fn(u64, &mut Self) -> T) -> Vec<T> {
        let line = |text: String| {
            let mut words = Self(text.split_whitespace().map(Into::into).collect());
            let line = read(parse(words.first()), &mut words);
            words.finish();
            line
        };
        self.0.drain(..).map(line).collect()
    }

    fn finish(self) {
        assert!(self.0.is_empty(), "unknown arguments: {:?}", self.0);
    }
}

fn parse<T: FromStr>(word: impl AsRef<str>) -> T {
    word.as_ref().parse().unwrap_or_else(|_| panic!("cannot read `{}`", word.as_ref()))
}

fn money(word: String) -> Money {
    Money::parse(&word).unwrap_or_else(|why| panic!("`{word}` {why}"))
}

fn rate(word: String) -> TaxRate {
    TaxRate::parse(&word).unwrap_or_else(|| panic!("`{word}` is no rate"))
}

/// Reads `RATE:AMOUNT` or `RATE:AMOUNT:TAX`.
fn part(word: &str) -> AskedPart {
    let mut words = Words(word.split(':').map(Into::into).collect());
    AskedPart { rate: rate(words.first()), amount: money(words.first()), tax: words.0.pop().map(money) }
}

fn currency(code: impl AsRef<str>) -> Currency {
    Currency::parse(code.as_ref()).expect("a currency has three capital letters")
}
