//! The load of `/v1`: its accounts, its purchases, and how they are read back. All ids are new in each run.

use super::chance::Chance;
use super::load::Source;
use super::shop::{Shop, UNITS};
use crate::crowd::{self, Ask};
use kassa_client::http::json_field;
use kassa_client::test_data::bench_id;
use kassa_terminal::fail;
use serde_json::{Value, json};

/// Rows of one request that opens accounts.
const ROWS: usize = 128;
/// A hold whose capture fails keeps its units for so long.
const HOLD_SECONDS: u32 = 60;
/// Room for a purchase's path or JSON, so that the text does not have to grow.
const TEXT_BYTES: usize = 192;

/// One unit on each of its lines.
#[derive(Debug)]
pub struct Purchase<'a> {
    pub id: String,
    customer: &'a str,
    /// The fields of its body, without braces.
    fields: String,
}

impl<'a> Purchase<'a> {
    pub fn draw(shop: &'a Shop, chance: &mut Chance, number: usize) -> Self {
        let mut fields = concat(&[r#""lines":["#]);
        for line in 0..UNITS {
            let comma = if line == 0 { "" } else { "," };
            fields.extend([comma, r#"{"sku":""#, chance.item(&shop.items), r#"","quantity":1}"#]);
        }
        if shop.source == Source::Holds {
            fields += &format!(r#"],"payment":"external","hold_seconds":{HOLD_SECONDS}"#);
        } else {
            fields += r#"],"payment":"wallet""#;
        }
        Self { id: number.to_string(), customer: chance.any(&shop.users), fields }
    }

    pub fn path(&self) -> String {
        concat(&["/v1/customers/", self.customer, "/orders/", &self.id])
    }

    pub fn body(&self) -> String {
        concat(&["{", &self.fields, "}"])
    }

    /// As one of many in a request.
    pub fn row(&self) -> String {
        concat(&[r#"{"customer":""#, self.customer, r#"","id":""#, &self.id, r#"","#, &self.fields, "}"])
    }
}

/// Joins `parts` in one allocation. `format!` would grow its string several times.
fn concat(parts: &[&str]) -> String {
    let mut text = String::with_capacity(TEXT_BYTES);
    for part in parts {
        text.push_str(part);
    }
    text
}

impl Shop {
    /// Gives the items and customers ids of this run, and opens them with enough for all purchases.
    pub(super) async fn open_accounts(&mut self) -> anyhow::Result<()> {
        let run: u32 = rand::random();
        for id in self.items.iter_mut().chain(&mut self.users) {
            *id = bench_id(run, id);
        }
        let filled = |delta: Value| json!({"id": "bench", "delta": delta, "reason": "kassa bench"});
        let item = |sku| json!({"sku": sku, "price": "1", "adjustment": filled(self.began_with.into())});
        let customer = |id| json!({"id": id, "adjustment": filled(self.began_with.to_string().into())});
        self.post_rows("/v1/items", self.items.iter().map(item).collect()).await?;
        self.post_rows("/v1/customers", self.users.iter().map(customer).collect()).await
    }

    async fn post_rows(&self, path: &str, rows: Vec<Value>) -> anyhow::Result<()> {
        let run = crowd::run_word();
        // One after the other, since each request takes as many of a pod's places as it has rows.
        for (number, rows) in rows.chunks(ROWS).enumerate() {
            let body = Some(json!({"rows": rows}).to_string());
            let ask = Ask { body, ..Ask::post(path.to_owned(), crowd::key(&run, number)) };
            let answer: Value = serde_json::from_str(&self.ask(vec![ask]).await?.concat())?;
            if let Some(why) = answer["refused"][0]["problem"]["detail"].as_str() {
                return Err(fail::impossible(format!("POST {path} refused a row: {why}")).into());
            }
        }
        Ok(())
    }

    /// How many of the orders at these paths are paid. An order may not exist.
    pub(super) async fn count_paid(&self, paths: &[String]) -> anyhow::Result<usize> {
        let asks: Vec<Ask> = paths.iter().cloned().map(Ask::get).collect();
        let told = crowd::ask_all(&self.targets, self.targets.len(), asks.clone(), drop).await;
        let mut paid = 0;
        for (ask, told) in asks.iter().zip(told) {
            if !told.as_ref().is_ok_and(|answer| answer.status == 404) {
                paid += usize::from(json_field(&crowd::good(ask, told)?, "state").as_deref() == Some("paid"));
            }
        }
        Ok(paid)
    }
}
