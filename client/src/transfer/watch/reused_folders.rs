//! Recognises a new run in a subfolder whose name `watch --as-folders` has already processed.

use crate::{
    FileSource,
    transfer::{context::Context, folder_reading::FileVersion, put::upload::hash_of_start},
};
use microtome_proto::Code;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// Where and when a subfolder was uploaded.
pub(super) struct EarlierUpload<'a> {
    pub(super) space: &'a str,
    pub(super) prefix: String,
    /// Files whose change time is no later than this were part of it.
    pub(super) changed: i64,
}

impl EarlierUpload<'_> {
    /// Files that were added or have grown belong to the same run. Other content under a stored name does not, and
    /// neither do new files in a folder where every file was written anew.
    pub(super) async fn is_another_run(
        &self,
        context: &Context,
        folder: &Path,
        files: &[(PathBuf, FileVersion)],
    ) -> anyhow::Result<bool> {
        let fresh: Vec<_> = files.iter().filter(|(_, version)| version.changed > self.changed).collect();
        let is_rewritten = fresh.len() == files.len();
        for (path, _) in fresh {
            let stored =
                match context.client.file_under(self.space, &format!("{}{}", self.prefix, path.display())).await {
                    Err(error) if matches!(error.code(), Some(Code::NotFound | Code::Forbidden)) => None,
                    stored => stored?,
                };
            let is_new = match stored {
                Some(stored) => {
                    hash_of_start(Arc::new(FileSource::open(&folder.join(path))?), stored.size).await? != stored.etag
                }
                None => is_rewritten,
            };
            if is_new {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
