//! A shop in memory, which answers the questions of a [`Case`] as a cluster would.

use super::accounts::{Customer, Item};
use crate::account::Account;
use crate::options::Options;
use crate::plan::case::Case;
use crate::plan::catalog::CatalogBuilder;
use crate::plan::facts::{Facts, Question};
use crate::plan::run::{Run, Sample};
use crate::plan::statement::Statement;
use crate::plan::unlisted::Unlisted;
use crate::plan::{Change, Periods};
use crate::read::{Source, Table};
use crate::row::Kind;
use clap::Parser;
use jiff::Timestamp;
use kassa_contract::level::Level;
use std::collections::BTreeMap;

/// The `--id` of each import.
pub const NAME: &str = "own";

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    options: Options,
}

#[derive(Default)]
pub struct Shop {
    items: BTreeMap<String, Item>,
    customers: BTreeMap<String, Customer>,
    /// The id of the account that was created last.
    newest: String,
    /// The ledger's time, in seconds. Each event has its own.
    now: i64,
    /// The value of `--counted-at`.
    counted_at: Option<Timestamp>,
    /// An item as the plan has looked it up, if it has changed since.
    looked_up: Option<Account>,
}

/// The plan of all accounts of a file.
#[derive(Default)]
pub struct Plan {
    pub changes: Vec<Change>,
    pub unlisted: Unlisted,
    /// How many adjustments and statements were looked up.
    pub lookups: usize,
    /// How many entries were read for the periods since `--counted-at`.
    pub entries_read: usize,
}

impl Shop {
    pub fn after(events: &str) -> Self {
        let mut shop = Self::default();
        shop.play(events);
        shop
    }

    /// Plays events, which are separated by commas. An event is about the account that was created last. It is about an item's
    /// unnamed location unless it ends like `at berlin`.
    ///
    /// | event | means |
    /// |---|---|
    /// | `item A`, `draft A` | The item is created on sale, or off sale, with a price of 5. |
    /// | `named Mug`, `recall`, `publish` | Its settings change. |
    /// | `price 7`, `price 7 EUR`, `unpriced` | It gets a price, or has none in the unnamed currency. |
    /// | `adjust -2` | Staff add or take units. |
    /// | `own 5`, `own-step -2` | This import has made its first or its second adjustment. |
    /// | `sell 2`, `return 2` | Units leave or come back with an order. |
    /// | `commit 2`, `write-off 2`, `void 2` | Units are paid for, are cancelled without restocking, or are committed again. |
    /// | `hold 2`, `release 2` | Units wait for a payment, or no longer do. |
    /// | `idle 3` | So many entries change no units. |
    /// | `trim` | The item's first entry is trimmed. |
    /// | `COUNT` | This is the time of `--counted-at`, which the import then gets. |
    /// | `LOOKUP` | The plan looks the item up now, and reads its statement after the later events. |
    /// | `customer ann` | The customer is created. |
    /// | `has 5`, `has 5 EUR` | The wallet has this balance now. |
    /// | `got 5`, `got 5 EUR` | This import has opened the balance. |
    pub fn play(&mut self, events: &str) {
        for event in events.split(',').map(str::trim).filter(|event| !event.is_empty()) {
            self.now += 1;
            let time = Timestamp::from_second(self.now).unwrap();
            let (event, location) = event.split_once(" at ").unwrap_or((event, ""));
            let (verb, argument) = event.split_once(' ').unwrap_or((event, ""));
            if matches!(verb, "item" | "draft" | "customer") {
                argument.clone_into(&mut self.newest);
            }
            let id = self.newest.clone();
            match verb {
                "COUNT" => self.counted_at = Some(time),
                "LOOKUP" => self.looked_up = Some(self.items[&id].account(&id)),
                "customer" | "has" | "got" => self.customers.entry(id).or_default().play(verb, argument),
                _ => self.items.entry(id).or_default().play(verb, argument, location, time),
            }
        }
    }

    pub fn plan(&self, flags: &str, file: &str) -> Plan {
        self.plan_again(flags, file, Periods::new())
    }

    /// `earlier` is what an earlier plan has read of the file's only item.
    pub fn plan_again(&self, flags: &str, file: &str, mut earlier: Periods) -> Plan {
        let Flags { mut options } = Flags::parse_from(["import"].into_iter().chain(flags.split_whitespace()));
        options.counted_at = self.counted_at.map(|time| time.to_string());
        let mut table = Table::read(Source::Memory(file.into()), &options).unwrap();
        assert!(
            options.skip_bad_rows || table.report.rows(crate::Severity::Wrong) == 0,
            "{:?}",
            table.report
        );
        self.link(&mut table);
        let items = Vec::from_iter(self.items.iter().map(|(sku, item)| item.account(sku)));
        let customers = Vec::from_iter(self.customers.iter().map(|(id, customer)| customer.account(id)));
        let accounts: &[Account] = if table.header().kind == Kind::Items { &items } else { &customers };
        let mut builder = CatalogBuilder::new(&table).unwrap();
        accounts.iter().for_each(|account| builder.add(account.clone()));
        let catalog = builder.finish();
        let run = Run {
            table: &table,
            name: NAME,
            counted_at: self.counted_at,
            level: Level::CORRECTIONS,
            sample: Sample::of(&items),
            has_ignored_locations: false,
        };
        let mut plan = Plan::default();
        accounts.iter().for_each(|account| plan.unlisted.check(account, &table));
        for rows in table.rows_by_id().map(Result::unwrap) {
            let id = &rows[0].id;
            let account = self.looked_up.iter().chain(accounts).find(|account| account.id == *id);
            let mut facts = Facts::default();
            let writes = loop {
                let case = Case {
                    run: &run,
                    catalog: Some(&catalog),
                    id,
                    account,
                    facts: &facts,
                    only_checks: false,
                };
                match case.decide(&rows) {
                    Ok(writes) => break writes,
                    Err(question) => plan.entries_read += self.answer(question, id, &mut facts, &mut earlier),
                }
                plan.lookups += 1;
            };
            plan.changes.push(Change { rows, before: account.cloned(), writes, periods: facts.periods });
        }
        plan
    }

    fn link(&self, table: &mut Table) {
        if let Some(mut labels) = table.labels().unwrap() {
            self.items.keys().for_each(|sku| labels.add_item(sku));
            table.link(&labels).unwrap();
        }
    }

    /// Returns how many entries were read for a period.
    fn answer(&self, question: Question, id: &str, facts: &mut Facts, earlier: &mut Periods) -> usize {
        let mut entries_read = 0;
        match question {
            Question::StockAdjustment(adjustment) => {
                let entry = self.items[id].adjustment(&adjustment);
                facts.stock_adjustments.insert(adjustment, entry);
            }
            Question::WalletAdjustment(adjustment) => {
                let entry = self.customers[id].adjustments.get(&adjustment).cloned();
                facts.wallet_adjustments.insert(adjustment, entry);
            }
            Question::Statement(key) => {
                let mut statement = Statement::new(key.reach.clone());
                self.items[&key.sku].each_entry(key.location.as_deref(), |entry| statement.push(entry));
                facts.statements.insert(key, statement);
            }
            Question::Period(location, start) => {
                let mut period = earlier.remove(&location).unwrap_or_default().resumed();
                self.items[id].each_entry(location.as_deref(), |entry| {
                    entries_read += 1;
                    period.push(entry, start)
                });
                facts.periods.insert(location, period);
            }
            Question::Units(location) => {
                let units = self.items[id].account(id).units_at(location.as_deref()).unwrap();
                facts.newer_units.insert(location, units);
            }
            Question::Catalog => panic!("the catalog is given"),
        }
        entries_read
    }
}
