//! Writes reads down before they are served, and reports them to the coordinators for the audit log.
//!
//! Only the first request of a viewing or download waits, and concurrent ones share a sync. If the disk fails or is
//! slow, a coordinator is asked to take the read at once. A read that neither takes is refused.

use super::access_journal::{self, AccessJournal};
use crate::{replicas::store::ReplicaStore, spawn_helpers::blocking};
use futures_util::{FutureExt as _, future::select_ok};
use microtome_incoming_http::auth::Caller;
use microtome_proto::{
    Code, Problem, Timestamp,
    internal::{ACCESSES_PER_REPORT_MAX, AccessKind, DetailedAccess, DetailedAccessReport, RecentAccesses},
};
use parking_lot::{Mutex, RwLock};
use std::{
    fs, io, mem,
    path::PathBuf,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, oneshot},
    time::{sleep, timeout},
};

/// After this wait for the disk, a coordinator is asked too.
const DISK_PATIENCE: Duration = Duration::from_millis(250);
/// After this wait for the disk, the read is refused.
const DISK_TIMEOUT: Duration = Duration::from_secs(8);
/// Pause after a report, so that the next one covers several accesses.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// Reports that fail for a shorter time are no fault, because an election does that.
const FAILING_REPORTS_MAX: Duration = Duration::from_secs(60);

pub(crate) struct AccessLog {
    store: Arc<ReplicaStore>,
    /// What has been written down.
    recent: RwLock<RecentAccesses>,
    /// What the next write takes along, unless its request has ended.
    queued: Mutex<Vec<Weak<DetailedAccess>>>,
    journal: Arc<tokio::sync::Mutex<AccessJournal>>,
    written: Notify,
    faults: Mutex<Faults>,
}

#[derive(Default)]
struct Faults {
    /// Why the last write has failed.
    write: Option<String>,
    /// Since when reports fail, and why the last one has.
    report: Option<(Instant, String)>,
    damaged_file: Option<PathBuf>,
}

impl AccessLog {
    pub(crate) fn new(store: &Arc<ReplicaStore>) -> Arc<Self> {
        Arc::new(Self {
            store: Arc::clone(store),
            recent: RwLock::default(),
            queued: Mutex::default(),
            journal: Arc::new(AccessJournal::new(store.layout.unreported_accesses()).into()),
            written: Notify::new(),
            faults: Mutex::default(),
        })
    }

    /// Whether this link's viewing has been recorded.
    pub(crate) fn has_viewing(&self, material: &str, by: &str) -> bool {
        self.recent.read().contains(AccessKind::View, material, by, None, Timestamp::now())
    }

    /// The same for a caller. Each user of an application has a viewing of their own.
    pub(crate) fn has_viewing_of(&self, material: &str, caller: &Caller) -> bool {
        self.recent.read().contains(AccessKind::View, material, caller.name(), caller.user(), Timestamp::now())
    }

    /// Returns once an access is durable, or at once if it continues a recent one. After an error it must not be served.
    pub(crate) async fn record(self: &Arc<Self>, detailed: DetailedAccess) -> Result<(), Problem> {
        if self.recent.read().contains_detailed(&detailed) {
            return Ok(());
        }
        let (on_disk, disk_is_done) = oneshot::channel::<()>();
        let to_disk = async {
            let _until_done = on_disk;
            timeout(DISK_TIMEOUT, self.write(Arc::new(detailed.clone()))).await.ok()?.ok()
        };
        let to_coordinator = async {
            if !self.store.layout.latency.is_sick() {
                let _ = timeout(DISK_PATIENCE, disk_is_done).await;
            }
            self.send(vec![detailed.clone()]).await.ok()?;
            self.remember(&detailed);
            Some(())
        };
        let ways = [to_disk.boxed(), to_coordinator.boxed()].map(|way| way.map(|done| done.ok_or(())));
        if select_ok(ways).await.is_ok() {
            return Ok(());
        }
        let detail = "this read cannot be written to the audit log, so it is refused: the node's disk does not take it, \
                      and no coordinator answers. Try again, or ask an administrator to run 'microtome status'";
        Err(Problem::new(Code::Unavailable, detail))
    }

    async fn write(self: &Arc<Self>, own: Arc<DetailedAccess>) -> io::Result<()> {
        {
            let mut queued = self.queued.lock();
            if queued.len() == queued.capacity() {
                queued.retain(|other| other.strong_count() > 0);
            }
            queued.push(Arc::downgrade(&own));
        }
        let mut journal = Arc::clone(&self.journal).lock_owned().await;
        if self.recent.read().contains_detailed(&own) {
            return Ok(());
        }
        let queued = mem::take(&mut *self.queued.lock());
        let mut distinct = RecentAccesses::default();
        // A write that has failed has taken this one from the queue.
        let accesses: Vec<_> = (queued.iter().filter_map(Weak::upgrade).chain([own]))
            .filter(|access| !self.recent.read().contains_detailed(access) && distinct.insert_detailed(access))
            .map(Arc::unwrap_or_clone)
            .collect();
        let log = Arc::clone(self);
        blocking(move || log.append(&mut journal, accesses)).await
    }

    /// Blocks.
    fn append(&self, journal: &mut AccessJournal, accesses: Vec<DetailedAccess>) -> io::Result<()> {
        let report = DetailedAccessReport { accesses };
        let appended = if self.store.layout.is_detached() {
            Err(io::Error::other("the node has given up this disk"))
        } else {
            journal.append(&report)
        };
        let earlier_error =
            mem::replace(&mut self.faults.lock().write, appended.as_ref().err().map(ToString::to_string));
        if let (Err(error), None) = (&appended, earlier_error) {
            tracing::error!(%error, "cannot write reads to the disk; each now needs a coordinator");
        }
        appended?;
        report.accesses.iter().for_each(|access| self.remember(access));
        self.written.notify_one();
        Ok(())
    }

    fn remember(&self, detailed: &DetailedAccess) {
        if self.recent.write().insert_detailed(detailed) {
            let access = &detailed.access;
            let act = detailed.action();
            tracing::info!(target: "audit", by = access.by, user = access.user, address = access.address, act, object = %access.material, "done");
        }
    }

    async fn send(&self, accesses: Vec<DetailedAccess>) -> io::Result<()> {
        let client = self.store.client.with_deadline(REPORT_TIMEOUT);
        client.report_detailed_accesses(&DetailedAccessReport { accesses }).await.map_err(io::Error::other)
    }

    /// Says what keeps reads from the audit log, as the end of a sentence about the node.
    pub(crate) async fn fault(self: &Arc<Self>) -> Option<String> {
        let _ = timeout(DISK_PATIENCE, self.check_again()).await;
        let faults = self.faults.lock();
        let folder = self.store.layout.unreported_accesses();
        if let Some(error) = &faults.write {
            return Some(format!("cannot write reads to {}: {error}", folder.display()));
        }
        if let Some((since, error)) = &faults.report
            && since.elapsed() > FAILING_REPORTS_MAX
        {
            return Some(format!("cannot report the reads in {}: {error}", folder.display()));
        }
        faults.damaged_file.as_ref().map(|path| format!("cannot make out some reads in {}", path.display()))
    }

    /// Ends a fault that has been mended, also if nobody reads.
    async fn check_again(self: &Arc<Self>) -> io::Result<()> {
        if self.faults.lock().damaged_file.is_some() {
            self.written.notify_one();
        }
        if self.faults.lock().write.is_none() {
            return Ok(());
        }
        let mut journal = Arc::clone(&self.journal).lock_owned().await;
        let log = Arc::clone(self);
        blocking(move || log.append(&mut journal, Vec::new())).await
    }

    /// Reports what has been written, oldest first. Returns whether there was anything.
    async fn report_closed_files(&self, progress: &mut Progress) -> io::Result<bool> {
        let mut journal = Arc::clone(&self.journal).lock_owned().await;
        let files = blocking(move || journal.closed_files()).await?;
        self.faults.lock().damaged_file = files.damaged;
        for path in &files.waiting {
            self.report_file(path.clone(), progress).await?;
        }
        Ok(!files.waiting.is_empty())
    }

    async fn report_file(&self, path: PathBuf, progress: &mut Progress) -> io::Result<()> {
        if progress.path != path {
            *progress = Progress { path: path.clone(), reported: 0 };
        }
        let read = path.clone();
        let contents = blocking(move || access_journal::read(&read)).await?;
        for accesses in contents.accesses.get(progress.reported..).unwrap_or_default().chunks(ACCESSES_PER_REPORT_MAX) {
            self.send(accesses.to_vec()).await?;
            progress.reported += accesses.len();
        }
        blocking(move || if contents.is_damaged { access_journal::set_aside(&path) } else { fs::remove_file(path) })
            .await
    }

    fn note_report(&self, error: Option<&io::Error>) {
        let mut faults = self.faults.lock();
        let since = faults.report.take().map_or_else(Instant::now, |(since, _)| since);
        if let Some(error) = error {
            tracing::debug!(%error, "cannot report viewings and downloads; will retry");
            faults.report = Some((since, error.to_string()));
        }
    }
}

/// How far a file has been reported.
#[derive(Default)]
struct Progress {
    path: PathBuf,
    reported: usize,
}

/// Reports accesses until the node stops, and then what is left if that is quick.
pub(crate) async fn report(log: Arc<AccessLog>) {
    let mut progress = Progress::default();
    let repeat = async {
        loop {
            let reported = log.report_closed_files(&mut progress).await;
            log.note_report(reported.as_ref().err());
            if matches!(reported, Ok(false)) {
                log.written.notified().await;
            }
            sleep(REPORT_INTERVAL).await;
        }
    };
    log.store.stop.run_until_cancelled(Box::pin(repeat)).await;
    let rest = async { while log.report_closed_files(&mut progress).await.unwrap_or(false) {} };
    let _ = timeout(REPORT_TIMEOUT, rest).await;
}
