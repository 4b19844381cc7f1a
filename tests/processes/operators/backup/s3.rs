//! S3 as providers have it.

use super::Shop;
use super::bucket::{Bucket, PRECONDITION_FAILED, Refusal, header};
use crate::operators::certificates::self_signed;
use axum::http::Method;
use axum::http::request::Parts;
use kassa_books::backup::format::Manifest;
use kassa_books::backup::{MANIFEST, MANIFEST_BYTES_MAX};
use kassa_testkit::{Process, eventually, expect, kassa, run};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

pub fn at(bucket: &Bucket, mut command: Command) -> Command {
    command.envs([("AWS_ACCESS_KEY_ID", "hidden-id"), ("AWS_SECRET_ACCESS_KEY", "hidden-secret")]);
    command.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", bucket.port)).env("NO_PROXY", "127.0.0.1");
    command
}

pub fn backup(shop: &Shop, bucket: &Bucket, flags: &[&str]) -> Command {
    at(bucket, shop.operate(&[&["backup", "s3://shop/a"], flags].concat()))
}

pub fn audit(shop: &Shop, bucket: &Bucket) -> Command {
    let mut command = at(bucket, kassa());
    command.args(["audit", "s3://shop/a"]).env("TMPDIR", shop.dir.path());
    command
}

fn ceph(request: &Parts) -> Option<Refusal> {
    header(request, "if-match")?.contains('"').then_some(PRECONDITION_FAILED)
}

fn r2(request: &Parts) -> Option<Refusal> {
    (!header(request, "if-match")?.contains('"')).then_some((400, "InvalidArgument", "An ETag needs quotes"))
}

fn object_lock(request: &Parts) -> Option<Refusal> {
    let lacks_checksum = request.method == Method::PUT && header(request, "x-amz-checksum-sha256").is_none();
    lacks_checksum.then_some((400, "InvalidRequest", "Object Lock needs a checksum header"))
}

fn without_checksums(request: &Parts) -> Option<Refusal> {
    header(request, "x-amz-checksum-sha256").map(|_| (400, "InvalidArgument", "Unsupported header"))
}

#[test]
fn a_backup_needs_no_setting_for_the_quotes_of_etags_or_for_object_lock() {
    let shop = Shop::start(1);
    let providers: [fn(&Parts) -> Option<Refusal>; 3] = [
        ceph,
        |request| r2(request).or(without_checksums(request)),
        |request| object_lock(request).or(ceph(request)),
    ];
    for (sold, quirk) in (1..).zip(providers) {
        let bucket = Bucket::start(None);
        bucket.refuse(quirk);
        expect(0, &mut backup(&shop, &bucket, &[]));
        shop.buy(&sold.to_string());
        assert!(!expect(0, &mut backup(&shop, &bucket, &[])).contains("warning"));
        assert!(expect(0, &mut audit(&shop, &bucket)).contains(&format!("with {sold} checkouts")));
    }
}

#[test]
fn an_error_has_the_explanation_of_the_server_and_the_setting_that_helps() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    for (refusal @ (.., message), advice) in [
        ((403, "SignatureDoesNotMatch", "The signature differs"), "AWS_SECRET_ACCESS_KEY"),
        ((400, "AuthorizationHeaderMalformed", "Expecting eu-west-1"), "AWS_REGION"),
        ((403, "AccessDenied", "No policy allows this"), "s3:PutObject"),
        ((404, "NoSuchBucket", "There is no such bucket"), "create the bucket"),
    ] {
        bucket.refuse(move |_| Some(refusal));
        let told = expect(3, &mut backup(&shop, &bucket, &[]));
        assert!(told.contains(message) && told.contains(advice), "{told}");
    }
    bucket.refuse(|_| Some((403, "InvalidAccessKeyId", "hidden-id is unknown")));
    assert!(!expect(3, &mut backup(&shop, &bucket, &[])).contains("hidden"));

    for refusal @ (.., message) in [PRECONDITION_FAILED, (501, "NotImplemented", "No conditions here")] {
        bucket.refuse(move |request| header(request, "if-match").map(|_| refusal));
        let told = expect(3, &mut backup(&shop, &bucket, &[]));
        assert!(told.contains(message) && told.contains("AWS_CONDITIONAL_PUT=disabled"), "{told}");
        assert!(!told.contains("another `kassa backup`"), "{told}");
        expect(0, backup(&shop, &bucket, &[]).env("AWS_CONDITIONAL_PUT", "disabled"));
    }
}

#[test]
fn a_backup_outlasts_more_than_ten_failures_in_a_row_and_warns_of_expiry_and_versions() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    let mut failures = 0..11;
    bucket.refuse(move |_| failures.next().map(|_| (503, "SlowDown", "")));
    bucket.state().upload_headers = vec![
        ("x-amz-expiration", "expiry-date=\"Wed, 01 Apr 2026 00:00:00 GMT\", rule-id=\"monthly\""),
        ("x-amz-version-id", "7"),
    ];
    let told = expect(0, &mut backup(&shop, &bucket, &[]));
    assert_eq!([told.matches("monthly").count(), told.matches("keeps versions").count()], [1, 1], "{told}");
}

#[test]
fn reads_and_listings_whose_answers_break_off_are_repeated() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    expect(0, &mut backup(&shop, &bucket, &[]));
    shop.buy("1");
    for mut command in [backup(&shop, &bucket, &[]), audit(&shop, &bucket)] {
        let mut seen = BTreeSet::new();
        bucket.state().breaks_off =
            Box::new(move |request| request.method == Method::GET && seen.insert(request.uri.to_string()));
        expect(0, &mut command);
    }
    assert!(expect(0, &mut audit(&shop, &bucket)).contains("with 1 checkouts"));
}

/// A command that read the body would report the lost connection, and not the size.
#[test]
fn an_object_that_has_grown_is_named_without_a_download() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    expect(0, &mut backup(&shop, &bucket, &[]));
    let objects = bucket.state().objects.clone();
    for (key, stored) in objects {
        let bytes = 1 + if key.ends_with(MANIFEST) { MANIFEST_BYTES_MAX } else { stored.len() as u64 };
        bucket.state().grown = Some((key.clone(), bytes));
        let problem = format!("{} has {bytes} bytes", key.strip_prefix("a/").unwrap());
        run(&mut audit(&shop, &bucket)).expect(1, &problem);
        let mut restore = at(&bucket, kassa());
        run(restore.args(["restore", "s3://shop/a", "--into", &shop.path("new")])).expect(3, &problem);
    }
    bucket.state().grown = None;
    expect(0, &mut audit(&shop, &bucket));
}

fn writes_manifest(request: &Parts) -> bool {
    request.method == Method::PUT && request.uri.path().ends_with(MANIFEST)
}

fn writer_number(bucket: &Bucket) -> u64 {
    Manifest::decode(&bucket.state().objects[&format!("a/{MANIFEST}")]).unwrap().writer
}

#[test]
fn a_backup_recognizes_its_own_manifest_whichever_answer_is_lost() {
    let (shop, mut sold) = (Shop::start(1), 0);
    for breaks_off in [false, true] {
        // A new backup writes the manifest twice, and the next command three times.
        for lost in 1..=5 {
            let (bucket, writes) = (Bucket::start(None), Arc::new(AtomicU32::new(0)));
            let count = writes.clone();
            let is_lost = move |request: &Parts| {
                writes_manifest(request) && count.fetch_add(1, Ordering::Relaxed) + 1 == lost
            };
            if breaks_off {
                bucket.state().breaks_off = Box::new(is_lost);
            } else {
                bucket.state().late_quirk =
                    Box::new(move |it| is_lost(it).then_some((500, "InternalError", "")));
            }
            expect(0, &mut backup(&shop, &bucket, &[]));
            sold += 1;
            shop.buy(&sold.to_string());
            expect(0, &mut backup(&shop, &bucket, &[]));
            assert!(writes.load(Ordering::Relaxed) >= lost);
            assert!(expect(0, &mut audit(&shop, &bucket)).contains(&format!("with {sold} checkouts")));
        }
    }
}

/// Another command that starts at the same moment stores the same bytes, and the server refuses the slower write. Both
/// commands would then give their files the same names.
#[test]
fn a_backup_never_uses_a_writer_number_that_the_server_has_not_confirmed() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    let mut refusal = Some(PRECONDITION_FAILED);
    bucket.state().late_quirk = Box::new(move |request| refusal.take_if(|_| writes_manifest(request)));
    expect(0, &mut backup(&shop, &bucket, &[]));
    assert_eq!(writer_number(&bucket), 2);

    bucket.state().late_quirk = Box::new(|request| writes_manifest(request).then_some(PRECONDITION_FAILED));
    assert!(
        expect(3, &mut backup(&shop, &bucket, &[])).contains("confirmed none of these writes: try again")
    );
    bucket.state().late_quirk = Box::new(|_| None);
    expect(0, &mut backup(&shop, &bucket, &[]));
    expect(0, &mut audit(&shop, &bucket));
}

#[test]
fn a_writer_that_is_overtaken_fails_even_if_the_server_ignores_conditions() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    bucket.state().ignores_conditions = true;
    expect(0, &mut backup(&shop, &bucket, &[]));
    let before = bucket.state().objects.clone();
    // Record what the second of two further writers leaves. Then let the first run again, and meet that.
    expect(0, &mut backup(&shop, &bucket, &[]));
    shop.buy("1");
    expect(0, &mut backup(&shop, &bucket, &["--full"]));
    let of_second = std::mem::replace(&mut bucket.state().objects, before);
    bucket.state().overtaken_by = Some(of_second.clone());

    let told = expect(3, &mut backup(&shop, &bucket, &[]));
    assert!(told.contains("another `kassa backup` may write there"), "{told}");
    assert!(of_second.iter().all(|(key, stored)| bucket.state().objects.get(key) == Some(stored)));
    assert!(expect(0, &mut audit(&shop, &bucket)).contains("with 1 checkouts"));
}

#[test]
fn runs_that_cannot_replace_the_manifest_leave_no_further_files() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    let refused = Arc::new(AtomicU32::new(0));
    let count = refused.clone();
    bucket.refuse(move |request| {
        header(request, "if-match")?;
        count.fetch_add(1, Ordering::Relaxed);
        Some((403, "AccessDenied", ""))
    });
    let follower = Process::start(backup(&shop, &bucket, &["--follow"]), 0);
    follower.wait_line("falls behind");
    let (objects, before) = (bucket.state().objects.len(), refused.load(Ordering::Relaxed));
    shop.buy("1");
    eventually("another run fails", || refused.load(Ordering::Relaxed) > before);
    assert_eq!(bucket.state().objects.len(), objects);

    bucket.refuse(|_| None);
    assert_eq!(follower.terminate().0, Some(0));
    assert!(expect(0, &mut audit(&shop, &bucket)).contains("with 1 checkouts"));
}

#[test]
fn a_self_signed_certificate_works_once_it_is_named() {
    let ((pem, tls), (other, _)) = (self_signed("127.0.0.1"), self_signed("127.0.0.1"));
    let (shop, bucket) = (Shop::start(1), Bucket::start(Some(tls)));
    fs::write(shop.path("own.pem"), pem).unwrap();
    fs::write(shop.path("other.pem"), other).unwrap();
    for (code, file, text) in [
        (3, "other.pem", "self-signed certificate, in SSL_CERT_FILE"),
        (3, "none.pem", "none.pem cannot be read"),
        (0, "own.pem", "can be restored"),
    ] {
        let mut command = backup(&shop, &bucket, &[]);
        command.env("AWS_ENDPOINT_URL", format!("https://127.0.0.1:{}", bucket.port));
        let told = expect(code, command.env("SSL_CERT_FILE", shop.path(file)));
        assert!(told.contains(text), "{told}");
    }
}

#[test]
fn a_bucket_that_refuses_deletions_stops_keep_and_not_the_backup() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    expect(0, &mut backup(&shop, &bucket, &[]));
    let leftover = "a/files/tail/000001-900000000.kassa";
    bucket.state().objects.insert(leftover.to_owned(), "x".into());
    bucket.refuse(|request| {
        (request.method == Method::DELETE).then_some((403, "AccessDenied", "Access Denied"))
    });
    assert!(expect(0, &mut backup(&shop, &bucket, &["--full"])).contains("cannot be deleted"));
    let told = expect(3, &mut backup(&shop, &bucket, &["--keep", "1s"]));
    assert!(
        told.contains("up to date, but --keep has not finished") && told.contains("s3:DeleteObject"),
        "{told}"
    );

    bucket.refuse(|_| None);
    expect(0, &mut backup(&shop, &bucket, &["--keep", "1s"]));
    assert!(!bucket.state().objects.contains_key(leftover));
    expect(0, &mut audit(&shop, &bucket));
}
