//! Executes pipeline runs next to their input data.
//!
//! This module owns the node's active attempts and their working folders. The coordinators decide placement, retries
//! and which result counts. Orders repeat until they are fulfilled, so one may arrive late, twice or after the attempt
//! has ended. A run must never modify an input.
//!
//! A built-in *analysis* runs on low-priority threads inside the node. A package's *program* runs in a sandbox.
//! Progress is reported in heartbeats, and outputs are published as new materials. A paused attempt keeps its state but
//! releases its slot.

mod attempt;
mod attempt_state;
mod built_in_analysis;
mod cache_folder;
mod capacity;
mod database_cache;
mod error;
mod granted_hosts_and_secrets;
mod input;
mod input_folder;
mod layer_cache;
mod link_checks;
mod linked_file;
mod logs;
mod outputs;
mod package_cache;
pub(crate) mod package_documents;
mod program_api;
mod program_description;
mod program_kinds;
mod program_outputs;
mod progress_parsing;
mod publish;
mod result_json;
mod sandboxed;
mod tes_task;
mod unpacked_slide;

use crate::{replicas::store::ReplicaStore, spawn_helpers::blocking};
use attempt_state::AttemptHandle;
use bytes::Bytes;
use cache_folder::CacheFolder;
use capacity::GpuPool;
pub use capacity::ProgramResources;
use futures_util::Stream;
pub use granted_hosts_and_secrets::Grant;
use logs::RunLogs;
use microtome_incoming_http::traces::SPANS;
use microtome_pipeline::{Sandbox, SandboxSettings, remove_tree};
use microtome_proto::{
    Generation, MaterialId, RunId,
    calibration::PixelSizes,
    capacity::{CACHED_MAX, RunCapacity},
    internal::{RunBeat, RunDetails, quick_lane::QuickLane},
    pipeline::Kind,
    run::LogStream,
};
use package_cache::PackageCache;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    fs, io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;
use tracing::{Instrument as _, info_span};

/// Maximum number of running and queued attempts. Further orders are ignored until they are repeated.
const WAITING_MAX: usize = 256;
/// Number of finished attempts to remember, so that an order sent before the report arrived does not run them again.
/// Attempts whose report was not delivered are not remembered, because a repeated order must then be executed.
const ENDED_MAX: usize = 1024;

/// Interval between cleanups of unused packages and old logs.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(600);
/// Time after which a missing sandbox feature is probed again.
const SANDBOX_PROBE_INTERVAL: Duration = Duration::from_secs(60);

/// An attempt to execute.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RunJob {
    pub(crate) run: RunId,
    pub(crate) attempt: Generation,
    pub(crate) pipeline: String,
    pub(crate) inputs: Vec<MaterialId>,
    pub(crate) parameters: serde_json::Value,
    pub(crate) pixel_sizes: PixelSizes,
    /// Replaces the memory that the package asks for.
    pub(crate) memory_mb: Option<u64>,
    pub(crate) details: RunDetails,
}

impl RunJob {
    /// `NAME` or `SPACE/NAME`. Unlike the name in a manifest, a user cannot choose it to get another pipeline's grants.
    fn pipeline_name(&self) -> &str {
        self.pipeline.rsplit_once('@').map_or(&self.pipeline, |(name, _)| name)
    }
}

/// Settings for running package programs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProgramSettings {
    /// The executable with the hidden `confine` command, normally the current one. Sandboxes require it.
    pub launcher: Option<PathBuf>,
    /// Host folders that programs may read in addition to `/usr`.
    pub read: Vec<PathBuf>,
    /// Whether to run programs even if the machine cannot isolate them.
    pub unconfined: bool,
    /// Hosts and secrets granted to programs, by pipeline name.
    pub grants: BTreeMap<String, Grant>,
    /// The total resources available to programs.
    pub resources: ProgramResources,
    /// Options for `sbatch`, if programs run as Slurm jobs.
    pub slurm: Option<Vec<String>>,
}

/// The runs on this node.
pub(crate) struct RunExecutor {
    store: Arc<ReplicaStore>,
    folder: PathBuf,
    limit: usize,
    slots: Arc<Semaphore>,
    /// For short work, which the coordinators may send while all `slots` are taken.
    quick_slots: Arc<Semaphore>,
    attempts: Mutex<Attempts>,
    packages: PackageCache,
    databases: CacheFolder,
    layers: CacheFolder,
    layer_fetch: tokio::sync::Mutex<()>,
    link_checks: link_checks::LinkChecks,
    gpus: GpuPool,
    /// The part of the report that never changes.
    capacity: RunCapacity,
    slurm: Option<Vec<String>>,
    logs: RunLogs,
    settings: SandboxSettings,
    grants: BTreeMap<String, Grant>,
    /// The machine's sandbox features and the time when they were probed.
    sandbox: tokio::sync::Mutex<Option<(Instant, Arc<Sandbox>)>>,
}

#[derive(Default)]
struct Attempts {
    active: HashMap<RunId, (Generation, AttemptHandle)>,
    ended: VecDeque<(RunId, Generation)>,
}

impl RunExecutor {
    /// Empties the working folder and allows `limit` concurrent runs. With 0 the node gets no new runs, but still
    /// executes, one at a time, those assigned earlier. Blocks.
    pub(crate) fn new(store: &Arc<ReplicaStore>, limit: usize, programs: &ProgramSettings) -> io::Result<Self> {
        let layout = &store.layout;
        let folder = layout.runs();
        // A leftover process may prevent the removal. That must not keep the node from starting.
        if let Err(error) = remove_tree(&folder) {
            tracing::warn!(folder = %folder.display(), %error, "cannot remove the working folders of earlier runs");
        }
        fs::create_dir_all(&folder)?;
        let limit = limit.min(WAITING_MAX);
        let images = layout.packages().join("images");
        let launcher = programs.launcher.clone().unwrap_or_default();
        let settings = SandboxSettings {
            read: programs.read.clone(),
            unconfined: programs.unconfined,
            ..SandboxSettings::new(launcher, images)
        };
        let (memory_mb, cpus) = programs.resources.memory_and_cpus();
        let capacity = RunCapacity {
            memory_mb,
            cpus,
            gpus: u32::try_from(programs.resources.gpus.len()).unwrap_or(u32::MAX),
            gpu_memory_mb: programs.resources.gpu_memory_mb,
            unconfined: programs.unconfined,
            slurm: programs.slurm.is_some(),
            ..RunCapacity::default()
        };
        Ok(Self {
            folder,
            store: Arc::clone(store),
            limit,
            slots: Arc::new(Semaphore::new(limit.max(1))),
            quick_slots: Arc::new(Semaphore::new(limit + QuickLane::COUNT)),
            attempts: Mutex::default(),
            packages: PackageCache::new(layout.packages().join("unpacked"))?,
            databases: CacheFolder::new(layout.packages().join("databases"))?,
            layers: CacheFolder::new(layout.packages().join("layers"))?,
            layer_fetch: tokio::sync::Mutex::default(),
            link_checks: link_checks::LinkChecks::default(),
            gpus: GpuPool::new(&programs.resources),
            capacity,
            slurm: programs.slurm.clone(),
            logs: RunLogs::new(layout.logs())?,
            settings,
            grants: programs.grants.clone(),
            sandbox: tokio::sync::Mutex::default(),
        })
    }

    /// Starts an attempt unless it is active or has finished. Stops any older attempt of the same run.
    pub(crate) fn start(self: &Arc<Self>, job: RunJob) {
        let slots =
            if QuickLane::of(&job.pipeline, &job.parameters).is_some() { &self.quick_slots } else { &self.slots };
        let handle = AttemptHandle::new(&self.store.stop, slots, job.details.held);
        if !self.admit(&job, &handle) {
            return;
        }
        let runs = Arc::clone(self);
        runs.store.tasks.clone().spawn(async move {
            let span = info_span!(target: SPANS, parent: None, "run", run = %job.run, attempt = %job.attempt);
            let is_reported = Box::pin(attempt::execute(&runs, &job, &handle)).instrument(span).await;
            runs.logs.end(&job.run, job.attempt);
            runs.end(&job, is_reported);
        });
    }

    /// Stops an attempt without reporting a result.
    pub(crate) fn stop(&self, run: &RunId, attempt: Generation) {
        if let Some((active, handle)) = self.attempts.lock().active.get(run)
            && *active <= attempt
        {
            handle.stop();
        }
    }

    /// Pauses or resumes an attempt.
    pub(crate) fn pause(&self, run: &RunId, attempt: Generation, pause: bool) {
        let handle = self.attempts.lock().active.get(run).filter(|(active, _)| *active == attempt).cloned();
        if let Some((_, handle)) = handle {
            handle.pause(pause);
        }
    }

    /// Streams an attempt's log. See [`RunLogs::read`].
    pub(crate) async fn log(
        &self,
        run: &RunId,
        attempt: Generation,
        which: LogStream,
        offset: u64,
        follow: bool,
    ) -> Option<impl Stream<Item = io::Result<Bytes>> + use<>> {
        self.logs.read(run, attempt, which, offset, follow).await
    }

    /// Periodically removes unused packages, layers and databases, and old logs.
    pub(crate) async fn clean_up(self: Arc<Self>) {
        loop {
            let owner = Arc::clone(&self);
            if let Err(error) = blocking(move || owner.logs.clean_up()).await {
                tracing::warn!(%error, "cannot remove old run logs");
            }
            tokio::select! {
                () = self.store.stop.cancelled() => return,
                () = tokio::time::sleep(CLEANUP_INTERVAL) => {}
            }
            self.packages.clean_up(&self.store.client, &self).await;
            layer_cache::clean_up(&self).await;
            database_cache::clean_up(&self).await;
        }
    }

    fn packages(&self) -> &PackageCache {
        &self.packages
    }

    fn logs(&self) -> &RunLogs {
        &self.logs
    }

    /// Returns the machine's sandbox, probing it on first use. If `kind` is unsupported, probes again after a while, in
    /// case the missing software has been installed.
    async fn sandbox(&self, kind: Kind) -> Arc<Sandbox> {
        let mut cached = self.sandbox.lock().await;
        if let Some((at, sandbox)) = &*cached
            && (sandbox.check_support(kind).is_ok() || at.elapsed() < SANDBOX_PROBE_INTERVAL)
        {
            return Arc::clone(sandbox);
        }
        let sandbox = Arc::new(Box::pin(Sandbox::probe(&self.settings)).await);
        for note in sandbox.warnings() {
            tracing::warn!("sandbox for package programs: {note}");
        }
        *cached = Some((Instant::now(), Arc::clone(&sandbox)));
        sandbox
    }

    /// Maximum number of concurrent runs that may be assigned to this node.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// Returns this node's capacity for programs, for the heartbeat. Blocks.
    pub(crate) fn capacity(&self) -> RunCapacity {
        let mut kinds = Sandbox::installed_kinds(&self.settings);
        // A failed probe is forgotten after a while, so that a run tries again.
        if let Some((at, sandbox)) = self.sandbox.try_lock().ok().and_then(|probed| probed.clone()) {
            kinds.retain(|kind| sandbox.check_support(*kind).is_ok() || at.elapsed() >= SANDBOX_PROBE_INTERVAL);
        }
        let mut cached = [self.databases.entries(), self.layers.entries()].concat();
        cached.sort_by_key(|(_, unused)| *unused);
        RunCapacity {
            kinds,
            cached: cached.into_iter().take(CACHED_MAX).map(|(name, _)| name).collect(),
            ..self.capacity.clone()
        }
    }

    /// Progress of each attempt, for the heartbeat.
    pub(crate) fn statuses(&self) -> Vec<RunBeat> {
        let status = |(run, (attempt, handle)): (&RunId, &(Generation, AttemptHandle))| RunBeat {
            run: run.clone(),
            attempt: *attempt,
            progress: handle.progress(),
            bytes_moved: handle.bytes_moved(),
            held: handle.is_paused(),
        };
        self.attempts.lock().active.iter().map(status).collect()
    }

    fn admit(&self, job: &RunJob, handle: &AttemptHandle) -> bool {
        let mut attempts = self.attempts.lock();
        if attempts.ended.iter().any(|(run, attempt)| (run, attempt) == (&job.run, &job.attempt)) {
            return false;
        }
        match attempts.active.get(&job.run) {
            Some((active, _)) if *active >= job.attempt => return false,
            Some((_, older)) => older.stop(),
            None if attempts.active.len() >= WAITING_MAX => return false,
            None => {}
        }
        attempts.active.insert(job.run.clone(), (job.attempt, handle.clone()));
        true
    }

    fn end(&self, job: &RunJob, is_reported: bool) {
        let mut attempts = self.attempts.lock();
        if attempts.active.get(&job.run).is_some_and(|(active, _)| *active == job.attempt) {
            attempts.active.remove(&job.run);
        }
        if is_reported {
            attempts.ended.push_back((job.run.clone(), job.attempt));
        }
        if attempts.ended.len() > ENDED_MAX {
            attempts.ended.pop_front();
        }
    }

    /// The attempt's working folder.
    fn folder_of(&self, job: &RunJob) -> PathBuf {
        self.folder.join(format!("{}-{}", job.run, job.attempt))
    }
}
