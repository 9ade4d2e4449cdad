//! Sends the bytes that one cluster lacks, in the background, so that records never wait for a large file.

use crate::{
    BandwidthLimit, Client, ClientError,
    transfer::{
        context::Context,
        progress::{FileProgress, TotalProgress},
        replicate::{
            lookups::{ask_for_bytes, if_found},
            options::ReplicateOptions,
            remote_source::RemoteMaterial,
        },
    },
};
use anyhow::bail;
use microtome_proto::{
    Code, MaterialId,
    material::{Material, MaterialState},
    standby::MissingFile,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Semaphore,
    task::JoinSet,
    time::{Instant, sleep},
};

/// A new file up to this size does not wait behind large or older ones.
const SMALL_BYTES: u64 = 64 << 20;
const SMALL_JOBS: usize = 4;
/// Archived files that are restored at a time, so that they do not fill the source's disks at once.
const RESTORES_MAX: usize = 32;
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

struct Sender {
    from: Client,
    to: Client,
    limit: Arc<BandwidthLimit>,
    jobs: Semaphore,
    small_jobs: Semaphore,
    restores: Semaphore,
    restore_timeout: Duration,
}

pub(super) struct Outstanding {
    pub(super) file: MissingFile,
    pub(super) since: Instant,
    /// Whether its record has only just arrived. Otherwise the receiver should have had it.
    pub(super) is_new: bool,
    pub(super) failure: Option<anyhow::Error>,
    is_running: bool,
    retry_at: Option<Instant>,
}

pub(super) struct Refills<'a> {
    context: &'a Context,
    sender: Arc<Sender>,
    retries: bool,
    tasks: JoinSet<(MaterialId, anyhow::Result<bool>)>,
    progress: Option<Arc<TotalProgress>>,
    pub(super) outstanding: BTreeMap<MaterialId, Outstanding>,
    pub(super) copied: usize,
}

impl<'a> Refills<'a> {
    pub(super) fn new(
        from: &'a Context,
        to: &Context,
        options: &ReplicateOptions,
        limit: &Arc<BandwidthLimit>,
    ) -> Self {
        let sender = Sender {
            from: from.client.clone(),
            to: to.client.clone(),
            limit: Arc::clone(limit),
            jobs: Semaphore::new(options.jobs.max(1).into()),
            small_jobs: Semaphore::new(SMALL_JOBS),
            restores: Semaphore::new(RESTORES_MAX),
            restore_timeout: options.restore_timeout,
        };
        Self {
            context: from,
            sender: Arc::new(sender),
            retries: options.follow,
            tasks: JoinSet::new(),
            progress: None,
            outstanding: BTreeMap::new(),
            copied: 0,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.tasks.is_empty()
    }

    /// Takes the receiver's list of all that it lacks.
    pub(super) fn update(&mut self, missing: Vec<MissingFile>) {
        let listed: BTreeSet<_> = missing.iter().map(|file| &file.id).collect();
        self.outstanding.retain(|id, waiting| waiting.is_running || listed.contains(id));
        self.add(missing, false);
    }

    pub(super) fn add(&mut self, files: Vec<MissingFile>, is_new: bool) {
        let now = Instant::now();
        for file in files {
            let id = file.id.clone();
            let waiting = self.outstanding.entry(id.clone()).or_insert(Outstanding {
                file,
                since: now,
                is_new,
                failure: None,
                is_running: false,
                retry_at: Some(now),
            });
            if waiting.retry_at.take_if(|at| *at <= now).is_none() {
                continue;
            }
            waiting.is_running = true;
            let goes_first = is_new && waiting.file.size <= SMALL_BYTES;
            let progress = self
                .progress
                .get_or_insert_with(|| TotalProgress::new(self.context, "files"))
                .start_file(waiting.file.size);
            let sender = Arc::clone(&self.sender);
            self.tasks.spawn(async move {
                let outcome = sender.send_in_turn(&id, goes_first, &progress).await;
                if matches!(outcome, Ok(true)) {
                    progress.finish();
                } else {
                    progress.skip();
                }
                (id, outcome)
            });
        }
    }

    /// Takes the outcomes until all files are done, or the time is up.
    pub(super) async fn wait_until(&mut self, deadline: Instant) -> anyhow::Result<()> {
        while let Ok(Some(joined)) = tokio::time::timeout_at(deadline, self.tasks.join_next()).await {
            let (id, outcome) = joined?;
            match outcome {
                Ok(was_sent) => {
                    self.copied += usize::from(was_sent);
                    self.outstanding.remove(&id);
                }
                Err(error) => self.note_failure(&id, error),
            }
        }
        if !self.is_busy() {
            self.progress = None;
        }
        Ok(())
    }

    fn note_failure(&mut self, id: &MaterialId, error: anyhow::Error) {
        let Some(waiting) = self.outstanding.get_mut(id) else { return };
        let is_rejected = error.downcast_ref::<ClientError>().and_then(ClientError::code) == Some(Code::RefusedByCheck);
        if self.retries && !is_rejected {
            waiting.retry_at = Some(Instant::now() + RETRY_DELAY_MAX.min(waiting.since.elapsed() / 4));
        }
        let error = error.context(format!("cannot copy {} ({id})", waiting.file.name));
        if waiting.failure.is_none() {
            self.context.observer.failure(&error);
        }
        waiting.is_running = false;
        waiting.failure = Some(error);
    }
}

impl Sender {
    /// Returns whether bytes had to be sent.
    async fn send_in_turn(&self, id: &MaterialId, goes_first: bool, progress: &FileProgress) -> anyhow::Result<bool> {
        let jobs = if goes_first { &self.small_jobs } else { &self.jobs };
        let mut job = jobs.acquire().await?;
        // The next page of records will say that it was deleted.
        let Some(file) = Box::pin(self.original(id)).await? else { return Ok(false) };
        let mut _restoring = None;
        if file.state == MaterialState::Archived {
            drop(job);
            _restoring = Some(self.restores.acquire().await?);
            // The receiver may find the bytes on its own disks.
            if Box::pin(self.to.refill(id)).await?.upload_url.is_none() {
                return Ok(false);
            }
            Box::pin(self.wait_for_bytes(&file)).await?;
            job = jobs.acquire().await?;
        }
        let sent = Box::pin(self.send(&file, progress)).await;
        drop(job);
        if sent.is_err() && Box::pin(self.original(id)).await?.is_none() {
            return Ok(false);
        }
        sent
    }

    async fn original(&self, id: &MaterialId) -> Result<Option<Box<Material>>, ClientError> {
        Ok(if_found(self.from.material(id).await)?.filter(|file| file.state != MaterialState::Deleting).map(Box::new))
    }

    async fn wait_for_bytes(&self, file: &Material) -> anyhow::Result<()> {
        let start = Instant::now();
        while let Some(restore) = ask_for_bytes(&self.from, file).await? {
            if start.elapsed() >= self.restore_timeout {
                bail!("it was not restored from its archive within --restore-timeout ({})", restore.reason);
            }
            sleep(restore.retry_after).await;
        }
        Ok(())
    }

    async fn send(&self, file: &Material, progress: &FileProgress) -> anyhow::Result<bool> {
        self.wait_for_bytes(file).await?;
        let upload = self.to.refill(&file.id).await?;
        let bytes = Arc::new(RemoteMaterial::new(&self.from, file, Arc::clone(&self.limit)));
        self.to.upload(&upload, bytes, &|now| progress.set(now.sent)).await?;
        Ok(upload.upload_url.is_some() || file.size == 0)
    }
}
