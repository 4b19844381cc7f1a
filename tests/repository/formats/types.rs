//! The types that are stored or sent.
//!
//! List each enum, and each struct that is encoded by itself. Tracing finds the structs within them. A struct is also listed to
//! give it a name, if another type has the same one. A listed type keeps its name here when it is renamed or moved.

use super::qualified::Qualified;
use kassa_api::{trace, trace_sampler};
use kassa_books::{cursor, cut};
use kassa_contract::ledger::{Balance, Chain, Head, LedgerAnswer, LedgerOp};
use kassa_contract::{money, orders, request, v1};
use kassa_fabric::hello;
use kassa_node::{self as node, locate, log, message};
use kassa_protocols::{eventual, ids, paxos};
use kassa_runtime::mail;
use kassa_server::operator::report;
use kassa_shop::{batch, cluster, disks, ledger, order, payment, plan, stock};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_reflection::{Format, Samples, Tracer};
use std::marker::PhantomData;

pub fn all() -> Vec<Type> {
    [of_level_1(), of_level_2(), of_level_3(), of_level_4(), of_level_6(), of_level_7(), of_operators()]
        .into_iter()
        .flatten()
        .collect()
}

fn of_level_1() -> Vec<Type> {
    vec![
        // Links.
        postcard::<hello::Hello>("Hello"),
        postcard::<hello::Reply>("Reply"),
        postcard::<message::Message>("Message"),
        postcard::<message::Duty>("Duty"),
        postcard::<message::CallKind>("CallKind"),
        postcard::<message::Response>("Response"),
        postcard::<message::Fate>("Fate"),
        postcard::<kassa_shop::checkout::Vote>("Vote"),
        postcard::<paxos::Message>("PaxosMessage"),
        postcard::<eventual::Message>("OrdersMessage"),
        postcard::<eventual::Item>("OrdersItem"),
        // What clients ask and are told. Answers are also stored under their keys.
        postcard::<request::Op>("Op"),
        postcard::<request::Outcome>("Outcome"),
        postcard::<request::Answer>("Answer"),
        postcard::<request::Refusal>("Refusal"),
        postcard::<request::NotReplaced>("NotReplaced"),
        postcard::<request::NotScaled>("NotScaled"),
        postcard::<request::NotForgotten>("NotForgotten"),
        postcard::<money::Money>("Money"),
        postcard::<ids::Module>("Module"),
        // The log, and the commands in its entries.
        postcard::<log::Logged>("Logged"),
        postcard::<log::Record>("Record"),
        postcard::<paxos::Record>("PaxosRecord"),
        postcard::<paxos::Body>("Body"),
        postcard::<eventual::Record>("OrdersRecord"),
        postcard::<cluster::Command>("ClusterCommand"),
        postcard::<payment::Command>("PaymentCommand"),
        postcard::<payment::CartRef>("OrderRef"),
        postcard::<stock::Command>("StockCommand"),
        postcard::<order::Operation>("OrderOperation"),
        postcard::<order::EditKind>("EditKind"),
        postcard::<batch::Load>("Load"),
        // Tables.
        postcard::<node::Meta>("Meta"),
        postcard::<node::OrdersMeta>("OrdersMeta"),
        postcard::<eventual::Durable>("OrdersDurable"),
        postcard::<order::CartSet>("OrderSet"),
        postcard::<payment::User>("User"),
        postcard::<payment::CartPayments>("OrderPayments"),
        postcard::<kassa_shop::receipt::CartPayment>("Payment"),
        postcard::<payment::KeyAnswer>("KeyAnswer"),
        postcard::<payment::Promise>("Promise"),
        postcard::<stock::Item>("Item"),
        postcard::<stock::Reservation>("Reservation"),
        postcard::<cluster::LoggedBatch>("BatchEntry"),
        postcard::<plan::Holding>("Holding"),
        postcard::<plan::Size>("Size"),
        postcard::<disks::NewDisk>("NewDisk"),
    ]
}

fn of_level_2() -> Vec<Type> {
    vec![
        // The ledger. Clients keep cursors, and commands are sent cuts.
        postcard::<ledger::Entry>("LedgerEntry"),
        postcard::<ledger::Body>("LedgerBody"),
        postcard::<ledger::Change>("LedgerChange"),
        postcard::<ledger::Opening>("Opening"),
        postcard::<ledger::CartEvent>("CartEvent"),
        postcard::<Balance>("Balance"),
        postcard::<Chain>("Chain"),
        postcard::<Head>("LedgerHead"),
        postcard::<kassa_contract::ledger::Sales>("DaySales"),
        postcard::<LedgerOp>("LedgerOp"),
        postcard::<LedgerAnswer>("LedgerAnswer"),
        postcard::<cursor::Cursor>("ListCursor"),
        postcard::<cut::Cut>("Cut"),
        // The writes of `/v1`, its orders and the outbox.
        postcard::<v1::V1Op>("V1Op"),
        postcard::<v1::V1Answer>("V1Answer"),
        postcard::<v1::Declined>("Declined"),
        postcard::<v1::Recount>("Recount"),
        postcard::<orders::Locator>("Locator"),
        postcard::<orders::Terms>("PurchaseTerms"),
        postcard::<orders::LineName>("LineName"),
        postcard::<orders::OrderState>("OrderState"),
        postcard::<orders::Payment>("OrderPayment"),
        postcard::<orders::Line>("OrderLine"),
        postcard::<payment::OrderRecord>("OrderRecord"),
        postcard::<payment::ReservedPurchase>("Place"),
        postcard::<payment::Expiries>("Expiries"),
        postcard::<stock::Purpose>("Purpose"),
        postcard::<ledger::OrderEvent>("OrderEvent"),
        postcard::<ledger::MoveKind>("MoveKind"),
        // Backups. The manifest is JSON, so it may get a field with a default. backups/ has whole ones.
        postcard::<kassa_contract::ledger::Origin>("Origin"),
        postcard::<kassa_books::backup::format::Part>("BackupPart"),
        json::<kassa_books::backup::format::Manifest>("BackupManifest"),
    ]
}

fn of_level_3() -> Vec<Type> {
    vec![
        postcard::<ledger::ForkReason>("ForkReason"),
        postcard::<kassa_books::backup::format::Node>("BackupNode"),
        postcard::<message::StockRequest>("StockRequest"),
        postcard::<message::StockAnswer>("StockAnswer"),
        // The indexes of orders.
        postcard::<kassa_contract::search::Awaited>("Awaited"),
        postcard::<kassa_contract::search::OrderIndex>("OrderIndex"),
        postcard::<payment::Indexes>("Indexes"),
        // The added fields of extensible structs.
        postcard::<orders::PurchaseAdded>("PurchaseAdded"),
        postcard::<orders::PurchaseLineAdded>("PurchaseLineAdded"),
        postcard::<orders::RefundRequestAdded>("RefundRequestAdded"),
        postcard::<orders::OrderAdded>("OrderAdded"),
        postcard::<orders::LineAdded>("LineAdded"),
        postcard::<orders::RefundAdded>("RefundAdded"),
        postcard::<v1::ItemRowAdded>("ItemRowAdded"),
        postcard::<v1::StockAdjustmentAdded>("StockAdjustmentAdded"),
        postcard::<v1::WalletAdjustmentAdded>("WalletAdjustmentAdded"),
        postcard::<v1::AdjustmentAdded>("AdjustmentAdded"),
        postcard::<v1::AdjustedAdded>("AdjustedAdded"),
        postcard::<kassa_contract::ledger::AccountAdded>("AccountAdded"),
        postcard::<ledger::PostingAdded>("PostingAdded"),
        postcard::<ledger::DecisionAdded>("DecisionAdded"),
    ]
}

fn of_level_4() -> Vec<Type> {
    vec![
        postcard::<orders::Correction>("Correction"),
        postcard::<request::PlainAdjustment>("PlainAdjustment"),
        postcard::<orders::RefundRequestAdded4>("RefundRequestAdded4"),
        postcard::<orders::ShipmentRequestAdded4>("ShipmentRequestAdded4"),
        postcard::<orders::RefundAdded4>("RefundAdded4"),
        postcard::<orders::ShipmentAdded4>("ShipmentAdded4"),
        postcard::<v1::ItemRowAdded4>("ItemRowAdded4"),
        postcard::<v1::StockAdjustmentAdded4>("StockAdjustmentAdded4"),
        postcard::<v1::WalletAdjustmentAdded4>("WalletAdjustmentAdded4"),
        postcard::<v1::AdjustedAdded4>("AdjustedAdded4"),
        postcard::<kassa_contract::items::ListingAdded4>("ListingAdded4"),
        postcard::<ledger::PostingAdded4>("PostingAdded4"),
    ]
}

fn of_level_6() -> Vec<Type> {
    vec![
        postcard::<orders::PurchaseAdded6>("PurchaseAdded6"),
        postcard::<orders::PurchaseLineAdded6>("PurchaseLineAdded6"),
        postcard::<orders::RefundRequestAdded6>("RefundRequestAdded6"),
        postcard::<orders::OrderAdded6>("OrderAdded6"),
        postcard::<orders::LineAdded6>("LineAdded6"),
        postcard::<orders::RefundAdded6>("RefundAdded6"),
        postcard::<ledger::DecisionAdded6>("DecisionAdded6"),
    ]
}

fn of_level_7() -> Vec<Type> {
    vec![
        postcard::<orders::Via>("Via"),
        postcard::<orders::OrderAdded7>("OrderAdded7"),
        postcard::<orders::RefundAdded7>("RefundAdded7"),
        postcard::<kassa_contract::sales::DebtSums>("DebtSums"),
    ]
}

fn of_operators() -> Vec<Type> {
    vec![
        // Operator messages. A report holds all of `/status`.
        json::<mail::Question>("Question"),
        json::<locate::Entity>("Entity"),
        json::<locate::Located>("Located"),
        json::<report::Report>("Report"),
        json::<trace::Marked>("Marked"),
        example::<mail::Letter>(
            "Letter",
            r#"{"id":1,"from":2,"to":3,"is_answer":true,"body":{"Drain":true}}"#,
        ),
        example::<trace_sampler::Parent>("Parent", PARENT),
        example::<trace_sampler::SampledRequest>(
            "Noted",
            r#"{"id":"a","method":"POST","path":"/b","status":200,"began_us":1,"took_us":2,"parent":null}"#,
        ),
        example::<trace::Trace>(
            "Trace",
            r#"{"id":"a","request":null,"steps":[{"at_us":1,"pod":2,"what":"b"}]}"#,
        ),
    ]
}

const PARENT: &str =
    r#"{"trace_id":"0af7651916cd43dd8448eb211c80319c","span_id":"b7ad6b7169203331","sampled":true}"#;

/// The other types that can be decoded, by why they are not listed.
pub const UNLISTED: &[&str] = &[
    // The schema has them as the tuples that they are encoded as.
    "kassa_protocols::ids::OpId",
    "kassa_protocols::members::Members",
    // Tests read the files that releases wrote.
    "kassa_api::access::Grant",
    "kassa_api::access::Right",
    "kassa_books::backup::format::Envelope",
    "kassa_maintenance::data::layout::Size",
    "kassa_fabric::identity::Lines",
    // They never leave a pod's memory.
    "kassa_shop::cluster::Outcome",
    "kassa_shop::payment::Outcome",
    "kassa_shop::stock::commands::Outcome",
    "kassa_node::ClientId",
    "kassa_node::config::Commit",
    "kassa_node::config::Protocol",
    // An audit or an export reads them back from its own temporary files.
    "kassa_books::audit::accounts::Update",
    "kassa_books::audit::carts::CartStep",
    "kassa_books::audit::chain::Record",
    "kassa_books::audit::chain::Step",
    "kassa_books::audit::orders::Fact",
    "kassa_books::audit::orders::OrderChange",
    "kassa_books::audit::orders::Record",
    "kassa_books::audit::pools::Sums",
    "kassa_books::audit::replacements::EndedHold",
    "kassa_books::audit::replacements::Side",
    "kassa_books::audit::tallies::Difference",
    "kassa_books::audit::tallies::Source",
    "kassa_books::audit::tallies::Tally",
    "kassa_books::export::accounts::Fact",
    "kassa_books::export::facts::Checkout",
    "kassa_books::export::facts::Exported",
    "kassa_books::export::facts::Fact",
    "kassa_books::export::facts::Subject",
    // The tests of `kassa init` read it.
    "kassa_server::operator::init::Initialized",
    // Others define them: a query string, and the API of Kubernetes.
    "kassa_server::serve::statefulset::Object",
    "kassa_server::serve::statefulset::Spec",
    "kassa_server::operator::lookup::Owner",
    "kassa_server::operator::routes::Modules",
    // The bodies of `/v1` are JSON from clients, which the OpenAPI document and tests/processes/contract describe.
    "kassa_api::v1::bodies::NoFields",
    "kassa_api::v1::bodies::corrections::Failure",
    "kassa_api::v1::bodies::corrections::Tracking",
    "kassa_api::v1::bodies::corrections::Void",
    "kassa_api::v1::bodies::customers::CustomerRow",
    "kassa_api::v1::bodies::customers::CustomerRows",
    "kassa_api::v1::bodies::items::ItemRows",
    "kassa_api::v1::bodies::orders::Capture",
    "kassa_api::v1::bodies::orders::Extension",
    "kassa_api::v1::bodies::orders::Refund",
    "kassa_api::v1::bodies::orders::RefundLine",
    "kassa_api::v1::bodies::orders::RefundTax",
    "kassa_api::v1::bodies::orders::Shipment",
    "kassa_api::v1::bodies::orders::ShipmentLine",
    "kassa_api::v1::bodies::payments::Payment",
    "kassa_api::v1::bodies::purchases::PurchaseLine",
    "kassa_api::v1::bodies::purchases::Purchases",
    "kassa_api::v1::containers::Ids",
    "kassa_api::v1::containers::List",
    "kassa_api::v1::containers::Object",
    "kassa_api::v1::containers::Pairs",
    "kassa_api::v1::currencies::IsoCurrency",
    // The console's demo reads the feed as any client does, and takes the name of a fault from a path.
    "kassa_client::demo::Fault",
    "kassa_client::demo::books::Account",
    "kassa_client::demo::books::Entry",
    "kassa_client::demo::books::OrderName",
    "kassa_client::demo::customers::Event",
    "kassa_client::demo::customers::Page",
    // Two fields of the answer to `POST /replace`, which tests/processes/faults reads.
    "kassa::cli::replace::NewDisk",
    // One field of `Report`, which is listed.
    "kassa_client::operate::ReportedStatus",
    // The check for test data and `kassa import` read the answers of `/v1` as any client does.
    "kassa_client::test_data::Account",
    "kassa_client::test_data::Entry",
    "kassa_client::test_data::Page",
    "kassa_import::account::Account",
    "kassa_import::account::Units",
    "kassa_import::client::Code",
    "kassa_import::client::DoneRow",
    "kassa_import::client::Page",
    "kassa_import::client::Refusal",
    "kassa_import::client::RefusedRow",
    "kassa_import::client::Written",
    "kassa_import::entry::EntryKind",
    "kassa_import::entry::Listing",
    "kassa_import::entry::MoneyDelta",
    "kassa_import::entry::StockEntry",
    "kassa_import::entry::WalletEntry",
    // `kassa webhooks` reads the feed as any client does, and tests/processes/operators reads its file of cursors.
    "kassa_webhooks::cursors::Position",
    "kassa_webhooks::feed::Event",
    "kassa_webhooks::feed::List",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Postcard,
    Json,
}

pub struct Type {
    pub name: &'static str,
    /// Its path in the sources.
    pub path: &'static str,
    pub encoding: Encoding,
    pub shape: Shape,
    /// Reads JSON, and writes it again.
    pub reread: fn(&str) -> serde_json::Result<Value>,
}

pub enum Shape {
    Traced {
        trace: fn(&mut Tracer) -> Format,
        /// Decodes postcard. Gives the value as postcard and as JSON.
        recode: fn(&[u8]) -> (Vec<u8>, String),
    },
    /// The tracer can make up neither hexadecimal digits nor raw JSON.
    Example(&'static str),
}

fn postcard<T: Serialize + DeserializeOwned>(name: &'static str) -> Type {
    let reread = |_: &str| unreachable!("no release has this type as JSON");
    Type {
        name,
        path: std::any::type_name::<T>(),
        encoding: Encoding::Postcard,
        shape: traced::<T>(),
        reread,
    }
}

fn json<T: Serialize + DeserializeOwned>(name: &'static str) -> Type {
    Type { shape: traced::<T>(), ..example::<T>(name, "") }
}

fn example<T: Serialize + DeserializeOwned>(name: &'static str, text: &'static str) -> Type {
    let reread =
        |text: &str| serde_json::from_str(&serde_json::to_string(&serde_json::from_str::<T>(text)?)?);
    Type {
        name,
        path: std::any::type_name::<T>(),
        encoding: Encoding::Json,
        shape: Shape::Example(text),
        reread,
    }
}

fn traced<T: Serialize + DeserializeOwned>() -> Shape {
    Shape::Traced {
        trace: |tracer| {
            let samples = Samples::new();
            let traced = tracer.trace_type_with_seed(&samples, Qualified(PhantomData::<T>));
            traced.unwrap_or_else(|error| panic!("{}: {error}", std::any::type_name::<T>())).0
        },
        recode: |bytes| {
            let value: T = postcard::from_bytes(bytes).unwrap();
            let mut encoded = Vec::new();
            kassa_protocols::encoding::append(&value, &mut encoded);
            // JSON has no maps whose keys are structs. Such a type is pinned by its bytes alone.
            (encoded, serde_json::to_string(&value).unwrap_or_else(|_| "null".to_owned()))
        },
    }
}
