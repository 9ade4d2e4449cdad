//! Uploads many files concurrently, skips those already stored, and reports overall progress and a summary.

use super::{
    FolderOptions, StorageOptions,
    destination::TransferTarget,
    existing_files::{SpaceListing, StoredFile, parse_hash},
    hashed_source::HashedSource,
    local_node::{Linkable, LocalNode},
    renames::{LocalFile, Renames},
    report::TransferReport,
    upload::{FileUpload, is_replicated, raise_population},
    upload_cache::SentFiles,
};
use crate::{
    ClientError, FileKey, FileSource, Journal, Source,
    transfer::{context::Context, keys_from_file_names::name_of, progress::TotalProgress, slide_files::SlideFiles},
};
use anyhow::Context as _;
use futures_util::{Stream, StreamExt as _, future::BoxFuture};
use microtome_proto::{
    Code, MaterialId,
    material::{CreateMaterial, Material},
    media_type::SLIDE_ZIP,
    text::one_line,
};
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::PathBuf,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Minimum size for resumable uploads. Restarting a smaller upload is faster.
const RESUMABLE_SIZE_MIN: u64 = 8 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time limit for the coordinators to learn that a node has received a file.
const HASH_TIMEOUT: Duration = Duration::from_secs(30);

/// A file to be stored.
pub(crate) struct TransferItem {
    /// Path or URL of the file, for messages.
    pub(crate) label: String,
    /// Target space. Defaults to the space of the user's token.
    pub(crate) space: Option<Arc<str>>,
    /// Key in the space, if any.
    pub(crate) key: Option<String>,
    /// Size in bytes, if known before the file is opened.
    pub(crate) size: u64,
    pub(crate) content: ItemContent,
    pub(crate) attributes: Option<Box<FileAttributes>>,
}

/// What else is known of a file.
#[derive(Debug, Default)]
pub(crate) struct FileAttributes {
    /// Defaults to the last segment of the key.
    pub(crate) name: Option<String>,
    pub(crate) media_type: Option<String>,
    pub(crate) metadata: BTreeMap<String, String>,
    /// Its path in its folder, if it gets no key.
    pub(crate) path: Option<String>,
    pub(crate) local: Option<LocalFile>,
}

/// Where a file's bytes are.
pub(crate) enum ItemContent {
    File(PathBuf),
    Slide(Arc<SlideFiles>),
    Remote(Box<dyn RemoteContent>),
}

/// A file on another server.
pub(crate) trait RemoteContent: Send + Sync {
    fn address(&self) -> &str;
    /// A value that changes with the content, such as an ETag. `None` if it is only known after opening.
    fn version(&self) -> Option<&str>;
    fn open(&self) -> BoxFuture<'_, anyhow::Result<OpenedRemote>>;
}

/// An open remote file.
pub(crate) struct OpenedRemote {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) version: String,
    pub(crate) media_type: Option<String>,
}

/// A result of scanning a source.
pub(crate) enum SourceEntry {
    File(TransferItem),
    /// Label and error of a file that cannot be stored.
    Failed(String, anyhow::Error),
    /// A skipped file. Skipped files are counted by reason.
    Skipped(&'static str),
}

#[derive(Clone, Copy)]
enum TransferOutcome {
    Stored(u64),
    AlreadyStored(u64),
    Renamed(u64),
    Overwritten(u64),
    Skipped(&'static str),
}

/// An upload of many files from one source.
pub(crate) struct Transfer<'a> {
    pub(super) context: &'a Context,
    pub(super) store: &'a StorageOptions,
    pub(super) sent: SentFiles,
    pub(super) renames: Renames,
    /// Existing files of each space. `None` if the user cannot list the space.
    listings: HashMap<Arc<str>, Option<SpaceListing>>,
    /// Hashes of the keys used so far, to detect duplicates.
    keys: Mutex<HashSet<u64>>,
    total: Arc<TotalProgress>,
    jobs: usize,
    local_node: Option<LocalNode>,
    wait: bool,
}

impl<'a> Transfer<'a> {
    /// `source` identifies the source across invocations: a folder path or a URL.
    pub(crate) fn new(context: &'a Context, store: &'a StorageOptions, source: &str, name: &str) -> Self {
        Self {
            context,
            store,
            sent: SentFiles::of_user(context, &format!("{} {source}", context.servers.join(","))),
            listings: HashMap::new(),
            renames: Renames::default(),
            keys: Mutex::default(),
            total: TotalProgress::new(context, name),
            jobs: 4,
            local_node: None,
            wait: false,
        }
    }

    /// Sets the concurrency and the local node for hard links.
    pub(crate) fn with_options(self, options: &FolderOptions) -> Self {
        Self {
            jobs: usize::from(options.jobs.max(1)),
            local_node: options.local_node.clone().map(LocalNode::new),
            ..self
        }
    }

    /// Waits for each file to be fully replicated.
    pub(crate) fn with_wait(self, wait: bool) -> Self {
        Self { wait, ..self }
    }

    /// Loads the space's files with this key prefix, so that they are not uploaded again.
    pub(crate) async fn compare_keys(&mut self, space: &Arc<str>, prefix: &str) -> anyhow::Result<()> {
        let listing = SpaceListing::of_keys(self.context, space, prefix).await?;
        if listing.is_none() && self.store.population.is_some() {
            self.context
                .note(&format!("you cannot list {space}, so files that you sent earlier keep their population"));
        }
        self.listings.insert(Arc::clone(space), listing);
        Ok(())
    }

    /// Loads the space's files by name, so that they are not uploaded again.
    pub(crate) async fn compare_names(&mut self, space: &Arc<str>) -> anyhow::Result<()> {
        let listing = SpaceListing::of_names(self.context, space).await?;
        self.listings.insert(Arc::clone(space), listing);
        Ok(())
    }

    pub(super) fn listing(&self, space: &str) -> Option<&SpaceListing> {
        self.listings.get(space)?.as_ref()
    }

    /// Sets the progress totals. Without this, they grow as files are found.
    pub(crate) fn expect(&self, files: usize, bytes: u64) {
        self.total.expect(files as u64, bytes);
    }

    /// Uploads all files. Fails if `files` yields an error.
    pub(crate) async fn run(
        &self,
        files: impl Stream<Item = anyhow::Result<SourceEntry>>,
    ) -> anyhow::Result<TransferReport> {
        let mut report = TransferReport::default();
        let mut overwritten = 0;
        let mut tally = self.context.outcome_counter();
        let stored = files.map(|found| -> BoxFuture<'_, _> { Box::pin(self.process(found)) });
        let mut stored = pin!(stored.buffer_unordered(self.jobs));
        while let Some(processed) = stored.next().await {
            let (label, outcome) = processed?;
            let counted = match outcome {
                Ok(TransferOutcome::Skipped(reason)) => {
                    *report.left_out.entry(reason).or_default() += 1;
                    continue;
                }
                Ok(outcome @ (TransferOutcome::Stored(bytes) | TransferOutcome::Overwritten(bytes))) => {
                    overwritten += u64::from(matches!(outcome, TransferOutcome::Overwritten(_)));
                    report.stored += 1;
                    report.bytes += bytes;
                    report.all_bytes += bytes;
                    Ok(())
                }
                Ok(outcome @ (TransferOutcome::AlreadyStored(bytes) | TransferOutcome::Renamed(bytes))) => {
                    report.renamed += u64::from(matches!(outcome, TransferOutcome::Renamed(_)));
                    report.already_there += 1;
                    report.all_bytes += bytes;
                    Ok(())
                }
                Err(error) => {
                    report.failed += 1;
                    Err(error)
                }
            };
            tally.count(&label, counted)?;
            if tally.is_cluster_unreachable() {
                break;
            }
        }
        if overwritten > 0 {
            self.context.note(&format!("files that have overwritten other bytes under their key: {overwritten}"));
        }
        let has_terms = self.store.expires_in.or(self.store.idle).is_some() || !self.store.metadata.is_empty();
        if has_terms && report.already_there > 0 {
            self.context.note("files that were already present keep their expiry and metadata: 'microtome materials set' changes metadata");
        }
        let total = tally.counted().max(self.total.files());
        report.error = tally.finish(total, "stored").err();
        Ok(report)
    }

    async fn process(
        &self,
        found: anyhow::Result<SourceEntry>,
    ) -> anyhow::Result<(String, anyhow::Result<TransferOutcome>)> {
        Ok(match found? {
            SourceEntry::File(item) => {
                let label = one_line(&item.label);
                let stored = self.store(item).await;
                let stored = stored.with_context(|| label.clone());
                (label, stored)
            }
            SourceEntry::Failed(label, error) => {
                let label = one_line(&label);
                let error = error.context(label.clone());
                (label, Err(error))
            }
            SourceEntry::Skipped(reason) => (String::new(), Ok(TransferOutcome::Skipped(reason))),
        })
    }

    async fn store(&self, item: TransferItem) -> anyhow::Result<TransferOutcome> {
        let progress = self.total.start_file(item.size);
        let attributes = item.attributes.unwrap_or_default();
        let key = item.key.as_deref();
        let name = attributes.name.unwrap_or_else(|| name_of(key.unwrap_or(&item.label)));
        self.check_key(item.space.as_deref(), key)?;
        let target = TransferTarget { transfer: self, space: item.space.as_ref(), key, name: &name };
        if let ItemContent::Remote(remote) = &item.content
            && let Some(version) = remote.version()
            && let Some(stored) = target.sent_before(&target.remote_file(&**remote, item.size, version), item.size)
            && stored.is_safe
        {
            self.reuse(&stored).await?;
            progress.skip();
            return Ok(TransferOutcome::AlreadyStored(item.size));
        }
        let mut parts = Vec::new();
        let (source, file, media_type) = match &item.content {
            ItemContent::Slide(slide) => {
                parts = slide.parts();
                (Arc::clone(slide) as _, slide.journal_key(&target.destination()), Some(SLIDE_ZIP.to_owned()))
            }
            ItemContent::File(path) => {
                let source = Arc::new(FileSource::open(path)?);
                let file = FileKey::of(&source, &target.destination())?;
                (source as Arc<dyn Source>, file, None)
            }
            ItemContent::Remote(remote) => {
                let opened = remote.open().await?;
                let file = target.remote_file(&**remote, opened.source.size(), &opened.version);
                (opened.source, file, opened.media_type)
            }
        };
        let size = source.size();
        progress.resize(size);
        let is_local = !matches!(item.content, ItemContent::Remote(_));
        let mut equal = target.sent_before(&file, size);
        let mut outcome = TransferOutcome::AlreadyStored(size);
        if equal.is_none() && is_local {
            equal = target.find_equal(&source, &progress).await?;
        }
        if equal.is_none()
            && let Some(local) = &attributes.local
        {
            equal = target.rename_former(local, &source, &progress).await?;
            outcome = TransferOutcome::Renamed(size);
        }
        let remember = |file: &FileKey, hash| {
            self.sent.add(file, hash);
            if let Some(key) = key
                && let Some(local) = &attributes.local
                && let Some(hash) = hash
            {
                self.renames.note(key, local, hash, &parts);
            }
        };
        if let Some(stored) = &equal
            && stored.is_safe
        {
            remember(&file, Some(stored.hash));
            self.reuse(stored).await?;
            progress.skip();
            return Ok(outcome);
        }
        let continues = equal.as_ref().or(target.completed(size)).map(|earlier| earlier.id.clone());
        // Without a listing to compare with, the cluster does so by the hash.
        let is_unlisted = target.listing().is_none();
        let known_hash = if is_unlisted { self.sent.get(&file).flatten() } else { equal.map(|lost| lost.hash) };

        if let ItemContent::File(path) = &item.content {
            super::upload::warn_if_still_written(self.context, path, size);
        }
        let source = Arc::new(HashedSource::new(source));
        let new = CreateMaterial {
            name: name.clone(),
            media_type: attributes.media_type.or(media_type),
            space: item.space.as_deref().map(str::to_owned),
            key: item.key.clone(),
            metadata: attributes.metadata,
            blake3: known_hash.map(|hash| hash.to_string()),
            path: attributes.path,
            parts: parts.clone(),
            continues,
            ..CreateMaterial::default()
        };
        let new = self.store.apply(new);
        let linkable = match (&item.content, &self.local_node) {
            (ItemContent::File(path), Some(node)) => Some(Linkable { node, path }),
            _ => None,
        };
        let journal = Journal::of_user().filter(|_| size >= RESUMABLE_SIZE_MIN);
        let upload = FileUpload {
            context: self.context,
            new: match &linkable {
                Some(linkable) => linkable.node.prefer(new),
                None => new,
            },
            once: is_unlisted && is_local && (item.space.is_none() || key.is_some()),
            source: Arc::clone(&source) as _,
            unfinished: journal.map(|journal| (journal, file.clone())),
            linkable,
            progress: &|sent| progress.set(sent),
        };
        let stored = upload.run().await?;
        // Hard-linking changes the metadata that the file's key is derived from.
        let file = match &item.content {
            ItemContent::File(path) if self.local_node.is_some() => {
                FileKey::of(&FileSource::open(path)?, &target.destination())?
            }
            _ => file,
        };
        let hash = match source.hash().or(known_hash) {
            Some(hash) => Some(hash),
            None => self.hash_of(&stored.material).await,
        };
        remember(&file, hash);
        if key.is_none()
            && let (Some(listing), Some(hash)) = (target.listing(), hash)
        {
            listing.add_named(&name, StoredFile::without_key(stored.material.id.clone(), size, hash, true));
        }
        if self.wait && !is_replicated(&stored.material) {
            self.wait_for_replicas(&stored.material.id).await?;
        }
        progress.finish();
        if stored.already_stored {
            return Ok(TransferOutcome::AlreadyStored(size));
        }
        Ok(if target.had_other_bytes(hash) {
            TransferOutcome::Overwritten(size)
        } else {
            TransferOutcome::Stored(size)
        })
    }

    /// Rejects a duplicate key, for example from names that differ only in Unicode normalisation.
    fn check_key(&self, space: Option<&str>, key: Option<&str>) -> anyhow::Result<()> {
        let Some(key) = key else { return Ok(()) };
        let mut hasher = DefaultHasher::new();
        (space, key).hash(&mut hasher);
        let is_new = self.keys.lock().unwrap_or_else(PoisonError::into_inner).insert(hasher.finish());
        anyhow::ensure!(is_new, "another file has the same key, {key}: rename one of them");
        Ok(())
    }

    /// Fetches the hash from the cluster, for files that this process did not read completely.
    async fn hash_of(&self, material: &Material) -> Option<blake3::Hash> {
        let start = Instant::now();
        while start.elapsed() < HASH_TIMEOUT {
            let material = self.context.client.material(&material.id).await.ok()?;
            if let Some(hash) = material.blake3.as_deref().and_then(parse_hash) {
                return Some(hash);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        None
    }

    /// Applies `--population` to a file that is already stored.
    async fn reuse(&self, StoredFile { id, is_own, .. }: &StoredFile) -> anyhow::Result<()> {
        match raise_population(self.context, id, self.store.population).await {
            Err(error) if *is_own && error.code() == Some(Code::Forbidden) => {
                self.context.note(&format!("you may not change {id}, so it keeps its population"));
                return Ok(());
            }
            raised => raised.context("it is stored, but its population cannot be raised")?,
        }
        if self.wait && self.store.population.is_some() {
            self.wait_for_replicas(id).await?;
        }
        Ok(())
    }

    async fn wait_for_replicas(&self, id: &MaterialId) -> Result<(), ClientError> {
        loop {
            let now = self.context.client.material(id).await?;
            if is_replicated(&now) {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
