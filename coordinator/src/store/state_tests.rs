//! The state across snapshots, saving and damage.

use super::*;
use crate::{core::data::state::reader::MemoryState, store::saved_state::SavedState};
use proptest::prelude::*;
use std::{fs, os::unix::fs::FileExt as _};

struct Fixture {
    folder: tempfile::TempDir,
    snapshots: Snapshots,
    state: State,
    index: u64,
}

impl Fixture {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = Snapshots::open(&folder.path().join("snapshots")).unwrap();
        Self { folder, snapshots, state: State::default(), index: 0 }
    }

    /// Calls `meanwhile` when the snapshot has begun.
    fn snapshot(&mut self, meanwhile: impl FnOnce(&State)) -> Snapshot {
        self.index += 1;
        let header = |_: &[u8], records| {
            meanwhile(&self.state);
            Ok(SnapshotHeader::new(self.index, records, "position".to_owned()))
        };
        self.state.take_snapshot(&self.snapshots, header).unwrap()
    }

    fn restart(&mut self) {
        let path = self.folder.path().join("state");
        self.state.close(&path, &self.snapshots).unwrap();
        self.state = State::default();
        if let Some(snapshot) = self.snapshots.newest() {
            self.state.replace(snapshot);
        }
        let Some(SavedState::Changes(changes)) = SavedState::read(&path).unwrap() else { panic!("nothing is saved") };
        assert!(self.state.restore(changes));
    }
}

fn put(state: &State, key: &str, record: Option<Vec<u8>>) {
    state.write(|writer| writer.apply(|_| Ok((vec![(key.into(), record)], b"position".to_vec())))).unwrap();
}

fn all(view: &dyn StateReader) -> Vec<Record> {
    view.scan(b"", None).map(Result::unwrap).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Record lengths range from empty to more than a block.
    #[test]
    fn the_state_reads_like_a_map_across_snapshots_and_restarts(
        steps in prop::collection::vec(("[ab]{1,4}", prop::option::weighted(0.8, 0..80_usize), 0..40_u8), 0..100),
        prefix in "[ab]{0,2}",
        after in prop::option::of("[ab]{1,3}"),
    ) {
        let (mut fixture, mut expected) = (Fixture::new(), MemoryState::new());
        let compare = |state: &State, expected: &MemoryState| {
            let scan = |view: &dyn StateReader| -> Vec<_> {
                view.scan(prefix.as_bytes(), after.as_deref().map(str::as_bytes)).map(Result::unwrap).collect()
            };
            assert_eq!(state.read(scan), scan(expected));
            assert_eq!(state.records(), expected.len() as u64);
        };
        for (key, len, choice) in &steps {
            let (record, before) = (len.map(|len| vec![*choice; len * len]), all(&expected));
            expected.remove(key.as_bytes());
            expected.extend(record.clone().map(|record| (key.clone().into_bytes(), record)));
            let path = fixture.folder.path().join("state");
            let change = |state: &State| {
                put(state, key, record);
                if choice % 8 == 0 {
                    state.save(&path).unwrap();
                }
                compare(state, &expected);
            };
            match choice {
                0..4 => prop_assert_eq!(all(fixture.snapshot(change).index()), before),
                _ => change(&fixture.state),
            }
            if *choice == 4 {
                fixture.restart();
            }
            compare(&fixture.state, &expected);
        }
        for (key, ..) in &steps {
            let found = fixture.state.read(|view| view.get(key.as_bytes())).unwrap();
            prop_assert_eq!(found.as_ref(), expected.get(key.as_bytes()));
        }
    }
}

#[test]
fn a_snapshot_frees_the_memory_of_the_changes() {
    let mut fixture = Fixture::new();
    for key in ["a", "a", "b"] {
        put(&fixture.state, key, Some(vec![7; 10_000]));
    }
    put(&fixture.state, "c", Some(Vec::new()));
    put(&fixture.state, "c", None);
    assert_eq!(fixture.state.0.read().layers.newest.len(), 2);
    assert!((20_000..21_000).contains(&fixture.state.changed_bytes()));
    fixture.snapshot(|_| ());
    let writer = fixture.state.0.read();
    assert!(writer.changed_bytes == 0 && writer.layers.newest.is_empty() && writer.layers.frozen.is_none());
}

#[test]
fn damage_to_the_snapshot_in_use_is_an_error_and_not_a_wrong_record() {
    let mut fixture = Fixture::new();
    put(&fixture.state, "key", Some(vec![7; 1000]));
    let len = fixture.snapshot(|_| ()).len();
    let path = fs::read_dir(fixture.folder.path().join("snapshots")).unwrap().next().unwrap().unwrap().path();
    fs::File::options().write(true).open(path).unwrap().write_all_at(&[8], len / 2).unwrap();
    assert!(fixture.state.read(|view| view.get(b"key")).unwrap_err().to_string().contains("damaged"));
    assert!(fixture.state.freeze().unwrap().next().is_err());
    assert!(fixture.state.has_damaged_snapshot());
}

#[test]
fn a_frozen_state_ignores_later_writes_and_snapshots() {
    let mut fixture = Fixture::new();
    (0..1000).for_each(|n| put(&fixture.state, &format!("k{n}"), Some(b"old".to_vec())));
    let (mut frozen, mut seen) = (fixture.state.freeze().unwrap(), Vec::new());
    while let Some(records) = frozen.next().unwrap() {
        seen.extend(records);
        put(&fixture.state, "k999", Some(b"new".to_vec()));
        fixture.snapshot(|state| put(state, "k998", None));
    }
    assert_eq!((frozen.records(), seen.len()), (1000, 1000));
    assert!(seen.iter().all(|(_, record)| record == b"old"));
}

#[test]
fn a_long_read_lets_writes_through_and_does_not_see_them() {
    let state = State::default();
    (0..1000).for_each(|n| put(&state, &format!("k{n}"), Some(Vec::new())));
    let before = state.read(all);
    let seen = state.read_long(|view| {
        let mut scan = view.scan(b"k", None).map(Result::unwrap);
        let mut seen = Vec::from_iter(scan.next());
        std::thread::sleep(2 * crate::store::long_read::LOCKED_MAX);
        seen.extend(scan.next());
        assert!(state.is_idle());
        put(&state, "k999", None);
        seen.extend(scan);
        seen
    });
    assert_eq!(seen, before);
}

#[test]
fn a_snapshot_that_is_being_written_does_not_undo_one_from_the_leader() {
    let (mut leader, mut follower) = (Fixture::new(), Fixture::new());
    put(&leader.state, "new", Some(Vec::new()));
    put(&follower.state, "old", Some(Vec::new()));
    let received = leader.snapshot(|_| ());
    follower.snapshot(|state| state.replace(received));
    assert_eq!(follower.state.read(all), [(b"new".to_vec(), Vec::new())]);
}

#[test]
fn a_state_is_not_saved_after_a_failed_write() {
    let fixture = Fixture::new();
    fixture.state.write(|_| Err(io::Error::other("failed"))).unwrap_err();
    put(&fixture.state, "key", None);
    assert!(fixture.state.close(&fixture.folder.path().join("state"), &fixture.snapshots).is_err());
}

#[test]
fn saved_changes_are_not_added_to_another_snapshot() {
    let mut fixture = Fixture::new();
    put(&fixture.state, "key", Some(Vec::new()));
    fixture.restart();
    fixture.snapshot(|_| ());
    let saved = SavedState::read(&fixture.folder.path().join("state")).unwrap();
    let Some(SavedState::Changes(changes)) = saved else { panic!("nothing is saved") };
    assert!(!fixture.state.restore(changes));
}

#[test]
fn a_burst_of_writes_is_saved_when_it_is_over() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state");
    let state = State::default();
    put(&state, "a", Some(vec![1]));
    state.0.write().keys_written = (BURST_KEYS + 1).into();
    state.save_unless_busy(&path).unwrap();
    assert!(SavedState::read(&path).unwrap().is_none());
    state.save_unless_busy(&path).unwrap();
    state.1.lock().close();
    let Some(SavedState::Changes(saved)) = SavedState::read(&path).unwrap() else { panic!("nothing is saved") };
    assert_eq!(saved.changes.len(), 1);
}
