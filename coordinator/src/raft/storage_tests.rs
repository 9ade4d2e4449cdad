//! Runs openraft's storage test suite and simulates disk failures. The store must either recover all acknowledged
//! writes or report an error.

use super::{
    group_startup::OpenStore,
    log::RaftLog,
    state_machine::{CHANGED_BYTES_MAX, StateMachine},
    types::{AppliedPosition, Entry, LogId, TypeConfig},
};
use crate::{
    Config,
    core::data::{
        commands::{
            command::{Command, Proposal},
            nodes::NodeRegistration,
        },
        records::nodes::Nodes,
        state::reader::{MemoryState, TableReader as _},
    },
    old_data::whole_state::write_whole_state,
    store::{
        folder::{DataFolder, Lock},
        snapshot_folder::Snapshots,
        state::State,
    },
};
use microtome_proto::{ClusterId, Timestamp};
use openraft::{
    EntryPayload, RaftSnapshotBuilder as _, StorageError, StorageHelper,
    impls::leader_id_adv::LeaderId,
    storage::{RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _},
    testing::log::{StoreBuilder, Suite},
};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::sync::watch;

struct Builder;

impl StoreBuilder<TypeConfig, RaftLog, StateMachine, (Lock, tempfile::TempDir)> for Builder {
    async fn build(&self) -> Result<((Lock, tempfile::TempDir), RaftLog, StateMachine), StorageError<TypeConfig>> {
        let root = tempfile::tempdir().unwrap();
        let store = Store::open(&root.path().join("data")).await.unwrap();
        Ok(((store.lock, root), store.log, store.machine))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openrafts_suite_passes() {
    Suite::test_all(Builder).await.unwrap();
}

#[tokio::test]
async fn a_few_large_changes_make_a_snapshot_due() {
    let root = tempfile::tempdir().unwrap();
    let mut store = Store::open(&root.path().join("data")).await.unwrap();
    let add = |keys: std::ops::Range<usize>, len| {
        let changes = keys.map(|key| (key.to_be_bytes().to_vec(), Some(vec![0; len]))).collect();
        store.state.write(|writer| writer.apply(|_| Ok((changes, Vec::new())))).unwrap();
    };
    add(0..100, 1);
    assert!(store.machine.try_create_snapshot_builder(false).await.is_none());
    add(0..8, CHANGED_BYTES_MAX / 8);
    assert!(store.machine.try_create_snapshot_builder(false).await.is_some());
}

/// The storage of one coordinator.
struct Store {
    lock: Lock,
    log: RaftLog,
    machine: StateMachine,
    state: Arc<State>,
    snapshots: Arc<Snapshots>,
}

impl Store {
    async fn open(path: &Path) -> Result<Self, String> {
        let (folder, lock) = DataFolder::open(path, 1, "lab").map_err(|error| error.to_string())?;
        let parts = OpenStore::open(&folder).map_err(|error| error.to_string())?;
        let state = Arc::clone(&parts.state);
        let machine = StateMachine::new(parts.state, Arc::clone(&parts.snapshots), parts.position, watch::channel(0).0);
        Ok(Self { lock, log: parts.raft_log, machine, state, snapshots: parts.snapshots })
    }

    /// Opens the store and replays the log, as raft does at startup.
    async fn recover(path: &Path) -> Result<Self, String> {
        let mut store = Self::open(path).await?;
        let mut helper = StorageHelper::new(&mut store.log, &mut store.machine).with_id(1);
        helper.get_initial_state().await.map_err(|error| error.to_string())?;
        Ok(store)
    }

    /// Writes entries `range`, durably, as the acknowledged and committed writes of a leader.
    async fn write(&mut self, range: std::ops::Range<u64>) {
        for index in range {
            let entry = entry(index);
            self.log.save_committed(Some(entry.log_id)).await.unwrap();
            self.log.blocking_append([entry.clone()]).await.unwrap();
            let item: std::io::Result<_> = Ok((entry, None));
            self.machine.apply(futures_util::stream::iter([item])).await.unwrap();
        }
    }

    async fn snapshot(&mut self) {
        let mut builder = self.machine.try_create_snapshot_builder(true).await.unwrap();
        builder.build_snapshot().await.unwrap();
    }

    fn save(&self, path: &Path) {
        self.state.close(&path.join("state"), &self.snapshots).unwrap();
    }

    async fn purge(&mut self, index: u64) {
        self.log.purge(log_id(index)).await.unwrap();
    }

    fn nodes(&self) -> usize {
        self.state.read(|view| view.scan_keys::<Nodes>(&[], None).map(Result::unwrap).count())
    }
}

fn log_id(index: u64) -> LogId {
    LogId::new(LeaderId { term: 1, node_id: 1 }, index)
}

fn entry(index: u64) -> Entry {
    let command = match index {
        0 => Command::FoundCluster { cluster: ClusterId::from_random(1), name: "lab".to_owned() },
        _ => Command::RegisterNode(NodeRegistration {
            instance: format!("{index:032x}"),
            name: format!("node {index}"),
            url: format!("http://10.0.0.1:{index}"),
            zone: None,
            labels: Default::default(),
            version: "0.1.0".to_owned(),
        }),
    };
    let at = Timestamp::from_millis(i64::try_from(index).unwrap());
    Entry { log_id: log_id(index), payload: EntryPayload::Normal(Proposal { at, by: None, command }) }
}

/// Copies the folder as a crash at this moment would leave it.
fn killed(path: &Path, name: &str) -> PathBuf {
    let copy = path.with_file_name(name);
    copy_folder(path, &copy);
    copy
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn newest_snapshot(path: &Path) -> PathBuf {
    let mut all: Vec<_> = fs::read_dir(path.join("snapshots")).unwrap().map(|entry| entry.unwrap().path()).collect();
    all.sort();
    all.pop().unwrap()
}

fn flip_in_the_middle(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x40;
    fs::write(file, bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_any_damage_to_the_state() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data");
    let mut store = Store::recover(&path).await.unwrap();
    store.write(0..100).await;
    store.snapshot().await;
    store.write(100..160).await;
    store.purge(60).await;
    store.save(&path);
    type Damage = fn(&Path);
    let damages: [(&str, Damage); 6] = [
        ("stopped", |_| ()),
        ("without snapshots", |path| fs::remove_dir_all(path.join("snapshots")).unwrap()),
        ("without state", |path| fs::remove_dir_all(path.join("state")).unwrap()),
        ("state emptied", |path| fs::write(path.join("state/db"), b"").unwrap()),
        ("state cut off", |path| {
            let db = fs::File::options().write(true).open(path.join("state/db")).unwrap();
            db.set_len(db.metadata().unwrap().len() / 2).unwrap();
        }),
        ("state overwritten", |path| flip_in_the_middle(&path.join("state/db"))),
    ];
    for (name, damage) in damages {
        let copy = killed(&path, name);
        damage(&copy);
        let mut store = Store::recover(&copy).await.unwrap();
        assert_eq!(store.nodes(), 159, "{name}");
        // New writes still work.
        store.write(160..170).await;
        assert_eq!(store.nodes(), 169, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_snapshot_falls_back_to_the_previous_one_or_fails() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data");
    let mut store = Store::recover(&path).await.unwrap();
    store.write(0..50).await;
    store.snapshot().await;
    store.write(50..100).await;
    store.snapshot().await;
    store.write(100..120).await;
    store.purge(30).await;
    let damaged = |name| {
        let copy = killed(&path, name);
        flip_in_the_middle(&newest_snapshot(&copy));
        copy
    };
    assert_eq!(Store::recover(&damaged("bridged")).await.unwrap().nodes(), 119);
    store.purge(80).await;
    let error = Store::recover(&damaged("told")).await.err().unwrap();
    assert!(error.contains("80"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_state_of_version_0_6_0_becomes_a_snapshot_unless_it_is_damaged() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data");
    let mut store = Store::recover(&path).await.unwrap();
    store.write(0..30).await;
    let records: Vec<_> = store.state.read(|view| view.scan(b"", None).map(Result::unwrap).collect());
    let position = AppliedPosition { applied: Some(log_id(29)), ..AppliedPosition::default() };
    store.write(30..40).await;
    // A repeated record is counted twice in the digest.
    let repeated = [&records[..1], &records].concat();
    for (name, records, snapshot) in [("intact", records, Some(29)), ("damaged", repeated, None)] {
        let copy = killed(&path, name);
        write_whole_state(&copy.join("state"), &serde_json::to_vec(&position).unwrap(), &records);
        let store = Store::recover(&copy).await.unwrap();
        assert_eq!((store.nodes(), store.snapshots.newest().map(|newest| newest.header().index)), (39, snapshot));
        assert!(!copy.join("state").exists());
    }
}

/// Regression test: after a power failure the state was ahead of the log, and raft mistook the gap for purged entries.
#[tokio::test(flavor = "multi_thread")]
async fn a_state_that_is_ahead_of_the_log_is_discarded() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data");
    let mut store = Store::recover(&path).await.unwrap();
    store.write(0..20).await;
    let log = ["log/0000000000.log", "log/end"].map(|name| (name, fs::read(path.join(name)).unwrap()));
    store.write(20..30).await;
    store.save(&path);
    drop(store);
    for (name, bytes) in log {
        // Replace the file instead of overwriting it, because the old one is still being closed.
        fs::write(path.join("older"), bytes).unwrap();
        fs::rename(path.join("older"), path.join(name)).unwrap();
    }
    let mut store = Store::recover(&path).await.unwrap();
    assert_eq!(store.nodes(), 19);
    assert_eq!(store.log.get_log_state().await.unwrap().last_purged_log_id, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seeded_folder_has_the_state_and_accepts_writes() {
    let root = tempfile::tempdir().unwrap();
    let (present, here) = (root.path().join("there"), root.path().join("here"));
    let mut store = Store::recover(&present).await.unwrap();
    store.write(0..2000).await;
    let records = store.state.read(|view| view.scan(b"", None).collect::<Result<MemoryState, _>>()).unwrap();
    let config = Config { data_dir: here.clone(), cluster_name: "lab".to_owned(), ..Config::default() };
    crate::backup::restore_state(&config.into(), &records).unwrap();
    let damaged = killed(&here, "damaged");
    flip_in_the_middle(&newest_snapshot(&damaged));
    for _ in 0..2 {
        assert!(Store::recover(&damaged).await.err().unwrap().contains("is damaged"), "it must not count as new");
    }
    let mut store = Store::recover(&here).await.unwrap();
    assert_eq!(store.nodes(), 1999);
    assert_eq!(store.machine.applied_state().await.unwrap().1.membership().voter_ids().collect::<Vec<_>>(), [1]);
    store.write(2000..2010).await;
    assert_eq!(store.nodes(), 2009);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_crash_only_the_entries_since_the_last_save_are_applied() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("data");
    let mut store = Store::recover(&path).await.unwrap();
    for round in 0..4 {
        if round == 2 {
            store.snapshot().await;
        }
        store.write(round * 10..round * 10 + 7).await;
        store.state.save(&path.join("state")).unwrap();
        store.write(round * 10 + 7..round * 10 + 10).await;
        let copy = killed(&path, &round.to_string());
        assert_eq!(Store::open(&copy).await.unwrap().nodes(), store.nodes() - 3);
        assert_eq!(Store::recover(&copy).await.unwrap().nodes(), store.nodes());
    }
}
