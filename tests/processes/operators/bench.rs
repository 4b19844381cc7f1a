//! `kassa bench` tells the truth about the books of a real pod, also when requests and answers get lost.

use crate::operators::FEW_SHARDS;
use kassa_testkit::{Plan, heavy_turn, kassa, printed, scratch};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The first so many purchases never reach the pod.
const LOST_REQUESTS: usize = 2;
/// The pod's answers to the next so many never reach the client.
const LOST_ANSWERS: usize = 3;

/// Forwards connections to `port`, and gives its own address.
fn lossy_proxy(port: u16) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let purchases = Arc::<AtomicUsize>::default();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (pod, purchases) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), purchases.clone());
            std::thread::spawn(move || forward(client, pod, &purchases));
        }
    });
    url
}

fn forward(mut client: TcpStream, mut pod: TcpStream, purchases: &AtomicUsize) -> std::io::Result<()> {
    let (mut answers, mut back) = (pod.try_clone()?, client.try_clone()?);
    let answering = std::thread::spawn(move || std::io::copy(&mut answers, &mut back));
    let mut buffer = [0; 4096];
    while let bytes @ 1.. = client.read(&mut buffer)? {
        let is_purchase = buffer[..bytes].starts_with(b"PUT /v1/customers/");
        let number = if is_purchase { purchases.fetch_add(1, Ordering::Relaxed) } else { usize::MAX };
        if number < LOST_REQUESTS {
            break;
        }
        let loses_answer = number < LOST_REQUESTS + LOST_ANSWERS;
        if loses_answer {
            client.shutdown(Shutdown::Both)?;
        }
        pod.write_all(&buffer[..bytes])?;
        if loses_answer {
            // The pod's connection has to stay open until the pod has answered.
            return answering.join().unwrap().map(drop);
        }
    }
    client.shutdown(Shutdown::Both)?;
    pod.shutdown(Shutdown::Both)
}

#[test]
fn purchases_without_an_answer_count_if_they_are_paid() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    let _pods = plan.start_all();
    let mut bench = kassa();
    bench.args(["bench", "--orders", "purchases", "--clients", "2", "--seconds", "2", "--json"]);
    let (_, report) = printed(bench.args(["--url", &lossy_proxy(plan.http(0))]));
    let books = &serde_json::from_str::<serde_json::Value>(&report).expect(&report)["books"];
    assert!(books["agree"] == true && books["paid_but_untold"] == LOST_ANSWERS, "{report}");
}
