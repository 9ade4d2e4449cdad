//! Uploads the files in a folder once they are complete, and optionally runs a pipeline on them.
//!
//! The folder is polled, because file system notifications are dropped under load and do not work on network disks.

mod content_comparison;
mod earlier_uploads;
mod file_completeness;
mod log_file;
mod processed_files_log;
mod reused_folders;
mod subfolder_upload;

pub use processed_files_log::WatchRecord;
pub use subfolder_upload::{ProcessedFolder, subfolders};

use super::{
    context::Context,
    failure::{FailureKind, ItemsFailed, describe},
    folder_reading::{FileVersion, FolderItem, SlideGroups, find_files},
    ignore_rules::{IgnoreList, IgnoreRule},
    observer::OnResult,
    put::{is_postponed, postponed_message, upload::UploadedFile},
    slide_files::SlideFiles,
};
use crate::{ClientError, old_data::watch_logs::is_unchanged_since_log};
use anyhow::Context as _;
use file_completeness::Completeness;
use microtome_proto::{CaseId, Code, MaterialId, run::CreateRun};
use processed_files_log::WatchLog;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

const SCAN_INTERVAL: Duration = Duration::from_secs(2);
/// Delay before retrying a file that failed.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// How often the cluster is asked whether it has lost a file.
const LOSS_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// What to watch, and what to do with new files.
#[derive(Debug, Clone)]
pub struct WatchOptions {
    /// The folder, with its subfolders. A hidden file in it, or else in the user's home, records what is done.
    pub folder: PathBuf,
    /// The pipeline to run on each file or subfolder.
    pub run: Option<String>,
    /// How long a file must be unchanged. It must exceed the scanner's longest pause.
    pub settled: Duration,
    /// Rules in addition to those for hidden and temporary files.
    pub ignore: Vec<IgnoreRule>,
    /// The space to upload to. [`subfolders`] needs one.
    pub space: Option<String>,
    /// For [`files`], the case that gets them.
    pub case: Option<CaseId>,
    /// Who hears of a finished run, or of a subfolder that has no run.
    pub notify: Vec<String>,
    /// For [`subfolders`], the file that marks one as complete. By default Illumina's; if empty, none.
    pub marker: Option<String>,
    /// For [`subfolders`], the prefix of the keys.
    pub key: Option<String>,
    /// Whether to end when the existing files are done.
    pub once: bool,
}

/// Uploads each file, or slide of several files, by itself.
pub async fn files(context: &Context, options: WatchOptions, on_done: OnResult<'_, WatchRecord>) -> anyhow::Result<()> {
    let ignored = Arc::new(IgnoreList::new(&options.ignore));
    let records = WatchLog::open(&options.folder, &*context.observer)?;
    let context = &context.clone().with_postponing(true);
    FolderWatcher { context, options, ignored, records, on_done }.run().await
}

struct FolderWatcher<'a> {
    context: &'a Context,
    options: WatchOptions,
    ignored: Arc<IgnoreList>,
    records: WatchLog,
    on_done: OnResult<'a, WatchRecord>,
}

/// Result of processing a file that has settled.
enum WatchOutcome {
    Done,
    /// Uploaded. The pipeline starts if the file stays unchanged for another settling period.
    Uploaded,
    Incomplete(String),
    /// The files that were grouped as a slide are to be uploaded one by one.
    NotASlide,
}

impl FolderWatcher<'_> {
    async fn run(mut self) -> anyhow::Result<()> {
        let folder = self.options.folder.clone();
        self.context.note(&format!(
            "watching {}, ignoring hidden and empty files and {}",
            folder.display(),
            self.ignored.describe()
        ));
        let mut changing = HashMap::<PathBuf, (FileVersion, Instant)>::new();
        let mut failed = HashMap::<PathBuf, Instant>::new();
        let mut incomplete = BTreeMap::<PathBuf, String>::new();
        let mut postponed = HashSet::<PathBuf>::new();
        let mut tally = self.context.outcome_counter();
        let mut groups = SlideGroups::default();
        let mut next_loss_check = Instant::now();
        let mut is_first_scan = true;
        let separates_files = self.context.separates_files;
        loop {
            if !self.options.once {
                // No summary is printed, so keep the list of failures from growing.
                tally = self.context.outcome_counter();
            }
            let (task_path, ignored) = (folder.clone(), Arc::clone(&self.ignored));
            let observer = Arc::clone(&self.context.observer);
            let mut found;
            (found, groups) = tokio::task::spawn_blocking(move || {
                let files = find_files(&task_path, &ignored, &*observer);
                if separates_files {
                    return (
                        files.into_iter().map(|(path, version)| FolderItem::single(path, version)).collect(),
                        groups,
                    );
                }
                (groups.group(&task_path, files), groups)
            })
            .await?;
            if Instant::now() >= next_loss_check {
                match self.find_lost(&found).await {
                    Ok(lost) => {
                        for (item, record) in lost {
                            tally.count(&record.path, self.send_again(item, record).await)?;
                        }
                    }
                    Err(error) => tally.count("the check for lost files", Err(error))?,
                }
                // A large folder is asked about less often.
                next_loss_check =
                    Instant::now() + LOSS_CHECK_INTERVAL.max(Duration::from_millis(10) * found.len() as u32);
            }
            let present = found.len();
            found.retain(|item| !self.is_done(item));
            if is_first_scan && found.len() < present {
                self.context.note(&skipped_message("files", present - found.len()));
            }
            is_first_scan = false;
            let mut pending: HashSet<_> = found.iter().map(|item| item.path.clone()).collect();
            changing.retain(|path, _| pending.contains(path));
            postponed.retain(|path| pending.contains(path));
            incomplete.retain(|path, _| pending.contains(path));
            failed.retain(|path, at| pending.contains(path) && (self.options.once || at.elapsed() < RETRY_DELAY));
            found.retain(|item| !failed.contains_key(&item.path));
            let mut is_waiting = false;
            for item in found {
                let (path, version) = (item.path.clone(), &item.version);
                let (last, since) = changing.entry(path.clone()).or_insert_with(|| (version.clone(), Instant::now()));
                if last != version {
                    (*last, *since) = (version.clone(), Instant::now());
                }
                if since.elapsed() < self.options.settled {
                    is_waiting = true;
                    continue;
                }
                if let Some(warning) = groups.warn_of_loose_series(&folder, &item) {
                    self.context.note(&warning);
                }
                match self.process(&item).await {
                    Ok(WatchOutcome::Done) => {
                        pending.remove(&path);
                        incomplete.remove(&path);
                        tally.count("", Ok(()))?;
                    }
                    Ok(WatchOutcome::Uploaded) => {
                        *since = Instant::now();
                        is_waiting = true;
                    }
                    Ok(WatchOutcome::NotASlide) => {
                        groups.mark_ordinary(&item);
                        is_waiting = true;
                    }
                    Ok(WatchOutcome::Incomplete(reason)) => {
                        if !self.options.once && incomplete.get(&path) != Some(&reason) {
                            self.context.note(&not_ready_message(&folder.join(&path), &reason));
                        }
                        incomplete.insert(path, reason);
                    }
                    Err(error) if is_postponed(&error) => {
                        if postponed.insert(path.clone()) {
                            self.context.note(&postponed_message(&path));
                        }
                        is_waiting = true;
                    }
                    // The file was still being written.
                    Err(error) if has_changed(&error) => {
                        self.context.note(&format!("{}. It will be uploaded once it has settled", describe(&error)));
                        *since = Instant::now();
                        is_waiting = true;
                    }
                    Err(error) => {
                        tally.count(&path.display().to_string(), Err(error))?;
                        if !self.options.once {
                            self.context.note(&format!("retrying {} in a minute", path.display()));
                        }
                        incomplete.remove(&path);
                        failed.insert(path, Instant::now());
                        if tally.is_cluster_unreachable() {
                            break;
                        }
                    }
                }
            }
            if self.options.once && (!is_waiting || tally.is_cluster_unreachable()) {
                pending.retain(|path| !failed.contains_key(path) && !incomplete.contains_key(path));
                for (path, reason) in incomplete {
                    let text = not_ready_message(&folder.join(&path), &reason);
                    let outcome = Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into());
                    tally.count(&path.display().to_string(), outcome)?;
                }
                let total = tally.counted() + pending.len();
                return tally.finish(total, "processed");
            }
            tokio::time::sleep(SCAN_INTERVAL.min(self.options.settled)).await;
        }
    }

    fn is_done(&self, item: &FolderItem) -> bool {
        let is_done =
            |record: &WatchRecord| record.replaces.is_none() && (record.run.is_some() || self.options.run.is_none());
        let done = |version: &FileVersion| self.records.get(version).filter(|record| is_done(record));
        let is_unchanged = |version: &FileVersion| done(version).is_some_and(|record| record.version == *version);
        let is_part_done = |version: &FileVersion| {
            is_unchanged(version)
                || done(version)
                    .is_some_and(|record| is_unchanged_since_log(&record.version, version, self.records.written))
        };
        let is_renamed = done(&item.version).is_some_and(|record| self.is_renamed(item, record));
        (is_unchanged(&item.version) && !is_renamed)
            || (!item.parts.is_empty() && item.parts.iter().all(|(_, version)| is_part_done(version)))
    }

    /// Performs the remaining steps for a file.
    async fn process(&mut self, item: &FolderItem) -> anyhow::Result<WatchOutcome> {
        let (path, full_path) = (&item.path, self.options.folder.join(&item.path));
        let (root, task_item) = (self.options.folder.clone(), item.clone());
        let (completeness, slide) = if item.parts.is_empty() {
            let task = tokio::task::spawn_blocking(move || Completeness::of(&root.join(task_item.path)));
            (task.await?.with_context(|| full_path.display().to_string())?, None)
        } else {
            match tokio::task::spawn_blocking(move || file_completeness::open_slide(&root, &task_item)).await? {
                Ok(None) => return Ok(WatchOutcome::NotASlide),
                Ok(slide) => (Completeness::Complete, slide),
                Err(reason) => (Completeness::Incomplete(reason), None),
            }
        };
        if let Completeness::Incomplete(reason) = completeness {
            return Ok(WatchOutcome::Incomplete(reason));
        }
        let (mut record, is_new) = match self.find_uploaded(item).await? {
            Some(_) if self.is_done(item) => return Ok(WatchOutcome::Done),
            Some(record) => (record, false),
            None => (self.upload(item, slide).await?, true),
        };
        if let Some(part) = record.replaces.take() {
            self.delete_incomplete(&part)
                .await
                .with_context(|| format!("cannot delete {part}, an incomplete upload of {}", path.display()))?;
            self.context.note(&grown_message(path, &record.material, &part));
            self.records.write(record.clone())?;
        }
        let material = &record.material;

        if let Some(pipeline) = &self.options.run {
            if is_new && completeness == Completeness::Unknown {
                return Ok(WatchOutcome::Uploaded);
            }
            let notify = self.options.notify.clone();
            let request = CreateRun { notify, ..CreateRun::of(pipeline, vec![material.clone()]) };
            let run = self.context.client.create_run(&request).await;
            let run = run
                .with_context(|| {
                    format!("{} is stored as {material}, but its run could not be started", full_path.display())
                })?
                .id;

            record.run = Some(run);
            self.records.write(record.clone())?;
        }
        (self.on_done)(&record)?;
        Ok(WatchOutcome::Done)
    }

    async fn upload(&mut self, item: &FolderItem, slide: Option<SlideFiles>) -> anyhow::Result<WatchRecord> {
        let (path, version) = (item.path.display().to_string(), item.version.clone());
        let (full_path, is_single) = (&self.options.folder.join(&item.path), slide.is_none());
        let folder = &self.options.folder;
        let parts = slide.as_ref().map(SlideFiles::parts).unwrap_or_default();
        let beginning = self.find_beginning(item).await?;
        let UploadedFile { material, continues, .. } = self.send(item, slide, beginning.clone()).await?;
        let mut part = if is_single { beginning } else { None };
        // The cluster retires the incomplete upload by itself, if it has taken this one as its continuation.
        if continues && let Some(part) = part.take() {
            self.cancel_run(&part).await;
            self.context.note(&grown_message(&item.path, &material.id, &part));
        }
        // What a person has put into the trash stays there.
        if let Some(id) = &part
            && !self.context.client.material(id).await.is_ok_and(|earlier| earlier.trashed_until.is_none())
        {
            part = None;
        }
        let hash = match &material.blake3 {
            Some(hash) => Some(hash.clone()),
            None => self.hash(item, &parts, u64::MAX).await.ok(),
        };
        // `put` only detects changes after it opens the file, so check for earlier ones too.
        let differs = |path: &Path, version: &FileVersion| {
            let path = folder.join(path);
            !fs::metadata(&path).is_ok_and(|metadata| FileVersion::of(&path, &metadata) == *version)
        };
        if (is_single && differs(&item.path, &item.version))
            || item.parts.iter().any(|(path, version)| differs(path, version))
        {
            // The upload may be a whole scan that was then moved away or overwritten. So it stays, unless the next
            // version of the file begins with it.
            let size = if is_single { material.size } else { version.size };
            self.records.write(WatchRecord {
                path,
                version: FileVersion { size, ..version },
                material: material.id,
                run: None,
                fingerprint: material.blake3,
                replaces: None,
                parts,
            })?;
            return Err(
                ClientError::SourceChanged { name: full_path.display().to_string(), expected: version.size }.into()
            );
        }
        let record =
            WatchRecord { path, version, material: material.id, run: None, fingerprint: hash, replaces: part, parts };
        self.records.write(record.clone())?;
        Ok(record)
    }

    async fn cancel_run(&self, part: &MaterialId) {
        if let Some(run) = self.records.find_run(part) {
            // This fails harmlessly if the run has finished.
            let _ = self.context.client.cancel_run(run).await;
        }
    }

    /// Deletes the material that was uploaded while the file was incomplete, and cancels its run.
    async fn delete_incomplete(&self, part: &MaterialId) -> Result<(), ClientError> {
        self.cancel_run(part).await;
        match self.context.client.delete_material(part).await {
            Err(error)
                if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden | Code::OnHold)) =>
            {
                Ok(())
            }
            other => other,
        }
    }
}

/// The log names no destination, so a change of it cannot be noticed.
fn skipped_message(items: &str, count: usize) -> String {
    format!(
        "{items} that an earlier watch has sent, here or elsewhere: {count}. Only 'microtome put' sends them to another place"
    )
}

fn not_ready_message(file: &Path, reason: &str) -> String {
    format!("{} is not ready yet: {reason}", file.display())
}

fn has_changed(error: &anyhow::Error) -> bool {
    let is_change = |error: &ClientError| matches!(error, ClientError::SourceChanged { .. });
    error.chain().any(|cause| cause.downcast_ref().is_some_and(is_change))
}

fn grown_message(file: &Path, whole: &MaterialId, part: &MaterialId) -> String {
    format!("{} has grown since it was sent: {whole} replaces {part}", file.display())
}
