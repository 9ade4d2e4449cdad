//! Builds the input folder of a run: the files under a key prefix, as a tree of hard links.

use super::{
    RunExecutor, attempt_state::AttemptHandle, error::AttemptError, input::LocalInput, linked_file::LinkedFile,
    unpacked_slide::UnpackedSlide,
};
use crate::spawn_helpers::blocking;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use microtome_pipeline::{Mount, mount_paths};
use microtome_proto::{
    MaterialId,
    internal::InputFolder,
    limits::{INPUT_FOLDER_FILES_MAX, PAGE_ITEMS_MAX},
    media_type,
    space::{FilesQuery, SpaceFile},
};
use std::{
    fs,
    io::{self, ErrorKind},
    path::Path,
};

/// Name of the tree in the program's inputs.
pub(super) const FOLDER_NAME: &str = "folder";
pub(super) const CONCURRENT_FETCHES: usize = 8;

/// Builds the tree in the attempt's folder. Files without a replica on this node are downloaded. Returns the links
/// to replicas too.
pub(super) async fn build(
    runs: &RunExecutor,
    folder: &InputFolder,
    attempt_folder: &Path,
    handle: &AttemptHandle,
) -> Result<(Mount, Vec<LinkedFile>), AttemptError> {
    let files = handle.unless_stopped(list(runs, folder).boxed()).await.ok_or(AttemptError::Stopped)??;
    let paths = mount_paths(files.iter().map(|(key, _)| relative_key(key, &folder.prefix)));
    let root = attempt_folder.join(FOLDER_NAME);
    let total = files.len();
    let numbered = stream::iter(files.into_iter().zip(paths).enumerate());
    let linking = numbered.map(|(index, ((key, id), path))| {
        let target = root.join(path);
        async move {
            let input = LocalInput::get(&runs.store, &id, attempt_folder, handle).await?;
            handle.set_label(&format!("preparing file {} of {total}", index + 1));
            if media_type::is_slide_archive(&input.media_type) {
                return UnpackedSlide::write(&runs.store, &input, target, handle).await.map(|_| None);
            }
            blocking(move || link(input.path(), &target).map(|()| input.linked_at(&target))).await.map_err(|error| {
                match error.kind() {
                    ErrorKind::AlreadyExists | ErrorKind::NotADirectory => AttemptError::failed(format!(
                        "a file and a folder have the same name in '{key}': delete one of them"
                    )),
                    _ => AttemptError::Rejected(format!("cannot add '{key}' to the input folder: {error}")),
                }
            })
        }
    });
    let linking = linking.buffer_unordered(CONCURRENT_FETCHES).try_collect::<Vec<_>>().boxed();
    let links = handle.unless_stopped(linking).await.ok_or(AttemptError::Stopped)??;
    handle.set_label("running");
    Ok((Mount { from: root, name: FOLDER_NAME.to_owned() }, links.into_iter().flatten().collect()))
}

/// Returns the key and the material of every file that the folder has now. A slide of several files gets the key
/// of a folder.
async fn list(runs: &RunExecutor, folder: &InputFolder) -> Result<Vec<(String, MaterialId)>, AttemptError> {
    let InputFolder { space, prefix, files: submitted, .. } = folder;
    let files = list_files(runs, space, prefix).await?;
    if files.len() < *submitted {
        let left = files.len();
        return Err(AttemptError::failed(format!("only {left} of the {submitted} files in '{prefix}' are left")));
    }
    let named = |file: SpaceFile| {
        if media_type::is_slide_archive(&file.media_type) {
            (media_type::unpacked_name(&file.key), file.material)
        } else {
            (file.key, file.material)
        }
    };
    Ok(files.into_iter().map(named).collect())
}

/// Lists the files under a key prefix, in the order of their keys.
pub(super) async fn list_files(runs: &RunExecutor, space: &str, prefix: &str) -> Result<Vec<SpaceFile>, AttemptError> {
    let mut query =
        FilesQuery { prefix: Some(prefix.to_owned()), limit: Some(PAGE_ITEMS_MAX), ..FilesQuery::default() };
    let mut files = Vec::new();
    loop {
        let page = runs.store.client.files(space, &query).await;
        let page =
            page.map_err(|error| AttemptError::Rejected(format!("cannot list '{prefix}' in '{space}': {error}")))?;
        files.extend(page.items);
        if files.len() > INPUT_FOLDER_FILES_MAX {
            return Err(AttemptError::failed(format!("'{prefix}' has grown to over {INPUT_FOLDER_FILES_MAX} files")));
        }
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(files);
        }
    }
}

/// Removes the prefix's folders from a key. Counts slashes, because the two may differ in Unicode normalisation.
fn relative_key<'a>(key: &'a str, prefix: &str) -> &'a str {
    key.splitn(prefix.matches('/').count() + 1, '/').last().unwrap_or(key)
}

/// Creates a hard link and its folders.
pub(super) fn link(file: &Path, target: &Path) -> io::Result<()> {
    target.parent().map_or(Ok(()), fs::create_dir_all)?;
    match fs::hard_link(file, target) {
        // Some file systems have no hard links.
        Err(error) if error.kind() != ErrorKind::AlreadyExists => fs::copy(file, target).map(drop),
        linked => linked,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_start_after_the_last_slash_of_the_prefix() {
        for (prefix, path) in [("", "runs/M1/a.bcl"), ("runs/M1/", "a.bcl"), ("runs/M", "M1/a.bcl")] {
            assert_eq!(relative_key("runs/M1/a.bcl", prefix), path);
        }
    }
}
