//! `put`: uploads files and folders directly to nodes, and resumes interrupted uploads.

pub(in crate::commands) mod concurrent_uploads;
mod existing_files;
mod folder;
mod hashed_source;
mod keys_from_file_names;
mod local_node;
mod storage_options;
pub(in crate::commands) mod upload;
mod upload_cache;

pub(in crate::commands) use folder::{FolderOptions, FolderUpload, store_folder};
pub(in crate::commands) use keys_from_file_names::{clean_key, sanitise_name};
pub(in crate::commands) use storage_options::StorageArgs;

use super::{replication_wait, slide_files, slide_files::SlideFiles};
use crate::{
    commands::Context,
    failure::{Interrupted, OutcomeCounter, WrongUsage},
    progress::Progress,
    terminal::note,
};
use anyhow::Context as _;
use clap::Args;
use local_node::{Linkable, LocalNode};
use microtome_client::{FileKey, FileSource, Journal, Source};
use microtome_proto::{
    CaseId, Code,
    material::{CreateMaterial, Material},
    media_type,
};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::signal::unix::{Signal, SignalKind, signal};
use upload::FileUpload;

/// Uploads files.
#[derive(Debug, Default, Args)]
pub(crate) struct PutArgs {
    /// Files or folders to upload; folders are uploaded recursively and require --space or --case. An MRXS, VSI, VMS,
    /// VMU or OME-TIFF with its other files, or the folder of a DICOM slide, is stored as one ZIP file
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Media type of the files; by default inferred from their names. With it, each file is stored by itself
    #[arg(long, value_name = "TYPE")]
    media_type: Option<String>,
    /// Space to upload to
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Key of the file in the space, or a prefix for all keys if it ends in a slash; an existing file is replaced once
    /// the upload is complete
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
    /// Make the files visible only in your own space, not in 'public'
    #[arg(long)]
    private: bool,
    /// Hash the files first and skip those that are already stored; always enabled for folders
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    store: StorageArgs,
    /// Wait until all replicas are verified, not only the first
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    folder: FolderOptions,
}

/// Uploads the files, one after the other.
pub(crate) async fn run(context: &Context, mut options: PutArgs) -> anyhow::Result<()> {
    options.store.look_up_case(context).await?;
    let files = match options.media_type {
        Some(_) => options.files.iter().collect(),
        None => slide_files::without_members(&options.files),
    };
    let is_one_key = options.key.as_ref().is_some_and(|key| !key.ends_with('/'));
    if is_one_key && files.len() > 1 {
        let message = "a key identifies a single file: end it with a slash to use it as a prefix for several files";
        return Err(WrongUsage(message.to_owned()).into());
    }
    // From here on SIGINT does not terminate the process, so long operations must listen for it.
    let mut interrupt = signal(SignalKind::interrupt())?;
    let [path] = files.as_slice() else {
        let mut tally = OutcomeCounter::default();
        for path in &files {
            let stored = store(context, &options, path, &mut interrupt).await;
            tally.count(&path.display().to_string(), stored)?;
            if tally.is_cluster_unreachable() {
                break;
            }
        }
        return tally.finish(files.len(), "stored");
    };
    store(context, &options, path, &mut interrupt).await
}

/// Uploads one file or folder and prints the result.
async fn store(context: &Context, options: &PutArgs, path: &Path, interrupt: &mut Signal) -> anyhow::Result<()> {
    let slide = if options.media_type.is_none() { SlideFiles::find(path)? } else { None };
    if slide.is_none() && path.is_dir() {
        return Box::pin(folder::run(context, options, path, interrupt)).await;
    }
    let mut material = put_or_interrupt(context, options, path, slide, interrupt).await?;
    if options.wait {
        material = tokio::select! {
            whole = replication_wait::wait_for_replicas(&context.client, &material, || Ok(())) => whole?,
            _ = interrupt.recv() => {
                let path = path.display();
                let text = format!("interrupted: {path} is stored as {}, and replication continues in the background", material.id);
                return Err(Interrupted(text).into());
            }
        };
    }
    if context.terminal.json {
        context.terminal.record(&material)
    } else {
        context.terminal.line(&format!("{}  {}", material.id, context.page_url(&material.view)))
    }
}

/// Uploads a file, optionally into a space or a case. Uploads `slide` instead of the file, if there is one.
pub(crate) async fn upload_file_into(
    context: &Context,
    path: &Path,
    slide: Option<SlideFiles>,
    space: Option<&str>,
    case: Option<&CaseId>,
) -> anyhow::Result<Material> {
    let options = PutArgs { space: space.map(str::to_owned), store: StorageArgs::of_case(case), ..PutArgs::default() };
    put_or_interrupt(context, &options, path, slide, &mut signal(SignalKind::interrupt())?).await
}

/// Uploads `slide` if `path` belongs to one of several files, and otherwise the file itself.
async fn put_or_interrupt(
    context: &Context,
    options: &PutArgs,
    path: &Path,
    slide: Option<SlideFiles>,
    interrupt: &mut Signal,
) -> anyhow::Result<Material> {
    let file_name = || path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let (name, is_one_file) = (slide.as_ref().map_or_else(file_name, SlideFiles::file_name), slide.is_none());
    let key = options.key.clone().map(|key| if key.ends_with('/') { format!("{key}{name}") } else { key });
    // An upload is only resumed for the same destination.
    let destination = [&options.space, &key].map(|part| part.as_deref().unwrap_or_default());
    let destination =
        if destination.concat().is_empty() { String::new() } else { format!(" {}", destination.join("/")) };
    let private = if options.private { " private" } else { "" };
    let case = options.store.case.as_ref().map(|case| format!(" {case}")).unwrap_or_default();
    let destination = format!("{}{destination}{case}{private}", context.named_servers);
    let (file, source): (_, Arc<dyn Source>) = if let Some(slide) = slide {
        (slide.journal_key(&destination), Arc::new(slide))
    } else {
        let source = FileSource::open(path)?;
        (FileKey::of(&source, &destination)?, Arc::new(source))
    };
    let progress = Progress::of_bytes(&name, source.size());
    let new = options.store.apply(CreateMaterial {
        name: name.clone(),
        media_type: if is_one_file { options.media_type.clone() } else { Some(media_type::SLIDE_ZIP.to_owned()) },
        space: options.space.clone(),
        key,
        private: options.private.then_some(true),
        ..CreateMaterial::default()
    });
    let local_node = options.folder.data_dir.as_deref().map(LocalNode::open).transpose()?;
    let upload = FileUpload {
        context,
        new: match &local_node {
            Some(node) => node.prefer(new),
            None => new,
        },
        once: options.once,
        source,
        unfinished: Journal::of_user().map(|journal| (journal, file)),
        linkable: local_node.as_ref().filter(|_| is_one_file).map(|node| Linkable { node, path }),
        progress: &|sent| progress.set(sent),
    };
    tokio::select! {
        stored = upload.run() => {
            let stored = stored.with_context(|| path.display().to_string())?;
            if stored.already_stored {
                note(&format!("{name} is already stored as {}: nothing was sent", stored.material.id));
                return Ok(stored.material);
            }
            match context.client.material(&stored.material.id).await {
                // Upload-only users cannot read their files back.
                Err(error) if error.code() == Some(Code::Forbidden) => Ok(stored.material),
                current => current.with_context(|| path.display().to_string()),
            }
        }
        _ = interrupt.recv() => {
            let percent = progress.percent();
            let text = format!("{} was interrupted at {percent} %: run the same command to resume", path.display());
            Err(Interrupted(text).into())
        }
    }
}
