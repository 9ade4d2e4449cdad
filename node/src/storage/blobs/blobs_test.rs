use super::*;
use crate::storage::disk::{aligned_buffer::AlignedBuffer, direct};
use microtome_proto::{Timestamp, recovery::MaterialDescription};
use rustix::fs::{Advice, fadvise};
use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    time::{Duration, Instant},
};
use test_requirements::skip;

pub(super) const LEN: usize = 100_000;
const GROUP: usize = hash_tree::GROUP_LEN as usize;

pub(super) fn data(number: u8) -> Vec<u8> {
    (0..LEN).map(|i| (i as u32).wrapping_mul(0x9e37_79b9).to_be_bytes()[0] ^ number).collect()
}

pub(super) fn id(number: u8) -> MaterialId {
    format!("m-{number:010}").parse().unwrap()
}

/// Publishes the file with [`data`] of `number`.
pub(crate) fn publish(blobs: &DiskBlobs, number: u8) -> Arc<Blob> {
    let (folder, manifest) = incoming(blobs, number, &data(number));
    blobs.publish(&folder, &manifest).unwrap()
}

/// Creates a complete incoming folder and returns it with its manifest.
pub(crate) fn incoming(blobs: &DiskBlobs, number: u8, data: &[u8]) -> (PathBuf, Manifest) {
    let folder = blobs.layout.incoming_of(&id(number));
    fs::create_dir_all(&folder).unwrap();
    let (mut leaves, mut spine) = (Vec::new(), hash_tree::SpineBuilder::new(data.len() as u64));
    hash_tree::LeafHasher::new(data.len() as u64, 0).update(data, |leaf| {
        leaves.push(leaf);
        spine.push(leaf);
    });
    fs::write(folder.join(FILE), data).unwrap();
    fs::write(folder.join(LEAVES), hash_tree::to_bytes(&leaves)).unwrap();
    let spine = spine.finish().unwrap();
    if spine.len() > 1 {
        fs::write(folder.join(SPINE), hash_tree::to_bytes(&spine)).unwrap();
    }
    let replica = ReplicaSpec {
        material: id(number),
        generation: Generation(3),
        name: "a".to_owned(),
        media_type: "image/tiff".to_owned(),
        concat: None,
        owner: None,
        metadata: None,
        description: None,
    };
    let manifest = Manifest {
        version: MANIFEST_VERSION,
        replica,
        size: data.len() as u64,
        blake3: format_hash(&hash_tree::root(&spine)),
        created_at: Timestamp::from_millis(0),
    };
    (folder, manifest)
}

pub(crate) fn blobs(folder: &Path, open_max: usize) -> DiskBlobs {
    DiskBlobs::open(DataLayout::create(folder).unwrap(), Arc::new(OpenFiles::new(open_max)), RepairContext::default())
        .unwrap()
}

fn inventory(blobs: &DiskBlobs) -> Vec<microtome_proto::internal::InventoryEntry> {
    let mut all: Vec<_> = blobs.matching(|_| true).iter().map(|blob| blob.inventory_entry()).collect();
    all.sort_by_key(|entry| entry.material.clone());
    all
}

pub(super) fn ids(blobs: &DiskBlobs) -> Vec<MaterialId> {
    inventory(blobs).into_iter().map(|entry| entry.material).collect()
}

pub(super) fn flip(blob: &Blob, offset: u64) {
    let file = fs::File::options().read(true).write(true).open(blob.folder().join(FILE)).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset).unwrap();
    file.write_all_at(&[!byte[0]], offset).unwrap();
}

#[test]
fn any_range_is_read_correctly_on_first_and_later_reads() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let data = data(1);
    let cuts = [0, 1, 16_383, 16_384, 16_385, 40_000, 98_304, 99_999, LEN];
    publish(&blobs, 1);
    let mut generation = 3;
    for &start in &cuts {
        for &end in cuts.iter().filter(|end| **end >= start) {
            // Reopen the replica, so that nothing is verified yet.
            generation += 1;
            let blob = blobs.adopt(&id(1), Generation(generation)).unwrap();
            for _ in 0..2 {
                let mut buf = vec![0; end - start];
                blob.read_exact_at(&mut buf, start as u64).unwrap();
                assert!(buf == data[start..end], "{start}..{end}");
            }
        }
    }
    let blob = blobs.get(&id(1)).unwrap();
    for offset in [LEN as u64, LEN as u64 - 1, u64::MAX] {
        assert_eq!(blob.read_exact_at(&mut [0; 2], offset).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }
}

/// Reads without blocking. May return `None` if `RWF_NOWAIT` is unsupported or a page was evicted.
fn try_read<const LEN: usize>(blob: &Blob, offset: u64) -> Option<[u8; LEN]> {
    let mut buf = [0; LEN];
    match blob.non_blocking()?.read_exact_at(&mut buf, offset) {
        Ok(()) => Some(buf),
        Err(error) => {
            assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
            None
        }
    }
}

#[test]
fn a_non_blocking_read_returns_only_verified_data() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blob = publish(&blobs, 1);
    assert_eq!(try_read::<100>(&blob, 20_000), None, "its files are not open");
    blob.read_exact_at(&mut [0; 100], 20_000).unwrap();
    if let Some(read) = try_read::<100>(&blob, 20_050) {
        assert_eq!(read, data(1)[20_050..20_150]);
    }
    flip(&blob, 33_000);
    assert_eq!(try_read::<100>(&blob, 40_000), None, "its group is damaged");
    assert_eq!(try_read::<8>(&blob, 40_000), None, "its group is damaged");
    assert_eq!(try_read::<100>(&blob, 32_700), None, "its second group is damaged");
    if try_read::<100>(&blob, 20_050).is_some() {
        assert_eq!(try_read::<100>(&blob, 16_300).unwrap(), data(1)[16_300..16_400], "a new and a verified group");
    }
    flip(&blob, 20_060);
    assert_eq!(try_read::<100>(&blob, 20_050), None, "damaged after it was verified");
    let beyond = blob.non_blocking().unwrap().read_exact_at(&mut [0; 8], LEN as u64 - 7).unwrap_err();
    assert_eq!(beyond.kind(), io::ErrorKind::UnexpectedEof);
}

#[test]
fn lookups_return_the_right_bytes_at_any_offset() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let (blob, data) = (publish(&blobs, 1), data(1));
    blob.read_exact_at(&mut vec![0; LEN], 0).unwrap();
    // Includes page boundaries and the end of the file.
    for offset in (4085..4100).chain(16_370..16_390).chain(LEN - 12..LEN - 7) {
        for _ in 0..2 {
            if let Some(read) = try_read::<8>(&blob, offset as u64) {
                assert_eq!(read, data[offset..offset + 8], "{offset}");
            }
        }
    }
}

/// Cached pages of a closed file must not be used after it is reopened.
#[test]
fn lookups_in_a_reopened_replica_require_verification() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 1);
    let (first, second) = (publish(&blobs, 1), publish(&blobs, 2));
    first.read_exact_at(&mut [0; 10], 0).unwrap();
    try_read::<8>(&first, 0);
    second.read_exact_at(&mut [0; 10], 20_000).unwrap();
    assert_eq!(try_read::<8>(&first, 0), None, "it was closed for the other one");
    flip(&first, 5);
    first.read_exact_at(&mut [0; 10], 20_000).unwrap();
    assert_eq!(try_read::<8>(&first, 0), None, "its first group was checked only before");
}

#[test]
fn a_reopened_replica_is_verified_again() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 1);
    let (first, second) = (publish(&blobs, 1), publish(&blobs, 2));
    let mut buf = [0; 10];
    first.read_exact_at(&mut buf, 0).unwrap();
    flip(&first, 5);
    second.read_exact_at(&mut buf, 0).unwrap();
    assert_eq!(first.read_exact_at(&mut buf, 0).unwrap_err().kind(), io::ErrorKind::InvalidData);
    assert_eq!(blobs.repair_context.damaged_reads().get(), 1);
}

#[test]
fn reads_through_an_old_handle_fail_after_deletion() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blob = publish(&blobs, 1);
    assert_eq!(blobs.remove(&id(1), Generation(2), None).unwrap(), RemoveOutcome::Newer);
    assert_eq!(blobs.remove(&id(1), Generation(3), None).unwrap(), RemoveOutcome::Deleted);
    assert_eq!(blobs.remove(&id(1), Generation(3), None).unwrap(), RemoveOutcome::Absent);
    assert_eq!(blob.read_exact_at(&mut [0; 1], 0).unwrap_err().kind(), io::ErrorKind::NotFound);
    assert_eq!(blobs.totals(), (0, 0));
    disk::empty_trash(&blobs.layout);
    assert_eq!(fs::read_dir(blobs.layout.trash()).unwrap().count(), 0);
}

/// Older versions may have issued an id twice after a restore. Both files must be kept.
#[test]
fn a_replica_with_another_materials_id_moves_to_a_fallback_id() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let first = publish(&blobs, 1);
    let blake3 = first.manifest().blake3.clone();
    // Another file arrives under the same id.
    let (folder, manifest) = incoming(&blobs, 1, &data(2));
    blobs.publish(&folder, &manifest).unwrap();
    let fallback = inventory(&blobs).into_iter().find(|held| held.material != id(1)).unwrap();
    assert_eq!((blobs.totals().0, &fallback.blake3, fallback.material.is_random()), (2, &blake3, true));
    drop(blobs);

    // A restart finds both, even after a crash between the rename and the manifest update.
    let layout = DataLayout::create(dir.path()).unwrap();
    let manifest = first.manifest().clone().with_id(id(1));
    write_manifest(&layout.material(&fallback.material), &manifest).unwrap();
    let blobs = tests::blobs(dir.path(), 8);
    assert_eq!(blobs.totals().0, 2);
    let mut read = vec![0; LEN];
    blobs.get(&fallback.material).unwrap().read_exact_at(&mut read, 0).unwrap();
    assert!(read == data(1));

    // The coordinators' response refers to the previous replica.
    assert_eq!(blobs.rename_misnamed(&id(1), &blake3).unwrap(), None);
    assert_eq!(blobs.rename_misnamed(&id(7), &blake3).unwrap(), None);
    assert!(blobs.get(&id(1)).is_some());
    assert_eq!(blobs.remove(&id(1), Generation(9), Some("other")).unwrap(), RemoveOutcome::HashMismatch);
    assert!(blobs.get(&id(1)).is_none() && blobs.totals().0 == 2);
}

/// Regression test: the disk filled up after the folder was moved, and the id stayed blocked.
#[test]
fn an_interrupted_move_to_the_fallback_id_can_be_retried() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blob = publish(&blobs, 1);
    let fallback = blob.manifest().fallback_id();
    fs::rename(blob.folder(), blobs.layout.material(&fallback)).unwrap();
    assert_eq!(blobs.rename_misnamed(&id(1), &blob.manifest().blake3).unwrap(), Some(fallback.clone()));
    assert_eq!(ids(&blobs), [fallback]);
}

#[test]
fn a_damaged_duplicate_is_replaced_and_an_intact_one_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blake3 = publish(&blobs, 1).manifest().blake3.clone();
    let fallback = blobs.rename_misnamed(&id(1), &blake3).unwrap().unwrap();
    let damaged = blobs.get(&fallback).unwrap();
    flip(&damaged, 5);
    damaged.record_damage(0..1);
    for _ in 0..2 {
        publish(&blobs, 1);
        assert_eq!(blobs.rename_misnamed(&id(1), &blake3).unwrap().as_ref(), Some(&fallback));
        let kept = blobs.get(&fallback).unwrap();
        let mut read = vec![0; LEN];
        kept.read_exact_at(&mut read, 0).unwrap();
        assert!(read == data(1) && !kept.is_damaged() && ids(&blobs) == [fallback.clone()]);
    }
    assert_eq!(fs::read_dir(blobs.layout.quarantine()).unwrap().count(), 1);
}

#[test]
fn a_description_update_persists_and_does_not_disturb_reads() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blob = publish(&blobs, 1);
    assert_eq!(blob.inventory_entry().description, None);
    blob.read_exact_at(&mut [0; 10], 0).unwrap();
    let description =
        MaterialDescription { name: "new".to_owned(), population: 3, ..blob.recovery_entry().description.description };
    let description = VersionedDescription { version: 2, ..description.into() };
    blobs.set_description(&id(1), description.clone()).unwrap();
    blobs.set_description(&id(1), description.description.clone().into()).unwrap();
    blobs.set_description(&id(2), description.clone()).unwrap();
    assert!(blobs.holds(&blob) && blob.non_blocking().is_some(), "open slides and the scrub are not interrupted");
    let adopted = blobs.adopt(&id(1), Generation(9)).unwrap();
    let again = tests::blobs(dir.path(), 8);
    for blob in [blob, adopted, again.get(&id(1)).unwrap()] {
        assert_eq!(blob.inventory_entry().description, Some(description.fingerprint()));
        assert_eq!((blob.name().as_str(), blob.recovery_entry().description), ("new", description.clone()));
    }
}

/// An earlier order moved the folder, but its fsync failed.
#[test]
fn a_partly_failed_deletion_can_be_retried() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let blob = publish(&blobs, 1);
    fs::rename(blob.folder(), blobs.layout.trash().join("moved")).unwrap();
    assert_eq!(blobs.remove(&id(1), Generation(3), None).unwrap(), RemoveOutcome::Deleted);
    assert_eq!(blobs.totals(), (0, 0));
}

#[test]
fn replicas_are_loaded_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let first = blobs(dir.path(), 8);
    publish(&first, 2);
    publish(&first, 1);
    let held = inventory(&first);
    drop(first);
    let again = blobs(dir.path(), 8);
    assert_eq!(inventory(&again), held);
    assert_eq!(again.totals(), (2, 2 * LEN as u64));
    let mut buf = vec![0; LEN];
    again.get(&id(2)).unwrap().read_exact_at(&mut buf, 0).unwrap();
    assert!(buf == data(2));
}

/// Otherwise the disk would read the data twice, and tiles would be evicted.
#[test]
#[ignore = "needs a temporary folder with direct I/O"]
fn uncached_reads_do_not_fill_the_page_cache() {
    let dir = tempfile::tempdir().unwrap();
    let blob = publish(&blobs(dir.path(), 8), 1);
    let path = blob.folder().join(FILE);
    if direct::open(fs::File::options().read(true), &path).is_none() {
        return skip("a temporary folder with direct I/O");
    }
    let file = fs::File::open(path).unwrap();
    file.sync_all().unwrap();
    for advice in [Advice::DontNeed, Advice::Random] {
        fadvise(&file, 0, None, advice).unwrap();
    }
    let mut memory = AlignedBuffer::default();
    let start = bytes_read_from_disk();
    UncachedReader::open(blob).read(&mut memory, LEN, 0).unwrap();
    assert!(memory.filled(LEN) == data(1));
    let uncached_end = bytes_read_from_disk();
    file.read_exact_at(&mut vec![0; LEN], 0).unwrap();
    // Nothing is counted without a block device, as on tmpfs.
    if uncached_end - start >= LEN {
        assert!(bytes_read_from_disk() - uncached_end >= LEN, "the second read came from the page cache");
    }
}

/// The kernel's count for this thread, or 0 if it keeps none.
fn bytes_read_from_disk() -> usize {
    let counters = fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
    counters.lines().find_map(|line| line.strip_prefix("read_bytes: ")?.parse().ok()).unwrap_or(0)
}

/// One thread corrupts and restores pages with direct I/O, while others mix small, large, blocking and non-blocking
/// reads. Every read must return correct data or an error.
#[test]
#[ignore = "needs a temporary folder with direct I/O"]
fn concurrent_readers_never_see_corrupted_data() {
    let dir = tempfile::tempdir().unwrap();
    let blobs = blobs(dir.path(), 8);
    let (blob, data) = (publish(&blobs, 1), data(1));
    let Some(disk) = direct::open(fs::File::options().write(true), &blob.folder().join(FILE)) else {
        return skip("a temporary folder with direct I/O");
    };
    fs::File::open(blob.folder().join(FILE)).unwrap().sync_all().unwrap();
    let until = Instant::now() + Duration::from_millis(1500);
    let is_over = || Instant::now() > until;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut memory = AlignedBuffer::default();
            for round in 0_usize.. {
                let start = round * 7 % (LEN / 4096) * 4096;
                for damage in [1, 0] {
                    let page = memory.prefix_mut(4096);
                    page.copy_from_slice(&data[start..start + 4096]);
                    page[round % 4096] ^= damage;
                    disk.write_all_at(page, start as u64).unwrap();
                }
                if is_over() {
                    break;
                }
            }
        });
        for reader in 0..4_usize {
            let (blob, data, uncached) = (&blob, &data, UncachedReader::open(Arc::clone(&blob)));
            scope.spawn(move || {
                let mut successes = 0;
                for round in 0_usize.. {
                    let start = (round * 7919 + reader * 104_729) % LEN;
                    // Every fourth one reads whole groups.
                    let start = if round % 4 == 0 { start / GROUP * GROUP } else { start };
                    let len = [10, 3000, 40_000, 2 * GROUP][round % 4].min(LEN - start);
                    let mut buf = vec![0; len];
                    let read = match (round + reader) % 3 {
                        0 => blob.read_without_repair(&mut buf, start as u64),
                        1 => {
                            let mut memory = AlignedBuffer::default();
                            let read = uncached.read(&mut memory, len, start as u64);
                            buf.copy_from_slice(memory.filled(len));
                            read
                        }
                        _ => blob.non_blocking().map_or(Err(io::ErrorKind::WouldBlock.into()), |it| {
                            it.read_exact_at(&mut buf, start as u64)
                        }),
                    };
                    if read.is_ok() {
                        assert!(buf == data[start..start + len], "{start} and {len} bytes");
                        successes += 1;
                    }
                    if is_over() {
                        break;
                    }
                }
                assert!(successes > 0);
            });
        }
    });
}

#[test]
fn what_was_read_ahead_is_verified_when_it_is_used() {
    let (dir, content) = (tempfile::tempdir().unwrap(), data(1).repeat(90));
    let mut blobs = blobs(dir.path(), 8);
    blobs.right_of_way = Arc::new(RightOfWay::new(true));
    let (folder, manifest) = incoming(&blobs, 1, &content);
    let (blob, mut read) = (blobs.publish(&folder, &manifest).unwrap(), vec![0; GROUP]);
    flip(&blob, 5);
    for urgency in [Urgency::Viewer, Urgency::Background] {
        for start in [GROUP + 7, content.len() - GROUP] {
            blob.read_with_neighbours(&mut read, start as u64, urgency).unwrap();
            assert!(read == content[start..][..GROUP]);
        }
        assert_eq!(blob.read_with_neighbours(&mut read, 0, urgency).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
