//! Treats each subfolder as a unit, such as a sequencer run. A complete subfolder is uploaded
//! with its paths as keys, followed by one pipeline run and one notification.

use super::{
    RETRY_DELAY, SCAN_INTERVAL, WatchOptions, log_file::LogFile, not_ready_message, reused_folders::EarlierUpload,
};
use crate::{
    local_fs::{changed_ns, file_id, modified_ns},
    transfer::{
        context::Context,
        failure::{FailureKind, ItemsFailed, WrongUsage},
        folder_reading::find_files,
        ignore_rules::IgnoreList,
        import::encode_path,
        observer::{Observer, OnResult},
        put::{FolderOptions, FolderUpload, StorageOptions, store_folder},
    },
};
use anyhow::Context as _;
use microtome_proto::{BatchId, batch::CreateBatch, space::ArrivalNotice, text::percent_encoded};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs::{self, File, Metadata},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

/// Written by Illumina's sequencers when a run has ended.
const MARKER: &str = "RTAComplete.txt";
/// Written by Illumina's sequencers when a run starts.
const START_MARKER: &str = "RunInfo.xml";
/// Settling time once the marker exists. Copy tools may deliver the marker before other files.
const QUIET_WITH_MARKER: Duration = Duration::from_secs(10);
/// Log of processed folders, with one JSON line each.
const FILE_NAME: &str = ".microtome-taken-folders";

/// After looking for changes in the processed folders, it waits this multiple of the time taken.
const PAUSE_PER_RECHECK: u32 = 20;

/// A subfolder that has been uploaded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProcessedFolder {
    /// Its name.
    pub folder: String,
    inode: u64,
    /// Number of files.
    pub files: u64,
    /// Total size of the files.
    pub bytes: u64,
    /// The batch that was started on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchId>,
    /// URL of the folder in the web interface.
    #[serde(default)]
    pub page: String,
    /// The latest change time of its files. Absent in the logs of earlier releases.
    #[serde(default)]
    changed: Option<i64>,
    /// The number of earlier runs with this name.
    #[serde(default)]
    reused: u32,
}

/// Summary of a folder that changes whenever a file is added, removed or modified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FolderState {
    files: u64,
    digest: u64,
    /// The latest change time of its files.
    changed: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Subfolder {
    name: PathBuf,
    inode: u64,
}

/// Uploads each subfolder as a unit, such as a sequencer run.
pub async fn subfolders(
    context: &Context,
    options: &WatchOptions,
    on_done: OnResult<'_, ProcessedFolder>,
) -> anyhow::Result<()> {
    let (root, space) = (&options.folder, options.space.as_deref());
    let space = space.ok_or_else(|| WrongUsage("--as-folders needs --space".to_owned()))?;
    let mut processed = ProcessedFolders::open(root, &*context.observer)?;
    context.note(&format!("watching the folders in {}", root.display()));
    let mut changing = HashMap::<Subfolder, (FolderState, Instant)>::new();
    let mut failed = HashMap::<Subfolder, Instant>::new();
    let mut unmarked = BTreeMap::<PathBuf, String>::new();
    let mut tally = context.outcome_counter();
    let mut is_first_scan = true;
    loop {
        let start = Instant::now();
        if !options.once {
            tally = context.outcome_counter();
        }
        let ignored = IgnoreList::new(&options.ignore);
        let task_path = root.clone();
        let found = tokio::task::spawn_blocking(move || find_subfolders(&task_path, &ignored)).await?;
        let mut found = found.with_context(|| root.display().to_string())?;
        let present = found.len();
        processed.retain_changed(root, &mut found).await?;
        if is_first_scan && found.len() < present {
            context.note(&super::skipped_message("folders", present - found.len()));
        }
        is_first_scan = false;
        failed.retain(|_, at| options.once || at.elapsed() < RETRY_DELAY);
        changing.retain(|unit, _| found.contains(unit));
        unmarked.retain(|path, _| found.iter().any(|found| found.name == *path));
        let total = tally.counted() + found.iter().filter(|unit| !failed.contains_key(*unit)).count();
        let mut is_waiting = false;
        for unit in found.into_iter().filter(|unit| !failed.contains_key(unit)).collect::<Vec<_>>() {
            let path = root.join(&unit.name);
            let task_path = path.clone();
            let state = tokio::task::spawn_blocking(move || state_of(&task_path)).await?;
            let (last, since) = changing.entry(unit.clone()).or_insert((state, Instant::now()));
            if *last != state {
                (*last, *since) = (state, Instant::now());
            }
            let quiet = match quiet_time(&path, options) {
                Ok(quiet) => quiet,
                Err(reason) => {
                    if !options.once && unmarked.get(&unit.name) != Some(&reason) {
                        context.note(&not_ready_message(&path, &reason));
                    }
                    unmarked.insert(unit.name, reason);
                    continue;
                }
            };
            unmarked.remove(&unit.name);
            if since.elapsed() < quiet {
                is_waiting = true;
                continue;
            }
            match process(context, options, space, &unit, state, processed.get(&unit)).await {
                Ok(FolderOutcome::SameRun(record)) => {
                    processed.write(&record)?;
                    tally.count("", Ok(()))?;
                }
                Ok(FolderOutcome::Uploaded(record)) => {
                    processed.write(&record)?;
                    tally.count("", on_done(&record))?;
                }
                Ok(FolderOutcome::Changed) => {
                    context.note(&format!(
                        "{} changed during the upload: the rest will be uploaded once it has settled",
                        path.display()
                    ));
                    *since = Instant::now();
                    is_waiting = true;
                }
                Err(error) => {
                    tally.count(&unit.name.display().to_string(), Err(error))?;
                    if !options.once {
                        context.note(&format!("retrying {} in a minute", path.display()));
                    }
                    failed.insert(unit, Instant::now());
                    if tally.is_cluster_unreachable() {
                        break;
                    }
                }
            }
        }
        if options.once && (!is_waiting || tally.is_cluster_unreachable()) {
            for (path, reason) in unmarked {
                let text = not_ready_message(&root.join(&path), &reason);
                let outcome = Err(ItemsFailed { text, kind: FailureKind::PartlyDone }.into());
                tally.count(&path.display().to_string(), outcome)?;
            }
            let total = total.max(tally.counted());
            return tally.finish(total, "processed");
        }
        // Pause at least as long as the scan took, since large folders on network disks are slow to scan.
        tokio::time::sleep(SCAN_INTERVAL.min(options.settled).max(start.elapsed())).await;
    }
}

/// Returns how long a folder must be unchanged to count as complete, or a reason if its marker is missing.
fn quiet_time(folder: &Path, options: &WatchOptions) -> Result<Duration, String> {
    let marker = options.marker.as_deref();
    if marker == Some("") {
        return Ok(options.settled);
    }
    let name = marker.unwrap_or(MARKER);
    if folder.join(name).exists() {
        return Ok(options.settled.min(QUIET_WITH_MARKER));
    }
    if marker.is_some() || folder.join(START_MARKER).exists() {
        return Err(format!("there is no {name} in it"));
    }
    Ok(options.settled)
}

enum FolderOutcome {
    Uploaded(ProcessedFolder),
    /// It has changed since it was processed, but does not hold another run.
    SameRun(ProcessedFolder),
    /// It has changed during the upload.
    Changed,
}

/// Uploads a folder, then starts its run or sends its notification.
async fn process(
    context: &Context,
    options: &WatchOptions,
    space: &str,
    Subfolder { name: relative, inode }: &Subfolder,
    state: FolderState,
    earlier: Option<&ProcessedFolder>,
) -> anyhow::Result<FolderOutcome> {
    let (path, changed) = (&options.folder.join(relative), Some(state.changed));
    let (store, folder_options) =
        (StorageOptions::default(), FolderOptions { ignore: options.ignore.clone(), ..FolderOptions::default() });
    // Each run with the same name gets its own keys, so that it replaces no file of another.
    let base = options.key.as_ref().map(|key| format!("{}/", key.trim_end_matches('/')));
    let key_of = |reused| match reused {
        0 => base.clone(),
        _ => Some(format!("{}reused-{reused}/", base.as_deref().unwrap_or_default())),
    };
    let reused = earlier.map_or(0, |earlier| earlier.reused + 1);
    let key = key_of(reused);
    let key = key.as_deref();
    let folder = FolderUpload { path, space: Some(space), key, store: &store, options: &folder_options, wait: false };
    if let Some(earlier) = earlier {
        let prefix = FolderUpload { key: key_of(earlier.reused).as_deref(), ..folder }.prefix()?;
        let upload =
            EarlierUpload { space, prefix, changed: earlier.changed.filter(|_| earlier.inode == *inode).unwrap_or(0) };
        let (task_path, ignored) = (path.clone(), IgnoreList::new(&options.ignore));
        let observer = Arc::clone(&context.observer);
        let files = tokio::task::spawn_blocking(move || find_files(&task_path, &ignored, &*observer)).await?;
        if !upload.is_another_run(context, path, &files).await? {
            return Ok(FolderOutcome::SameRun(ProcessedFolder { inode: *inode, changed, ..earlier.clone() }));
        }
    }
    let prefix = folder.prefix()?;
    // Its pipeline gets the folder as the instrument has written it.
    let report = store_folder(&context.clone().with_separate_files(true), &folder).await?;
    let (files, bytes) = (report.stored + report.already_there, report.all_bytes);
    report.into_result()?;
    let task_path = path.clone();
    if tokio::task::spawn_blocking(move || state_of(&task_path)).await? != state {
        return Ok(FolderOutcome::Changed);
    }
    let stored = || format!("{} is stored in {space} under {prefix}", path.display());
    let notify = options.notify.clone();
    let batch = match &options.run {
        Some(pipeline) => {
            let request = CreateBatch {
                name: Some(relative.display().to_string()),
                space: Some(space.to_owned()),
                prefix: prefix.clone(),
                together: true,
                notify,
                ..CreateBatch::of(pipeline, Vec::new())
            };
            let batch = context.client.create_batch(&request).await;
            Some(batch.with_context(|| format!("{}, but its run could not be started", stored()))?.id)
        }
        None => {
            if !notify.is_empty() {
                let notice = ArrivalNotice { prefix: prefix.clone(), files, bytes, notify };
                let result = context.client.notify_arrival(space, &notice).await;
                result.with_context(|| format!("{}, but the notification failed", stored()))?;
            }
            None
        }
    };
    let page = context.client.page_url(&format!("/spaces/{}/{}", percent_encoded(space), encode_path(&prefix)));
    Ok(FolderOutcome::Uploaded(ProcessedFolder {
        folder: relative.display().to_string(),
        inode: *inode,
        files,
        bytes,
        batch,
        page,
        changed,
        reused,
    }))
}

/// Returns the subfolders that are not ignored.
fn find_subfolders(root: &Path, ignored: &IgnoreList) -> io::Result<Vec<Subfolder>> {
    let mut units = Vec::new();
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        let name = PathBuf::from(entry.file_name());
        if let Ok(metadata) = entry.metadata()
            && metadata.is_dir()
            && !ignored.contains(&name)
        {
            units.push(Subfolder { name, inode: file_id(&entry.path(), &metadata).inode });
        }
    }
    units.sort();
    Ok(units)
}

/// Includes hidden files, because copy tools write to them first. Read errors are left for the upload to report.
fn state_of(folder: &Path) -> FolderState {
    let mut state = FolderState { files: 0, digest: 0, changed: 0 };
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            let Ok(metadata) = path.symlink_metadata() else { continue };
            state.files += 1;
            // Addition makes the digest independent of the order.
            state.digest = state.digest.wrapping_add(digest(&path, &metadata));
            if metadata.is_dir() {
                folders.push(path);
            } else {
                state.changed = state.changed.max(changed_ns(&metadata));
            }
        }
    }
    state
}

fn digest(path: &Path, metadata: &Metadata) -> u64 {
    let mut hasher = DefaultHasher::new();
    // Ignore the times of folders, which some systems update on read. Their entries are hashed separately.
    let content = metadata.is_file().then(|| (metadata.len(), modified_ns(metadata)));
    (path, content).hash(&mut hasher);
    hasher.finish()
}

/// The log of processed folders.
struct ProcessedFolders {
    folders: HashMap<String, ProcessedFolder>,
    /// The folders that were unchanged when they were last looked at.
    unchanged: HashSet<Subfolder>,
    recheck_at: Instant,
    file: File,
}

impl ProcessedFolders {
    fn open(root: &Path, observer: &dyn Observer) -> anyhow::Result<Self> {
        let LogFile { file, lines, written } = LogFile::open(root, FILE_NAME, observer)?;
        let lines =
            lines.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice::<ProcessedFolder>(line).ok());
        let folders = lines
            .map(|line| (line.folder.clone(), ProcessedFolder { changed: line.changed.or(Some(written)), ..line }))
            .collect();
        Ok(Self { folders, unchanged: HashSet::new(), recheck_at: Instant::now(), file })
    }

    fn get(&self, unit: &Subfolder) -> Option<&ProcessedFolder> {
        self.folders.get(&unit.name.display().to_string())
    }

    /// Keeps the folders that are new, or have changed since they were processed.
    async fn retain_changed(&mut self, root: &Path, found: &mut Vec<Subfolder>) -> anyhow::Result<()> {
        let start = Instant::now();
        let is_due = start >= self.recheck_at;
        if is_due {
            self.unchanged.clear();
        }
        for unit in &*found {
            if let Some(record) = self.get(unit).filter(|it| it.inode == unit.inode && !self.unchanged.contains(unit)) {
                let path = root.join(&unit.name);
                if Some(tokio::task::spawn_blocking(move || state_of(&path)).await?.changed) <= record.changed {
                    self.unchanged.insert(unit.clone());
                }
            }
        }
        if is_due {
            self.recheck_at = Instant::now() + start.elapsed() * PAUSE_PER_RECHECK;
        }
        found.retain(|unit| !self.unchanged.contains(unit));
        Ok(())
    }

    fn write(&mut self, processed: &ProcessedFolder) -> anyhow::Result<()> {
        let mut line = serde_json::to_vec(processed)?;
        line.push(b'\n');
        self.folders.insert(processed.folder.clone(), processed.clone());
        self.file.write_all(&line).and_then(|()| self.file.sync_data()).context(FILE_NAME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_change_in_a_folder_changes_its_state() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("Data")).unwrap();
        fs::write(path("Data/1.bcl"), "1").unwrap();
        let mut states = vec![state_of(folder.path())];
        assert_eq!(state_of(folder.path()), states[0]);
        fs::write(path("Data/1.bcl"), "12").unwrap();
        states.push(state_of(folder.path()));
        fs::write(path("Data/.2.bcl.part"), "").unwrap();
        states.push(state_of(folder.path()));
        fs::rename(path("Data/.2.bcl.part"), path("Data/2.bcl")).unwrap();
        states.push(state_of(folder.path()));
        assert!(states.windows(2).all(|pair| pair[0] != pair[1]), "{states:?}");
    }
}
