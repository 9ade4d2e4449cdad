//! `watch`: uploads the files in a folder once they are complete, and optionally runs a pipeline on them.
//!
//! The folder is polled, because file system notifications are dropped under load and do not work on network disks.

mod complete;
mod files;
mod folders;
mod ignored;
mod records;
mod tiff;

use super::{Context, put};
use crate::{
    config::parse_duration,
    failure::{ExitStatus, Interrupted, NotAllDone, Tally, WrongUsage, describe},
    terminal::note,
};
use anyhow::Context as _;
use clap::Args;
use complete::Completeness;
use files::{FileVersion, find_files, fingerprint};
pub(in crate::commands) use ignored::{IgnoreList, IgnoreRule};
use microtome_client::ClientError;
use microtome_proto::{CaseId, Code, MaterialId, run::CreateRun};
use records::{Record, Records};
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::signal::unix::{SignalKind, signal};

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Delay before retrying a file that failed.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Args)]
pub(crate) struct Watch {
    /// Folder to watch, including its subfolders
    folder: PathBuf,
    /// Pipeline to run on each file
    #[arg(long, value_name = "PIPELINE")]
    run: Option<String>,
    /// Time a file must be unchanged before it is uploaded; must exceed your scanner's longest pause
    #[arg(long, value_name = "TIME", value_parser = parse_duration, default_value = "30s")]
    settled: Duration,
    /// Skip matching files and subfolders, such as *.log; a leading '!' includes them instead
    #[arg(long, value_name = "GLOB")]
    ignore: Vec<IgnoreRule>,
    /// Space to upload to
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Case to add the files to
    #[arg(long, value_name = "CASE", conflicts_with = "space")]
    case: Option<CaseId>,
    /// Notify mailto:ADDRESS or a webhook URL when a run finishes, or, with --as-folders and no --run, when a folder
    /// has been uploaded
    #[arg(long, value_name = "RECIPIENT")]
    notify: Vec<String>,
    /// Treat each subfolder as a unit, such as a sequencer run: its paths become keys, and it gets one pipeline run and
    /// one notification
    #[arg(long, requires = "space", conflicts_with = "case")]
    as_folders: bool,
    /// File that marks a folder as complete; '' disables markers [default: RTAComplete.txt, if the folder contains it
    /// or RunInfo.xml]
    #[arg(long, value_name = "NAME", requires = "as_folders")]
    marker: Option<String>,
    /// Prefix for the keys, ending in a slash
    #[arg(long, value_name = "PREFIX/", requires = "as_folders")]
    key: Option<String>,
    /// Process the existing files and exit
    #[arg(long)]
    once: bool,
}

/// Processes files until interrupted or, with `--once`, until the existing ones are done.
pub(crate) async fn run(context: &Context, options: Watch) -> anyhow::Result<()> {
    if let Some(pipeline) = &options.run {
        context.cluster.pipeline(pipeline).await?;
    }
    if !options.notify.is_empty() && options.run.is_none() && !options.as_folders {
        return Err(
            WrongUsage("--notify requires --run or --as-folders".to_owned()).into()
        );
    }
    let folder = options.folder.display().to_string();
    let mut interrupt = signal(SignalKind::interrupt())?;
    let no_longer = || Interrupted(format!("stopped watching {folder}: run the same command to resume"));
    if options.as_folders {
        return tokio::select! {
            ended = Box::pin(folders::run(context, &options)) => ended,
            _ = interrupt.recv() => Err(no_longer().into()),
        };
    }
    let ignored = Arc::new(IgnoreList::new(&options.ignore));
    let watching = Watching { context, records: Records::open(&options.folder)?, ignored, options };
    tokio::select! {
        ended = watching.run() => ended,
        _ = interrupt.recv() => Err(no_longer().into()),
    }
}

struct Watching<'a> {
    context: &'a Context,
    options: Watch,
    ignored: Arc<IgnoreList>,
    records: Records,
}

/// Result of processing a file that has settled.
enum Outcome {
    Done,
    /// Uploaded. The pipeline starts if the file stays unchanged for another settling period.
    Uploaded,
    Incomplete(String),
}

impl Watching<'_> {
    async fn run(mut self) -> anyhow::Result<()> {
        let folder = self.options.folder.clone();
        let ends = if self.options.once { "" } else { ". Press Ctrl-C to stop" };
        note(&format!(
            "watching {}, ignoring hidden and empty files and {}{ends}",
            folder.display(),
            self.ignored.describe()
        ));
        let mut changing = HashMap::<PathBuf, (FileVersion, Instant)>::new();
        let mut failed = HashMap::<PathBuf, Instant>::new();
        let mut incomplete = BTreeMap::<PathBuf, String>::new();
        let mut tally = Tally::default();
        loop {
            if !self.options.once {
                // No summary is printed, so keep the list of failures from growing.
                tally = Tally::default();
            }
            let (looked, ignored) = (folder.clone(), Arc::clone(&self.ignored));
            let mut found = tokio::task::spawn_blocking(move || find_files(&looked, &ignored)).await?;
            found.retain(|(_, version)| !self.is_done(version));
            let mut there: HashSet<_> = found.iter().map(|(path, _)| path.clone()).collect();
            changing.retain(|path, _| there.contains(path));
            incomplete.retain(|path, _| there.contains(path));
            failed.retain(|path, at| there.contains(path) && (self.options.once || at.elapsed() < AGAIN_AFTER));
            found.retain(|(path, _)| !failed.contains_key(path));
            let mut is_waiting = false;
            for (path, version) in found {
                let (last, since) = changing.entry(path.clone()).or_insert_with(|| (version.clone(), Instant::now()));
                if *last != version {
                    (*last, *since) = (version.clone(), Instant::now());
                }
                if since.elapsed() < self.options.settled {
                    is_waiting = true;
                    continue;
                }
                match self.take(&path, version).await {
                    Ok(Outcome::Done) => {
                        there.remove(&path);
                        incomplete.remove(&path);
                        tally.count("", Ok(()))?;
                    }
                    Ok(Outcome::Uploaded) => {
                        *since = Instant::now();
                        is_waiting = true;
                    }
                    Ok(Outcome::Incomplete(why)) => {
                        if !self.options.once && incomplete.get(&path) != Some(&why) {
                            note(&not_taken_up(&folder.join(&path), &why));
                        }
                        incomplete.insert(path, why);
                    }
                    // The file was still being written.
                    Err(error) if has_changed(&error) => {
                        note(&format!("{}. It will be uploaded once it has settled", describe(&error)));
                        *since = Instant::now();
                        is_waiting = true;
                    }
                    Err(error) => {
                        tally.count(&path.display().to_string(), Err(error))?;
                        if !self.options.once {
                            note(&format!("retrying {} in a minute", path.display()));
                        }
                        incomplete.remove(&path);
                        failed.insert(path, Instant::now());
                        if tally.is_cut_off() {
                            break;
                        }
                    }
                }
            }
            if self.options.once && (!is_waiting || tally.is_cut_off()) {
                there.retain(|path| !failed.contains_key(path) && !incomplete.contains_key(path));
                for (path, why) in incomplete {
                    let text = not_taken_up(&folder.join(&path), &why);
                    let outcome = Err(NotAllDone { text, status: ExitStatus::PartlyDone }.into());
                    tally.count(&path.display().to_string(), outcome)?;
                }
                let total = tally.counted() + there.len();
                return tally.finish(total, "processed");
            }
            tokio::time::sleep(LOOK_EVERY.min(self.options.settled)).await;
        }
    }

    fn is_done(&self, version: &FileVersion) -> bool {
        let is_done =
            |record: &Record| record.replaces.is_none() && (record.run.is_some() || self.options.run.is_none());
        self.records.get(version).is_some_and(is_done)
    }

    /// Performs the remaining steps for a file.
    async fn take(&mut self, path: &Path, version: FileVersion) -> anyhow::Result<Outcome> {
        let whole = self.options.folder.join(path);
        let (looked, looked_version) = (whole.clone(), version.clone());
        let looking = tokio::task::spawn_blocking(move || Completeness::of(&looked, &looked_version));
        let completeness = looking.await?.with_context(|| whole.display().to_string())?;
        if let Completeness::Incomplete(why) = completeness {
            return Ok(Outcome::Incomplete(why));
        }
        let (mut record, is_new) = match self.records.get(&version) {
            Some(record) => (record.clone(), false),
            None => (self.upload(path, &whole, version).await?, true),
        };
        if let Some(part) = record.replaces.take() {
            self.delete_part(&part)
                .await
                .with_context(|| format!("cannot delete {part}, an incomplete upload of {}", path.display()))?;
            note(&format!("{} has grown since it was sent: {} replaces {part}", path.display(), record.material));
            self.records.write(record.clone())?;
        }
        let material = &record.material;
        let mut told = format!("{material}  {}", path.display());
        if let Some(pipeline) = &self.options.run {
            if is_new && completeness == Completeness::Unknown {
                return Ok(Outcome::Uploaded);
            }
            let notify = self.options.notify.clone();
            let wanted = CreateRun { notify, ..CreateRun::of(pipeline, vec![material.clone()]) };
            let run = self.context.cluster.create_run(&wanted).await;
            let run = run.with_context(|| format!("{} is stored as {material}, but its run could not be started", whole.display()))?.id;
            told = format!("{told}  {run}");
            record.run = Some(run);
            self.records.write(record.clone())?;
        }
        match self.context.terminal.json {
            true => self.context.terminal.record(&record)?,
            false => self.context.terminal.line(&told)?,
        }
        Ok(Outcome::Done)
    }

    async fn upload(&mut self, path: &Path, whole: &Path, version: FileVersion) -> anyhow::Result<Record> {
        let path = path.display().to_string();
        let part = self.records.find_part(whole, &path, &version)?.map(|part| part.material.clone());
        let Watch { space, case, .. } = &self.options;
        let material = put::one_into(self.context, whole, space.as_deref(), case.as_ref()).await?.id;
        let fingerprint = fingerprint(whole, version.size).unwrap_or_default();
        // `put` only detects changes after it opens the file, so check for earlier ones too.
        if fs::metadata(whole).ok().as_ref().map(FileVersion::of).as_ref() != Some(&version) {
            // This fails with an upload-only token.
            let _ = self.context.cluster.delete_material(&material).await;
            return Err(ClientError::SourceChanged { name: whole.display().to_string(), expected: version.size }.into());
        }
        let record = Record { path, version, material, run: None, fingerprint, replaces: part };
        self.records.write(record.clone())?;
        Ok(record)
    }

    /// Deletes the material that was uploaded while the file was incomplete, and cancels its run.
    async fn delete_part(&self, part: &MaterialId) -> Result<(), ClientError> {
        if let Some(run) = self.records.find_run(part) {
            // This fails harmlessly if the run has finished.
            let _ = self.context.cluster.cancel_run(run).await;
        }
        match self.context.cluster.delete_material(part).await {
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone | Code::Forbidden)) => Ok(()),
            other => other,
        }
    }
}

fn not_taken_up(file: &Path, why: &str) -> String {
    format!("{} is not ready yet: {why}", file.display())
}

fn has_changed(error: &anyhow::Error) -> bool {
    let is_change = |error: &ClientError| matches!(error, ClientError::SourceChanged { .. });
    error.chain().any(|cause| cause.downcast_ref().is_some_and(is_change))
}
