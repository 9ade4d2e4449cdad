//! `put`: uploads files and folders.

use super::replication_wait::{note_missing_nodes, wait_for_replicas};
use crate::{
    commands::deletions,
    commands::{
        Context,
        arguments::{
            new_space,
            upload_options::{FolderArgs, StorageArgs},
        },
        intake::confirm_mismatches,
    },
    interrupt::Interrupt,
    terminal::{note, size},
};
use clap::Args;
use microtome_client::{
    transfer,
    transfer::{
        failure::WrongUsage,
        put::{self, PutOptions, Stored, TransferReport},
        slide_files,
    },
};
use microtome_proto::{
    Timestamp,
    intake::{MismatchQuery, SLIDES_MAX},
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::{Path, PathBuf},
};

/// Uploads files.
#[derive(Debug, Args)]
pub(crate) struct PutArgs {
    /// Files or folders to upload; folders are uploaded recursively and require --space or --case. An MRXS, VSI, VMS,
    /// VMU or OME-TIFF with its other files, or the folder of a DICOM or OME-Zarr slide, is stored as one ZIP file
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Media type of the files; by default inferred from their names. With it, each file is stored by itself
    #[arg(long, value_name = "TYPE")]
    media_type: Option<String>,
    /// Space to upload to; by default that of your token, if it names one
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Path of the file in the space, or a prefix for all paths if it ends in a slash; an existing file is replaced
    /// once the upload is complete
    #[arg(long = "path", value_name = "PATH")]
    key: Option<String>,
    /// Hash the files first and skip those that are already stored; always enabled for folders. Resuming does not need it
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    store: StorageArgs,
    /// Wait until all replicas are verified, not only the first two
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    folder: FolderArgs,
}

/// Uploads the files, one after the other.
pub(crate) async fn run(context: &Context, args: PutArgs) -> anyhow::Result<()> {
    let PutArgs { files, media_type, space, key, once, store, wait, folder } = args;
    new_space::announce(context, space.as_deref()).await?;
    let separate_files = folder.separate_files || media_type.is_some();
    let transfers = context.transfers().with_separate_files(separate_files);
    let (store, folder) = (store.resolve(context).await?, folder.resolve()?);
    let options = PutOptions { media_type, space, key, once, wait, store, folder };
    let files: Vec<_> = files.into_iter().flat_map(expand_wildcards).collect();
    let files = if separate_files { files.iter().collect() } else { slide_files::without_members(&files) };
    if files.len() > 1 && options.key.as_ref().is_some_and(|key| !key.ends_with('/')) {
        let message = "a path identifies a single file: end it with a slash to use it as a prefix for several files";
        return Err(WrongUsage(message.to_owned()).into());
    }
    if let Some(case) = &options.store.case {
        let inside =
            files.iter().filter_map(|path| std::fs::read_dir(path).ok()).flatten().flatten().map(|entry| entry.path());
        let judged: Vec<_> = files.iter().copied().cloned().chain(inside).collect();
        for some in judged.chunks(SLIDES_MAX) {
            let names = some.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned())).collect();
            confirm_mismatches(context, case, &MismatchQuery { names, materials: Vec::new() }).await?;
        }
    }
    let mut interrupt = Interrupt::listen()?;
    let start = Timestamp::now();
    let stored = if let [path] = files.as_slice() {
        print_stored(context, store_one(context, &transfers, &options, path, &mut interrupt).await?)
    } else {
        Box::pin(store_several(context, &transfers, &options, &files, &mut interrupt)).await
    };
    if stored.is_ok() && options.space.is_some() {
        deletions::note_overwritten(context, start).await;
    }
    stored
}

/// A file whose node is away comes last. The results keep the order of the arguments, by which scripts read them.
async fn store_several(
    context: &Context,
    transfers: &transfer::Context,
    options: &PutOptions,
    files: &[&PathBuf],
    interrupt: &mut Interrupt,
) -> anyhow::Result<()> {
    let postponing = transfers.clone().with_postponing(true);
    let mut tally = transfers.outcome_counter();
    let mut queue: VecDeque<_> = (0..files.len()).map(|index| (index, &postponing)).collect();
    let mut postponed = BTreeSet::new();
    let mut unprinted = BTreeMap::new();
    let mut interruption = Ok(());
    while let Some((index, way)) = queue.pop_front() {
        postponed.remove(&index);
        match store_one(context, way, options, files[index], interrupt).await {
            Ok(stored) => drop(unprinted.insert(index, stored)),
            Err(error) if put::is_postponed(&error) => {
                note(&put::postponed_message(files[index]));
                postponed.insert(index);
                queue.push_back((index, transfers));
            }
            Err(error) => interruption = tally.count(&files[index].display().to_string(), Err(error)),
        }
        while let Some(first) = unprinted.first_entry() {
            let is_last_chance = interruption.is_err() || tally.is_cluster_unreachable();
            if postponed.first().is_some_and(|waiting| waiting < first.key()) && !is_last_chance {
                break;
            }
            let (index, stored) = first.remove_entry();
            tally.count(&files[index].display().to_string(), print_stored(context, stored))?;
        }
        if interruption.is_err() || tally.is_cluster_unreachable() {
            break;
        }
    }
    interruption?;
    tally.finish(files.len(), "stored")
}

/// The shells of Windows leave `*` and `?` to the program. Brackets are ordinary letters there.
fn expand_wildcards(path: PathBuf) -> Vec<PathBuf> {
    let pattern = path.to_str().filter(|_| cfg!(windows) && !path.exists()).map(|text| text.replace('[', "[[]"));
    let options = glob::MatchOptions { case_sensitive: false, require_literal_leading_dot: true, ..Default::default() };
    let found =
        pattern.and_then(|pattern| glob::glob_with(&pattern, options).ok()?.collect::<Result<Vec<_>, _>>().ok());
    found.filter(|found| !found.is_empty()).unwrap_or_else(|| vec![path])
}

async fn store_one(
    context: &Context,
    transfers: &transfer::Context,
    options: &PutOptions,
    path: &Path,
    interrupt: &mut Interrupt,
) -> anyhow::Result<Stored> {
    let mut material =
        match interrupt.during(put::store(transfers, options, path), || context.display.interrupted(path)).await? {
            folder @ Stored::Folder(_) => return Ok(folder),
            Stored::File(material) => *material,
        };
    if options.wait && !put::is_replicated(&material) {
        let (path, id) = (path.display(), &material.id);
        let message = || format!("interrupted: {path} is stored as {id}, and replication continues in the background");
        note_missing_nodes(&context.client, &material).await;
        material = interrupt.during(wait_for_replicas(&context.client, &material, || Ok(())), message).await?;
    }
    Ok(Stored::File(material.into()))
}

fn print_stored(context: &Context, stored: Stored) -> anyhow::Result<()> {
    match stored {
        Stored::Folder(report) => print_report(context, report),
        Stored::File(material) => context
            .terminal
            .record_or_line(&material, &format!("{}  {}", material.id, context.client.page_url(&material.view))),
    }
}

/// Returns an error if any file failed.
pub(super) fn print_report(context: &Context, report: TransferReport) -> anyhow::Result<()> {
    if context.terminal.json {
        context.terminal.document(&report)?;
    } else {
        let TransferReport { stored, bytes, already_there, failed, renamed, left_out, .. } = &report;
        for (reason, count) in left_out {
            note(&format!("skipped: {count} {reason}"));
        }
        let renamed = if *renamed > 0 { format!(" ({renamed} renamed)") } else { String::new() };
        let failed = if *failed > 0 { format!(", {failed} failed") } else { String::new() };
        context
            .terminal
            .line(&format!("{stored} stored ({}), {already_there} already present{renamed}{failed}", size(*bytes)))?;
    }
    report.into_result()
}
