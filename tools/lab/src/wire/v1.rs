//! The operations of `/v1` as HTTP. A request has a field of a later cluster level only if it uses that field, so that a cluster of a
//! lower level accepts all other requests.

mod answers;

pub(super) use answers::{accounts, outcome};

use kassa_contract::ledger::{AccountId, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Correction, CorrectionRequest, LineName, Locator, OrderName, Purchase, RefundRequest, Terms,
};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Op, WalletAdjustment};
use kassa_protocols::ids::Module;
use serde_json::{Value, json};

/// Method, path and body. The laboratory's ids need no escaping.
pub(super) fn request(op: &V1Op) -> (&'static str, String, Option<Value>) {
    let with_id = |id: &str, mut body: Value| {
        body["id"] = id.into();
        body
    };
    let (method, path, body) = match op {
        V1Op::PutItem(row) => match &row.adjustment {
            None => ("PUT", format!("items/{}", row.sku), of_item(row)),
            Some(it) => {
                let row =
                    with(of_item(row), json!({"sku": row.sku, "adjustment": with_id(&it.id, of_stock(it))}));
                ("POST", "items".to_owned(), json!({"rows": [row]}))
            }
        },
        V1Op::AdjustStock(sku, it) => ("PUT", format!("items/{sku}/adjustments/{}", it.id), of_stock(it)),
        V1Op::FindStockAdjustment(sku, id) => ("GET", format!("items/{sku}/adjustments/{id}"), Value::Null),
        V1Op::PutCustomer(id, None) => ("PUT", format!("customers/{id}"), Value::Null),
        V1Op::PutCustomer(id, Some(it)) => (
            "POST",
            "customers".to_owned(),
            json!({"rows": [{"id": id, "adjustment": with_id(&it.id, of_wallet(it))}]}),
        ),
        V1Op::AdjustWallet(user, it) => {
            ("PUT", format!("customers/{user}/adjustments/{}", it.id), of_wallet(it))
        }
        V1Op::FindWalletAdjustment(user, id) => {
            ("GET", format!("customers/{user}/adjustments/{id}"), Value::Null)
        }
        V1Op::Purchase(it) => ("PUT", path(&Locator::Name(it.name.clone())), of_purchase(it)),
        V1Op::FindOrder(order) => ("GET", path(order), Value::Null),
        V1Op::Capture(order, reference) => {
            ("POST", format!("{}/capture", path(order)), json!({"reference": reference}))
        }
        V1Op::Release(order) => ("POST", format!("{}/release", path(order)), Value::Null),
        V1Op::Refund(order, it) => ("PUT", format!("{}/refunds/{}", path(order), it.id), of_refund(it)),
        V1Op::Ship(order, it) => {
            let lines = of_lines(&it.lines, |quantity| json!({"quantity": quantity}));
            let body = with(
                json!({"lines": lines, "reference": it.reference}),
                json!({"if_version": it.if_version}),
            );
            ("PUT", format!("{}/shipments/{}", path(order), it.id), body)
        }
        V1Op::Correct(order, it) => correction(&path(order), it),
        V1Op::Extend(order, until) => {
            ("POST", format!("{}/extend", path(order)), json!({"expires_at": time(*until)}))
        }
        V1Op::RecordPayment(order, it) => {
            let body = with(
                json!({"amount": it.amount.to_string(), "via": <&str>::from(it.via), "reason": it.reason}),
                json!({"reference": it.reference, "if_version": it.if_version}),
            );
            ("PUT", format!("{}/payments/{}", path(order), it.id), body)
        }
    };
    (method, format!("/v1/{path}"), Some(body).filter(|body| !body.is_null()))
}

/// The route of one item or customer, or the list with several ids.
pub(super) fn lookup_path(module: Module, ids: &[AccountId]) -> String {
    let list = if module == Module::Stock { "items" } else { "customers" };
    if let [id] = ids { format!("/v1/{list}/{id}") } else { format!("/v1/{list}?id={}", ids.join("&id=")) }
}

fn correction(order: &str, asked: &CorrectionRequest) -> (&'static str, String, Value) {
    let CorrectionRequest { id, correction, if_version, .. } = asked;
    let post = |list, verb, reason| {
        let body = with(json!({"reason": reason}), json!({"if_version": if_version}));
        ("POST", format!("{order}/{list}/{id}/{verb}"), body)
    };
    match correction {
        Correction::VoidRefund { reason } => post("refunds", "void", reason),
        Correction::FailRefund { reason } => post("refunds", "fail", reason),
        Correction::VoidShipment { reason } => post("shipments", "void", reason),
        Correction::Track { reference } => {
            ("PUT", format!("{order}/shipments/{id}/reference"), json!({"reference": reference}))
        }
    }
}

fn path(order: &Locator) -> String {
    match order {
        Locator::Name(OrderName { customer, id }) => format!("customers/{customer}/orders/{id}"),
        Locator::Ref(known) => format!("orders/{known}"),
    }
}

/// Adds those of the `fields` that are not null to `body`.
fn with(mut body: Value, fields: Value) -> Value {
    if let (Value::Object(body), Value::Object(fields)) = (&mut body, fields) {
        body.extend(fields.into_iter().filter(|(_, value)| !value.is_null()));
    }
    body
}

fn unless_default<T: Default + PartialEq>(value: &T) -> Option<&T> {
    (*value != T::default()).then_some(value)
}

fn text(value: Option<impl ToString>) -> Option<String> {
    value.map(|it| it.to_string())
}

fn time(LedgerTime(ms): LedgerTime) -> String {
    jiff::Timestamp::from_millisecond(ms.cast_signed()).expect("the workload's times are near").to_string()
}

fn of_item(row: &ItemRow) -> Value {
    let prices =
        row.prices.iter().flatten().map(|(currency, price)| (currency.to_string(), price.to_string()));
    let fields = json!({
        "price": (!row.keeps_price).then(|| row.price.to_string()),
        "prices": row.prices.is_some().then(|| prices.collect::<Value>()),
        "for_sale": row.for_sale,
        "name": row.name,
        "locations": unless_default(&row.locations),
    });
    with(json!({}), fields)
}

fn of_stock(it: &StockAdjustment) -> Value {
    let units = match it.units {
        Recount::By(delta) => json!({"delta": delta}),
        Recount::To(count) => json!({"count": count}),
    };
    with(units, json!({"reason": it.reason, "location": unless_default(&it.location), "from": it.from}))
}

fn of_wallet(it: &WalletAdjustment) -> Value {
    let delta = answers::wallet(Money::ZERO).show(it.delta);
    with(json!({"delta": delta, "reason": it.reason}), json!({"currency": text(it.currency)}))
}

fn of_purchase(it: &Purchase) -> Value {
    let lines = it.lines.iter().map(|line| {
        let fields = json!({
            "unit_price": text(line.unit_price),
            "discount": text(unless_default(&line.discount)),
            "tax": text(unless_default(&line.tax)),
            "location": unless_default(&line.location),
            "limit": line.limit,
            "tax_rate": text(line.tax_rate),
        });
        with(json!({"sku": line.sku, "quantity": line.quantity, "stock": line.stock}), fields)
    });
    let terms = match &it.terms {
        Terms::Wallet => json!({"payment": "wallet"}),
        Terms::External { reference } => json!({"payment": "external", "reference": reference}),
        Terms::Hold { seconds } => json!({"payment": "external", "hold_seconds": seconds}),
        Terms::Invoice { reference, due_at } => {
            json!({"payment": "invoice", "reference": reference, "due_at": due_at.map(time)})
        }
    };
    let fields = json!({
        "lines": lines.collect::<Value>(),
        "discount": it.discount.to_string(),
        "currency": text(it.currency),
        "tax_included": unless_default(&it.tax_included),
        "ship": unless_default(&it.ship),
        "metadata": unless_default(&it.metadata),
        "wallet_amount": text(unless_default(&it.wallet_part)),
        "replaces": it.replaces,
        "tax_region": it.tax_region,
    });
    with(terms, fields)
}

fn of_refund(it: &RefundRequest) -> Value {
    let lines = of_lines(&it.lines, |it| json!({"quantity": it.quantity, "restock": it.restock}));
    let taxes = it.taxes.iter().map(|part| {
        with(
            json!({"rate": part.rate.to_string(), "amount": part.amount.to_string()}),
            json!({"tax": text(part.tax)}),
        )
    });
    let fields = json!({
        "tax": text(it.tax),
        "taxes": (!it.taxes.is_empty()).then(|| taxes.collect::<Value>()),
        "unshipped": unless_default(&it.unshipped),
        "to": it.to_wallet.then_some("wallet"),
        "settled": unless_default(&it.settled),
        "reference": it.reference,
        "if_version": it.if_version,
    });
    with(json!({"lines": lines, "amount": text(it.amount), "reason": it.reason}), fields)
}

fn of_lines<T>(lines: &[(LineName, T)], fields: fn(&T) -> Value) -> Option<Value> {
    let line = |(name, rest): &(LineName, T)| match name {
        LineName::Index(line) => with(json!({"line": line}), fields(rest)),
        LineName::Sku(sku) => with(json!({"sku": sku}), fields(rest)),
    };
    (!lines.is_empty()).then(|| lines.iter().map(line).collect())
}
