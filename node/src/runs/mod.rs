//! Executes pipeline runs next to their input data.
//!
//! This module owns the node's active attempts and their working folders. The coordinators decide placement, retries
//! and which result counts. Orders repeat until they are fulfilled, so one may arrive late, twice or after the attempt
//! has ended. A run must never modify an input.
//!
//! A built-in *analysis* runs on low-priority threads inside the node. A package's *program* runs in a sandbox.
//! Progress is reported in heartbeats, and outputs are published as new materials. A paused attempt keeps its state but
//! releases its slot.

mod analysis;
mod api;
mod attempt;
pub(crate) mod documents;
mod grants;
mod input;
mod input_folder;
mod logs;
mod made;
mod notice;
mod packages;
mod program;
mod progress;
mod publish;
mod sandboxed;

use crate::{Node, disk::Layout, tasks::blocking};
use bytes::Bytes;
use futures_util::Stream;
pub use grants::Grant;
use logs::Logs;
use microtome_pipeline::{Sandbox, Settings, clear};
use microtome_proto::{
    Generation, MaterialId, RunId,
    internal::{Particulars, RunBeat},
    pipeline::Kind,
    run::LogStream,
};
use packages::Packages;
use parking_lot::Mutex;
use progress::Handle;
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    fs, io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;

/// Maximum number of running and queued attempts. Further orders are ignored until they are repeated.
const WAITING_MAX: usize = 256;
/// Number of finished attempts to remember, so that an order sent before the report arrived does not run them again.
/// Attempts whose report was not delivered are not remembered, because a repeated order must then be executed.
const ENDED_MAX: usize = 1024;

/// Interval between cleanups of unused packages and old logs.
const TIDY_EVERY: Duration = Duration::from_secs(600);
/// Time after which a missing sandbox feature is probed again.
const EXAMINED_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// An attempt to execute.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Job {
    pub(crate) run: RunId,
    pub(crate) attempt: Generation,
    pub(crate) pipeline: String,
    pub(crate) inputs: Vec<MaterialId>,
    pub(crate) parameters: serde_json::Value,
    pub(crate) particulars: Particulars,
}

/// Settings for running package programs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Programs {
    /// The executable with the hidden `confine` command, normally the current one. Sandboxes require it.
    pub launcher: Option<PathBuf>,
    /// Host folders that programs may read in addition to `/usr`.
    pub read: Vec<PathBuf>,
    /// Whether to run programs even if the machine cannot isolate them.
    pub unconfined: bool,
    /// Hosts and secrets granted to programs, by pipeline name.
    pub grants: BTreeMap<String, Grant>,
}

/// The runs on this node.
pub(crate) struct Runs {
    folder: PathBuf,
    most: usize,
    slots: Arc<Semaphore>,
    attempts: Mutex<Attempts>,
    packages: Packages,
    logs: Logs,
    settings: Settings,
    grants: BTreeMap<String, Grant>,
    /// The machine's sandbox features and the time when they were probed.
    sandbox: tokio::sync::Mutex<Option<(Instant, Arc<Sandbox>)>>,
}

#[derive(Default)]
struct Attempts {
    active: HashMap<RunId, (Generation, Handle)>,
    ended: VecDeque<(RunId, Generation)>,
}

impl Runs {
    /// Empties the working folder and allows `limit` concurrent runs. With 0 the node gets no new runs, but still
    /// executes, one at a time, those assigned earlier or by 0.1.0 coordinators. Blocks.
    pub(crate) fn new(layout: &Layout, most: usize, programs: &Programs) -> io::Result<Self> {
        let folder = layout.runs();
        // A leftover process may prevent the removal. That must not keep the node from starting.
        if let Err(error) = clear(&folder) {
            tracing::warn!(folder = %folder.display(), %error, "cannot remove the working folders of earlier runs");
        }
        fs::create_dir_all(&folder)?;
        let most = most.min(WAITING_MAX);
        let images = layout.packages().join("images");
        let launcher = programs.launcher.clone().unwrap_or_default();
        let settings = Settings {
            read: programs.read.clone(),
            unconfined: programs.unconfined,
            ..Settings::new(launcher, images)
        };
        Ok(Self {
            folder,
            most,
            slots: Arc::new(Semaphore::new(most.max(1))),
            attempts: Mutex::default(),
            packages: Packages::new(layout.packages().join("unpacked"))?,
            logs: Logs::new(layout.logs())?,
            settings,
            grants: programs.grants.clone(),
            sandbox: tokio::sync::Mutex::default(),
        })
    }

    /// Starts an attempt unless it is active or has finished. Stops any older attempt of the same run.
    pub(crate) fn start(node: &Arc<Node>, job: Job) {
        let handle = Handle::new(&node.stop, &node.runs.slots, job.particulars.held);
        if !node.runs.admit(&job, &handle) {
            return;
        }
        let node = Arc::clone(node);
        node.tasks.clone().spawn(async move {
            let is_heard = Box::pin(attempt::carry_out(&node, &job, &handle)).await;
            node.runs.logs.end(&job.run, job.attempt);
            node.runs.end(&job, is_heard);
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
    pub(crate) fn hold(&self, run: &RunId, attempt: Generation, hold: bool) {
        let handle = self.attempts.lock().active.get(run).filter(|(active, _)| *active == attempt).cloned();
        if let Some((_, handle)) = handle {
            handle.hold(hold);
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

    /// Periodically removes unused packages and old logs.
    pub(crate) async fn tidy(node: Arc<Node>) {
        loop {
            let tidied = Arc::clone(&node);
            if let Err(error) = blocking(move || tidied.runs.logs.tidy()).await {
                tracing::warn!(%error, "cannot remove old run logs");
            }
            tokio::select! {
                () = node.stop.cancelled() => return,
                () = tokio::time::sleep(TIDY_EVERY) => {}
            }
            node.runs.packages.tidy(&node.cluster, &node.runs).await;
        }
    }

    fn packages(&self) -> &Packages {
        &self.packages
    }

    fn logs(&self) -> &Logs {
        &self.logs
    }

    /// Returns the machine's sandbox, probing it on first use. If `kind` is unsupported, probes again after a while, in
    /// case the missing software has been installed.
    async fn sandbox(&self, kind: Kind) -> Arc<Sandbox> {
        let mut known = self.sandbox.lock().await;
        if let Some((at, sandbox)) = &*known
            && (sandbox.offers(kind).is_ok() || at.elapsed() < EXAMINED_AGAIN_AFTER)
        {
            return Arc::clone(sandbox);
        }
        let sandbox = Arc::new(Box::pin(Sandbox::examine(&self.settings)).await);
        for note in sandbox.notes() {
            tracing::warn!("sandbox for package programs: {note}");
        }
        *known = Some((Instant::now(), Arc::clone(&sandbox)));
        sandbox
    }

    /// Maximum number of concurrent runs that may be assigned to this node.
    pub(crate) fn most(&self) -> usize {
        self.most
    }

    /// Progress of each attempt, for the heartbeat.
    pub(crate) fn beats(&self) -> Vec<RunBeat> {
        let beat = |(run, (attempt, handle)): (&RunId, &(Generation, Handle))| RunBeat {
            run: run.clone(),
            attempt: *attempt,
            progress: handle.progress(),
            bytes_moved: handle.bytes_moved(),
            held: handle.is_held(),
        };
        self.attempts.lock().active.iter().map(beat).collect()
    }

    fn admit(&self, job: &Job, handle: &Handle) -> bool {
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

    fn end(&self, job: &Job, is_heard: bool) {
        let mut attempts = self.attempts.lock();
        if attempts.active.get(&job.run).is_some_and(|(active, _)| *active == job.attempt) {
            attempts.active.remove(&job.run);
        }
        if is_heard {
            attempts.ended.push_back((job.run.clone(), job.attempt));
        }
        if attempts.ended.len() > ENDED_MAX {
            attempts.ended.pop_front();
        }
    }

    /// The attempt's working folder.
    fn folder_of(&self, job: &Job) -> PathBuf {
        self.folder.join(format!("{}-{}", job.run, job.attempt))
    }
}
