//! Waits until a starting cluster is ready, and then prints its addresses: with a tour for a person, or as JSON for a program.

use super::ports::console_port;
use super::{Urls, targets};
use crate::cli::upgrade;
use kassa_client::http::{ANSWER_WAIT_MAX, Connection, Request};
use kassa_client::{Target, Token};
use kassa_server::config::Config;
use kassa_server::loss;
use kassa_supervisor::prepared::Prepared;
use kassa_terminal::exit::say;
use kassa_terminal::{print, shell};
use serde_json::{Value, json};
use std::path::Path;
use std::time::{Duration, Instant};

/// How often a starting cluster is asked whether it is ready.
const POLL: Duration = Duration::from_millis(20);
/// If the cluster is not ready after this time, the user is told the reason.
const SAY_WHY_AFTER: Duration = Duration::from_secs(5);

/// Commands for the user to paste into a shell.
const TOUR: &str = r#"  curl -sw '\n' -X PUT URL/v1/items/MUG-1 -d '{"price":"7.25","prices":{"EUR":"7.25"}}'
  curl -sw '\n' -X PUT URL/v1/items/MUG-1/adjustments/delivery-1 -d '{"delta":10,"reason":"delivery"}'
  O=URL/v1/customers/c-1/orders/1001
  curl -sw '\n' -X PUT $O -d '{"lines":[{"sku":"MUG-1","quantity":2}],"currency":"EUR","ship":true,"payment":"external","hold_seconds":900}'
  curl -sw '\n' -X POST $O/capture -d '{"reference":"card-payment-1"}'
  curl -sw '\n' -X PUT $O/shipments/1 -d '{"reference":"parcel-1"}'
  curl -sw '\n' -X PUT $O/refunds/1 -d '{"lines":[{"sku":"MUG-1","quantity":1,"restock":true}],"reason":"returned"}'
  curl -sw '\n' URL/v1/items/MUG-1/entries"#;

pub struct Welcome<'a> {
    config: &'a Config,
    token: Option<&'a Token>,
    json: bool,
    is_new_shop: bool,
    began: Instant,
    said_why: bool,
}

impl<'a> Welcome<'a> {
    pub fn new(config: &'a Config, token: Option<&'a Token>, json: bool, is_new_shop: bool) -> Self {
        Self { config, token, json, is_new_shop, began: Instant::now(), said_why: false }
    }

    /// Waits until all ports are ready, and returns any hint to raise the cluster's level. The caller may cancel this future, for
    /// example to start another pod, and then call the function again.
    pub async fn wait(&mut self, cluster: &Prepared) -> Option<String> {
        for port in cluster.http_ports.iter().copied().chain(cluster.front.as_ref().map(|front| front.port)) {
            self.wait_until_ready(port).await;
        }
        upgrade::hint(&targets(&cluster.operator_ports, self.token), &cluster.data).await
    }

    pub fn print(&self, cluster: &Prepared, upgrade_hint: Option<&str>) {
        if self.json {
            upgrade_hint.into_iter().for_each(say);
            print::line(&as_json(cluster).to_string());
        } else {
            self.print_addresses(cluster, upgrade_hint);
            print_tour(cluster, self.config.tokens.as_deref());
        }
    }

    async fn wait_until_ready(&mut self, port: u16) {
        let target = Target::local(port).with_token(self.token);
        let mut connection = Connection::new(&target);
        loop {
            let why = match connection.ask(&Request::new("GET", "/readyz"), ANSWER_WAIT_MAX).await {
                Ok(answer) if answer.status == 200 => return,
                Ok(answer) => answer.body,
                Err(broken) => broken.to_string(),
            };
            if !self.said_why && self.began.elapsed() > SAY_WHY_AFTER {
                self.said_why = true;
                say(&format!("{} is not ready yet: {}", target.url(), why.trim()));
            }
            tokio::time::sleep(POLL).await;
        }
    }

    fn print_addresses(&self, cluster: &Prepared, upgrade_hint: Option<&str>) {
        let Urls { shop, pods, operators } = Urls::of(cluster);
        print::line(&format!(
            "kassa is ready after {:.1} s{}: {} {}, data in {}",
            self.began.elapsed().as_secs_f64(),
            if self.is_new_shop { " with a new, empty shop" } else { "" },
            pods.len(),
            if pods.len() == 1 { "pod" } else { "pods" },
            cluster.data.display()
        ));
        [loss::warning(self.config.replicas), upgrade_hint].into_iter().flatten().for_each(print::line);
        let console = console_url(cluster);
        print::line(&format!(
            "  console    {console}   open it in a browser: kill a pod, and see sales go on"
        ));
        print::line(&format!("  office     {shop}/office   for the shop's staff: orders, refunds and stock"));
        if cluster.front.is_some() {
            print::line(&format!("  nginx      {shop}"));
        }
        print::line(&format!("  pods       {}\n  operators  {}\n", pods.join("  "), operators.join("  ")));
    }
}

/// If the cluster has a directory of `tokens`, the tour begins by making a token. No token is printed, since the output of
/// `kassa up` often goes to a log.
fn print_tour(cluster: &Prepared, tokens: Option<&Path>) {
    print::line("A tour (an item, a hold, its capture, a shipment, a refund, the statement):");
    let mut tour = TOUR.replace("URL", &Urls::of(cluster).shop);
    if let Some(tokens) = tokens {
        let kassa = shell::path(&cluster.pods[0].program);
        let dir = shell::path(&std::path::absolute(tokens).unwrap_or_else(|_| tokens.to_owned()));
        // Pods read the directory once a second.
        print::line(&format!(
            "  export KASSA_TOKEN=$({kassa} token new --right operate --right shop --dir {dir}); sleep 2"
        ));
        tour = tour.replace("curl ", r#"curl -H "Authorization: Bearer $KASSA_TOKEN" "#);
    }
    print::line(&tour);
    print::line("\nNext: `kassa report`, `kassa audit`, `kassa status`. Ctrl-C stops everything.");
}

fn as_json(cluster: &Prepared) -> Value {
    let Urls { shop, pods, operators } = Urls::of(cluster);
    let pid = |http_port: &u16| {
        let spec =
            cluster.pods.iter().chain(&cluster.later).nth((http_port - cluster.http_ports[0]).into())?;
        std::fs::read_to_string(spec.pid_file.as_ref()?).ok()?.trim().parse::<u32>().ok()
    };
    let pods: Vec<Value> = (pods.iter().zip(&operators).zip(&cluster.http_ports))
        .map(|((url, operator_url), port)| json!({ "url": url, "operator_url": operator_url, "pid": pid(port) }))
        .collect();
    json!({ "url": shop, "console": console_url(cluster), "data": cluster.data, "pods": pods })
}

fn console_url(cluster: &Prepared) -> String {
    Target::local(console_port(cluster.operator_ports[0])).url()
}
