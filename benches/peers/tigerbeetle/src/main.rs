//! Checkouts in TigerBeetle: two units and their price, as three linked transfers. Prints the µs that each one took.
//!
//! usage: tigerbeetle-checkouts ADDRESSES CLIENTS ITEMS SECONDS

use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tigerbeetle::{Account, AccountFlags, Client, CreateTransferStatus, Transfer, TransferFlags};
use tokio::task::JoinSet;

/// The ledgers. In each, account 0 is the shop's, and the others are items or users.
const STOCK: u32 = 1;
const MONEY: u32 = 2;
const ACCOUNTS: u32 = 1_000;

fn account(ledger: u32, no: u32) -> u128 {
    u128::from(ledger) << 32 | u128::from(no)
}

fn transfer(ledger: u32, from: u32, to: u32, amount: u128) -> Transfer {
    let (id, debit_account_id, credit_account_id) =
        (tigerbeetle::id(), account(ledger, from), account(ledger, to));
    Transfer { id, debit_account_id, credit_account_id, amount, ledger, code: 1, ..Transfer::default() }
}

async fn commit(client: &Client, transfers: &[Transfer]) {
    let results = client.create_transfers(transfers).await.expect("the cluster answers");
    assert!(results.iter().all(|it| matches!(it.status, CreateTransferStatus::Created)), "{results:?}");
}

async fn fill(client: &Client, ledger: u32) {
    let accounts = (0..=ACCOUNTS).map(|no| {
        let flags = if no == 0 { AccountFlags::default() } else { AccountFlags::DebitsMustNotExceedCredits };
        Account { id: account(ledger, no), ledger, code: 1, flags, ..Account::default() }
    });
    client.create_accounts(&accounts.collect::<Vec<_>>()).await.expect("the cluster answers");
    commit(client, &(1..=ACCOUNTS).map(|no| transfer(ledger, 0, no, 1 << 40)).collect::<Vec<_>>()).await;
}

async fn buy(client: Arc<Client>, items: u32, until: Instant) -> Vec<u128> {
    let unit =
        || Transfer { flags: TransferFlags::Linked, ..transfer(STOCK, fastrand::u32(1..=items), 0, 1) };
    let mut times = Vec::new();
    while Instant::now() < until {
        let began = Instant::now();
        commit(&client, &[unit(), unit(), transfer(MONEY, fastrand::u32(1..=ACCOUNTS), 0, 2)]).await;
        times.push(began.elapsed().as_micros());
    }
    times
}

fn main() -> Result<(), Box<dyn Error>> {
    let [_, addresses, clients, items, seconds] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: tigerbeetle-checkouts ADDRESSES CLIENTS ITEMS SECONDS".into());
    };
    let (clients, items, seconds) = (clients.parse::<u32>()?, items.parse()?, seconds.parse()?);
    // One session for all, which is TigerBeetle's best case: it merges their requests.
    let client = Arc::new(Client::new(0, addresses)?);
    let times = tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
        fill(&client, STOCK).await;
        fill(&client, MONEY).await;
        let until = Instant::now() + Duration::from_secs(seconds);
        (0..clients).map(|_| buy(Arc::clone(&client), items, until)).collect::<JoinSet<_>>().join_all().await
    });
    println!("{:?}", times.concat());
    Ok(())
}
