//! Runs: pipelines carried out beside their inputs.
//!
//! It owns the attempts under way on this node and the folder that they work in. Where a run goes, how often it is
//! tried and whether its result counts is decided elsewhere: an order says what should run, and repeats until it is
//! met, so each may come late, twice, or after the attempt has ended. It must never change an input.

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

/// Attempts that may wait for a slot; an order over the number is taken when it comes again.
const WAITING_MAX: usize = 256;
/// Ended attempts that are remembered: an order that was sent before the report arrived is not carried out again. One whose
/// end nobody has heard of is not remembered: where it is ordered still, it is wanted still.
const ENDED_MAX: usize = 1024;

/// How often is looked for packages and logs that nobody needs.
const TIDY_EVERY: Duration = Duration::from_secs(600);
/// How long a machine that lacks what a program needs is taken to lack it still.
const EXAMINED_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// What is to be carried out.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Job {
    pub(crate) run: RunId,
    pub(crate) attempt: Generation,
    pub(crate) pipeline: String,
    pub(crate) inputs: Vec<MaterialId>,
    pub(crate) parameters: serde_json::Value,
    pub(crate) particulars: Particulars,
}

/// How programs of packages are carried out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Programs {
    /// The program that has the hidden command `confine`: this one. Without it there are no sandboxes.
    pub launcher: Option<PathBuf>,
    /// Folders of the machine that programs may read beside `/usr`.
    pub read: Vec<PathBuf>,
    /// Whether programs are carried out, too, where the machine cannot bound what they see.
    pub unconfined: bool,
    /// Hosts and secrets for programs, by the names of their pipelines.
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
    /// What this machine offers to programs, since one was to be carried out first.
    sandbox: tokio::sync::Mutex<Option<(Instant, Arc<Sandbox>)>>,
}

#[derive(Default)]
struct Attempts {
    active: HashMap<RunId, (Generation, Handle)>,
    ended: VecDeque<(RunId, Generation)>,
}

impl Runs {
    /// Works below `layout`, whose folder for it is emptied, with at most `most` runs at once. With 0 none is to come; what
    /// was handed out before, or by coordinators of 0.1.0, is carried out one at a time all the same. Blocks.
    ///
    /// # Errors
    /// Where the folders cannot be emptied or made.
    pub(crate) fn new(layout: &Layout, most: usize, programs: &Programs) -> io::Result<Self> {
        let folder = layout.runs();
        // What cannot be removed now, since something of it still runs, say, is no reason to serve nothing.
        if let Err(error) = clear(&folder) {
            tracing::warn!(folder = %folder.display(), %error, "what runs have left cannot be removed");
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

    /// Carries out an order to run, unless it is under way already or has ended. An older attempt of the same run
    /// ends.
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

    /// Ends an attempt without a report.
    pub(crate) fn stop(&self, run: &RunId, attempt: Generation) {
        if let Some((active, handle)) = self.attempts.lock().active.get(run)
            && *active <= attempt
        {
            handle.stop();
        }
    }

    /// Halts an attempt where it stands, or lets it go on.
    pub(crate) fn hold(&self, run: &RunId, attempt: Generation, hold: bool) {
        let handle = self.attempts.lock().active.get(run).filter(|(active, _)| *active == attempt).cloned();
        if let Some((_, handle)) = handle {
            handle.hold(hold);
        }
    }

    /// What a run's program has written, see [`Logs::read`].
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

    /// Removes packages and logs that nobody needs, from time to time.
    pub(crate) async fn tidy(node: Arc<Node>) {
        loop {
            let tidied = Arc::clone(&node);
            if let Err(error) = blocking(move || tidied.runs.logs.tidy()).await {
                tracing::warn!(%error, "old logs of runs cannot be removed");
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

    /// What this machine offers to programs. It is found out when the first one is to be carried out; and again after a
    /// while, where it has not offered what is wanted: somebody may have installed it.
    async fn sandbox(&self, kind: Kind) -> Arc<Sandbox> {
        let mut known = self.sandbox.lock().await;
        if let Some((at, sandbox)) = &*known
            && (sandbox.offers(kind).is_ok() || at.elapsed() < EXAMINED_AGAIN_AFTER)
        {
            return Arc::clone(sandbox);
        }
        let sandbox = Arc::new(Box::pin(Sandbox::examine(&self.settings)).await);
        for note in sandbox.notes() {
            tracing::warn!("programs of packages: {note}");
        }
        *known = Some((Instant::now(), Arc::clone(&sandbox)));
        sandbox
    }

    /// How many may be handed out to this node at once.
    pub(crate) fn most(&self) -> usize {
        self.most
    }

    /// How far each attempt is.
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

    /// Where an attempt works.
    fn folder_of(&self, job: &Job) -> PathBuf {
        self.folder.join(format!("{}-{}", job.run, job.attempt))
    }
}
