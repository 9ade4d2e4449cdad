//! Uploads files and folders, and resumes interrupted uploads.

pub(crate) mod concurrent_uploads;
mod destination;
mod existing_files;
mod folder;
mod folder_plan;
mod folder_slides;
mod hashed_source;
mod local_node;
pub(crate) mod renames;
mod report;
mod storage_options;
pub(crate) mod upload;
mod upload_cache;

pub use folder::FolderOptions;
pub(crate) use folder::{FolderUpload, store_folder};
pub use local_node::NodeFolder;
pub use report::TransferReport;
pub use storage_options::StorageOptions;
pub use upload::is_replicated;

use super::{context::Context, keys_from_file_names::derived_key, progress::TotalProgress, slide_files::SlideFiles};
use crate::{ClientError, FileKey, FileSource, Journal, Source, upload_move::NODE_IS_AWAY};
use anyhow::Context as _;
use existing_files::{SpaceListing, files_in_case};
use local_node::{Linkable, LocalNode};
use microtome_proto::{
    Code, MaterialId,
    material::{CreateMaterial, Material},
    media_type,
};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use upload::{FileUpload, UploadedFile};

/// Where and how to store a file or folder.
#[derive(Debug, Clone, Default)]
pub struct PutOptions {
    /// By default inferred from the name. With it, a file is never grouped with others as a slide.
    pub media_type: Option<String>,
    /// The space to upload to. A folder needs a space or a case.
    pub space: Option<String>,
    /// The key in the space, or a prefix if it ends in a slash.
    pub key: Option<String>,
    /// Whether to hash a file first, and skip it if it is stored. The files of a folder always are.
    pub once: bool,
    /// Whether each file of a folder waits for all its replicas.
    pub wait: bool,
    /// Replication, expiry and placement.
    pub store: StorageOptions,
    /// How files are found and sent.
    pub folder: FolderOptions,
}

/// The result of [`store`].
#[derive(Debug)]
pub enum Stored {
    /// A file, or a slide of several files.
    File(Box<Material>),
    /// The files of a folder, some of which may have failed.
    Folder(TransferReport),
}

/// From this size on, a file is compared with the one under its key before it is sent.
const COMPARED_SIZE_MIN: u64 = 1 << 20;

/// Uploads a file, the slide that it belongs to, or a folder.
pub async fn store(context: &Context, options: &PutOptions, path: &Path) -> anyhow::Result<Stored> {
    let context = &context.clone().with_separate_files(context.separates_files || options.media_type.is_some());
    let slide = if context.separates_files { None } else { SlideFiles::find(path, &|text| context.note(text))? };
    if slide.is_some() || !path.is_dir() {
        let mut past = FilePast::default();
        if options.space.is_some() && options.key.is_none() {
            let name = match &slide {
                Some(slide) => PathBuf::from(slide.file_name()),
                None => path.file_name().unwrap_or_default().into(),
            };
            past.path = derived_key(&name);
        }
        return Ok(Stored::File(Box::pin(send_file(context, options, path, slide, past)).await?.material.into()));
    }
    let folder = FolderUpload {
        path,
        space: options.space.as_deref(),
        key: options.key.as_deref(),
        store: &options.store,
        options: &options.folder,
        wait: options.wait,
    };
    Box::pin(store_folder(&context.clone().with_postponing(false), &folder)).await.map(Stored::Folder)
}

/// Whether an upload has only stopped to let other files go first. See [`Context::with_postponing`].
pub fn is_postponed(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(ClientError::UploadStopped { cause, .. }) if cause == NODE_IS_AWAY)
}

/// Returns the note about such an upload.
pub fn postponed_message(file: &Path) -> String {
    format!("the node that receives {} does not answer: other files go first", file.display())
}

/// Uploads `slide` if `path` belongs to one of several files, and otherwise the file itself. It derives no key.
pub async fn store_file(
    context: &Context,
    options: &PutOptions,
    path: &Path,
    slide: Option<SlideFiles>,
) -> anyhow::Result<Material> {
    Ok(send_file(context, options, path, slide, FilePast::default()).await?.material)
}

/// What the sender knows of a file besides its content.
#[derive(Default)]
pub(crate) struct FilePast {
    /// See [`CreateMaterial::path`].
    pub(crate) path: Option<String>,
    /// See [`CreateMaterial::continues`].
    pub(crate) continues: Option<MaterialId>,
}

/// Like [`store_file`], with what the caller knows about the file's past.
pub(crate) async fn send_file(
    context: &Context,
    options: &PutOptions,
    path: &Path,
    slide: Option<SlideFiles>,
    mut past: FilePast,
) -> anyhow::Result<UploadedFile> {
    let file_name = || path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let (name, is_one_file) = (slide.as_ref().map_or_else(file_name, SlideFiles::file_name), slide.is_none());
    let key = options.key.clone().map(|key| if key.ends_with('/') { format!("{key}{name}") } else { key });
    // An upload is only resumed for the same destination.
    let destination = [&options.space, &key].map(|part| part.as_deref().unwrap_or_default());
    let destination =
        if destination.concat().is_empty() { String::new() } else { format!(" {}", destination.join("/")) };
    let case = options.store.case.as_ref().map(|case| format!(" {case}")).unwrap_or_default();
    let destination = format!("{}{destination}{case}", context.servers.join(","));
    let mut parts = Vec::new();
    let (file, source): (_, Arc<dyn Source>) = if let Some(slide) = slide {
        // Under a stated key, a slide is exported into a folder of its own, where programs expect it.
        if options.space.is_some() && past.path.is_some() {
            parts = slide.parts();
        }
        (slide.journal_key(&destination), Arc::new(slide))
    } else {
        let source = FileSource::open(path)?;
        upload::warn_if_still_written(context, path, source.size());
        (FileKey::of(&source, &destination)?, Arc::new(source))
    };
    let asks_for_expiry = options.store.expires_in.is_some() || options.store.idle.is_some();
    let mut once = options.once;
    // A case has no paths, so a repeat is known by its name.
    let in_case = files_in_case(context, options.store.case.as_ref()).await?;
    if in_case.contains(&(name.clone(), source.size())) {
        once |= options.store.metadata.is_empty() && !asks_for_expiry;
    }
    if let Some(space) = &options.space
        && let Some(key) = &past.path
        && let Some(earlier) = SpaceListing::of_keys(context, space, key).await?
    {
        // Only an upload brings new metadata or an expiry to a stored file. One that has left keeps its expiry anyway.
        for stored in earlier.candidates(Some(key), &name, source.size()) {
            once |= options.store.metadata.is_empty() && (stored.has_left || !asks_for_expiry);
        }
        if past.continues.is_none() && !is_one_file {
            past.continues = earlier.smaller(key, source.size()).map(|stored| stored.id.clone());
        }
    }
    // A large repeat would take room for nothing, and the trash might have to give it.
    if source.size() >= COMPARED_SIZE_MIN
        && let Some((space, key)) = options.space.as_ref().zip(key.as_ref())
        && let Ok(Some(stored)) = context.client.file_under(space, key).await
    {
        once |= stored.size == source.size() && options.store.metadata.is_empty() && !asks_for_expiry;
    }
    let derived = past.path.clone();
    let progress = TotalProgress::new(context, &name).start_file(source.size());
    let new = options.store.apply(CreateMaterial {
        name: name.clone(),
        media_type: if is_one_file { options.media_type.clone() } else { Some(media_type::SLIDE_ZIP.to_owned()) },
        space: options.space.clone(),
        key,
        path: past.path,
        parts,
        continues: past.continues,
        ..CreateMaterial::default()
    });
    let local_node = options.folder.local_node.clone().map(LocalNode::new);
    let upload = FileUpload {
        context,
        new: match &local_node {
            Some(node) => node.prefer(new),
            None => new,
        },
        once,
        source,
        unfinished: Journal::of_user().map(|journal| (journal, file)),
        linkable: local_node.as_ref().filter(|_| is_one_file).map(|node| Linkable { node, path }),
        progress: &|sent| progress.set(sent),
    };
    let stored = upload.run().await.with_context(|| path.display().to_string())?;
    if stored.already_stored {
        context.note(&format!("{name} is already stored as {}: nothing was sent", stored.material.id));
        for (key, value) in &options.store.metadata {
            if stored.material.terms.metadata.get(key) != Some(value) {
                context.note(&format!("{key}={value} was not set: 'microtome materials set' changes a stored file"));
            }
        }
        if asks_for_expiry {
            context.note(&format!("the requested expiry was not set: {name} stays as it is"));
        }
        return Ok(stored);
    }
    let material = match context.client.material(&stored.material.id).await {
        // Upload-only users cannot read their files back.
        Err(error) if error.code() == Some(Code::Forbidden) => return Ok(stored),
        current => current.with_context(|| path.display().to_string())?,
    };
    if material.id != stored.material.id {
        context.note(&format!("{name} was sent before as {}, and stays where it is", material.id));
    } else if let Some((derived, key)) = derived.zip(material.terms.key.as_ref())
        && derived != *key
    {
        context.note(&format!("another file has the key {derived}, so this one is stored as {key}"));
    }
    Ok(UploadedFile { material, ..stored })
}
