//! Copies one file. The target is given the source's hash, and publishes the file only if the received bytes match it.

use super::{
    earlier_copies::copy_to_complete,
    file_pair::FilePair,
    lookups::{PendingRestore, ask_for_bytes, if_found, is_live},
    names::normalised,
    options::AT_TARGET,
    plan::{MissingFile, Plan},
    remote_source::RemoteMaterial,
    replicated_from_marker::user_metadata,
    replication::Replication,
};
use crate::{ClientError, transfer::failure::Refused};
use anyhow::{Context as _, bail};
use microtome_proto::{Code, MaterialId, deletion::DeleteOptions, material::Material, site::SiteScope};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// Time for the target's node to report a finished upload to its coordinators.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(60);
const CONFIRMATION_INTERVAL: Duration = Duration::from_millis(100);

pub(super) enum CopyOutcome {
    Copied(FilePair),
    /// The file has left the source since it was listed.
    Gone,
    Restoring(PendingRestore),
}

/// `progress` receives the number of bytes that the target has.
pub(super) async fn copy_file(
    replication: &Replication<'_>,
    plan: &Plan,
    missing: &MissingFile,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> anyhow::Result<CopyOutcome> {
    if missing.replaces_foreign_file && !replication.options.overwrite {
        let message = "the target has a different file under this key, which was not replicated from this space: \
                       add --overwrite to replace it";
        return Err(Refused(message.to_owned()).into());
    }
    if replication.rejected.borrow().contains(&missing.file.id) {
        let message = "the target's upload check has rejected it: restart this command to send it again";
        return Err(Refused(message.to_owned()).into());
    }
    // The listing may be hours old by now.
    let Some(file) = current(replication, &missing.file).await? else { return Ok(CopyOutcome::Gone) };
    if let Some(restore) = ask_for_bytes(&replication.source.client, &file).await? {
        return Ok(CopyOutcome::Restoring(restore));
    }
    let upload = match resumable(replication, missing).await.context(AT_TARGET)? {
        Some(upload) => upload,
        None => create_upload(replication, plan, &file, missing.refills.as_ref()).await.context(AT_TARGET)?,
    };
    let source = Arc::new(RemoteMaterial::new(&replication.source.client, &file, Arc::clone(&replication.limit)));
    if let Err(error) = replication.target.client.upload(&upload, source, &|now| progress(now.sent)).await {
        if error.code() == Some(Code::RefusedByCheck) {
            replication.rejected.borrow_mut().insert(file.id.clone());
        }
        return match current(replication, &file).await {
            Ok(None) => Ok(CopyOutcome::Gone),
            _ => Err(error.into()),
        };
    }
    let copy = verify(replication, &file, &upload.id).await.context(AT_TARGET)?;
    let mut pair = FilePair::new(&file, &copy);
    pair.completed = copy.predecessors.last().cloned();
    Ok(CopyOutcome::Copied(pair))
}

/// Fetches a file of the source again. It keeps the key and case of the plan. Returns `None` if it has left the space.
async fn current(replication: &Replication<'_>, listed: &Material) -> Result<Option<Material>, ClientError> {
    let file = if_found(replication.source.client.material(&listed.id).await)?;
    let file = file.filter(|file| is_live(file) && file.terms.space == listed.terms.space);
    Ok(file.map(|file| Material { terms: listed.terms.clone(), ..file }))
}

async fn resumable(replication: &Replication<'_>, missing: &MissingFile) -> Result<Option<Material>, ClientError> {
    let Some(id) = &missing.upload else { return Ok(None) };
    Ok(if_found(replication.target.client.material(id).await)?.filter(is_live))
}

async fn create_upload(
    replication: &Replication<'_>,
    plan: &Plan,
    file: &Material,
    refills: Option<&MaterialId>,
) -> anyhow::Result<Material> {
    let target_space = if let SiteScope::Space(name) = replication.options.to.clone() { Some(name) } else { None };
    let mut request = file.to_upload();
    request.skip_if_stored = request.blake3.is_some();
    request.population = replication.options.population;
    request.metadata = replication.marker.metadata_for(file);
    request.space.clone_from(&target_space);
    if target_space.is_some() {
        // Only in a case can the name of its folder speak against its place.
        request.path = None;
    }
    request.continues = match refills {
        Some(lost) => Some(lost.clone()),
        None => copy_to_complete(replication, plan, file).await?,
    };
    let mut upload = replication.target.client.create_material(&request).await?;
    let is_its_copy = replication.marker.original_of(&upload) == Some(file.id.as_str())
        && user_metadata(&upload).eq(user_metadata(file));
    let is_new = upload.upload_url.is_some() || is_its_copy;
    if !is_new {
        // The target has deduplicated it: another file has the same bytes. `verify` still compares the hashes.
        request.blake3 = None;
        request.skip_if_stored = false;
        upload = replication.target.client.create_material(&request).await?;
    }
    let space = upload.terms.space.as_deref().unwrap_or_default();
    if let Some(wanted) = target_space.filter(|wanted| normalised(space) != normalised(wanted)) {
        if upload.upload_url.is_some() {
            // If this fails, the upload has no data and expires.
            let _ = replication.target.client.delete_material(&upload.id).await;
        }
        let message = format!("the token writes to the space '{space}', not to '{wanted}'");
        return Err(Refused(message).into());
    }
    Ok(upload)
}

/// Waits until the target's coordinators have recorded the copy's hash, and compares it with the original's.
async fn verify(replication: &Replication<'_>, file: &Material, copy: &MaterialId) -> anyhow::Result<Material> {
    let deadline = Instant::now() + CONFIRMATION_TIMEOUT;
    loop {
        let stored = replication.target.client.material(copy).await?;
        // A slide that completes another has its annotations only once they have been compared.
        let settled_hash = if stored.continues.is_none() { stored.blake3.clone() } else { None };
        match settled_hash {
            Some(hash) if Some(&hash) == file.blake3.as_ref() => return Ok(stored),
            Some(hash) => {
                // From the trash, the next round would bring it back.
                let mut options = DeleteOptions::default();
                options.for_good = Some(true);
                replication.target.client.delete_material_with(copy, &options).await?;
                bail!("the copy {copy} had the wrong hash {hash} and was deleted: repeat the command");
            }
            None if Instant::now() >= deadline => {
                bail!("the copy {copy} was sent, but is not confirmed yet: repeat the command")
            }
            None => sleep(CONFIRMATION_INTERVAL).await,
        }
    }
}
