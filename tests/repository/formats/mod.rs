//! The bytes that pods store and send are those of the releases.
//!
//! Each test describes today's build in lines of text. A release's lines must all be among them, so a format may grow and may
//! not change.
//!
//! `types` lists the types. `schema` traces them with `qualified` names, `samples` makes golden bytes of them, and `sources`
//! finds those that the list lacks. `records` has what the machines write, and what every pod must derive alike.
//! `purchases` has the same for cluster levels 2 to 7.

mod purchases;
mod qualified;
mod records;
mod samples;
mod schema;
mod sources;
mod types;

use expect_test::expect_file;
use kassa_api::access::{Grant, Grants, Right};
use kassa_fabric::identity::Identity;
use kassa_testkit::released::{assert_kept, contains, recorded};
use kassa_testkit::{project, read};
use ring::digest::{SHA256, digest};
use std::collections::BTreeSet;
use types::{Encoding, Type};

/// With `RECORD=tests/released/COMMIT`, today's lines become that release's file, unless it has one.
fn record(file: &str, today: &[String]) {
    let Ok(release) = std::env::var("RECORD") else { return };
    let path = project(&release).join("formats").join(file);
    if !path.exists() {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, today.join("\n") + "\n").unwrap();
    }
}

fn assert_unchanged(file: &str, today: &[String]) {
    record(file, today);
    let today: BTreeSet<&str> = today.iter().map(String::as_str).collect();
    assert_kept(&format!("formats/{file}"), |text| {
        text.lines().filter(|line| !today.contains(line)).map(str::to_owned).collect()
    });
}

#[test]
fn released_fields_and_variants_keep_their_places() {
    assert_unchanged("schema.txt", &schema::lines());
}

#[test]
fn the_checked_in_schema_is_that_of_this_build() {
    let header = "# What this build stores and sends\n\n\
                  `UPDATE_EXPECT=1 cargo test --test repository schema` writes this file. A variant's number is what postcard encodes.";
    let text = format!("{header}\n\n```\n{}\n```\n", schema::lines().join("\n"));
    expect_file![project("tests/released/schema.md")].assert_eq(&text);
}

#[test]
fn every_variant_has_its_released_bytes() {
    assert_unchanged("bytes.txt", &samples::lines(Encoding::Postcard));
}

#[test]
fn commands_write_the_released_records() {
    assert_unchanged("records.txt", &records::lines());
}

#[test]
fn commands_of_level_2_write_the_released_records() {
    assert_unchanged("purchases.txt", &purchases::lines());
}

#[test]
fn commands_of_level_3_write_the_released_records() {
    assert_unchanged("commerce.txt", &purchases::commerce::lines());
}

#[test]
fn commands_of_level_4_write_the_released_records() {
    assert_unchanged("corrections.txt", &purchases::corrections::lines());
}

#[test]
fn commands_of_level_5_write_the_released_records() {
    assert_unchanged("tracking.txt", &purchases::corrections::lines_of_level_5());
}

#[test]
fn commands_of_level_6_write_the_released_records() {
    assert_unchanged("rates.txt", &purchases::rates::lines());
}

/// No release has level 7 yet, so its lines are pinned beside this file.
#[test]
fn commands_of_level_7_write_the_pinned_records() {
    let today = purchases::debts::lines();
    record("debts.txt", &today);
    expect_file![project("tests/repository/formats/debts.txt")].assert_eq(&(today.join("\n") + "\n"));
}

/// A new field without a default fails here: a pod of the release does not send it.
#[test]
fn operator_messages_of_releases_are_understood() {
    record("messages.txt", &samples::lines(Encoding::Json));
    let types = types::all();
    let problem = |line: &str| {
        let (name, released) = line.split_once('\t').unwrap();
        let Some(Type { reread, .. }) = types.iter().find(|it| it.name == name) else {
            return Some(format!("{name} is not listed"));
        };
        match reread(released) {
            Ok(today) if contains(&today, &serde_json::from_str(released).unwrap()) => None,
            Ok(today) => Some(format!("{line}\n    is passed on as {today}")),
            Err(error) => Some(format!("{line}\n    is refused: {error}")),
        }
    };
    // Only a running pod sends a report, and no pod before 0.4.0 runs beside this build. The other lines include stored data.
    let before_0_4 = ["502ec2a", "d69fac1", "837e92ad"]
        .map(|commit| read(&project(&format!("tests/released/{commit}/formats/messages.txt"))));
    let is_retired =
        |line: &str| line.starts_with("Report\t") && before_0_4.iter().any(|it| it.contains(line));
    assert_kept("formats/messages.txt", |text| {
        text.lines().filter(|line| !is_retired(line)).filter_map(problem).collect()
    });
}

/// A pod that has not been upgraded has to leave a file that its release can read.
#[test]
fn identity_files_are_written_back_unchanged() {
    for file in recorded("surface/identity") {
        let identity = Identity::read(file.path.parent().unwrap()).unwrap().unwrap();
        let directory = tempfile::tempdir().unwrap();
        identity.persist(directory.path()).unwrap();
        assert_eq!(read(&directory.path().join("identity")), read(&file.path), "{}", file.name);
    }
}

#[test]
fn token_files_mean_the_same() {
    for file in recorded("surface/shop.token") {
        let grants = Grants::read(file.path.parent().unwrap()).unwrap();
        let grant = &grants.by_name["shop"];
        assert_eq!(grant.rights, [Right::Shop, Right::Load, Right::Read, Right::Operate], "{}", file.name);
        // The releases refuse a file with a further key.
        assert_eq!(toml::Table::try_from(grant).unwrap(), read(&file.path).parse().unwrap(), "{}", file.name);
    }
    let (token, grant) = Grant::new(vec![Right::Shop]);
    assert_eq!(grant.sha256, digest(&SHA256, token.as_bytes()).as_ref());
}
