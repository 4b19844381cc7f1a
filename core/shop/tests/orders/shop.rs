//! One payment shard and one stock shard, with messages that arrive at once. The simulator and the models cover delays and faults.

use bytes::Bytes;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{Account, AccountId, Head, LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, Purchase, PurchaseLine};
use kassa_contract::request::{Answer, ItemId, Refusal};
use kassa_contract::v1::Declined;
use kassa_protocols::ids::{Ballot, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::tables::State;
use kassa_shop::checkout::step::Subject;
use kassa_shop::ledger::{Entry, PAGES, Posting};
use kassa_shop::machine::{Effect, Machine, Saved, Sharded, decode, from_pages};
use kassa_shop::payment::{self, Payments, ReservedPurchase, placed_before, units_to_reserve};
use kassa_shop::stock::{self, Stock};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The only customer with a wallet.
pub const CUSTOMER: &str = "ann";
const SHARD: ShardNo = ShardNo(0);

pub struct Shop {
    pub payment: Replica<Payments>,
    pub stock: Replica<Stock>,
    pub level: Level,
    pub now: LedgerTime,
    pub supply: Supply,
    /// A purchase between its reservation and its decision.
    pub undecided: Option<ReservedPurchase>,
    /// Counts the commands, to give each its own ids.
    pub serial: u64,
}

/// The money and the units that adjustments have brought into the shop. Sums of money wrap around, since a wallet can be
/// filled to its bound more than once.
#[derive(Default)]
pub struct Supply {
    pub money: BTreeMap<Option<Currency>, i128>,
    pub units: BTreeMap<ItemId, i128>,
}

impl Shop {
    pub fn new() -> Self {
        let mut payment = Replica::<Payments>::new(payment::Query::Lookup, &[CUSTOMER, "bob"]);
        payment.run(&payment::Command::Upgrade);
        payment.run(&payment::Command::Put { user: CUSTOMER.into(), adjustment: None });
        Self {
            payment,
            stock: Replica::new(stock::Query::Lookup, &["mug", "tea", "coat"]),
            level: Level::HIGHEST,
            now: LedgerTime(0),
            supply: Supply::default(),
            undecided: None,
            serial: 0,
        }
    }

    pub fn ask_payment(&mut self, command: &payment::Command) -> Result<(), Refusal> {
        let (outcome, has_changed) = self.payment.run(command);
        let result = if let payment::Outcome::Refused(refusal) = outcome {
            Err(refusal)
        } else if let payment::Outcome::Unchanged(_, declined) = outcome {
            declined.map_or(Ok(()), |why| Err(why.into()))
        } else {
            return Ok(());
        };
        assert!(!has_changed, "a refusal or a repeat has changed payment's records");
        result
    }

    pub fn ask_stock(&mut self, command: &stock::Command) -> Result<stock::Outcome, Refusal> {
        let (outcome, has_changed) = self.stock.run(command);
        let stock::Outcome::Refused(refusal) = outcome else { return Ok(outcome) };
        assert!(!has_changed, "a refusal has changed stock's records");
        Err(refusal)
    }

    /// Does a leader's work before the decision of a purchase. Returns `None` for a repeat.
    pub fn reserve(&mut self, purchase: Purchase) -> Result<Option<ReservedPurchase>, Refusal> {
        if let Some(before) = placed_before(&mut self.payment.state, &purchase) {
            return before.map(|_| None);
        }
        let units = units_to_reserve(&mut self.payment.state, &purchase)?;
        let (purchase, txn) = (Arc::new(purchase), txn_id(self.serial));
        let (lines, purpose) =
            (units.clone().into_iter().collect(), Subject::Purchase(purchase.clone()).purpose());
        let outcome =
            self.ask_stock(&stock::Command::ReserveFor { txn, lines, watermark: txn_id(0), purpose })?;
        let quotes = if let stock::Outcome::Priced(prices) = outcome {
            prices.into_iter().map(Some).collect()
        } else if let stock::Outcome::Quoted(quotes) = outcome {
            quotes
        } else {
            panic!("the purchase would have to wait: {outcome:?}")
        };
        let price = |line: &PurchaseLine| {
            let quoted = || quotes[units.keys().position(|id| *id == line.sku.at(&line.location))?];
            line.unit_price
                .or_else(quoted)
                .ok_or_else(|| Declined::NoPrice(line.sku.clone(), purchase.currency))
        };
        let prices: Result<Vec<Money>, _> = purchase.lines.iter().map(price).collect();
        let prices = prices.inspect_err(|_| self.abort(txn))?;
        Ok(Some(ReservedPurchase {
            purchase,
            txn,
            shards: vec![SHARD],
            stock_shards: 1,
            prices,
            now: self.now,
        }))
    }

    pub fn decide(&mut self, purchase: ReservedPurchase) -> Result<(), Refusal> {
        let txn = purchase.txn;
        self.ask_payment(&payment::Command::Place(purchase)).inspect_err(|_| self.abort(txn))
    }

    fn abort(&mut self, txn: TxnId) {
        self.stock.run(&stock::Command::Release { txns: [txn].into(), watermark: txn_id(0) });
    }

    pub fn wait_until(&mut self, time: LedgerTime) {
        self.now = time;
        self.payment.run(&payment::Command::Clock(time));
        self.payment.run(&payment::Command::Expire(time));
    }

    /// Brings all of payment's decisions to stock.
    pub fn settle(&mut self) {
        let deliveries = self.payment.machine.outbox().each().flat_map(|(_, queue)| queue).cloned().collect();
        self.stock.run(&stock::Command::Deliver { payment: SHARD, deliveries });
        self.payment.run(&payment::Command::Delivered { shard: SHARD, mark: self.stock.machine.mark(SHARD) });
        while let Some(&txn) = self.payment.machine.unfinished().keys().next() {
            self.stock.run(&stock::Command::Confirm { txns: [txn].into(), watermark: txn_id(0) });
            self.payment.run(&payment::Command::Finished(vec![txn]));
        }
    }

    pub fn read_payment(&mut self, op: LedgerOp) -> LedgerAnswer {
        let outcome = self.payment.machine.query(&mut self.payment.state, &payment::Query::Ledger(op));
        let payment::Outcome::Done(Answer::Ledger(answer)) = outcome else {
            panic!("unexpected {outcome:?}")
        };
        *answer
    }

    pub fn orders(&mut self) -> Vec<Order> {
        let answer = self.read_payment(LedgerOp::Orders { after: None, limit: u16::MAX });
        let LedgerAnswer::Orders { orders, next: None } = answer else {
            panic!("the orders do not fit into one page")
        };
        orders
    }

    /// The accounts of all items and locations.
    pub fn stock_accounts(&mut self) -> Vec<Account> {
        let query = stock::Query::Ledger(LedgerOp::Accounts { after: None, limit: u16::MAX });
        if let stock::Outcome::Done(Answer::Ledger(answer)) =
            self.stock.machine.query(&mut self.stock.state, &query)
            && let LedgerAnswer::Accounts { accounts, next: None, .. } = *answer
        {
            return accounts;
        }
        panic!("the accounts do not fit into one page")
    }

    pub fn wallet(&mut self) -> payment::User {
        self.payment.machine.user(&mut self.payment.state, &CUSTOMER.into()).expect("the customer exists")
    }
}

fn txn_id(n: u64) -> TxnId {
    TxnId { shard: SHARD, ballot: Ballot::new(1, PodId(0)), n }
}

/// A state machine with its records.
pub struct Replica<M: Machine> {
    pub machine: M,
    pub state: State,
    /// The lookups whose answers each command must keep, unless the machine says that the command has an effect on them.
    lookups: Vec<M::Query>,
}

impl<M: Sharded<Outcome: PartialEq>> Replica<M> {
    fn new(lookup: fn(Arc<[AccountId]>) -> M::Query, ids: &[&str]) -> Self {
        let (state, lookups) = (
            State::new(Shard::CLUSTER, None, Arc::new(())),
            ids.iter().map(|&id| lookup([id.into()].into())),
        );
        let mut replica = Self { machine: M::default(), state, lookups: lookups.collect() };
        replica.run(&M::clock_command(LedgerTime(1)));
        replica
    }

    /// Applies a command, and also returns whether any record has changed. The machine is first rebuilt from its records, as
    /// after a restart, so that a rule cannot rely on state that is never saved.
    pub fn run(&mut self, command: &M::Command) -> (M::Outcome, bool) {
        self.machine = M::default();
        let (mut saved, before) = (Saved::load(&mut self.machine, &self.state), self.state.scan(&[]));
        let unaffected: Vec<_> = (0..self.lookups.len())
            .filter(|&no| self.machine.effect(command, &self.lookups[no]) == Effect::Nothing)
            .collect();
        let shown = self.look_up(&unaffected);
        let outcome = self.machine.execute(command, &mut self.state);
        assert_eq!(self.look_up(&unaffected), shown, "a lookup was said to be unaffected by {command:?}");
        saved.save(&self.machine, &mut self.state);
        (outcome, self.state.scan(&[]) != before)
    }

    /// Answers the lookups with these numbers. Their reads are not counted.
    fn look_up(&mut self, numbers: &[usize]) -> Vec<M::Outcome> {
        let reads = self.state.reads;
        let answers =
            numbers.iter().map(|&no| self.machine.query(&mut self.state, &self.lookups[no])).collect();
        self.state.reads = reads;
        answers
    }

    pub fn reads(&self) -> u64 {
        self.state.reads
    }

    /// The ledger's entries about accounts, oldest first.
    pub fn postings(&self) -> Vec<Posting> {
        let mut entries: Vec<Bytes> = from_pages(PAGES, &self.state);
        let (_, open_page): (Head, Bytes) =
            decode(&self.machine.ledger().record().expect("the ledger has begun").1);
        let mut rest = &open_page[..];
        while let Ok((entry, after)) = postcard::take_from_bytes(rest) {
            entries.push(entry);
            rest = after;
        }
        entries
            .iter()
            .filter_map(|entry| Entry::decode(entry).expect("an entry decodes").posting().cloned())
            .collect()
    }
}
