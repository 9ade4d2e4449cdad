//! Uploads many files concurrently, skips those already stored, and reports overall progress and a summary.

use super::{
    FolderOptions, StoreOptions,
    keys::{name_of, printable},
    listing::{Listing, parse_hash},
    local_node::{Linkable, LocalNode},
    sent::SentFiles,
    upload::{Upload, hash},
};
use crate::{
    commands::Context,
    failure::{Interrupted, Tally},
    progress::{Share, Total},
    terminal::{note, size},
};
use anyhow::Context as _;
use futures_util::{Stream, StreamExt as _, future::BoxFuture};
use microtome_client::{ClientError, FileKey, FileSource, Journal, Source};
use microtome_proto::material::{CreateMaterial, Material};
use serde::Serialize;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    path::PathBuf,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::signal::unix::Signal;

/// Minimum size for resumable uploads. Restarting a smaller upload is faster.
const RESUMED_FROM: u64 = 8 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Time limit for the coordinators to learn that a node has received a file.
const KNOWN_WITHIN: Duration = Duration::from_secs(30);

/// A file to be stored.
pub(in crate::commands) struct Item {
    /// Path or URL of the file, for messages.
    pub(in crate::commands) label: String,
    /// Target space. Defaults to the space of the user's token.
    pub(in crate::commands) space: Option<Arc<str>>,
    /// Key in the space, if any.
    pub(in crate::commands) key: Option<String>,
    /// Size in bytes, if known before the file is opened.
    pub(in crate::commands) size: u64,
    pub(in crate::commands) content: Content,
    pub(in crate::commands) about: Option<Box<About>>,
}

/// Optional name, media type and metadata of a file.
#[derive(Debug, Default)]
pub(in crate::commands) struct About {
    /// Defaults to the last segment of the key.
    pub(in crate::commands) name: Option<String>,
    pub(in crate::commands) media_type: Option<String>,
    pub(in crate::commands) metadata: BTreeMap<String, String>,
}

/// Where a file's bytes are.
pub(in crate::commands) enum Content {
    File(PathBuf),
    Remote(Box<dyn Remote>),
}

/// A file on another server.
pub(in crate::commands) trait Remote: Send + Sync {
    fn address(&self) -> &str;
    /// A value that changes with the content, such as an ETag. `None` if it is only known after opening.
    fn version(&self) -> Option<&str>;
    fn open(&self) -> BoxFuture<'_, anyhow::Result<Opened>>;
}

/// An open remote file.
pub(in crate::commands) struct Opened {
    pub(in crate::commands) source: Arc<dyn Source>,
    pub(in crate::commands) version: String,
    pub(in crate::commands) media_type: Option<String>,
}

/// A result of scanning a source.
pub(in crate::commands) enum Found {
    File(Item),
    /// Label and error of a file that cannot be stored.
    Failed(String, anyhow::Error),
    /// A skipped file. Skipped files are counted by reason.
    LeftOut(&'static str),
}

/// Summary of a transfer.
#[derive(Debug, Default, Serialize)]
pub(in crate::commands) struct Report {
    /// Number of uploaded files.
    pub(in crate::commands) stored: u64,
    /// Total size of the uploaded files.
    pub(in crate::commands) bytes: u64,
    /// Number of files that were already stored with the same content.
    pub(in crate::commands) already_there: u64,
    pub(in crate::commands) failed: u64,
    /// Number of skipped files, by reason.
    pub(in crate::commands) left_out: BTreeMap<&'static str, u64>,
    /// Total size of the uploaded and the already stored files.
    pub(in crate::commands) all_bytes: u64,
    #[serde(skip)]
    tally: Tally,
    #[serde(skip)]
    total: usize,
}

impl Report {
    /// Prints the summary. Returns an error if any file failed.
    pub(in crate::commands) fn finish(self, context: &Context) -> anyhow::Result<()> {
        if context.terminal.json {
            context.terminal.document(&self)?;
        } else {
            for (reason, count) in &self.left_out {
                note(&format!("skipped: {count} {reason}"));
            }
            let Self { stored, bytes, already_there, failed, .. } = &self;
            let failed = if *failed > 0 { format!(", {failed} failed") } else { String::new() };
            let line = format!("{stored} stored ({}), {already_there} already present{failed}", size(*bytes));
            context.terminal.line(&line)?;
        }
        self.into_result()
    }

    /// Returns an error if any file failed.
    pub(in crate::commands) fn into_result(self) -> anyhow::Result<()> {
        self.tally.finish(self.total, "stored")
    }
}

enum Outcome {
    Stored(u64),
    WasThere(u64),
    LeftOut(&'static str),
}

/// An upload of many files from one source.
pub(in crate::commands) struct Transfer<'a> {
    context: &'a Context,
    store: &'a StoreOptions,
    sent: SentFiles,
    /// Existing files of each space. `None` if the user cannot list the space.
    listings: HashMap<Arc<str>, Option<Listing>>,
    /// Hashes of the keys used so far, to detect duplicates.
    keys: Mutex<HashSet<u64>>,
    total: Arc<Total>,
    jobs: usize,
    local_node: Option<LocalNode>,
    private: bool,
    wait: bool,
}

impl<'a> Transfer<'a> {
    /// `source` identifies the source across invocations: a folder path or a URL.
    pub(in crate::commands) fn new(context: &'a Context, store: &'a StoreOptions, source: &str, name: &str) -> Self {
        Self {
            context,
            store,
            sent: SentFiles::of_user(&format!("{} {source}", context.named_servers)),
            listings: HashMap::new(),
            keys: Mutex::default(),
            total: Arc::new(Total::new(name)),
            jobs: 4,
            local_node: None,
            private: false,
            wait: false,
        }
    }

    /// Sets the concurrency and the local node for hard links.
    pub(in crate::commands) fn with_options(self, options: &FolderOptions) -> anyhow::Result<Self> {
        let local_node = options.data_dir.as_deref().map(LocalNode::open).transpose()?;
        Ok(Self { jobs: usize::from(options.jobs), local_node, ..self })
    }

    /// Makes the files visible only in the uploader's space.
    pub(in crate::commands) fn with_private(self, private: bool) -> Self {
        Self { private, ..self }
    }

    /// Waits for each file to be fully replicated.
    pub(in crate::commands) fn with_wait(self, wait: bool) -> Self {
        Self { wait, ..self }
    }

    /// Loads the space's files with this key prefix, so that they are not uploaded again.
    pub(in crate::commands) async fn compare_keys(&mut self, space: &Arc<str>, prefix: &str) -> anyhow::Result<()> {
        let listing = Listing::of_keys(self.context, space, prefix).await?;
        self.listings.insert(Arc::clone(space), listing);
        Ok(())
    }

    /// Loads the space's files that have no key, so that they are not uploaded again.
    pub(in crate::commands) async fn compare_names(&mut self, space: &Arc<str>) -> anyhow::Result<()> {
        let listing = Listing::of_names(self.context, space).await?;
        self.listings.insert(Arc::clone(space), listing);
        Ok(())
    }

    /// Sets the progress totals. Without this, they grow as files are found.
    pub(in crate::commands) fn expect(&self, files: usize, bytes: u64) {
        self.total.expect(files as u64, bytes);
    }

    /// Uploads all files, unless the user interrupts.
    pub(in crate::commands) async fn run_until(
        &self,
        files: impl Stream<Item = anyhow::Result<Found>>,
        interrupt: &mut Signal,
        name: &str,
    ) -> anyhow::Result<Report> {
        tokio::select! {
            report = self.run(files) => report,
            _ = interrupt.recv() => {
                let done = self.total.describe();
                Err(Interrupted(format!("{name} was interrupted ({done}): run the same command to resume")).into())
            }
        }
    }

    /// Uploads all files. Fails if `files` yields an error or standard output is closed.
    pub(in crate::commands) async fn run(
        &self,
        files: impl Stream<Item = anyhow::Result<Found>>,
    ) -> anyhow::Result<Report> {
        let mut report = Report::default();
        let stored = files.map(|found| -> BoxFuture<'_, _> { Box::pin(self.take(found)) });
        let mut stored = pin!(stored.buffer_unordered(self.jobs));
        while let Some(taken) = stored.next().await {
            let (label, outcome) = taken?;
            let counted = match outcome {
                Ok(Outcome::LeftOut(reason)) => {
                    *report.left_out.entry(reason).or_default() += 1;
                    continue;
                }
                Ok(Outcome::Stored(bytes)) => {
                    report.stored += 1;
                    report.bytes += bytes;
                    report.all_bytes += bytes;
                    Ok(())
                }
                Ok(Outcome::WasThere(bytes)) => {
                    report.already_there += 1;
                    report.all_bytes += bytes;
                    Ok(())
                }
                Err(error) => {
                    report.failed += 1;
                    Err(error)
                }
            };
            self.total.suspend(|| report.tally.count(&label, counted))?;
            if report.tally.is_cut_off() {
                break;
            }
        }
        report.total = report.tally.counted().max(self.total.files());
        Ok(report)
    }

    async fn take(&self, found: anyhow::Result<Found>) -> anyhow::Result<(String, anyhow::Result<Outcome>)> {
        Ok(match found? {
            Found::File(item) => {
                let label = printable(&item.label);
                let stored = self.store(item).await;
                let stored = stored.with_context(|| label.clone());
                (label, stored)
            }
            Found::Failed(label, error) => {
                let label = printable(&label);
                let error = error.context(label.clone());
                (label, Err(error))
            }
            Found::LeftOut(reason) => (String::new(), Ok(Outcome::LeftOut(reason))),
        })
    }

    async fn store(&self, item: Item) -> anyhow::Result<Outcome> {
        let share = self.total.begin(item.size);
        let about = item.about.unwrap_or_default();
        let key = item.key.as_deref();
        let name = about.name.unwrap_or_else(|| name_of(key.unwrap_or(&item.label)));
        self.check_key(item.space.as_deref(), key)?;
        let target = Target { transfer: self, space: item.space.as_ref(), key, name: &name };
        if let Content::Remote(remote) = &item.content
            && let Some(version) = remote.version()
            && target.is_stored(&target.remote_file(&**remote, item.size, version), item.size)
        {
            share.skip();
            return Ok(Outcome::WasThere(item.size));
        }
        let (source, file, media_type) = match &item.content {
            Content::File(path) => {
                let source = Arc::new(FileSource::open(path)?);
                let file = FileKey::of(&source, &target.place())?;
                (source as Arc<dyn Source>, file, None)
            }
            Content::Remote(remote) => {
                let opened = remote.open().await?;
                let file = target.remote_file(&**remote, opened.source.size(), &opened.version);
                (opened.source, file, opened.media_type)
            }
        };
        let size = source.size();
        share.resize(size);
        if target.is_stored(&file, size) {
            share.skip();
            return Ok(Outcome::WasThere(size));
        }
        if matches!(item.content, Content::File(_))
            && let Some(hash) = target.find_equal(&source, &share).await?
        {
            self.sent.add(&file, Some(hash));
            share.skip();
            return Ok(Outcome::WasThere(size));
        }
        let source = Arc::new(HashedSource { inner: source, hashed: Mutex::new((blake3::Hasher::new(), 0)) });
        let new = CreateMaterial {
            name: name.clone(),
            media_type: about.media_type.or(media_type),
            space: item.space.as_deref().map(str::to_owned),
            key: item.key.clone(),
            private: self.private.then_some(true),
            metadata: about.metadata,
            ..CreateMaterial::default()
        };
        let new = self.store.apply(new);
        let linkable = match (&item.content, &self.local_node) {
            (Content::File(path), Some(node)) => Some(Linkable { node, path }),
            _ => None,
        };
        let journal = Journal::of_user().filter(|_| size >= RESUMED_FROM);
        let upload = Upload {
            context: self.context,
            new: match &linkable {
                Some(linkable) => linkable.node.prefer(new),
                None => new,
            },
            // Without a space there is no listing to compare with, so let the cluster deduplicate by hash.
            once: item.space.is_none() && matches!(item.content, Content::File(_)),
            source: Arc::clone(&source) as _,
            unfinished: journal.map(|journal| (journal, file.clone())),
            linkable,
            progress: &|sent| share.set(sent),
        };
        let stored = upload.run().await?;
        // Hard-linking changes the metadata that the file's key is derived from.
        let file = match &item.content {
            Content::File(path) if self.local_node.is_some() => FileKey::of(&FileSource::open(path)?, &target.place())?,
            _ => file,
        };
        let hash = match source.hash() {
            Some(hash) => Some(hash),
            None => self.hash_of(&stored.material).await,
        };
        self.sent.add(&file, hash);
        if key.is_none()
            && let (Some(listing), Some(hash)) = (target.listing(), hash)
        {
            listing.add_named(&name, (size, hash));
        }
        if self.wait {
            self.wait_for_copies(&stored.material).await?;
        }
        share.finish();
        Ok(if stored.was_there { Outcome::WasThere(size) } else { Outcome::Stored(size) })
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
        let begin = Instant::now();
        while begin.elapsed() < KNOWN_WITHIN {
            let material = self.context.cluster.material(&material.id).await.ok()?;
            if let Some(hash) = material.blake3.as_deref().and_then(parse_hash) {
                return Some(hash);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        None
    }

    async fn wait_for_copies(&self, material: &Material) -> Result<(), ClientError> {
        loop {
            let now = self.context.cluster.material(&material.id).await?;
            if now.population_live >= now.population {
                return Ok(());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

/// Destination of a file.
struct Target<'a> {
    transfer: &'a Transfer<'a>,
    space: Option<&'a Arc<str>>,
    key: Option<&'a str>,
    name: &'a str,
}

impl Target<'_> {
    /// Identifies the destination. An upload is only resumed for the same one.
    fn place(&self) -> String {
        let space = self.space.map(|space| &**space).unwrap_or_default();
        let case = self.transfer.store.case.as_ref().map(|case| format!(" {case}")).unwrap_or_default();
        let private = if self.transfer.private { " private" } else { "" };
        let name = self.key.unwrap_or(self.name);
        format!("{} {space}/{name}{case}{private}", self.transfer.context.named_servers)
    }

    fn remote_file(&self, remote: &dyn Remote, size: u64, version: &str) -> FileKey {
        FileKey::of_address(remote.address(), size, version, &self.place())
    }

    fn listing(&self) -> Option<&Listing> {
        self.transfer.listings.get(self.space?)?.as_ref()
    }

    /// Whether the file was uploaded earlier and is still stored.
    fn is_stored(&self, file: &FileKey, size: u64) -> bool {
        let Some(known) = self.transfer.sent.get(file) else { return false };
        match self.space.map(|space| self.transfer.listings.get(space)) {
            Some(Some(Some(listing))) => {
                known.is_some_and(|hash| listing.candidates(self.key, self.name, size).contains(&hash))
            }
            // The user cannot list the space, so trust the cache.
            Some(Some(None)) => true,
            // The cluster deduplicates by hash.
            Some(None) | None => false,
        }
    }

    /// Returns the hash of a local file if the destination already has the same content.
    async fn find_equal(&self, source: &Arc<dyn Source>, share: &Share) -> anyhow::Result<Option<blake3::Hash>> {
        let candidates = self.listing().map(|listing| listing.candidates(self.key, self.name, source.size()));
        let Some(candidates) = candidates.filter(|candidates| !candidates.is_empty()) else { return Ok(None) };
        let (read, share) = (Arc::clone(source), share.clone());
        let hashing = tokio::task::spawn_blocking(move || {
            let hash = hash(&*read, &|done| share.set(done));
            share.set(0);
            hash
        });
        let hash = hashing.await?.with_context(|| format!("cannot read {}", source.name()))?;
        Ok(Some(hash).filter(|hash| candidates.contains(hash)))
    }
}

/// A source whose content is hashed while it is sent.
struct HashedSource {
    inner: Arc<dyn Source>,
    /// The hasher and the number of bytes hashed.
    hashed: Mutex<(blake3::Hasher, u64)>,
}

impl HashedSource {
    /// Returns `None` unless the whole source was read.
    fn hash(&self) -> Option<blake3::Hash> {
        let hashed = self.hashed.lock().unwrap_or_else(PoisonError::into_inner);
        (hashed.1 == self.inner.size()).then(|| hashed.0.finalize())
    }
}

impl Source for HashedSource {
    fn name(&self) -> String {
        self.inner.name()
    }

    fn size(&self) -> u64 {
        self.inner.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let read = self.inner.read_at(buf, offset)?;
        let mut hashed = self.hashed.lock().unwrap_or_else(PoisonError::into_inner);
        // Skip retransmitted bytes, which are already hashed.
        if let Some(known) = hashed.1.checked_sub(offset).filter(|known| *known < read as u64) {
            hashed.0.update(&buf[known as usize..read]);
            hashed.1 = offset + read as u64;
        }
        Ok(read)
    }

    fn is_unchanged(&self) -> io::Result<bool> {
        self.inner.is_unchanged()
    }

    fn has_grown(&self) -> bool {
        self.inner.has_grown()
    }
}
