//! Keeps the test data of `bench`, `verify` and the console's demo out of a real shop.
//!
//! Sales stay in the ledger for good, and a batch gives money to ids that the shop may use later. So these tools first read a page
//! each of items and customers, and go on only if kassa itself has chosen every id there.

use crate::Target;
use crate::http::{Reply, Request};
use crate::repeat::{Policy, Repeater};
use kassa_contract::request::batch_index;
use kassa_contract::text::escape;
use kassa_terminal::fail::{self, Failure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The variable of the pods' key `allow_test_data`. Commands read it too.
pub const VARIABLE: &str = "KASSA_ALLOW_TEST_DATA";
/// The largest page that `/v1` gives.
const PAGE_ROWS: usize = 1_000;

/// The id of an item or a customer that `bench` makes through `/v1`. It is short, as a shop's ids are.
pub fn bench_id(run: u32, number: &str) -> String {
    format!("bench-{run:08x}-{number}")
}

/// Who has chosen an id, as far as its form tells.
#[derive(Debug, PartialEq, Eq)]
enum Chooser {
    /// `bench` or the demo.
    Kassa,
    /// A route for carts that generates ids, or a shop whose own ids are UUIDs without hyphens.
    RouteOrShop,
    /// A batch, if one covers this number, and otherwise the shop.
    BatchOrShop(u64),
    Shop,
}

fn chooser(id: &str) -> Chooser {
    let is_hex = |text: &str, digits| {
        text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    let of_bench = id.strip_prefix("bench-").and_then(|rest| rest.split_once('-'));
    let is_of_bench = of_bench.is_some_and(|(run, number)| is_hex(run, 8) && batch_index(number).is_some());
    if is_of_bench || id.ends_with(" (demo)") {
        Chooser::Kassa
    } else if is_hex(id, 32) {
        Chooser::RouteOrShop
    } else {
        batch_index(id).map_or(Chooser::Shop, Chooser::BatchOrShop)
    }
}

/// The check with which a command begins that adds test data.
///
/// # Errors
/// If the cluster may be a real shop or cannot be read, unless [`VARIABLE`] is `true`.
pub async fn check_cluster(targets: &[Target]) -> Result<(), Failure> {
    let is_allowed = std::env::var_os(VARIABLE).map_or(Ok(false), |value| value.to_string_lossy().parse());
    if is_allowed.map_err(|_| fail::usage(format!("{VARIABLE} is not true or false")))? {
        return Ok(());
    }
    let Some(why) = why_not(targets).await.map_err(fail::impossible)? else { return Ok(()) };
    Err(fail::impossible(format!(
        "{why}\nstart a new test cluster with `kassa up --temporary --free-ports`, and give its URL to `--url` here; \
         or set {VARIABLE}=true to add test data anyway"
    )))
}

/// Why the cluster should get no test data, if it has an item or a customer whose id a shop has chosen.
///
/// # Errors
/// If the cluster cannot be read.
pub(crate) async fn why_not(targets: &[Target]) -> Result<Option<String>, String> {
    let mut reader = Reader(Repeater::new(targets, 0, Policy::STEADY));
    for kind in ["item", "customer"] {
        if let Some(id) = reader.id_of_shop(&format!("/v1/{kind}s")).await? {
            let id = escape(&id);
            return Ok(Some(format!(
                "this cluster has the {kind} \"{id}\", so it may be a real shop, whose books would keep test data for good"
            )));
        }
    }
    Ok(None)
}

#[derive(Deserialize)]
struct Page<T> {
    data: Vec<T>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct Account {
    #[serde(alias = "sku")]
    id: String,
    name: Option<String>,
    /// An item's prices in named currencies.
    #[serde(default)]
    prices: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Entry {
    kind: String,
    reason: Option<String>,
}

struct Reader(Repeater);

impl Reader {
    /// Looks for an id that a shop has chosen, among the first accounts of the list at the path `list`.
    async fn id_of_shop(&mut self, list: &str) -> Result<Option<String>, String> {
        let (mut path, mut seen, mut highest) = (format!("{list}?limit={PAGE_ROWS}"), 0, None);
        // In a cluster with many shards, a page may be short or empty and still not be the last.
        while let Some(Page::<Account> { data, cursor }) = self.page(path).await? {
            seen += data.len();
            for Account { id, name, prices } in data {
                match chooser(&id) {
                    Chooser::Kassa => {}
                    // The routes for carts give an item neither a name nor a named price.
                    Chooser::RouteOrShop if name.is_none() && prices.is_empty() => {}
                    Chooser::BatchOrShop(number) => highest = highest.max(Some(number)),
                    Chooser::RouteOrShop | Chooser::Shop => return Ok(Some(id)),
                }
            }
            let Some(cursor) = cursor.filter(|_| seen < PAGE_ROWS) else { break };
            path = format!("{list}?limit={}&cursor={cursor}", PAGE_ROWS - seen);
        }
        // A batch that covers the highest number covers all lower ones.
        let Some(number) = highest else { return Ok(None) };
        Ok((!self.is_in_batch(list, number).await?).then(|| number.to_string()))
    }

    /// `/v1` does not list batches, but shows two signs of one. Every batch has the id 0. And an account's opening entry has
    /// the reason `created` only if no batch has made the account. If that entry is too old to be on the first page of the
    /// statement, the first sign decides.
    async fn is_in_batch(&mut self, list: &str, number: u64) -> Result<bool, String> {
        let zero = self.page::<Account>(format!("{list}?id=0")).await?;
        let entries = self.page::<Entry>(format!("{list}/{number}/entries?limit={PAGE_ROWS}")).await?;
        let says_created =
            |it: &Entry| it.kind.ends_with(".opened") && it.reason.as_deref() == Some("created");
        Ok(zero.is_some_and(|page| !page.data.is_empty())
            && entries.is_some_and(|page| !page.data.iter().any(says_created)))
    }

    /// Gives `None` if the cluster has no `/v1`, because its level is too low or it keeps no ledger.
    async fn page<T: DeserializeOwned>(&mut self, path: String) -> Result<Option<Page<T>>, String> {
        let request = Request::get(path);
        let failed = |why| format!("cannot tell whether this is a test cluster: GET {}: {why}", request.path);
        match self.0.ask(&request).await.map_err(failed)? {
            Reply { status: 200, body } => {
                serde_json::from_str(&body).map_err(|error| failed(escape(&error.to_string()).to_string()))
            }
            Reply { status: 404 | 409 | 501, .. } => Ok(None),
            refusal => Err(failed(refusal.detail())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_that_only_resemble_kassas_own_are_a_shops() {
        let generated = "0123456789abcdef".repeat(2);
        for id in [&bench_id(7, "999999"), "Jam (demo)"] {
            assert_eq!(chooser(id), Chooser::Kassa, "{id}");
        }
        assert_eq!(chooser(&generated), Chooser::RouteOrShop);
        assert_eq!(chooser("17"), Chooser::BatchOrShop(17));
        let (short, capitals) = (&generated[1..], &generated.to_uppercase());
        for id in ["bench-oak-2", "bench-00000007-oak", "demo-1", "017", "4006381333931", short, capitals] {
            assert_eq!(chooser(id), Chooser::Shop, "{id}");
        }
    }
}
