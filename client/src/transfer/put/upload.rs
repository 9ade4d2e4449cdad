//! Uploads one file. Resumes an interrupted upload and aborts if the file changes.

use super::local_node::Linkable;
use crate::{
    Acknowledged, ClientError, FileKey, Journal, NodeNews, Progress, Source, Upload,
    transfer::{context::Context, folder_reading::find_writer},
};
use microtome_proto::{
    Code, MaterialId,
    limits::full_read_timeout,
    material::{CreateMaterial, Material, MaterialState, PatchMaterial, Replica, ReplicaState},
};
use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

const COMPARISON_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// For a smaller file, the search would take longer than the upload.
const WRITER_SEARCH_SIZE_MIN: u64 = 1 << 20;

pub(super) struct FileUpload<'a> {
    pub(super) context: &'a Context,
    /// The material to create. Size and hash are filled in.
    pub(super) new: CreateMaterial,
    /// Hash the file first and skip it if it is already stored.
    pub(super) once: bool,
    pub(super) source: Arc<dyn Source>,
    /// Journal and key for resuming after an interruption.
    pub(super) unfinished: Option<(Journal, FileKey)>,
    /// Set if the file may be hard-linked into a local node.
    pub(super) linkable: Option<Linkable<'a>>,
    /// Receives the number of bytes sent.
    pub(super) progress: &'a (dyn Fn(u64) + Send + Sync),
}

pub(crate) struct UploadedFile {
    /// As it was before the data was sent.
    pub(crate) material: Material,
    /// Whether the cluster has taken it as the continuation of an earlier upload.
    pub(crate) continues: bool,
    /// True if the file was already stored and nothing was sent.
    pub(super) already_stored: bool,
}

/// These uploads state no condition. The cluster adds one for a sender who may not overwrite.
fn explain_used_key(mut error: ClientError) -> ClientError {
    if let ClientError::Problem(problem) = &mut error
        && problem.code == Code::PreconditionFailed
    {
        problem.way_out = String::from("You may add files to this space, but not overwrite them: choose another key.");
    }
    error
}

impl FileUpload<'_> {
    pub(super) async fn run(&self) -> Result<UploadedFile, ClientError> {
        let sent = |material| UploadedFile { material, already_stored: false, continues: false };
        self.delete_outdated().await;
        if let Some(material) = self.find_interrupted().await? {
            raise_population(self.context, &material.id, self.new.population).await?;
            match self.send(&material).await {
                Err(ClientError::UploadGone { .. }) => {
                    self.context.note(&format!("restarting the upload of {} from the beginning", self.new.name));
                }
                other => return other.map(sent),
            }
        }
        let blake3 = match &self.new.blake3 {
            None if self.once => Some(self.hash().await?),
            known => known.clone(),
        };
        let new =
            CreateMaterial { size: self.source.size(), skip_if_stored: blake3.is_some(), blake3, ..self.new.clone() };
        let material = self.context.client.create_material(&new).await.map_err(explain_used_key)?;
        if material.accepted_with_one_copy {
            self.warn_of_one_copy();
        }
        if material.upload_url.is_none() && material.size > 0 {
            return Ok(UploadedFile { material, already_stored: true, continues: false });
        }
        let remembered = self.unfinished.as_ref().map(|(journal, file)| journal.remember(file, &material.id));
        if let Some(Err(error)) = remembered {
            self.context.note(&format!("{error}. The upload cannot be resumed if it is interrupted"));
        }
        let continues = material.continues.is_some();
        let material = self.send(&material).await?;
        if continues {
            self.wait_for_comparison(&material).await;
        }
        Ok(UploadedFile { continues, ..sent(material) })
    }

    /// The file is safe whether or not this ends, and the sender may lose sight of it when it does.
    async fn wait_for_comparison(&self, material: &Material) {
        let deadline = Instant::now() + full_read_timeout(material.size);
        while self.context.client.material(&material.id).await.is_ok_and(|now| now.continues.is_some()) {
            if Instant::now() > deadline {
                return self
                    .context
                    .note(&format!("{} is stored, and still being compared with its earlier upload", material.name));
            }
            tokio::time::sleep(COMPARISON_POLL_INTERVAL).await;
        }
    }

    async fn hash(&self) -> Result<String, ClientError> {
        let hashed = hash_of_start(Arc::clone(&self.source), u64::MAX).await;
        hashed.map_err(|source| ClientError::Io { doing: format!("read {}", self.new.name), source })
    }

    async fn send(&self, material: &Material) -> Result<Material, ClientError> {
        if let Some(linkable) = self.linkable.as_ref().filter(|_| material.size > 0) {
            linkable.link(self.context, &material.id, self.progress).await;
        }
        let sent = self.send_bytes(material).await;
        let is_unusable = matches!(&sent, Err(ClientError::SourceChanged { .. } | ClientError::SourceDamaged { .. }));
        let is_over = match &sent {
            Ok(()) | Err(ClientError::UploadGone { .. }) => true,
            Err(error) => is_unusable || error.code() == Some(Code::RefusedByCheck),
        };
        let forgotten = self.unfinished.as_ref().filter(|_| is_over).map(|(journal, file)| journal.forget(file));
        if let Some(Err(error)) = forgotten {
            self.context.note(&error.to_string());
        }
        if is_unusable {
            // The upload is incomplete. If the token cannot delete it, the node expires it after a few days.
            let _ = self.context.client.delete_material(&material.id).await;
        }
        sent?;
        self.check_stored(material).await.map(|()| material.clone())
    }

    async fn send_bytes(&self, material: &Material) -> Result<(), ClientError> {
        let name = &self.new.name;
        let progress = |now: Progress| (self.progress)(now.sent);
        let on_news = |news| {
            match news {
                NodeNews::Away if self.context.postpones_uploads && self.is_resumable() => return false,
                NodeNews::Away => {
                    self.context.note(&format!("the node that receives {name} does not answer: waiting for it"));
                }
                NodeNews::Moved => {
                    self.context.note(&format!("the node stays away, so {name} begins again on another"));
                }
            }
            true
        };
        if let Some(upload) = Upload::new(&self.context.client, material, Arc::clone(&self.source), &progress)?
            && Box::pin(upload.moving(&self.new, &on_news).finish()).await? == Acknowledged::WithOneCopy
        {
            self.warn_of_one_copy();
        }
        Ok(())
    }

    fn warn_of_one_copy(&self) {
        self.context.note(&format!(
            "warning: {} has only one copy, because no other node can take it now. Keep the original until \
             'microtome status' is well",
            self.new.name
        ));
    }

    fn is_resumable(&self) -> bool {
        self.unfinished.as_ref().is_some_and(|(journal, file)| matches!(journal.find(file), Ok(Some(_))))
    }

    /// Checks a finished upload. If the file has grown since it was read, the material is truncated and is deleted.
    async fn check_stored(&self, material: &Material) -> Result<(), ClientError> {
        if self.source.is_unchanged().unwrap_or(true) {
            return Ok(());
        }
        let changed = ClientError::SourceChanged { name: self.source.name(), expected: self.source.size() };
        // Keep a material that has a key: it has irreversibly replaced the previous file.
        let should_delete = self.new.key.is_none()
            && self.new.continues.is_none()
            && self.source.has_grown()
            && self.still_begins_with(material).await;
        if !should_delete || self.context.client.delete_material(&material.id).await.is_err() {
            self.context.note(&format!("{} contains the file as it was before the change", material.id));
        }
        Err(changed)
    }

    /// A larger file may be another one that was written over the first.
    async fn still_begins_with(&self, material: &Material) -> bool {
        let stored = self.context.client.material(&material.id).await.ok().and_then(|stored| stored.blake3);
        stored.is_some() && hash_of_start(Arc::clone(&self.source), material.size).await.ok() == stored
    }

    /// Deletes interrupted uploads of earlier versions of the file, which can never be resumed. A fully received upload
    /// is kept, even if its check is pending, unless it has a key and could overwrite the new version.
    async fn delete_outdated(&self) {
        let outdated = self.unfinished.as_ref().and_then(|(journal, file)| journal.find_outdated(file).ok());
        for id in outdated.unwrap_or_default() {
            let found = self.context.client.material(&id).await;
            let should_delete = |material: &Material| self.new.key.is_some() || is_partial(material);
            if found.is_ok_and(|material| material.state == MaterialState::Receiving && should_delete(&material)) {
                let name = &self.new.name;
                self.context.note(&format!(
                    "{name} has changed since its upload was interrupted: restarting from the beginning"
                ));
                let _ = self.context.client.delete_material(&id).await;
            }
        }
    }

    /// Returns the material of an interrupted upload of the same file.
    async fn find_interrupted(&self) -> Result<Option<Material>, ClientError> {
        let id = match self.unfinished.as_ref().map(|(journal, file)| journal.find(file)) {
            Some(Ok(Some(id))) => id,
            Some(Err(error)) => {
                self.context.note(&error.to_string());
                return Ok(None);
            }
            Some(Ok(None)) | None => return Ok(None),
        };
        match self.context.client.material(&id).await {
            Ok(material)
                if material.state != MaterialState::Deleting
                    && material.trashed_until.is_none()
                    && (material.blake3.is_none() || is_safe(&material))
                    && material.size == self.source.size() =>
            {
                Ok(Some(material))
            }
            Ok(_) => Ok(None),
            Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Gone)) => Ok(None),
            // It was complete, and has been filed.
            Err(error) if error.code() == Some(Code::Forbidden) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// A scan that pauses for the whole upload does not change, and would pass for complete.
pub(super) fn warn_if_still_written(context: &Context, path: &Path, size: u64) {
    if size >= WRITER_SEARCH_SIZE_MIN
        && let Some(writer) = find_writer(path)
    {
        context.note(&format!("warning: {} may be incomplete, because {writer} has it open for writing. 'microtome watch' waits for such files", path.display()));
    }
}

/// Whether an upload is definitely incomplete: all its nodes are live and report missing bytes.
fn is_partial(material: &Material) -> bool {
    let lacks_bytes = |replica: &Replica| replica.live && replica.offset.is_some_and(|offset| offset < material.size);
    !material.has_arrived
        && material.replicas.iter().filter(|replica| replica.state == ReplicaState::Receiving).all(lacks_bytes)
}

/// Computes a file's BLAKE3 hash. `progress` receives the number of bytes read.
pub(super) fn hash(source: &dyn Source, progress: &(dyn Fn(u64) + Sync)) -> std::io::Result<blake3::Hash> {
    hash_up_to(source, u64::MAX, progress)
}

/// Returns the BLAKE3 hash of a file's first `len` bytes, in hexadecimal.
pub(crate) async fn hash_of_start(source: Arc<dyn Source>, len: u64) -> std::io::Result<String> {
    Ok(tokio::task::spawn_blocking(move || hash_up_to(&*source, len, &|_| {})).await??.to_hex().to_string())
}

fn hash_up_to(source: &dyn Source, len: u64, progress: &(dyn Fn(u64) + Sync)) -> std::io::Result<blake3::Hash> {
    let (mut hasher, mut buffer, mut offset) = (blake3::Hasher::new(), vec![0; 1 << 20], 0);
    loop {
        let wanted = (len - offset).min(buffer.len() as u64) as usize;
        match source.read_at(&mut buffer[..wanted], offset)? {
            0 => return Ok(hasher.finalize()),
            read => {
                hasher.update(&buffer[..read]);
                offset += read as u64;
                progress(offset);
            }
        }
    }
}

/// Gives a material that an earlier command has created at least the population that this one asks for.
pub(super) async fn raise_population(
    context: &Context,
    id: &MaterialId,
    population: Option<u32>,
) -> Result<(), ClientError> {
    if let Some(wanted) = population
        && context.client.material(id).await?.population < wanted
    {
        context.client.patch_material(id, &PatchMaterial { population, ..PatchMaterial::default() }).await?;
    }
    Ok(())
}

/// Whether a material has all the replicas that it should have. An archived one needs none, and one is enough in a
/// cluster that has only ever had one node.
pub fn is_replicated(material: &Material) -> bool {
    material.population_live >= material.population
        || matches!(material.state, MaterialState::Ready | MaterialState::Archived)
}

/// Whether its sender may be told, without asking the cluster again, that a material is stored.
pub(super) fn is_safe(material: &Material) -> bool {
    is_present(material) && (material.state != MaterialState::Degraded || material.population_live >= 2)
}

/// Whether a material has a verified copy that can be reached.
pub(crate) fn is_present(material: &Material) -> bool {
    material.population_live > 0 || material.state == MaterialState::Archived
}
