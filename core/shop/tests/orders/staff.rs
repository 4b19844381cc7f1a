//! The actors in entries, and the names of items.

use crate::commands::play;
use crate::shop::{CUSTOMER, Shop};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Fingerprint, LineName, Locator, OrderName, PaymentRequest, RefundRequest,
    ShipmentRequest, Via,
};
use kassa_contract::request::Op;
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Op, WalletAdjustment};
use kassa_protocols::ids::OpId;
use kassa_shop::ledger::Posting;
use kassa_shop::operations::{Access, Typed};
use kassa_shop::restore::Restorable;
use kassa_shop::stock::{Stock, item_key};

/// One of each operation that records an actor.
fn writes() -> Vec<Op> {
    let order = || Locator::Name(OrderName { customer: CUSTOMER.into(), id: "a".into() });
    let deposit = |id: &str| WalletAdjustment { id: id.into(), delta: 1, ..Default::default() };
    let (amount, correction) = (Money::whole(1), Correction::VoidShipment { reason: String::new() });
    let of_v1 = [
        V1Op::PutItem(ItemRow { sku: "tea".into(), ..Default::default() }),
        V1Op::AdjustStock(
            "tea".into(),
            StockAdjustment { id: "d".into(), units: Recount::By(1), ..Default::default() },
        ),
        V1Op::PutCustomer(CUSTOMER.into(), Some(deposit("first"))),
        V1Op::AdjustWallet(CUSTOMER.into(), deposit("second")),
        V1Op::Refund(order(), RefundRequest { id: "r".into(), amount: Some(amount), ..Default::default() }),
        V1Op::Ship(order(), ShipmentRequest { id: "s".into(), ..Default::default() }),
        V1Op::Correct(
            order(),
            CorrectionRequest { id: "s".into(), correction, if_version: None, actor: None },
        ),
        V1Op::RecordPayment(
            order(),
            PaymentRequest {
                id: "p".into(),
                amount: amount.into(),
                via: Via::Other,
                reason: String::new(),
                reference: None,
                if_version: None,
                actor: None,
            },
        ),
    ];
    let older = [
        Op::AddStock { item: "mug".into(), units: 2 },
        Op::SubtractStock { item: "mug".into(), units: 1 },
        Op::AddFunds { user: CUSTOMER.into(), amount: Money::whole(2) },
        Op::Pay { user: CUSTOMER.into(), amount },
    ];
    of_v1.into_iter().map(Op::from).chain(older).collect()
}

/// Carries out a write that has to succeed, and returns its entries.
fn write(shop: &mut Shop, op: &Op, key: OpId) -> Vec<Posting> {
    let key = if let Op::V1(op) = op { op.key(key) } else { key };
    let (of_stock, of_payment) = (shop.stock.postings().len(), shop.payment.postings().len());
    let typed = Typed::of(op, key, 1);
    if let Typed::Stock(_, Access::Write(command)) = typed {
        shop.ask_stock(&command).expect("stock accepts the write");
    } else if let Typed::Payment(_, Access::Write(command)) = typed {
        shop.ask_payment(&command).expect("payment accepts the write");
    }
    [&shop.stock.postings()[of_stock..], &shop.payment.postings()[of_payment..]].concat()
}

#[test]
fn an_actor_changes_nothing_but_the_name_in_the_entry() {
    let [mut shop, mut anonymous] = [Shop::new(), Shop::new()];
    for shop in [&mut shop, &mut anonymous] {
        play(shop, "(item mug price=5)\n(add mug 1)\n(buy a '1 mug' ship)");
    }
    for (op, key) in writes().into_iter().zip((100..).map(OpId)) {
        let expected =
            Posting { actor: Some("packer-1".into()), ..write(&mut anonymous, &op, key).remove(0) };
        assert_eq!(write(&mut shop, &op.clone().with_actor(&"packer-1".into()), key), [expected]);
        assert_eq!(write(&mut shop, &op.with_actor(&"renewed".into()), key), [], "a repeat writes nothing");
    }
}

#[test]
fn an_actor_is_dropped_below_level_4() {
    for op in writes() {
        let named = op.clone().with_actor(&"packer-1".into());
        if let (Op::V1(op), Op::V1(named)) = (&op, &named) {
            assert_eq!(op.key(OpId(1)), named.key(OpId(1)));
        }
        assert_eq!(named.clone().at_level(op.level().max(Level::CORRECTIONS)).as_ref(), Some(&named));
        for level in [1, 2, 3].map(Level) {
            assert_eq!(named.clone().at_level(level).as_ref(), (op.level() <= level).then_some(&op));
        }
    }
}

#[test]
fn a_shipment_keeps_the_fingerprint_of_level_3() {
    let (lines, reference) = (vec![(LineName::Index(0), 2)], Some("1Z9".to_owned()));
    let released = Fingerprint::of(&("s", &lines, &reference));
    let request = ShipmentRequest {
        id: "s".into(),
        lines,
        reference,
        if_version: Some(1),
        actor: Some("packer-1".into()),
    };
    assert_eq!(request.fingerprint(), released);
}

#[test]
fn an_item_keeps_its_name_until_a_request_names_another() {
    let mut shop = Shop::new();
    for (options, name, level) in
        [("price=1 name=Mug", "Mug", 4), ("EUR=2", "Mug", 4), ("name=Cup", "Cup", 4), ("name=''", "", 3)]
    {
        play(&mut shop, &format!("(item mug {options})"));
        assert_eq!(shop.stock_accounts()[0].listing.name, name);
        let key = item_key(&"mug".into());
        assert_eq!(Stock::level_of(&key, &shop.stock.state.peek(&key).unwrap()), Level(level));
    }
}
