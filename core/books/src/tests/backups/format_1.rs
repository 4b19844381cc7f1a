//! Continues a backup of format 1. `tests/released/backups` has real ones, but not the clusters that they were made of.

use super::*;
use crate::backup::format::{File, Node, Part, sha256};
use miniz_oxide::inflate::decompress_to_vec;

impl Files {
    fn put(&self, name: String, content: Vec<u8>) -> File {
        let file = File { name, bytes: content.len() as u64, sha256: sha256(&content) };
        self.0.borrow_mut().insert(file.name.clone(), content.into());
        file
    }

    /// Removes a compressed file. Returns its name in format 1, and its content.
    fn take(&self, file: &File) -> (String, Vec<u8>) {
        let stored = self.0.borrow_mut().remove(&file.name).unwrap();
        let stem = file.name.rsplit_once(".z").unwrap().0;
        (format!("{stem}.kassa"), decompress_to_vec(&stored).unwrap())
    }

    fn decompress(&self, file: &File) -> File {
        let (name, content) = self.take(file);
        self.put(name, content)
    }

    /// Removes an index and those below it. Returns its name in format 1, and its data files, which are decompressed.
    fn flatten(&self, index: &File) -> (String, Vec<Part>) {
        let (name, content) = self.take(index);
        let parts = |Node { part, height, .. }| match height {
            0 => vec![Part { file: self.decompress(&part.file), ..part }],
            _ => self.flatten(&part.file).1,
        };
        let nodes: Vec<Node> = postcard::from_bytes(&content).unwrap();
        (name, nodes.into_iter().flat_map(parts).collect())
    }

    fn rewrite_in_format_1(&self) {
        let mut manifest = self.manifest();
        let History { scans, cart_scans, sealed, tail, .. } = &mut manifest.histories[0];
        for index in scans.iter_mut().chain(cart_scans).map(|scan| &mut scan.index).chain(sealed) {
            let (name, parts) = self.flatten(index);
            *index = self.put(name, postcard::to_vec(&parts).unwrap());
        }
        tail.iter_mut().for_each(|file| *file = self.decompress(file));
        let text = String::from_utf8(manifest.encode().into()).unwrap();
        self.put(MANIFEST.to_owned(), text.replacen(r#"{"format":2,"#, r#"{"format":1,"#, 1).into());
    }
}

#[test]
fn a_backup_of_format_1_is_continued_in_format_2() {
    let (files, keep) = (Files::default(), keep(10, false));
    let mut follower = Follower::start(&files, Level::LEDGER, Some(keep));
    follower.pass(20, 3);
    files.rewrite_in_format_1();
    assert!(files.0.borrow()[MANIFEST].starts_with(br#"{"format":1,"#));
    assert!(files.names(FILES).iter().all(|name| !name.contains(".z")));

    follower.writer = now(Writer::open(&files, &origin(), SIZES)).unwrap();
    follower.upkeep = Upkeep::new(&follower.writer, Some(keep.into()));
    follower.pass(8, 3);
    assert!(files.0.borrow()[MANIFEST].starts_with(br#"{"format":2,"#));
    assert_eq!(files.manifest().histories.len(), 1);
    for day in [19, 28] {
        let mut moment = files.at(day * DAY_MS);
        moment.history.last_trim = moment.history.trimmed;
        assert_eq!(restored_days(&moment), Ok((day, day)), "no trimmed entry is dropped without leave");
    }
}
