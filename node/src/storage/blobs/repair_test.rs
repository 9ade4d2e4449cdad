use super::{
    hash_tree::{GROUP_LEN, LEAF_LEN},
    repair::RECORDED_GROUPS_MAX,
    tests::{LEN, blobs, data, flip, id, incoming, publish},
    *,
};
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use std::{fs, ops::Range};
use tokio_util::sync::CancellationToken;

/// A fake remote replica of `data(1)`.
struct FakeReplica {
    leaves: Vec<u8>,
    is_corrupt: bool,
    fetched: Mutex<Vec<Range<u64>>>,
}

impl RepairSource for &'static FakeReplica {
    fn fetch(
        &self,
        material: &MaterialId,
        piece: RepairPiece,
        is_valid: &(dyn Fn(&[u8]) -> bool + Sync),
    ) -> Result<Vec<u8>, String> {
        assert_eq!(*material, id(1));
        let mut bytes = match piece {
            RepairPiece::Bytes(range) => {
                self.fetched.lock().push(range.clone());
                data(1)[range.start as usize..range.end as usize].to_vec()
            }
            RepairPiece::Leaves(len) => {
                assert_eq!(len, self.leaves.len() as u64);
                self.leaves.clone()
            }
        };
        bytes[0] ^= u8::from(self.is_corrupt);
        if is_valid(&bytes) { Ok(bytes) } else { Err("the source is corrupt".to_owned()) }
    }
}

/// Creates a local replica and a fake remote one.
fn replicas(folder: &Path, is_corrupt: bool) -> (DiskBlobs, Arc<Blob>, &'static FakeReplica) {
    let blobs = blobs(folder, 8);
    let blob = publish(&blobs, 1);
    let leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
    let other: &'static FakeReplica =
        Box::leak(Box::new(FakeReplica { leaves, is_corrupt, fetched: Mutex::default() }));
    blobs.repair_context.repair_source(other);
    (blobs, blob, other)
}

fn read(blob: &Blob) -> io::Result<Vec<u8>> {
    let mut buf = vec![0; LEN];
    blob.read_exact_at(&mut buf, 0).map(|()| buf)
}

fn on_disk(blob: &Blob) -> Vec<u8> {
    fs::read(blob.folder().join(FILE)).unwrap()
}

fn repaired(blobs: &DiskBlobs) -> u64 {
    blobs.repair_context.repaired_groups().get()
}

#[test]
fn a_read_repairs_damaged_groups_from_another_replica() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, other) = replicas(dir.path(), false);
    flip(&blob, 20_000);
    flip(&blob, LEN as u64 - 1);
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1), "the file on disk is repaired");
    let last = LEN as u64 / GROUP_LEN * GROUP_LEN..LEN as u64;
    assert_eq!(*other.fetched.lock(), [GROUP_LEN..2 * GROUP_LEN, last], "only damaged groups are fetched");
    assert_eq!((repaired(&blobs), blobs.repair_context.damaged_reads().get()), (2, 1));
}

fn counted(blobs: &DiskBlobs) -> u64 {
    blobs.damage_log.recent(microtome_proto::Timestamp::now()).len() as u64
}

/// A read used to repair only the group that it had met, and the replica then counted as intact.
#[test]
fn the_first_damage_has_the_whole_replica_scanned_and_counts_once_against_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let (store, blob, _) = replicas(dir.path(), false);
    for incident in 1..=2 {
        for offset in [5, 40_000, 90_000] {
            flip(&blob, offset);
        }
        blob.close();
        blob.read_exact_at(&mut [0; 100], 0).unwrap();
        assert!(store.repair_context.damage_recorded().now_or_never().is_some());
        assert!(blobs(dir.path(), 8).get(&id(1)).unwrap().needs_full_scan(), "also after a restart");
        blob.verify(&CancellationToken::new()).unwrap();
        assert!(on_disk(&blob) == data(1) && !blob.is_damaged());
        assert_eq!(counted(&store), incident);
    }
}

#[test]
fn a_scan_goes_on_after_damage_that_it_cannot_repair() {
    let dir = tempfile::tempdir().unwrap();
    let (store, blob, _) = replicas(dir.path(), true);
    for offset in [5, 40_000, 90_000] {
        flip(&blob, offset);
    }
    blob.read_exact_at(&mut [0; 100], 0).unwrap_err();
    blob.verify(&CancellationToken::new()).unwrap_err();
    assert_eq!((blob.damaged_groups(), blob.needs_full_scan(), counted(&store)), (vec![0, 2, 5], false, 1));
}

#[test]
fn a_truncated_file_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, _) = replicas(dir.path(), false);
    fs::File::options().write(true).open(blob.folder().join(FILE)).unwrap().set_len(50_000).unwrap();
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1));
    assert_eq!(repaired(&blobs), 4, "groups 3 to 6");
}

#[test]
fn unrepairable_damage_is_an_error_and_stays_recorded_until_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = replicas(dir.path(), true);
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
    assert_eq!((blob.damaged_groups(), again.matching(Blob::is_damaged).len()), (vec![2], 1));
    let leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
    let other: &'static FakeReplica =
        Box::leak(Box::new(FakeReplica { leaves, is_corrupt: false, fetched: Mutex::default() }));
    again.repair_context.repair_source(other);
    blob.repair(2..3, false).unwrap();
    blob.verify(&CancellationToken::new()).unwrap();
    assert!(on_disk(&blob) == data(1) && !blob.is_damaged());
    assert!(blobs(dir.path(), 8).matching(Blob::is_damaged).is_empty());
}

#[test]
fn reads_for_other_nodes_fail_without_attempting_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, other) = replicas(dir.path(), false);
    flip(&blob, 5);
    let error = blob.read_without_repair(&mut [0; 100], 0).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    assert!(other.fetched.lock().is_empty(), "a repair could deadlock with the requesting node");
    assert_eq!(blob.damaged_groups(), [0]);
    blob.repair(0..1, false).unwrap();
    blob.read_without_repair(&mut [0; 100], 0).unwrap();
}

/// An intact file is enough to rebuild the tree.
#[test]
fn a_damaged_hash_tree_is_repaired_from_the_file_or_another_replica() {
    let flip_leaf = |blob: &Blob, leaf: u64| {
        let mut leaves = fs::read(blob.folder().join(LEAVES)).unwrap();
        leaves[(leaf * LEAF_LEN) as usize] ^= 1;
        fs::write(blob.folder().join(LEAVES), &leaves).unwrap();
    };
    for (is_corrupt, is_file_damaged) in [(false, false), (false, true), (true, false)] {
        let dir = tempfile::tempdir().unwrap();
        let (_, blob, other) = replicas(dir.path(), is_corrupt);
        flip_leaf(&blob, 3);
        if is_file_damaged {
            flip(&blob, 60_000);
        }
        assert!(read(&blob).unwrap() == data(1), "{is_corrupt} {is_file_damaged}");
        assert!(fs::read(blob.folder().join(LEAVES)).unwrap() == other.leaves);
    }

    let dir = tempfile::tempdir().unwrap();
    let (_, blob, other) = replicas(dir.path(), false);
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
    let (_, blob, _) = replicas(dir.path(), true);
    fs::write(blob.folder().join(LEAVES), b"short").unwrap();
    flip(&blob, 60_000);
    let error = read(&blob).unwrap_err();
    assert_eq!(error.to_string(), "both the hash tree and the file are damaged");
    assert!(blob.is_damaged());
}

#[test]
fn the_disk_verifier_finds_exactly_the_damaged_groups() {
    let dir = tempfile::tempdir().unwrap();
    let (_, blob, _) = replicas(dir.path(), false);
    let mut verifier = DiskVerifier::open(Arc::clone(&blob)).unwrap();
    assert!(verifier.damaged_groups(0..blob.group_count()).unwrap().is_empty());
    for offset in [0, 50_000, LEN as u64 - 1] {
        flip(&blob, offset);
    }
    assert_eq!(verifier.damaged_groups(0..blob.group_count()).unwrap(), [0, 3, 6]);
    assert_eq!(verifier.damaged_groups(1..4).unwrap(), [3]);
    fs::File::options().write(true).open(blob.folder().join(FILE)).unwrap().set_len(70_000).unwrap();
    assert_eq!(verifier.damaged_groups(1..7).unwrap(), [3, 4, 5, 6], "the file is truncated");
    blob.repair(0..7, true).unwrap();
    assert!(verifier.damaged_groups(0..7).unwrap().is_empty());
    assert_eq!(blob.bytes_of(0..7), LEN as u64);
}

#[test]
fn a_replica_is_quarantined_only_once() {
    let dir = tempfile::tempdir().unwrap();
    let (blobs, blob, _) = replicas(dir.path(), false);
    assert!(blobs.quarantine(&blob, "the test wants it").unwrap());
    assert!(blobs.get(&id(1)).is_none());
    assert_eq!(fs::read_dir(blobs.layout.quarantine()).unwrap().count(), 1);
    assert!(!blobs.quarantine(&blob, "the test wants it").unwrap());
}

/// The repair task handles only complete replicas, so it must be woken again when the clone is published.
#[test]
fn damage_found_during_a_clone_is_signalled_on_publication() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let is_signalled = || blobs.repair_context.damage_recorded().now_or_never().is_some();
    let (folder, manifest) = incoming(&blobs, 1, &data(1));
    let arrived = Arc::new(ReceivedRanges::new(LEN as u64, LEN as u64));
    arrived.insert(0);
    let clone = blobs.arriving(manifest.clone(), &folder, arrived).unwrap();
    flip(&clone, 40_000);
    assert_eq!(read(&clone).unwrap_err().kind(), io::ErrorKind::InvalidData);
    assert!(is_signalled() && !is_signalled() && blobs.matching(Blob::is_damaged).is_empty());

    let replica = blobs.publish(&folder, &manifest).unwrap();
    assert!(is_signalled() && !is_signalled());
    assert_eq!((blobs.matching(Blob::is_damaged).len(), replica.damaged_groups()), (1, vec![2]));
    // The same applies when the generation is raised.
    let replica = blobs.adopt(&id(1), Generation(4)).unwrap();
    assert!(is_signalled() && !is_signalled());
    assert_eq!((blobs.matching(Blob::is_damaged).len(), replica.damaged_groups()), (1, vec![2]));

    publish(&blobs, 2);
    assert!(!is_signalled(), "nothing is wrong with this one");
}

/// Otherwise the replica would count as intact after a restart.
#[test]
fn a_failed_write_of_the_damage_list_is_retried() {
    let dir = tempfile::tempdir().unwrap();
    let (store, blob, _) = replicas(dir.path(), true);
    let list_path = blob.folder().join("damaged.json");
    // A non-empty folder makes the write fail.
    fs::create_dir_all(list_path.join("in the way")).unwrap();
    flip(&blob, 40_000);
    read(&blob).unwrap_err();
    assert!(blob.is_damaged() && blob.needs_full_scan());
    blob.flush_damage_list();
    fs::remove_dir_all(&list_path).unwrap();
    assert!(!blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged(), "the damage is not recorded on disk yet");
    blob.flush_damage_list();
    assert!(blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged());

    // Raising the generation also retries the write.
    fs::remove_file(&list_path).unwrap();
    fs::create_dir_all(list_path.join("in the way")).unwrap();
    flip(&blob, 60_000);
    blob.record_damage(3..4);
    fs::remove_dir_all(&list_path).unwrap();
    let blob = store.adopt(&id(1), Generation(4)).unwrap();
    let again = blobs(dir.path(), 8).get(&id(1)).unwrap();
    assert_eq!((again.damaged_groups(), again.needs_full_scan()), (vec![2, 3], true));

    flip(&blob, 40_000);
    flip(&blob, 60_000);
    blob.repair(2..4, false).unwrap();
    assert!(blobs(dir.path(), 8).get(&id(1)).unwrap().is_damaged(), "the list is still incomplete");
    blob.start_full_scan();
    blob.finish_full_scan();
    assert!(!list_path.exists() && !blob.is_damaged());
}

/// Repairing recorded groups says nothing about the unrecorded ones.
#[test]
fn an_incomplete_damage_list_stays_incomplete_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let store = blobs(dir.path(), 8);
    let data = vec![7; (RECORDED_GROUPS_MAX + 2) * GROUP_LEN as usize];
    let (folder, manifest) = incoming(&store, 1, &data);
    let blob = store.publish(&folder, &manifest).unwrap();
    blob.record_damage(0..RECORDED_GROUPS_MAX as u64 + 2);
    assert!(blob.needs_full_scan());
    blob.repair(0..10, false).unwrap();
    assert_eq!(blob.damaged_groups().len(), RECORDED_GROUPS_MAX - 10);
    let again = blobs(dir.path(), 8).get(&id(1)).unwrap();
    assert!(again.needs_full_scan());
    assert_eq!(again.damaged_groups(), blob.damaged_groups());
    // The format of version 0.1.0.
    let all: Vec<_> = (0..RECORDED_GROUPS_MAX).collect();
    for (text, is_incomplete) in [("[1,2]".to_owned(), false), (format!("{all:?}"), true), (String::new(), true)] {
        fs::write(blob.folder().join("damaged.json"), &text).unwrap();
        assert_eq!(blobs(dir.path(), 8).get(&id(1)).unwrap().needs_full_scan(), is_incomplete, "{text}");
    }
}

#[test]
fn a_repair_keeps_a_change_to_the_original_of_an_imported_file() {
    let dir = tempfile::tempdir().unwrap();
    let (store, blob, _) = replicas(dir.path(), false);
    let original = dir.path().join("original");
    fs::hard_link(blob.folder().join(FILE), &original).unwrap();
    mark_imported(blob.folder()).unwrap();
    assert!(read(&blob).unwrap() == data(1));

    fs::write(&original, "edited by its owner").unwrap();
    assert!(read(&blob).unwrap() == data(1));
    assert!(on_disk(&blob) == data(1));
    assert_eq!(fs::read_to_string(original).unwrap(), "edited by its owner");
    assert_eq!(counted(&store), 0, "the disk is not to blame");
}
