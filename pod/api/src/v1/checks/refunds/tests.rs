//! The rule over all short histories of refunds: units have a default exactly if the customer then gets their value, neither more
//! nor less, supposing that all money beyond the earlier refunds' lines was for these units.

use super::*;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{Line, LineName, Returned, Void};

/// The longest history that is tried.
const STEPS: usize = 4;
/// An order has three mugs at 10 and a lamp at 50. This is the line of each unit.
const LINE_OF_UNIT: [usize; 4] = [0, 0, 0, 1];

fn cents(count: i128) -> Money {
    Money::from_units(count * Money::whole(1).to_units() / 100).unwrap()
}

/// An order, and the test's own account of it in cents. Units come back in the sequence of [`LINE_OF_UNIT`].
#[derive(Clone)]
struct History {
    order: Order,
    /// What the customer has paid for each unit.
    values: [i128; 4],
    returned: usize,
    /// For each refund, its amount and the value of its units.
    refunds: Vec<(i128, i128)>,
}

impl History {
    fn new(currency: Option<Currency>, discount: i128, values: [i128; 4]) -> Self {
        let line = |quantity, price| Line { quantity, unit_price: Money::whole(price), ..Line::default() };
        let mut order = Order {
            state: OrderState::Paid,
            lines: vec![line(3, 10), line(1, 50)],
            discount: cents(discount),
            currency,
            decimals: 2,
            ..Order::default()
        };
        order.total = order.checked_total().unwrap();
        assert_eq!(order.total, cents(values.iter().sum()));
        Self { order, values, returned: 0, refunds: Vec::new() }
    }

    /// The lines and the value of the next `count` units.
    fn units(&self, count: usize) -> (Vec<(usize, Returned)>, i128) {
        let (next, one) = (self.returned..self.returned + count, Returned { quantity: 1, restock: false });
        (next.clone().map(|unit| (LINE_OF_UNIT[unit], one)).collect(), self.values[next].iter().sum())
    }

    fn standing(&self) -> impl Iterator<Item = (i128, i128)> {
        self.refunds.iter().zip(&self.order.refunds).filter(|(_, it)| it.voided.is_none()).map(|(it, _)| *it)
    }

    /// Refunds `count` units for their value and `more`, if the order has that much left.
    fn refund(&self, count: usize, more: i128, settled: bool) -> Option<Self> {
        let (lines, value) = (self.returned + count <= LINE_OF_UNIT.len()).then(|| self.units(count))?;
        let (amount, mut after) = (cents(value + more), self.clone());
        after.order.refunds.push(Refund { amount, lines, settled, ..Refund::default() });
        after.refunds.push((value + more, value));
        after.returned += count;
        (amount <= self.order.unrefunded().amount).then_some(after)
    }

    fn void(&self, index: usize) -> Option<Self> {
        let (mut after, void) =
            (self.clone(), Void { time: LedgerTime(0), version: 0, reason: String::new() });
        after.order.refunds[index].voided.replace(void).is_none().then_some(after)
    }

    fn next_steps(&self) -> impl Iterator<Item = Self> {
        let with_lines = [(1, 0), (2, 0), (1, -1), (1, 1), (1, 2_000)];
        let without_lines = [(0, 0), (0, 1), (0, 2_000)];
        let kinds = with_lines.into_iter().chain(without_lines);
        let refunds =
            kinds.flat_map(|(count, more)| [false, true].map(|settled| self.refund(count, more, settled)));
        refunds.chain((0..self.refunds.len()).map(|index| self.void(index))).flatten()
    }

    /// Tries each number of units after this history, and after all that continue it. Counts the refusals and the defaults.
    fn check(&self, steps: usize, counts: &mut [usize; 2]) {
        let excess: i128 = self.standing().map(|(amount, value)| (amount - value).max(0)).sum();
        for count in 1..=LINE_OF_UNIT.len() - self.returned {
            let (lines, value) = self.units(count);
            let is_right = self.order.value_of(&lines).0.saturating_add(cents(excess)) == cents(value);
            let lines = lines.into_iter().map(|(index, it)| (LineName::Index(index as u64), it)).collect();
            let has_default =
                !needs_amount(&self.order, &RefundRequest { lines, ..RefundRequest::default() });
            assert_eq!(has_default, is_right, "{count} units of {:#?}", self.order);
            counts[usize::from(has_default)] += 1;
        }
        if steps > 0 {
            self.next_steps().for_each(|next| next.check(steps - 1, counts));
        }
    }
}

#[test]
fn units_have_a_default_exactly_if_it_cannot_pay_too_much() {
    let euro = Some(Currency(*b"EUR"));
    for start in [
        History::new(euro, 0, [1_000, 1_000, 1_000, 5_000]),
        // The mugs' values differ by their rounding.
        History::new(euro, 2_667, [666, 667, 667, 3_333]),
        History::new(None, 0, [1_000, 1_000, 1_000, 5_000]),
        History::new(None, 1_600, [800, 800, 800, 4_000]),
    ] {
        let mut counts = [0; 2];
        start.check(STEPS, &mut counts);
        assert!(counts.iter().all(|count| *count > 1_000), "{counts:?}");
    }
}
