//! The cluster under test, and the contract's shapes.

use kassa_testkit::http::{Conn, Members, Response, number, text};
use kassa_testkit::{eventually_some, find_program, keep_ports, ports_of_up, program, scratch, spawn};

use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, ToSocketAddrs};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

/// What listens, and whose turn it is.
pub struct Shop {
    pub pods: Vec<SocketAddr>,
    /// The nginx in front, if this run has started one.
    pub proxy: Option<SocketAddr>,
    turn: AtomicUsize,
}

/// The cluster of this run: started by the first test that asks.
pub fn shop() -> &'static Shop {
    static SHOP: OnceLock<Shop> = OnceLock::new();
    SHOP.get_or_init(|| {
        let (pods, proxy): (Vec<_>, _) = match std::env::var("KASSA_URLS") {
            Ok(urls) => (urls.split(',').map(resolve).collect(), None),
            Err(_) => {
                let pods = start();
                let proxy = SocketAddr::from((pods[0].ip(), pods[0].port() - 100));
                (pods, find_program("nginx").map(|_| proxy))
            }
        };
        wait_until_ready(&pods);
        wait_until_ready(proxy.as_slice());
        Shop { pods, proxy, turn: AtomicUsize::new(0) }
    })
}

fn resolve(url: &str) -> SocketAddr {
    let host = url.trim().trim_start_matches("http://").trim_end_matches('/');
    host.to_socket_addrs().unwrap_or_else(|error| panic!("KASSA_URLS: {url}: {error}")).next().unwrap()
}

/// Starts a cluster that ends with this process, however that ends: a shell waits for its standard
/// input to close, ends the cluster and removes its data. The logs stay until the next run.
fn start() -> Vec<SocketAddr> {
    const KEEPER: &str = r#"
        directory=$1 logs=$2; shift 2
        "$@" >"$directory/up.log" 2>&1 </dev/null & up=$!
        echo started
        cat >/dev/null
        kill "$up"; wait "$up"
        find "$directory" -maxdepth 3 -type f -name "*log" -exec tail -n 2000 {} + >"$logs"
        rm -rf "$directory""#;
    const LOGS: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/contract.log");
    let directory = scratch().keep();
    let port = ports_of_up();
    keep_ports();
    let mut keeper = spawn(
        Command::new("sh")
            .args(["-c", KEEPER, "keeper"])
            .arg(&directory)
            .arg(LOGS)
            .arg(program())
            .args(["up", "--pods", "3", "--http-port"])
            .arg(port.to_string())
            .arg("--data")
            .arg(directory.join("data"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped()),
    );
    let mut line = String::new();
    BufReader::new(keeper.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert_eq!(line, "started\n");
    // Never dropped, so that its standard input closes when this process ends and not before.
    std::mem::forget(keeper);
    eprintln!("the cluster's logs will be in {LOGS}");
    (port..port + 3).map(|port| SocketAddr::from(([127, 0, 0, 1], port))).collect()
}

/// A connection may also be reset, because `kassa up` listens on each port for a moment to see that the port is free.
fn wait_until_ready(pods: &[SocketAddr]) {
    for &pod in pods {
        eventually_some(&format!("{pod} is ready"), || {
            let mut conn = Conn::try_open(pod)?;
            conn.send(b"GET /readyz HTTP/1.1\r\nHost: kassa\r\n\r\n");
            let response = conn.response(true)?;
            if response.status == 200 { Ok(()) } else { Err(std::io::Error::other(response.body)) }
        });
    }
}

fn has_body(method: &str) -> bool {
    !matches!(method, "HEAD" | "OPTIONS")
}

impl Shop {
    /// A connection to the pod whose turn it is.
    pub fn conn(&self) -> Conn {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        Conn::open(self.pods[turn % self.pods.len()])
    }

    #[track_caller]
    pub fn call(&self, method: &str, path: &str) -> Response {
        let response = self.conn().request(method, path, None);
        response.check(None, has_body(method));
        response
    }

    #[track_caller]
    pub fn call_as(&self, key: &str, method: &str, path: &str) -> Response {
        let response = self.conn().request(method, path, Some(key));
        response.check(Some(key), has_body(method));
        response
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Response {
        self.call("GET", path)
    }

    #[track_caller]
    pub fn post(&self, path: &str) -> Response {
        self.call("POST", path)
    }

    #[track_caller]
    pub fn delete(&self, path: &str) -> Response {
        self.call("DELETE", path)
    }

    /// What is answered to `bytes`, which need be no HTTP.
    #[track_caller]
    pub fn raw(&self, bytes: &[u8]) -> Response {
        let mut conn = self.conn();
        conn.send(bytes);
        let start = String::from_utf8_lossy(&bytes[..bytes.len().min(80)]);
        let response = conn.response(true).unwrap_or_else(|error| panic!("{start}: {error}"));
        response.check(None, true);
        response
    }

    /// A new user with `credit`.
    #[track_caller]
    pub fn user(&self, credit: &str) -> String {
        let user = text(&self.post("/payment/create_user").has(&["user_id"]), "user_id");
        if credit != "0" {
            self.post(&format!("/payment/add_funds/{user}/{credit}")).ok();
        }
        user
    }

    /// A new item at `price`, with `stock` units.
    #[track_caller]
    pub fn item(&self, price: &str, stock: u64) -> String {
        let item = text(&self.post(&format!("/stock/item/create/{price}")).has(&["item_id"]), "item_id");
        if stock > 0 {
            self.post(&format!("/stock/add/{item}/{stock}")).ok();
        }
        item
    }

    /// A new order of `user` for the `items` and quantities.
    #[track_caller]
    pub fn order(&self, user: &str, items: &[(&str, u64)]) -> String {
        let order = text(&self.post(&format!("/orders/create/{user}")).has(&["order_id"]), "order_id");
        for (item, units) in items {
            self.post(&format!("/orders/addItem/{order}/{item}/{units}")).ok();
        }
        order
    }

    #[track_caller]
    pub fn credit(&self, user: &str) -> String {
        number(&self.get(&format!("/payment/find_user/{user}")).has(&["user_id", "credit"]), "credit")
    }

    #[track_caller]
    pub fn stock(&self, item: &str) -> u64 {
        let found = self.get(&format!("/stock/find/{item}")).has(&["item_id", "stock", "price"]);
        number(&found, "stock").parse().unwrap()
    }

    #[track_caller]
    pub fn find(&self, order: &str) -> Order {
        Order::of(self.get(&format!("/orders/find/{order}")))
    }

    #[track_caller]
    pub fn checkout(&self, order: &str) -> Response {
        self.post(&format!("/orders/checkout/{order}"))
    }

    /// Whether `status` says that `user` has paid for `order`; asked in both ways.
    #[track_caller]
    pub fn has_paid(&self, user: &str, order: &str) -> bool {
        let path = format!("/payment/status/{user}/{order}");
        let got = self.get(&path).has(&["paid"])["paid"].get().to_owned();
        let posted = self.post(&path).has(&["paid"])["paid"].get().to_owned();
        assert_eq!(got, posted);
        got == "true"
    }
}

/// An order as `find` shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    pub id: String,
    pub user: String,
    pub paid: bool,
    pub items: Vec<(String, u64)>,
    pub total_cost: String,
}

impl Order {
    #[track_caller]
    pub fn of(response: Response) -> Self {
        let members: Members = response.has(&["order_id", "paid", "items", "user_id", "total_cost"]);
        Self {
            id: text(&members, "order_id"),
            user: text(&members, "user_id"),
            paid: serde_json::from_str(members["paid"].get()).unwrap(),
            items: serde_json::from_str(members["items"].get()).unwrap(),
            total_cost: number(&members, "total_cost"),
        }
    }

    pub fn units(&self, item: &str) -> u64 {
        self.items.iter().find(|(id, _)| id == item).map_or(0, |(_, units)| *units)
    }
}

/// The turn of a test that loads batches, over the ids that all of them overwrite.
pub fn batch_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A key that no other request has.
pub fn new_key() -> String {
    format!("test-{:032x}", rand::random::<u128>())
}
