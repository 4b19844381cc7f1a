//! Edits of carts are in no ledger, so a backup has to copy the carts themselves.

use super::bucket::Bucket;
use super::*;
use kassa_books::backup::format::Manifest;
use kassa_books::shapes::time;
use kassa_testkit::kill;
use rustix::process::Signal;

impl Shop {
    /// Restores the backup, starts the result, and expects a mug in `cart`.
    fn expect_restored(&mut self, cart: &str) {
        expect(0, &mut self.restore("new", &[]));
        self.switch("new", 1, 2);
        assert!(good(self.plan.http(0), "GET", &format!("/orders/find/{cart}")).contains("MUG"));
    }
}

#[test]
fn a_later_run_has_the_newer_carts() {
    let mut shop = Shop::start(1);
    expect(0, &mut shop.backup(&[]));
    let cart = shop.cart();
    expect(0, &mut shop.backup(&[]));
    shop.expect_restored(&cart);
}

#[test]
fn the_last_run_of_a_follower_has_the_newer_carts() {
    let mut shop = Shop::start(1);
    let follower = shop.follow();
    let cart = shop.cart();
    assert_eq!(follower.terminate().0, Some(0));
    shop.expect_restored(&cart);
}

#[test]
fn a_run_that_cannot_copy_the_carts_keeps_its_entries_and_says_so() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    expect(0, &mut s3::backup(&shop, &bucket, &[]));
    let (sender, refusals) = std::sync::mpsc::channel();
    bucket.refuse(move |request| {
        let is_scan = request.method == "PUT" && request.uri.path().contains("/scans/");
        is_scan.then(|| sender.send(())).map(|_| (403, "AccessDenied", "No scans"))
    });
    shop.cart();
    shop.buy("1");
    let told = expect(3, &mut s3::backup(&shop, &bucket, &[]));
    assert!(told.contains("the ledger is copied, but the carts are not"), "{told}");
    assert!(expect(0, &mut s3::audit(&shop, &bucket)).contains("with 1 checkouts"));

    refusals.try_iter().for_each(drop);
    let mut follower = Process::start(s3::backup(&shop, &bucket, &["--follow"]), 0);
    let manifest = || Manifest::decode(&bucket.state().objects["a/kassa-backup.json"]).unwrap();
    eventually("the follower has taken over", || manifest().writer == 3);
    shop.buy("2");
    kill(follower.pid(), Signal::TERM);
    eventually("the follower tries the carts", || refusals.try_recv().is_ok());
    // A second signal ends the last run as its time limit does.
    kill(follower.pid(), Signal::TERM);
    let (code, lines) = follower.wait();
    let (told, carts) = (lines.join("\n"), time(manifest().histories[0].scans[0].from));
    assert!(code == Some(0) && told.contains(&format!("unpaid carts are as of {carts}")), "{told}");
    assert!(expect(0, &mut s3::audit(&shop, &bucket)).contains("with 2 checkouts"));
}
