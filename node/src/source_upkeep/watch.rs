//! The tasks of one source, and what they share.

use super::{checks, samples, scan::Scanner};
use crate::{
    pixels::PixelEngine,
    replicas::store::ReplicaStore,
    sources::{Place, folder::LinkBounds, hashes::Hashes, items::decode_path, place::reason, rules::Rules},
    spawn_helpers::blocking,
    storage::{disk::latency::HANG, outside::OutsideLocation},
};
use microtome_proto::{
    Problem,
    internal::sources::{FileTask, ListedItem, ListingRules, Reach, SourceCall, SourceOrder, SourcePlace, Upkeep},
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    pin::pin,
    sync::{Arc, atomic::AtomicU64},
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

const BUCKET_PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// Readers cause at most one scan in this time.
const DOUBT_INTERVAL: Duration = Duration::from_secs(2);
/// How this node reads a source. If any of it changes, its tasks begin anew.
#[derive(PartialEq, Eq)]
pub(super) struct Way {
    root: OutsideLocation,
    place: SourcePlace,
    rules: ListingRules,
    /// The folder within which links are followed, if they are.
    link_root: Option<PathBuf>,
}

impl Way {
    /// Returns nothing if this node lacks the root.
    pub(super) fn of(roots: &BTreeMap<String, OutsideLocation>, order: &SourceOrder) -> Option<Self> {
        let root = roots.get(&order.place.root)?;
        let rules = order.rules.clone();
        let mut link_root = None;
        if let OutsideLocation::Folder(own) = root
            && rules.follows_links
        {
            let is_a_root =
                |folder: &&std::path::Path| roots.values().any(|it| *it == OutsideLocation::Folder(folder.into()));
            link_root = own.ancestors().filter(is_a_root).last().map(PathBuf::from);
        }
        Some(Self { root: root.clone(), place: order.place.clone(), rules, link_root })
    }
}

/// The node's folders, and that of `serve` around them.
fn private_folders(store: &ReplicaStore) -> Vec<PathBuf> {
    let mut folders = Vec::new();
    for disk in store.blobs.disks().iter() {
        let own = disk.layout.root();
        let with_siblings = own.parent().filter(|parent| parent.join("coordinator").exists());
        folders.push(with_siblings.unwrap_or(own).to_owned());
    }
    folders
}

pub(super) struct Watch {
    pub(super) space: String,
    pub(super) place: Arc<Place>,
    pub(super) store: Arc<ReplicaStore>,
    /// Sent after each poll.
    pub(super) order: watch::Sender<SourceOrder>,
    pub(super) stop: CancellationToken,
    pub(super) way: Way,
    /// What keeps this node from finishing a task, other than a failed read.
    pub(super) check_failures: Mutex<BTreeMap<FileTask, String>>,
    /// Notified when a scan has listed new files.
    pub(super) samples_due: Notify,
    /// The last request that a scan has followed. A new one has failed files read again at once.
    pub(super) scan_request: AtomicU64,
    probed: Mutex<Option<Result<bool, String>>>,
}

impl Watch {
    pub(super) fn start(
        store: &Arc<ReplicaStore>,
        pixels: &Arc<PixelEngine>,
        way: Way,
        order: &SourceOrder,
    ) -> Arc<Self> {
        let links = way.link_root.clone().map(|root| LinkBounds { root, data_folders: private_folders(store) });
        let watch = Arc::new(Self {
            space: order.space.clone(),
            place: Place::new(&way.root, &way.place, Rules::new(way.rules.clone()), links),
            way,
            samples_due: Notify::new(),
            scan_request: AtomicU64::default(),
            store: Arc::clone(store),
            order: watch::Sender::new(order.clone()),
            stop: store.stop.child_token(),
            check_failures: Mutex::default(),
            probed: Mutex::default(),
        });
        let own = Arc::clone(&watch);
        let pixels = Arc::clone(pixels);
        store.tasks.spawn(watch.stop.clone().run_until_cancelled_owned(Box::pin(async move {
            tokio::join!(
                own.probe(),
                own.report_reads(),
                own.scan(),
                samples::run(&own),
                checks::run(&own, &pixels, FileTask::HashWanted),
                checks::run(&own, &pixels, FileTask::Hash),
                checks::run(&own, &pixels, FileTask::Judge),
                checks::run(&own, &pixels, FileTask::Retry)
            );
        })));
        watch
    }

    pub(super) fn reach(&self) -> Option<Reach> {
        let mut probed = self.probed.lock().clone()?;
        // A share can list its files from memory, and yet not deliver them.
        if let Some(finding) = self.place.latency.finding()
            && self.place.latency.hangs()
        {
            probed = Err(format!("it {finding}"));
        }
        let check_failure = self.check_failures.lock().values().next().cloned();
        Some(Reach {
            is_familiar: probed == Ok(true),
            problem: probed.err().map(|problem| format!("{}: {problem}", self.place.address())),
            check_failure,
        })
    }

    /// Whether this node is to scan and hash now.
    pub(super) fn keeps(&self) -> bool {
        self.order.borrow().is_keeper
    }

    pub(super) async fn ask<T: DeserializeOwned>(&self, step: Upkeep) -> Result<T, Problem> {
        self.store.sources.ask(SourceCall::Upkeep(self.space.clone(), step)).await
    }

    /// Reads an item whole, behind viewers and within the bandwidth limit. Blocks.
    pub(super) fn hash(&self, item: &ListedItem) -> io::Result<Hashes> {
        Hashes::compute(&self.place, item, &|bytes| {
            self.place.right_of_way().give_way();
            let passed =
                self.place.runtime.block_on(self.stop.run_until_cancelled(self.store.archive_limit.pass(bytes)));
            if passed.is_some() && self.keeps() { Ok(()) } else { Err(io::ErrorKind::Interrupted.into()) }
        })
    }

    async fn probe(&self) {
        let mut polls = self.order.subscribe();
        loop {
            let landmarks: Vec<_> = polls.borrow_and_update().landmarks.iter().map(|path| decode_path(path)).collect();
            let data: Vec<_> = self.store.blobs.disks().iter().map(|disk| disk.layout.root().to_owned()).collect();
            let place = Arc::clone(&self.place);
            let mut probing = pin!(blocking(move || place.probe(&landmarks, &data)));
            let probed = loop {
                match timeout(HANG.get(), &mut probing).await {
                    Ok(probed) => break probed.map_err(|error| reason(&error)),
                    Err(_) => self.note(Err("it does not answer".to_owned())),
                }
            };
            let may_pause = probed.is_ok() && self.place.is_bucket();
            self.note(probed);
            let began = Instant::now();
            while polls.changed().await.is_ok() && may_pause && began.elapsed() < BUCKET_PROBE_INTERVAL {}
        }
    }

    fn note(&self, probed: Result<bool, String>) {
        let is_reached = probed.is_ok();
        if self.probed.lock().replace(probed).map(|before| before.is_ok()) != Some(is_reached) {
            self.store.sources.poll_due.notify_one();
        }
    }

    async fn report_reads(&self) {
        loop {
            sleep(DOUBT_INTERVAL).await;
            let doubts = std::mem::take(&mut *self.place.doubts.lock());
            for material in doubts {
                // The next read would raise it again.
                let _ = self.store.sources.ask::<()>(SourceCall::Doubt(material)).await;
            }
            let failures = std::mem::take(&mut *self.place.failures.lock());
            for (material, cause) in failures {
                let _ = self.store.sources.ask::<()>(SourceCall::Read(material, Some(cause))).await;
            }
        }
    }

    async fn scan(self: &Arc<Self>) {
        let mut polls = self.order.subscribe();
        let mut scanner = None;
        while polls.changed().await.is_ok() {
            if !self.keeps() {
                scanner = None;
                continue;
            }
            let Ok(Some(order)) = self.ask(Upkeep::BeginScan { is_first: scanner.is_none() }).await else { continue };
            let mut running = scanner.take().unwrap_or_else(|| Scanner::new(Arc::clone(self)));
            scanner = spawn_blocking(move || {
                running.run(order);
                running
            })
            .await
            .ok();
        }
    }
}
