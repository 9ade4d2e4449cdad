use super::{
    mend::{NOTED_MAX, Piece},
    tests::{LEN, blobs, data, flip, id, incoming, publish},
    tree::{GROUP_LEN, LEAF_LEN},
    *,
};
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use std::{fs, ops::Range};

/// A fake remote replica of `data(1)`.
struct Other {
    leaves: Vec<u8>,
    lies: bool,
    fetched: Mutex<Vec<Range<u64>>>,
}

impl Supply for &'static Other {
    fn fetch(
        &self,
        material: &MaterialId,
        piece: Piece,
        is_right: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String> {
        assert_eq!(*material, id(1));
        let mut bytes = match piece {
            Piece::Bytes(range) => {
                self.fetched.lock().push(range.clone());
                data(1)[range.start as usize..range.end as usize].to_vec()
            }
            Piece::Leaves(len) => {
                assert_eq!(len, self.leaves.len() as u64);
                self.leaves.clone()
            }
        };
        bytes[0] ^= u8::from(self.lies);
        if is_right(&bytes) { Ok(bytes) } else { Err("the source is corrupt".to_owned()) }
    }
}

/// Creates a local replica and a fake remote one.
fn copies(folder: &Path, lies: bool) -> (Blobs, Arc<Blob>, &'static Other) {
    let blobs = blobs(folder, 8);
    let blob = publish(&blobs, 1);
    let leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
    let other: &'static Other = Box::leak(Box::new(Other { leaves, lies, fetched: Mutex::default() }));
    blobs.damage().supply(other);
    (blobs, blob, other)
}

fn read(blob: &Blob) -> io::Result<Vec<u8>> {
    let mut buf = vec![0; LEN];
    blob.read_exact_at(&mut buf, 0).map(|()| buf)
}

fn on_disk(blob: &Blob) -> Vec<u8> {
    fs::read(blob.folder().join(FILE)).unwrap()
}

fn mended(blobs: &Blobs) -> u64 {
    blobs.damage().mended().get()
}

#[test]
fn a_read_repairs_damaged_groups_from_another_replica() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, other) = copies(dir.path(), false);
    flip(&blob, 20_000);
    flip(&blob, LEN as u64 - 1);
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1), "the file on disk is repaired");
    let last = LEN as u64 / GROUP_LEN * GROUP_LEN..LEN as u64;
    assert_eq!(*other.fetched.lock(), [GROUP_LEN..2 * GROUP_LEN, last], "only damaged groups are fetched");
    assert_eq!((mended(&blobs), blobs.damage().reads().get(), blob.is_damaged()), (2, 1, false));
}

#[test]
fn a_truncated_file_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, _) = copies(dir.path(), false);
    fs::File::options().write(true).open(blob.folder().join(FILE)).unwrap().set_len(50_000).unwrap();
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1));
    assert_eq!(mended(&blobs), 4, "groups 3 to 6");
}

#[test]
fn unrepairable_damage_is_an_error_and_stays_recorded_until_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = copies(dir.path(), true);
    flip(&blob, 40_000);
    let error = read(&blob).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    assert_eq!(error.to_string(), "bytes 32768 to 49152 are damaged, and the source is corrupt");
    assert_eq!(blob.damaged_groups(), [2]);
    let mut buf = vec![0; 32_768];
    blob.read_exact_at(&mut buf, 0).unwrap();
    assert!(buf == data(1)[..32_768], "other groups are readable");

    // The record survives a restart.
    let again = blobs(dir.path(), 8);
    let blob = again.get(&id(1)).unwrap();
    assert_eq!((blob.damaged_groups(), again.damaged().len()), (vec![2], 1));
    let leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
    let other: &'static Other = Box::leak(Box::new(Other { leaves, lies: false, fetched: Mutex::default() }));
    again.damage().supply(other);
    blob.mend(2..3, false).unwrap();
    assert!(on_disk(&blob) == data(1) && !blob.is_damaged());
    assert!(blobs(dir.path(), 8).damaged().is_empty());
}

#[test]
fn reads_for_other_nodes_fail_without_attempting_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, other) = copies(dir.path(), false);
    flip(&blob, 5);
    let error = blob.read_for_others(&mut [0; 100], 0).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    assert!(other.fetched.lock().is_empty(), "a repair could deadlock with the requesting node");
    assert_eq!(blob.damaged_groups(), [0]);
    blob.mend(0..1, false).unwrap();
    blob.read_for_others(&mut [0; 100], 0).unwrap();
}

/// An intact file is enough to rebuild the tree.
#[test]
fn a_damaged_hash_tree_is_repaired_from_the_file_or_another_replica() {
    let flip_leaf = |blob: &Blob, leaf: u64| {
        let mut leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
        leaves[(leaf * LEAF_LEN) as usize] ^= 1;
        fs::write(blob.folder().join(LEAVES), &leaves).unwrap();
    };
    for (lies, is_file_damaged) in [(false, false), (false, true), (true, false)] {
        let dir = tempfile::tempdir().unwrap();
        let (_, blob, other) = copies(dir.path(), lies);
        flip_leaf(&blob, 3);
        if is_file_damaged {
            flip(&blob, 60_000);
        }
        assert!(read(&blob).unwrap() == data(1), "{lies} {is_file_damaged}");
        assert!(fs::read(blob.folder().join(LEAVES)).unwrap() == other.leaves);
    }

    let dir = tempfile::tempdir().unwrap();
    let (_, blob, other) = copies(dir.path(), false);
    blob.read_exact_at(&mut [0; 10], 0).unwrap();
    flip_leaf(&blob, 5);
    assert!(read(&blob).unwrap() == data(1), "a leaf was damaged after verification");
    assert!(other.fetched.lock().is_empty(), "no byte of the file was wrong");

    fs::remove_file(blob.folder().join(LEAVES)).unwrap();
    blob.close();
    assert!(read(&blob).unwrap() == data(1), "the leaves file is missing");
}

#[test]
fn a_damaged_tree_and_file_without_a_source_are_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = copies(dir.path(), true);
    fs::write(blob.folder().join(LEAVES), b"short").unwrap();
    flip(&blob, 60_000);
    let error = read(&blob).unwrap_err();
    assert_eq!(error.to_string(), "both the hash tree and the file are damaged");
    assert!(blob.is_damaged());
}

#[test]
fn the_disk_verifier_finds_exactly_the_damaged_groups() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = copies(dir.path(), false);
    let mut walk = Walk::open(Arc::clone(&blob)).unwrap();
    assert!(walk.wrong(0..blob.group_count()).unwrap().is_empty());
    for offset in [0, 50_000, LEN as u64 - 1] {
        flip(&blob, offset);
    }
    assert_eq!(walk.wrong(0..blob.group_count()).unwrap(), [0, 3, 6]);
    assert_eq!(walk.wrong(1..4).unwrap(), [3]);
    fs::File::options().write(true).open(blob.folder().join(FILE)).unwrap().set_len(70_000).unwrap();
    assert_eq!(walk.wrong(1..7).unwrap(), [3, 4, 5, 6], "the file is truncated");
    blob.mend(0..7, true).unwrap();
    assert!(walk.wrong(0..7).unwrap().is_empty());
    assert_eq!(blob.bytes_of(0..7), LEN as u64);
}

#[test]
fn a_replica_is_quarantined_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, _) = copies(dir.path(), false);
    assert!(blobs.give_up(&blob, "the test wants it").unwrap());
    assert!(blobs.get(&id(1)).is_none());
    assert_eq!(fs::read_dir(blobs.layout.set_aside()).unwrap().count(), 1);
    assert!(!blobs.give_up(&blob, "the test wants it").unwrap());
}

/// The repair task handles only complete replicas, so it must be woken again when the clone is published.
#[test]
fn damage_found_during_a_clone_is_signalled_on_publication() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let is_noticed = || blobs.damage().noticed().now_or_never().is_some();
    let (folder, manifest) = incoming(&blobs, 1, &data(1));
    let arrived = Arc::new(Arrived::new(LEN as u64, LEN as u64));
    arrived.insert(0);
    let clone = blobs.arriving(manifest.clone(), &folder, arrived).unwrap();
    flip(&clone, 40_000);
    assert_eq!(read(&clone).unwrap_err().kind(), io::ErrorKind::InvalidData);
    assert!(is_noticed() && !is_noticed() && blobs.damaged().is_empty());

    let copy = blobs.publish(&folder, &manifest).unwrap();
    assert!(is_noticed() && !is_noticed());
    assert_eq!((blobs.damaged().len(), copy.damaged_groups()), (1, vec![2]));
    // The same applies when the generation is raised.
    let copy = blobs.adopt(&id(1), Generation(4)).unwrap();
    assert!(is_noticed() && !is_noticed());
    assert_eq!((blobs.damaged().len(), copy.damaged_groups()), (1, vec![2]));

    publish(&blobs, 2);
    assert!(!is_noticed(), "nothing is wrong with this one");
}

/// Otherwise the replica would count as intact after a restart.
#[test]
fn a_failed_write_of_the_damage_list_is_retried() {
    let dir = tempfile::tempdir().unwrap();
    let (at, blob, _) = copies(dir.path(), true);
    let note = blob.folder().join("damaged.json");
    // A non-empty folder makes the write fail.
    fs::create_dir_all(note.join("in the way")).unwrap();
    flip(&blob, 40_000);
    read(&blob).unwrap_err();
    assert!(blob.is_damaged() && blob.knows_a_part());
    blob.note_again();
    fs::remove_dir_all(&note).unwrap();
    assert!(!blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged(), "the damage is not recorded on disk yet");
    blob.note_again();
    assert!(blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged());

    // Raising the generation also retries the write.
    fs::remove_file(&note).unwrap();
    fs::create_dir_all(note.join("in the way")).unwrap();
    flip(&blob, 60_000);
    blob.note_damage(3..4);
    fs::remove_dir_all(&note).unwrap();
    let blob = at.adopt(&id(1), Generation(4)).unwrap();
    let again = blobs(dir.path(), 8).get(&id(1)).unwrap();
    assert_eq!((again.damaged_groups(), again.knows_a_part()), (vec![2, 3], true));

    flip(&blob, 40_000);
    flip(&blob, 60_000);
    blob.mend(2..4, false).unwrap();
    assert!(blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged(), "the list is still incomplete");
    blob.survey_begins();
    blob.survey_ends();
    assert!(!note.exists() && !blob.is_damaged());
}

/// Repairing recorded groups says nothing about the unrecorded ones.
#[test]
fn an_incomplete_damage_list_stays_incomplete_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let at = blobs(dir.path(), 8);
    let data = vec![7; (NOTED_MAX + 2) * GROUP_LEN as usize];
    let (folder, manifest) = incoming(&at, 1, &data);
    let blob = at.publish(&folder, &manifest).unwrap();
    blob.note_damage(0..NOTED_MAX as u64 + 2);
    assert!(blob.knows_a_part());
    blob.mend(0..10, false).unwrap();
    assert_eq!(blob.damaged_groups().len(), NOTED_MAX - 10);
    let again = blobs(dir.path(), 8).get(&id(1)).unwrap();
    assert!(again.knows_a_part());
    assert_eq!(again.damaged_groups(), blob.damaged_groups());
    // The format of version 0.1.0.
    let all: Vec<_> = (0..NOTED_MAX).collect();
    for (text, is_cut) in [("[1,2]".to_owned(), false), (format!("{all:?}"), true), (String::new(), true)] {
        fs::write(blob.folder().join("damaged.json"), &text).unwrap();
        assert_eq!(blobs(dir.path(), 8).get(&id(1)).unwrap().knows_a_part(), is_cut, "{text}");
    }
}

#[test]
fn a_repair_keeps_a_change_to_the_original_of_an_imported_file() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = copies(dir.path(), false);
    let original = dir.path().join("original");
    fs::hard_link(blob.folder().join(FILE), &original).unwrap();
    mark_imported(blob.folder()).unwrap();
    assert!(read(&blob).unwrap() == data(1));

    fs::write(&original, "edited by its owner").unwrap();
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1));
    assert_eq!(fs::read_to_string(original).unwrap(), "edited by its owner");
}
