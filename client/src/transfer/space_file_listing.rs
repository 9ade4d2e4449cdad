//! Lists the current files of a space, for commands that mirror it.

use crate::{ClientError, fetch_all_pages, transfer::context::Context};
use microtome_proto::{
    Code,
    material::{Material, MaterialState},
};
use std::collections::BTreeMap;

/// The materials of a space, without deleted ones.
#[derive(Debug, Default)]
pub(crate) struct SpaceContents {
    /// Complete files, with or without a key.
    pub(crate) files: Vec<Material>,
    /// Uploads in progress.
    pub(crate) uploads: Vec<Material>,
    /// Files that have lost their key to a newer one.
    pub(crate) overwritten: Vec<Material>,
}

/// Returns `None` if there is no such space.
pub(crate) async fn list_space(context: &Context, space: &str) -> Result<Option<SpaceContents>, ClientError> {
    match context.client.space(space).await {
        Err(error) if error.code() == Some(Code::NotFound) => return Ok(None),
        other => drop(other?),
    }
    let files = context.client.all_files(space, "").await?;
    let mut keys: BTreeMap<_, _> = files.into_iter().map(|file| (file.material, file.key)).collect();
    let mut contents = SpaceContents::default();
    for mut material in fetch_all_pages(async |query| context.client.materials_in(space, &query).await).await? {
        let key = keys.remove(&material.id);
        if material.state == MaterialState::Deleting || material.trashed_until.is_some() {
            continue;
        }
        if material.blake3.is_none() {
            contents.uploads.push(material);
        // A material that has a key but is not listed under it was overwritten.
        } else if key.is_some() || material.terms.key.is_none() {
            material.terms.key = key;
            contents.files.push(material);
        } else {
            material.terms.key = None;
            contents.overwritten.push(material);
        }
    }
    Ok(Some(contents))
}

/// Whether it is a file in a source that can be copied once it is hashed.
pub(crate) fn awaits_hash(file: &Material) -> bool {
    file.blake3.is_none() && matches!(file.state, MaterialState::Ready | MaterialState::Degraded)
}

/// Whether it is a file in a source that cannot be read there, and has no replica.
pub(crate) fn is_offline(file: &Material) -> bool {
    file.state == MaterialState::Unavailable && file.replicas.is_empty()
}
