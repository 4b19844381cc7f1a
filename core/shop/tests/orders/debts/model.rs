//! Follows an order's money as a bookkeeper would: with a running balance for each way that money takes. It shares no code with
//! the product, which derives everything from the order's lists. Amounts are whole numbers.

use kassa_contract::orders::Via;

#[derive(Clone, Copy, Debug)]
pub enum Step {
    Refund { amount: i64, to_wallet: bool },
    Settle { amount: i64, reference: u8 },
    Pay { amount: i64, via: Via, reference: u8 },
    Fail(usize),
    Void(usize),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Refund {
    pub wallet: i64,
    pub external: i64,
    pub settled: i64,
    pub offset: i64,
    pub has_failed: bool,
    pub is_voided: bool,
    /// The reference of a settled refund.
    pub reference: Option<u8>,
}

#[derive(Clone, Debug, Default)]
pub struct Books {
    /// The total, less the refunds.
    pub price: i64,
    /// The customer's wallet.
    pub balance: i64,
    /// What the customer has paid from the wallet, by card and otherwise, less what went back the same way.
    pub from_wallet: i64,
    pub by_card: i64,
    pub otherwise: i64,
    /// What payments have taken from the provider, and what they have put into the wallet, without giving or taking it back.
    pub withdrawn: i64,
    pub credited: i64,
    pub provider_references: Vec<u8>,
    pub refunds: Vec<Refund>,
}

impl Books {
    pub const fn outstanding(&self) -> i64 {
        self.price - self.from_wallet - self.by_card - self.otherwise
    }

    /// The books after a step. `None` if the step has to be refused.
    pub fn after(&self, step: Step) -> Option<Self> {
        let mut next = self.clone();
        match step {
            Step::Refund { amount, to_wallet } => next.add_refund(self.split(amount, to_wallet)),
            Step::Settle { reference, .. } if self.provider_references.contains(&reference) => return None,
            Step::Settle { amount, reference } => {
                next.add_refund(Refund { settled: amount, reference: Some(reference), ..Refund::default() });
            }
            Step::Pay { amount, via, reference } => next.pay(amount, via, reference)?,
            Step::Fail(id) => next.fail(id)?,
            Step::Void(id) => next.void(id),
        }
        let is_possible = next.price >= 0 && next.balance >= 0 && next.by_card >= 0;
        (is_possible && next.outstanding() <= next.price).then_some(next)
    }

    /// Hands out the refund coin by coin.
    fn split(&self, amount: i64, to_wallet: bool) -> Refund {
        let mut owed = self.outstanding().max(0);
        let mut not_from_wallet = self.price - owed - self.from_wallet.max(0);
        let mut refund = Refund::default();
        for _ in 0..amount {
            if owed > 0 {
                owed -= 1;
                refund.offset += 1;
            } else if to_wallet || not_from_wallet <= 0 {
                refund.wallet += 1;
            } else {
                not_from_wallet -= 1;
                *if refund.external < self.by_card { &mut refund.external } else { &mut refund.offset } += 1;
            }
        }
        refund
    }

    fn add_refund(&mut self, refund: Refund) {
        self.book(refund, 1);
        self.refunds.push(refund);
    }

    fn book(&mut self, Refund { wallet, external, settled, offset, .. }: Refund, sign: i64) {
        self.price -= sign * (wallet + external + settled + offset);
        self.by_card -= sign * (external + settled);
        self.from_wallet -= sign * wallet;
        self.balance += sign * wallet;
    }

    fn pay(&mut self, amount: i64, via: Via, reference: u8) -> Option<()> {
        match via {
            Via::Provider => {
                let is_settled =
                    self.refunds.iter().any(|it| !it.is_voided && it.reference == Some(reference));
                (amount <= self.withdrawn && !is_settled).then_some(())?;
                self.provider_references.push(reference);
                self.withdrawn -= amount;
                self.by_card += amount;
            }
            Via::Wallet => {
                (amount < 0 || amount <= self.outstanding().max(self.credited)).then_some(())?;
                self.credited = (self.credited - amount).max(0);
                self.from_wallet += amount;
                self.balance -= amount;
            }
            Via::Other => self.otherwise += amount,
        }
        Some(())
    }

    fn fail(&mut self, id: usize) -> Option<()> {
        let refund = &mut self.refunds[id];
        if !refund.has_failed {
            (!refund.is_voided && refund.external > 0).then_some(())?;
            self.by_card += refund.external;
            refund.offset += std::mem::take(&mut refund.external);
            refund.has_failed = true;
        }
        Some(())
    }

    fn void(&mut self, id: usize) {
        if !std::mem::replace(&mut self.refunds[id].is_voided, true) {
            self.book(self.refunds[id], -1);
        }
    }
}
