//! Forges one field of a record or an entry on its way to the audit, which has to name the fault. `commerce` has the true story.

use super::commerce::EUR;
use super::*;
use kassa_contract::orders::{Refund, Shipment, Tracking};
use kassa_shop::ledger::{Body, Change, Decision, MoveKind, OrderEvent, Posting};

/// A shop whose answers pass through a function.
pub struct Forged<'a>(pub(super) Shop, pub &'a dyn Fn(&mut LedgerAnswer));

impl Cluster for Forged<'_> {
    fn shards(&self) -> u16 {
        1
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
        let mut answer = self.0.ask(shard, op).await?;
        self.1(&mut answer);
        Ok(answer)
    }

    async fn pause(&self) {}
}

fn answers(expected: &str, forge: &dyn Fn(&mut LedgerAnswer)) {
    let found = findings(&Forged(Shop::after_story(), forge));
    assert!(found.iter().any(|it| it.contains(expected)), "{expected:?} is not in {found:#?}");
}

fn records(expected: &str, forge: impl Fn(&mut Account)) {
    answers(expected, &|answer| {
        let LedgerAnswer::Accounts { accounts, .. } = answer else { return };
        accounts.iter_mut().for_each(&forge);
    });
}

/// A forged entry has to fail the audit of its period too.
fn postings(expected: &str, forge: impl Fn(&mut Posting)) {
    let forge = forge_postings(forge);
    answers(expected, &forge);
    let found =
        findings_in(&Forged(Shop::after_story(), &forge), Period { from: Some(LedgerTime(1_000)), to: None });
    assert!(!found.is_empty(), "the period hides {expected:?}");
}

pub fn forge_postings(forge: impl Fn(&mut Posting)) -> impl Fn(&mut LedgerAnswer) {
    move |answer| {
        let LedgerAnswer::Entries { entries, .. } = answer else { return };
        for (_, stored) in entries {
            let mut entry = Entry::decode(stored).unwrap();
            let Body::Posting(posting) = &mut entry.body else { continue };
            forge(posting);
            *stored = postcard::to_vec(&entry).unwrap().into();
        }
    }
}

fn purchases(expected: &str, forge: impl Fn(&mut Order)) {
    postings(expected, |posting| {
        let Change::Placed(order) = &mut posting.change else { return };
        forge(order);
    });
}

fn decisions(expected: &str, forge: impl Fn(&mut Decision)) {
    postings(expected, |posting| {
        let Change::Decided(decision) = &mut posting.change else { return };
        forge(decision);
    });
}

fn refunds(expected: &str, forge: impl Fn(&mut Refund)) {
    decisions(expected, |decision| {
        let OrderEvent::Refunded(refund) = &mut decision.event else { return };
        forge(refund);
    });
}

fn shipments(expected: &str, forge: impl Fn(&mut Shipment)) {
    decisions(expected, |decision| {
        let OrderEvent::Shipped(shipment) = &mut decision.event else { return };
        forge(shipment);
    });
}

#[test]
fn a_forged_record_is_named() {
    records("the committed units are 0 and 2", |it| it.committed = 0);
    records("item pen: its record differs", |it| it.listing.prices.clear());
    records("item cup: its record differs", |it| it.listing.off_sale = true);
    records("the name, the prices", |it| it.listing.name = "Pen".into());
    records("the balances in EUR are 0 and 38", |it| it.balances.clear());
    records("the balances in EUR are 1 and 0", |it| _ = it.balances.insert(EUR, Money::whole(1)));
    answers("location pen/north: 2 units are committed, and its open orders have 4", &|answer| {
        let LedgerAnswer::Orders { orders, .. } = answer else { return };
        orders.iter_mut().for_each(|order| order.shipments.clear());
    });
}

#[test]
fn a_forged_entry_of_an_account_is_named() {
    postings("changes 0 committed units by 5, and shows 10", |it| it.committed *= 2);
    postings("changes 0 EUR by 50, and shows 0", |it| it.currency_balance = Money::ZERO);
    postings("item pen: transfer t takes 8 units, and no other location gets as many", |it| {
        let Change::Adjusted(received) = &mut it.change else { return };
        received.delta -= 1;
    });
    postings("location pen/north: its entries are of other checkouts or orders", |it| {
        if let Change::Moved { cause, .. } = &mut it.change
            && let MoveKind::Ship(id) = &cause.kind
        {
            cause.kind = MoveKind::WriteOff(id.clone());
        }
    });
}

#[test]
fn a_forged_purchase_or_replacement_is_named() {
    purchases("order o1: 24 is not the sum of its lines", |it| it.tax_included = true);
    purchases("the wallet pays 14 of its total of 9", |it| {
        (it.lines[0].quantity, it.total) = (1, Money::whole(9))
    });
    purchases("order o2: it replaces another hold", |it| it.replaces = None);
    purchases("order o2: its inherited units and the freed ones", |it| it.lines[0].inherited /= 2);
    for (expected, units) in
        [("o2: its inherited units and the freed ones", 2), ("frees more units than it held", 7)]
    {
        decisions(expected, |it| {
            let OrderEvent::Replaced { freed, .. } = &mut it.event else { return };
            freed.values_mut().for_each(|freed| *freed = units);
        });
    }
}

#[test]
fn a_forged_decision_is_named() {
    decisions("order o1: its entry of version 2 does not continue", |it| it.tax = Money::ZERO);
    let extensions = |expected, forge: fn(&mut Decision)| {
        decisions(expected, |it| {
            if matches!(it.event, OrderEvent::Extended(_)) {
                forge(it)
            }
        });
    };
    extensions("order o2: its entry of version 2 does not continue", |it| it.currency = None);
    extensions("order o2: its entry of version 2 does not continue", |it| it.wallet_part = Money::ZERO);
    extensions("does not make the hold longer", |it| it.event = OrderEvent::Extended(LedgerTime(1)));
    shipments("its entry of version 4 does not continue", |it| it.version += 1);
    shipments("a shipment is made twice", |it| it.id = "first".into());
    shipments("a new shipment is already corrected", |it| {
        it.tracking = Some(Tracking { time: it.time, version: it.version, reference: "1Z9".into() })
    });
    shipments("a shipment names an unknown line", |it| it.lines[0].0 = 1);
    shipments("are shipped or cancelled than were committed", |it| it.lines[0].1 = 3);
    shipments("are returned than were shipped", |it| it.lines[0].1 = 0);
    refunds("are shipped or cancelled than were committed", |it| it.lines[0].1.quantity = 5);
    refunds("its refunds have 6 of tax, and it has 5", |it| it.tax = Money::whole(3));
    refunds("the provider pays back 1 more than it has taken", |it| it.amount = Money::whole(7));
    refunds("the wallet gets more than a refund's amount", |it| it.amount = Money::whole(1));
}
