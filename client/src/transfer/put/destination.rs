//! Finds what the cluster already has at the destination of one file.

use super::{
    concurrent_uploads::{RemoteContent, Transfer},
    existing_files::{SpaceListing, StoredFile},
    renames::LocalFile,
    upload::hash,
};
use crate::{
    FileKey, Source,
    transfer::{keys_from_file_names::name_of, progress::FileProgress},
};
use anyhow::Context as _;
use microtome_proto::arrival::RenameFile;
use std::sync::Arc;

/// Destination of a file.
pub(super) struct TransferTarget<'a> {
    pub(super) transfer: &'a Transfer<'a>,
    pub(super) space: Option<&'a Arc<str>>,
    pub(super) key: Option<&'a str>,
    pub(super) name: &'a str,
}

impl TransferTarget<'_> {
    /// Identifies the destination. An upload is only resumed for the same one.
    pub(super) fn destination(&self) -> String {
        let space = self.space.map(|space| &**space).unwrap_or_default();
        let case = self.transfer.store.case.as_ref().map(|case| format!(" {case}")).unwrap_or_default();
        let name = self.key.unwrap_or(self.name);
        format!("{} {space}/{name}{case}", self.transfer.context.servers.join(","))
    }

    pub(super) fn remote_file(&self, remote: &dyn RemoteContent, size: u64, version: &str) -> FileKey {
        FileKey::of_address(remote.address(), size, version, &self.destination())
    }

    pub(super) fn listing(&self) -> Option<&SpaceListing> {
        self.transfer.listing(self.space?)
    }

    /// Returns the stored file that this version of a file was uploaded as.
    pub(super) fn sent_before(&self, file: &FileKey, size: u64) -> Option<StoredFile> {
        let hash = self.transfer.sent.get(file)??;
        self.listing()?.candidates(self.key, self.name, size).into_iter().find(|stored| stored.hash == hash)
    }

    /// Returns the earlier upload that this one may complete. A single file under its key is simply overwritten.
    pub(super) fn completed(&self, size: u64) -> Option<&StoredFile> {
        self.listing()?.smaller(self.key?, size).filter(|stored| stored.has_left || !stored.parts.is_empty())
    }

    pub(super) fn had_other_bytes(&self, hash: Option<blake3::Hash>) -> bool {
        let Some((listing, key)) = self.listing().zip(self.key) else { return false };
        listing.under(key).iter().any(|stored| !stored.has_left && Some(stored.hash) != hash)
    }

    /// Gives the key to the stored file that a local one was before it was renamed.
    pub(super) async fn rename_former(
        &self,
        local: &LocalFile,
        source: &Arc<dyn Source>,
        progress: &FileProgress,
    ) -> anyhow::Result<Option<StoredFile>> {
        let Transfer { context, renames, .. } = self.transfer;
        let Some((space, key)) = self.space.zip(self.key) else { return Ok(None) };
        let is_free = self.listing().is_some_and(|listing| listing.under(key).iter().all(|stored| stored.has_left));
        if !is_free || !renames.has_lookalike(local, source.size()) {
            return Ok(None);
        }
        let hash = hash_with_progress(source, progress).await?;
        while let Some(former) = renames.take_former_key(local, source.size(), &hash.to_hex()) {
            if context
                .client
                .rename_file(space, &RenameFile::new(former.clone(), key.to_owned(), hash.to_string()))
                .await?
            {
                let now = SpaceListing::of_keys(context, space, key).await?.unwrap_or_default();
                let stored = now.under(key).iter().find(|stored| stored.hash == hash).cloned();
                if stored.as_ref().is_some_and(|stored| stored.has_left) && name_of(&former) != name_of(key) {
                    context.note(&format!(
                        "{key} was sent as {former} and has left the space since: the stored file is not renamed or \
                         moved"
                    ));
                }
                return Ok(stored);
            }
        }
        Ok(None)
    }

    /// Returns the stored file at the destination that has the content of a local one.
    pub(super) async fn find_equal(
        &self,
        source: &Arc<dyn Source>,
        progress: &FileProgress,
    ) -> anyhow::Result<Option<StoredFile>> {
        let candidates = self.listing().map(|listing| listing.candidates(self.key, self.name, source.size()));
        let Some(candidates) = candidates.filter(|candidates| !candidates.is_empty()) else { return Ok(None) };
        let hash = hash_with_progress(source, progress).await?;
        Ok(candidates.into_iter().find(|stored| stored.hash == hash))
    }
}

async fn hash_with_progress(source: &Arc<dyn Source>, progress: &FileProgress) -> anyhow::Result<blake3::Hash> {
    let read = Arc::clone(source);
    let progress = progress.clone();
    let hashing = tokio::task::spawn_blocking(move || {
        let hash = hash(&*read, &|done| progress.set(done));
        progress.set(0);
        hash
    });
    hashing.await?.with_context(|| format!("cannot read {}", source.name()))
}
