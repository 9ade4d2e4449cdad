use super::*;
use crate::storage::blobs::{
    RemoveOutcome,
    tests::{LEN, blobs, data, id, ids, incoming},
};
use microtome_proto::Generation;

/// Publishes the file with [`data`] of `number` through the journal.
fn publish_small(blobs: &DiskBlobs, number: u8) -> Option<Arc<Blob>> {
    let data = data(number);
    let (folder, manifest) = incoming(blobs, number, &data);
    fs::remove_file(folder.join(FILE)).unwrap();
    fs::write(folder.join(LEAVES), [b'x'; 5000]).unwrap();
    blobs.publish_small(&folder, LEAVES, manifest, &data, &hash_tree::leaves_of(&data)).unwrap()
}

fn assert_readable(blobs: &DiskBlobs, number: u8) {
    let mut bytes = vec![0; LEN];
    blobs.get(&id(number)).unwrap().read_exact_at(&mut bytes, 0).unwrap();
    assert!(bytes == data(number), "{number}");
}

fn journal_files(blobs: &DiskBlobs) -> Vec<PathBuf> {
    fs::read_dir(blobs.layout.journal()).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn lost_and_torn_folders_are_restored_from_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let before = blobs(dir.path(), 8);
    let folders: Vec<_> = (1..=3).map(|number| publish_small(&before, number).unwrap().folder().to_owned()).collect();
    (1..=3).for_each(|number| assert_readable(&before, number));
    fs::remove_dir_all(&folders[0]).unwrap();
    fs::write(folders[1].join(MANIFEST), "").unwrap();
    fs::write(folders[2].join(FILE), vec![0; 2 * LEN]).unwrap();

    let after = blobs(dir.path(), 8);
    (1..=3).for_each(|number| assert_readable(&after, number));
    assert_eq!(fs::read(folders[2].join(FILE)).unwrap(), data(3));
    assert!(journal_files(&after).is_empty());
}

#[test]
fn a_torn_record_is_ignored_and_earlier_ones_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let before = blobs(dir.path(), 8);
    (1..=2).for_each(|number| drop(publish_small(&before, number)));
    let path = journal_files(&before).pop().unwrap();
    let whole = fs::read(&path).unwrap();
    assert_eq!(whole.len() / 2 % 4096, 0, "the second record starts at a page");
    for at in [0, 2, 20, 50, 5000, LEN].map(|at| whole.len() / 2 + at) {
        let flipped = [&whole[..at], &[!whole[at]], &whole[at + 1..]].concat();
        for torn in [&whole[..at], &flipped] {
            fs::remove_dir_all(before.layout.materials()).unwrap();
            fs::write(&path, torn).unwrap();
            let after = blobs(dir.path(), 8);
            assert_eq!(ids(&after), [id(1)], "{at}");
            assert_readable(&after, 1);
        }
    }
}

#[test]
fn a_restart_undoes_no_deletion_and_no_change() {
    let dir = tempfile::tempdir().unwrap();
    let before = blobs(dir.path(), 8);
    publish_small(&before, 1);
    assert_eq!(before.remove(&id(1), Generation(3), None).unwrap(), RemoveOutcome::Deleted);
    publish_small(&before, 2);
    before.adopt(&id(2), Generation(9)).unwrap();

    let after = blobs(dir.path(), 8);
    assert_eq!(ids(&after), [id(2)]);
    assert_eq!(after.get(&id(2)).unwrap().manifest().replica.generation, Generation(9));
}

#[test]
fn a_flush_after_a_failed_one_writes_the_folders_again() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let file = publish_small(&blobs, 1).unwrap().folder().join(FILE);
    // The last step of syncing fails without this folder.
    fs::remove_dir(blobs.layout.incoming()).unwrap();
    blobs.flush_journal().unwrap_err();
    fs::create_dir(blobs.layout.incoming()).unwrap();
    fs::write(file, "lost").unwrap();
    blobs.flush_journal().unwrap();
    assert_readable(&blobs, 1);
    assert!(journal_files(&blobs).is_empty());
}

#[test]
fn a_full_journal_is_due_and_takes_nothing_until_it_is_flushed() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    assert!(!blobs.is_journal_flush_due());
    publish_small(&blobs, 1).unwrap();
    blobs.journal.state.lock().files[0].bytes = BYTES_MAX;
    assert!(blobs.is_journal_flush_due() && publish_small(&blobs, 2).is_none());
    blobs.flush_journal().unwrap();
    assert!(publish_small(&blobs, 2).is_some());
}

#[test]
fn concurrent_records_of_several_megabytes_are_all_read_back() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, path) = (blobs(dir.path(), 8), dir.path().join("records"));
    let writer = JournalWriter::create(&path).unwrap();
    let content = |number: u8| data(number).into_iter().cycle().take(900_000 + usize::from(number)).collect::<Vec<_>>();
    let records: Vec<_> =
        (1..=12).map(|number| (incoming(&blobs, number, &content(number)).1, content(number))).collect();
    std::thread::scope(|scope| {
        for (manifest, data) in &records {
            scope.spawn(|| writer.append(&serde_json::to_vec(manifest).unwrap(), data).unwrap());
        }
    });
    let mut found = Vec::new();
    journal_file::read(&path, |_, data| {
        found.push(data.to_vec());
        Ok(())
    })
    .unwrap();
    found.sort_by_key(Vec::len);
    assert!(found.iter().eq(records.iter().map(|(_, data)| data)));
}
