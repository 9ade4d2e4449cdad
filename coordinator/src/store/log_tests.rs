//! The log after crashes and damage.

use super::*;
use crate::store::log_segments::{SEGMENT_LEN, segment_path};
use std::fs;

fn entry(index: u64) -> (u64, Bytes) {
    (index, format!("entry {index}").into_bytes().into())
}

async fn append(log: &Log, indexes: Range<u64>) {
    let (sender, receiver) = oneshot::channel();
    let done: WriteCallback = Box::new(move |result| drop(sender.send(result)));
    log.append(indexes.map(entry).collect(), done).await.unwrap();
    receiver.await.unwrap().unwrap();
}

fn indexes(log: &Log) -> Vec<u64> {
    log.read(0..u64::MAX, usize::MAX).unwrap().into_iter().map(|(index, _)| index).collect()
}

fn create(root: &Path) -> Log {
    SegmentWriter::create(&root.join("log"), |_| Ok(())).unwrap();
    Log::open(&root.join("log")).unwrap()
}

/// Opens a copy of the files as a crash at this moment would leave them.
fn after_crash(log: &Log, damage: impl FnOnce(&Path)) -> Result<Log, StoreError> {
    let folder = &log.shared.segments.folder;
    let copy = folder.with_file_name(rand::random::<u64>().to_string());
    fs::create_dir(&copy).unwrap();
    for file in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
    damage(&copy);
    Log::open(&copy)
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

fn find(bytes: &[u8], text: &str) -> usize {
    bytes.windows(text.len()).position(|window| window == text.as_bytes()).unwrap()
}

/// Appends entries of which no two fit into a segment.
async fn append_large(log: &Log, indexes: Range<u64>) {
    for index in indexes {
        log.append(vec![(index, vec![b'x'; SEGMENT_LEN / 2].into())], Box::new(drop)).await.unwrap();
        log.flush().await.unwrap();
    }
}

#[tokio::test]
async fn a_torn_last_write_is_dropped_unless_it_was_acknowledged() {
    let root = tempfile::tempdir().unwrap();
    let log = create(root.path());
    append(&log, 0..1).await;
    let earlier_end = fs::read(root.path().join("log/end")).unwrap();
    append(&log, 1..2).await;
    append(&log, 2..5).await;
    let torn = |text: &str, has_lost_power: bool| {
        after_crash(&log, |folder| {
            edit(&segment_path(folder, 0), |bytes| {
                let at = find(bytes, text);
                bytes[at] = 0;
            });
            if has_lost_power {
                fs::write(folder.join("end"), &earlier_end).unwrap();
            }
        })
    };
    assert!(matches!(torn("entry 3", false), Err(StoreError::Damaged { .. })));
    assert!(matches!(torn("entry 1", true), Err(StoreError::Damaged { .. })), "a later write follows");
    let log = torn("entry 3", true).unwrap();
    assert_eq!(indexes(&log), [0, 1, 2]);
    append(&log, 3..4).await;
    assert_eq!(indexes(&after_crash(&log, |_| ()).unwrap()), [0, 1, 2, 3]);
}

#[tokio::test]
async fn any_damage_to_any_file_is_found() {
    type Damage = fn(&Path);
    let root = tempfile::tempdir().unwrap();
    let log = create(root.path());
    append_large(&log, 0..3).await;
    let damages: [(&str, Damage); 7] = [
        ("missing", |path| fs::remove_file(path).unwrap()),
        ("emptied", |path| edit(path, Vec::clear)),
        ("cut off", |path| edit(path, |bytes| bytes.truncate(bytes.len() / 3))),
        ("zeroed", |path| edit(path, |bytes| bytes.fill(0))),
        ("zeroed end", |path| {
            edit(path, |bytes| {
                let kept = bytes.len() / 3;
                bytes[kept..].fill(0);
            });
        }),
        ("flipped bit", |path| {
            edit(path, |bytes| {
                let at = bytes.len() / 3;
                bytes[at] ^= 1;
            });
        }),
        ("another file", |path| {
            let other = segment_path(path.parent().unwrap(), u32::from(!path.ends_with("0000000001.log")));
            fs::copy(other, path).unwrap();
        }),
    ];
    for (name, damage) in damages {
        for file in ["0000000000.log", "0000000001.log", "0000000002.log", "end"] {
            let opened = after_crash(&log, |folder| damage(&folder.join(file)));
            assert!(matches!(opened, Err(StoreError::Damaged { .. })), "{file}: {name}");
        }
    }
    edit(&segment_path(&root.path().join("log"), 0), |bytes| bytes[1000] ^= 1);
    assert!(log.read(0..1, usize::MAX).is_err());
    assert!(matches!(log.take_fault(), Some(StoreError::Damaged { .. })));
}

#[tokio::test]
async fn purged_segments_are_deleted_and_the_metadata_stays() {
    let root = tempfile::tempdir().unwrap();
    let log = create(root.path());
    log.save_vote(b"vote".to_vec()).await.unwrap();
    log.note_committed(Some(b"two".to_vec()));
    append_large(&log, 0..4).await;
    log.purge(1, b"one".to_vec()).await.unwrap();
    append_large(&log, 4..5).await;
    log.truncate(3).await.unwrap();
    assert_eq!([0, 1, 2].map(|segment| segment_path(&root.path().join("log"), segment).exists()), [false, false, true]);
    let log = after_crash(&log, |_| ()).unwrap();
    let [vote, committed, purged] = ["vote", "two", "one"].map(|text| Some(text.into()));
    assert_eq!((indexes(&log), log.metadata()), (vec![2], StoredMetadata { vote, committed, purged, start: 2 }));
    log.purge(4999, Vec::new()).await.unwrap();
    assert_eq!(after_crash(&log, |_| ()).unwrap().bounds(), 5000..5000);
}

#[tokio::test]
async fn entries_are_readable_before_they_are_durable_and_writes_complete_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let log = create(folder.path());
    let (sender, mut order) = mpsc::channel(200);
    for index in 0..100 {
        let sender = sender.clone();
        let done: WriteCallback = Box::new(move |result| {
            result.unwrap();
            sender.try_send(index).unwrap();
        });
        log.append(vec![entry(index)], done).await.unwrap();
        assert_eq!(log.read(index..index + 1, 1).unwrap(), [entry(index)]);
    }
    for index in 0..100 {
        assert_eq!(order.recv().await, Some(index));
    }
}

#[tokio::test]
async fn a_read_respects_the_size_limit_but_returns_at_least_one_entry() {
    let folder = tempfile::tempdir().unwrap();
    let log = create(folder.path());
    append(&log, 0..10).await;
    assert_eq!(log.read(3..10, 1).unwrap(), [entry(3)]);
    assert_eq!(log.read(0..10, 15).unwrap().len(), 2);
    let log = after_crash(&log, |_| ()).unwrap();
    assert_eq!(log.read(0..10, 15).unwrap().len(), 2);
}
