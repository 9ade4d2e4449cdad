//! Records a server's disk I/O and acknowledgements, injects faults and generates crash states.

use crate::{
    crash::disk::{self, Disk, UnsyncedOdds},
    support::{
        harness::{Cluster, Server, ServerSpec, TEST_TIMEOUT, without_trash},
        preload,
    },
};
use microtome_proto::MaterialId;
use rand::{Rng as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use std::{
    collections::BTreeMap,
    env, fs,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::time::timeout;

const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Crashes per scenario. Override with `MICROTOME_CRASHES`.
fn crashes() -> usize {
    env::var("MICROTOME_CRASHES").ok().and_then(|text| text.parse().ok()).unwrap_or(8)
}

/// Load duration before and after the restart. Raise it with `MICROTOME_CRASH_SECONDS` to cover a coordinator's first
/// snapshot, after about 5000 changes.
fn load_duration() -> Duration {
    let configured = env::var("MICROTOME_CRASH_SECONDS").ok().and_then(|text| text.parse().ok());
    configured.map_or(Duration::from_millis(1200), Duration::from_secs)
}

/// Random seed. Override with `MICROTOME_CRASH_SEED`.
pub fn seed() -> u64 {
    env::var("MICROTOME_CRASH_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1)
}

/// Fault specifications for `disk.c`: no fault, then `few`, or all combinations with `MICROTOME_CRASH_ALL`.
pub fn faults(few: &[&str]) -> Vec<Option<String>> {
    let mut faults = vec![None];
    if env::var_os("MICROTOME_CRASH_ALL").is_none() {
        faults.extend(few.iter().map(|fault| Some((*fault).to_owned())));
        return faults;
    }
    for call in ["read", "write", "sync", "open", "rename", "truncate", "mkdir", "remove"] {
        let effects: &[&str] =
            if matches!(call, "read" | "write") { &["short", EINTR, EIO, ENOSPC] } else { &[EIO, ENOSPC] };
        for (effect, when) in
            effects.iter().flat_map(|effect| ["1+3", "12+5", "20+40", "60+30"].map(|when| (effect, when)))
        {
            faults.push(Some(format!("{call}:{effect}:{when}")));
        }
    }
    faults
}

const EINTR: &str = "4";
const EIO: &str = "5";
const ENOSPC: &str = "28";

/// Records what a server does in a folder.
pub struct Recorder {
    dir: tempfile::TempDir,
    preload: (String, String),
    fault: Option<String>,
}

impl Recorder {
    /// Returns `None` if the preload library cannot be built.
    pub fn new(fault: Option<String>) -> Option<Arc<Self>> {
        let dir = tempfile::tempdir().unwrap();
        let preload = preload::build("tests/crash/disk.c", dir.path())?;
        Some(Arc::new(Self { dir, preload, fault }))
    }

    /// Starts `count` servers, a coordinator first, and records the `nth`. If injected faults prevent startup, prints a
    /// message and returns `None`.
    pub async fn start(&self, count: usize, nth: usize) -> Option<Cluster> {
        let specs = self.specs(count, nth);
        let starting = tokio::spawn(async move {
            let (coordinators, nodes) = specs.split_at(1);
            timeout(START_TIMEOUT, Cluster::start_at(coordinators, nodes, None)).await
        });
        let started = starting.await.ok().and_then(Result::ok);
        if started.is_none() {
            assert!(self.fault.is_some(), "the server failed to start without injected faults");
            eprintln!("{}", self.labelled("the server failed to start"));
        }
        started
    }

    fn specs(&self, count: usize, nth: usize) -> Vec<ServerSpec> {
        let mut specs = without_trash(count);
        let path = |path: PathBuf| path.to_str().unwrap().to_owned();
        let mut environment = vec![
            self.preload.clone(),
            ("MICROTOME_DISK_FOLDER".to_owned(), path(self.folder())),
            ("MICROTOME_DISK_JOURNAL".to_owned(), path(self.journal())),
        ];
        environment.extend(self.fault.clone().map(|fault| ("MICROTOME_DISK_FAULT".to_owned(), fault)));
        specs[nth].environment.extend(environment);
        specs[nth].data_dir = Some(self.folder());
        specs
    }

    fn folder(&self) -> PathBuf {
        self.dir.path().canonicalize().unwrap().join("data")
    }

    fn journal(&self) -> PathBuf {
        self.dir.path().join("journal")
    }

    /// Current journal length, which covers all completed calls.
    fn len(&self) -> usize {
        fs::metadata(self.journal()).map_or(0, |meta| meta.len() as usize)
    }

    /// Generates post-crash folders, each with the acknowledgements up to its crash. Half crash at an acknowledgement
    /// and lose all unsynced data. The others crash at a random point, with some writes lost or torn.
    pub fn crashes<T: Copy>(&self, acks: &AckLog<T>) -> Vec<Crash<T>> {
        let record = fs::read(self.journal()).unwrap();
        let mut rng = StdRng::seed_from_u64(seed());
        self.assert_complete(&record);
        let acks = acks.history.lock().unwrap().clone();
        assert!(!acks.is_empty() || self.fault.is_some(), "nothing was acknowledged");
        let crash = |nth: usize| {
            let (upto, odds) = match acks.choose(&mut rng).filter(|_| nth.is_multiple_of(2)) {
                Some((at, ..)) => (*at, UnsyncedOdds::LOST),
                None => (rng.random_range(0..=record.len()), UnsyncedOdds::random(&mut rng)),
            };
            let folder = self.dir.path().join(format!("crash-{nth}"));
            Disk::at(&record, upto).after_crash(odds, &mut rng, &folder);
            let acknowledged =
                acks.iter().filter(|(at, ..)| *at <= upto).map(|(_, id, state)| (id.clone(), *state)).collect();
            let name = format!("crash {nth} of seed {}, at {upto} of {}, {odds:?}", seed(), record.len());
            Crash { name: self.labelled(&name), folder, acknowledged }
        };
        (0..crashes()).map(crash).collect()
    }

    /// Lets the server run for a while and restarts it if it exits.
    pub async fn work<T>(&self, server: &mut Server, acks: &AckLog<T>) {
        let until = Instant::now() + load_duration();
        // On a busy machine, the first acknowledgement can take longer than that.
        let extra = || if self.fault.is_none() && acks.count() == 0 { TEST_TIMEOUT } else { Duration::ZERO };
        while Instant::now() < until + extra() {
            tokio::time::sleep(Duration::from_millis(50)).await;
            if server.ended().is_some() {
                server.start();
            }
        }
    }

    /// Kills the server, but never between a call and its journal entry.
    pub fn kill(&self, server: &mut Server) {
        let journal = fs::File::open(self.journal()).unwrap();
        journal.lock().unwrap();
        server.kill();
    }

    /// Prefixes a message with the fault specification.
    pub fn labelled(&self, message: &str) -> String {
        self.fault.as_ref().map_or_else(|| message.to_owned(), |fault| format!("{fault}: {message}"))
    }

    pub fn fault(&self) -> Option<&str> {
        self.fault.as_deref()
    }

    /// Number of injected faults so far.
    pub fn injected(&self) -> usize {
        disk::faults(&fs::read(self.journal()).unwrap())
    }

    /// Asserts that replaying the whole journal reproduces the folder. An incomplete journal would prove nothing.
    fn assert_complete(&self, record: &[u8]) {
        let all = self.dir.path().join("all");
        Disk::at(record, record.len()).after_crash(UnsyncedOdds::KEPT, &mut StdRng::seed_from_u64(0), &all);
        let (replayed, found) = (disk::tree(&all), disk::tree(&self.folder()));
        assert!(replayed.keys().eq(found.keys()), "recorded {:?}, found {:?}", replayed.keys(), found.keys());
        for (path, bytes) in &found {
            assert!(replayed[path] == *bytes, "{path} differs from the journal");
        }
    }
}

/// A disk after the power failed.
pub struct Crash<T> {
    pub name: String,
    pub folder: PathBuf,
    /// The last acknowledgement for each material.
    pub acknowledged: BTreeMap<MaterialId, T>,
}

impl<T> Crash<T> {
    /// Restarts the server on the post-crash folder.
    pub async fn start(&self, server: &mut Server, http: &reqwest::Client) {
        server.data_dir.clone_from(&self.folder);
        server.start();
        let health = format!("{}/healthz", server.url);
        while http.get(&health).send().await.is_err() {
            assert_eq!(server.ended(), None, "{}: the server failed to restart:\n{}", self.name, server.log());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Acknowledgements, each with the journal length at that time.
pub struct AckLog<T> {
    recorder: Arc<Recorder>,
    history: Mutex<Vec<(usize, MaterialId, T)>>,
}

impl<T> AckLog<T> {
    pub fn new(recorder: &Arc<Recorder>) -> Arc<Self> {
        Arc::new(Self { recorder: Arc::clone(recorder), history: Mutex::default() })
    }

    pub fn record(&self, id: &MaterialId, state: T) {
        let mut history = self.history.lock().unwrap();
        history.push((self.recorder.len(), id.clone(), state));
    }

    pub fn contains(&self, id: &MaterialId) -> bool {
        self.history.lock().unwrap().iter().any(|(_, acknowledged, _)| acknowledged == id)
    }

    pub fn count(&self) -> usize {
        self.history.lock().unwrap().len()
    }
}
