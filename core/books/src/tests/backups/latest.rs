//! Compares the search for the latest restorable time with real restores of backups that lack files.

use super::*;
use std::collections::BTreeSet;

/// A backup as it was after each day. It has two histories, a trim, scans of both kinds, sealed files and a merged tail.
fn daily_states() -> Vec<Files> {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    let sizes = Sizes { tail_files: 8, tail_bytes: 6_000, ..SIZES };
    follower.writer = now(Writer::open(&files, &origin(), sizes)).unwrap();
    let mut states = Vec::new();
    for day in 1..=13 {
        follower.pass(1, 2);
        // Payment is idle during these runs, so its own entries do not tell how far it is copied.
        for delivery in 1..=3 {
            follower.shop.0.advance((day + 1) * DAY_MS - 1_000 + 100 * delivery);
            let key = OpId((1_000 * day + delivery).into());
            follower.shop.0.stock(&stock::Command::Add { key, item: "cup".into(), units: 1 });
            follower.run();
        }
        if day == 2 {
            // The file is lost only until a new history has begun.
            let name = files.names("files/scans/stock").pop().unwrap();
            let stored = files.0.borrow_mut().remove(&name).unwrap();
            now(follower.writer.compare_files()).unwrap();
            follower.scan(Scope::All);
            files.0.borrow_mut().insert(name, stored);
        } else if day == 9 {
            follower.scan(Scope::All);
        }
        states.push(Files(files.0.clone()));
    }
    let history = files.history();
    assert!(files.manifest().histories.len() == 2 && history.last_trim > history.trimmed);
    assert!(history.scans.len() > 1 && !history.cart_scans.is_empty() && !history.sealed.is_empty());
    assert!(states.iter().any(|state| state.history().tail.len() > 2));
    states
}

/// Checks that the latest time is restored with the right orders, and that no later time is restored. Returns that time.
#[track_caller]
fn check_latest(files: &Files, case: &str) -> Option<LedgerTime> {
    let latest = now(reader::latest_restorable(files, LedgerTime(u64::MAX), true, |_, _| {})).unwrap();
    let restore = |time| now(Moment::open(files, Some(time))).and_then(|moment| restored_days(&moment));
    if let Some(latest) = latest {
        assert_eq!(restore(latest).map(|(days, _)| days), Ok(latest.0 / DAY_MS), "{case}");
    }
    // Orders and scans are at quarters of a day.
    let quarters = (0..=files.history().until.0 + 1).step_by(usize::try_from(DAY_MS / 4).unwrap());
    let times =
        quarters.chain(latest.map(|latest| latest.0)).flat_map(|it| [it.saturating_sub(1), it, it + 1]);
    for later in times.map(LedgerTime).filter(|time| Some(*time) > latest) {
        assert!(restore(later).is_err(), "{case}: {later:?} is later than {latest:?}");
    }
    latest
}

#[test]
fn whichever_file_is_lost_the_latest_time_is_restored_and_no_later_one() {
    let mut found = BTreeSet::new();
    for (day, whole) in (1..).zip(daily_states()) {
        assert_eq!(check_latest(&whole, "whole"), Some(whole.history().until));
        for name in whole.names(FILES) {
            let files = Files(whole.0.clone());
            now(files.delete(&name)).unwrap();
            found.insert(check_latest(&files, &format!("day {day} without {name}")));
        }
    }
    assert!(found.contains(&None) && found.len() > 20, "{found:?}");
}

#[test]
fn a_copy_whose_manifest_is_of_another_day_has_a_latest_time() {
    let states = daily_states();
    for (manifest_day, of_manifest) in (1..).zip(&states) {
        for (files_day, of_files) in (1..).zip(&states) {
            let copy = Files(of_files.0.clone());
            now(copy.replace_manifest(of_manifest.manifest().encode())).unwrap();
            check_latest(
                &copy,
                &format!("the manifest of day {manifest_day}, and the files of day {files_day}"),
            );
        }
    }
}
