//! The tasks of one source, and what they share.

use super::{checks, scan::Scanner};
use crate::{
    pixels::PixelEngine,
    replicas::store::ReplicaStore,
    sources::{Place, hashes::Hashes, items::decode_path},
    spawn_helpers::blocking,
    storage::{disk::latency::HANG, outside::OutsideLocation},
};
use microtome_proto::{
    Problem,
    internal::sources::{ListedItem, Reach, SourceCall, SourceOrder, Upkeep},
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::{
    io,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::watch,
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

const BUCKET_PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// Readers cause at most one scan in this time.
const DOUBT_INTERVAL: Duration = Duration::from_secs(2);
/// Of a message that may quote a server.
const REASON_CHARS_MAX: usize = 400;

pub(super) struct Watch {
    pub(super) space: String,
    pub(super) place: Arc<Place>,
    pub(super) store: Arc<ReplicaStore>,
    /// Sent after each poll.
    pub(super) order: watch::Sender<SourceOrder>,
    pub(super) stop: CancellationToken,
    /// Of the files that nobody waits for, and of the others.
    pub(super) check_failures: Mutex<[Option<String>; 2]>,
    probed: Mutex<Option<Result<bool, String>>>,
}

pub(super) fn reason(error: &impl std::fmt::Display) -> String {
    error.to_string().replace(char::is_control, " ").chars().take(REASON_CHARS_MAX).collect()
}

impl Watch {
    pub(super) fn start(
        store: &Arc<ReplicaStore>,
        pixels: &Arc<PixelEngine>,
        root: &OutsideLocation,
        order: &SourceOrder,
    ) -> Arc<Self> {
        let watch = Arc::new(Self {
            space: order.space.clone(),
            place: Place::new(root, &order.place),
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
                own.report_doubts(),
                own.scan(),
                checks::run(&own, &pixels, true),
                checks::run(&own, &pixels, false)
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
        Some(Reach {
            is_familiar: probed == Ok(true),
            problem: probed.err().map(|problem| format!("{}: {problem}", self.place.address())),
            check_failure: self.check_failures.lock().iter().flatten().next().cloned(),
        })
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
            if passed.is_some() && self.order.borrow().is_keeper {
                Ok(())
            } else {
                Err(io::ErrorKind::Interrupted.into())
            }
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

    async fn report_doubts(&self) {
        loop {
            sleep(DOUBT_INTERVAL).await;
            let doubts = std::mem::take(&mut *self.place.doubts.lock());
            for material in doubts {
                // The next read would raise it again.
                let _ = self.store.sources.ask::<()>(SourceCall::Doubt(material)).await;
            }
        }
    }

    async fn scan(self: &Arc<Self>) {
        let mut polls = self.order.subscribe();
        let mut scanner = None;
        while polls.changed().await.is_ok() {
            if !polls.borrow().is_keeper {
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
