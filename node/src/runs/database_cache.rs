//! Keeps the files of databases that this node has no replica of, and links them into the folders of runs.

use super::{
    RunExecutor, RunJob,
    attempt_state::AttemptHandle,
    cache_folder::{self, UNUSED_TTL, mark_used},
    error::AttemptError,
    input::LocalInput,
    input_folder::{CONCURRENT_FETCHES, link, list_files},
};
use crate::spawn_helpers::blocking;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use microtome_pipeline::{Mount, mount_paths};
use microtome_proto::{MaterialId, internal::DatabaseFile, pipeline::DATABASES, provenance::RunFolder};
use std::{
    collections::{BTreeMap, HashSet},
    fs::{self, File},
    io,
    path::Path,
    sync::Arc,
};

/// Builds a tree of hard links for each database of a run.
pub(super) async fn mounts(
    runs: &RunExecutor,
    job: &RunJob,
    work: &Path,
    handle: &AttemptHandle,
) -> Result<Vec<Mount>, AttemptError> {
    let mut databases = BTreeMap::<&str, Vec<DatabaseFile>>::new();
    for file in &job.details.databases {
        databases.entry(file.key.split('/').next().unwrap_or_default()).or_default().push(file.clone());
    }
    for database in &job.details.large_databases {
        databases.insert(&database.name, list_unchanged(runs, database).await?);
    }
    let mut mounts = Vec::new();
    for (index, (name, files)) in databases.into_iter().enumerate() {
        let root = work.join("databases").join(index.to_string());
        build(runs, name, &files, &root, work, handle).await?;
        mounts.push(Mount { from: root, name: name.to_owned() });
    }
    Ok(mounts)
}

async fn list_unchanged(runs: &RunExecutor, database: &RunFolder) -> Result<Vec<DatabaseFile>, AttemptError> {
    let name = &database.name;
    let files = list_files(runs, DATABASES, &format!("{name}/")).await?;
    if RunFolder::of(name, files.iter().map(|file| (&*file.key, &*file.etag))) != *database {
        return Err(AttemptError::failed(format!(
            "the database '{name}' has changed since the run was submitted: submit it again"
        )));
    }
    Ok(files.into_iter().map(|file| DatabaseFile { key: file.key, material: file.material }).collect())
}

async fn build(
    runs: &RunExecutor,
    name: &str,
    files: &[DatabaseFile],
    root: &Path,
    work: &Path,
    handle: &AttemptHandle,
) -> Result<(), AttemptError> {
    let io_error = |error: io::Error| AttemptError::Rejected(format!("cannot prepare the database '{name}': {error}"));
    let (cache, lock) = runs.databases.entry(name);
    // Runs take turns, so that each file is fetched once.
    let _filling = lock.write().await;
    let paths = mount_paths(files.iter().map(|file| file.key.split_once('/').map_or("", |(_, path)| path)));
    let targets: Vec<_> =
        files.iter().zip(paths).map(|(file, path)| (file.material.clone(), root.join(path))).collect();
    let folder = cache.clone();
    let missing = blocking(move || {
        mark_used(&folder)?;
        let is_linked = |id: &MaterialId, target: &Path| {
            folder.join(id.as_str()).exists() && link(&folder.join(id.as_str()), target).is_ok()
        };
        Ok(targets.into_iter().filter(|(id, target)| !is_linked(id, target)).collect::<Vec<_>>())
    });
    let missing = missing.await.map_err(io_error)?;
    let total = missing.len();
    let fetching = stream::iter(missing.into_iter().enumerate()).map(Ok).try_for_each_concurrent(
        CONCURRENT_FETCHES,
        |(index, (id, target))| {
            let cached = cache.join(id.as_str());
            async move {
                let file = LocalInput::get(&runs.store, &id, work, handle).await?;
                handle.set_label(&format!("preparing file {} of {total} of the database '{name}'", index + 1));
                let keeping = blocking(move || {
                    link(file.path(), &target)?;
                    if file.is_fetched() {
                        File::open(file.path())?.sync_all()?;
                        fs::rename(file.path(), cached)?;
                    }
                    Ok(())
                });
                keeping.await.map_err(io_error)
            }
        },
    );
    fetching.boxed().await
}

/// Removes files that have left their database, and unused databases. Runs keep their own links.
pub(super) async fn clean_up(runs: &Arc<RunExecutor>) {
    let owner = Arc::clone(runs);
    for (name, unused) in blocking(move || Ok(owner.databases.entries())).await.unwrap_or_default() {
        let (folder, lock) = runs.databases.entry(&name);
        let Ok(_removing) = lock.try_write() else { continue };
        let Ok(files) = list_files(runs, DATABASES, &format!("{name}/")).await else { continue };
        if files.is_empty() || unused >= UNUSED_TTL || runs.store.space.is_full() {
            cache_folder::remove(folder).await;
            continue;
        }
        let current: HashSet<_> = files.into_iter().map(|file| folder.join(file.material.as_str())).collect();
        let removing = blocking(move || {
            fs::read_dir(folder)?
                .flatten()
                .map(|file| file.path())
                .filter(|path| !current.contains(path))
                .try_for_each(fs::remove_file)
        });
        if let Err(error) = removing.await {
            tracing::warn!(%error, database = name, "cannot remove an old file of a database");
        }
    }
}
