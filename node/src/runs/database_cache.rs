//! Keeps the files of databases that this node has no replica of, and links them into the folders of runs.
//!
//! A cached file is named `ID.HASH`, because each run verifies it.

use super::{
    RunExecutor, RunJob,
    attempt_state::AttemptHandle,
    cache_folder::{self, UNUSED_TTL, mark_used},
    error::AttemptError,
    input::LocalInput,
    input_folder::{CONCURRENT_FETCHES, link, list_files},
    linked_file::{LinkOrigin, LinkedFile},
};
use crate::spawn_helpers::blocking;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use microtome_pipeline::{Mount, mount_paths};
use microtome_proto::{MaterialId, internal::DatabaseFile, pipeline::DATABASES, provenance::RunFolder};
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Builds a tree of hard links for each database of a run. Returns the links too.
pub(super) async fn mounts(
    runs: &RunExecutor,
    job: &RunJob,
    work: &Path,
    handle: &AttemptHandle,
) -> Result<(Vec<Mount>, Vec<LinkedFile>), AttemptError> {
    let mut databases = BTreeMap::<&str, Vec<DatabaseFile>>::new();
    for file in &job.details.databases {
        databases.entry(file.key.split('/').next().unwrap_or_default()).or_default().push(file.clone());
    }
    for database in &job.details.large_databases {
        databases.insert(&database.name, list_unchanged(runs, database).await?);
    }
    let mut mounts = Vec::new();
    let mut links = Vec::new();
    for (index, (name, files)) in databases.into_iter().enumerate() {
        let root = work.join("databases").join(index.to_string());
        links.extend(build(runs, name, &files, &root, work, handle).await?);
        mounts.push(Mount { from: root, name: name.to_owned() });
    }
    Ok((mounts, links))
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
) -> Result<Vec<LinkedFile>, AttemptError> {
    let io_error = |error: io::Error| AttemptError::Rejected(format!("cannot prepare the database '{name}': {error}"));
    let (cache, lock) = runs.databases.entry(name);
    // Runs take turns, so that each file is fetched once.
    let _filling = lock.write().await;
    let paths = mount_paths(files.iter().map(|file| file.key.split_once('/').map_or("", |(_, path)| path)));
    let targets: Vec<_> =
        files.iter().zip(paths).map(|(file, path)| (file.material.clone(), root.join(path))).collect();
    let folder = cache.clone();
    let (mut links, missing) = blocking(move || link_cached(&folder, targets)).await.map_err(io_error)?;
    let total = missing.len();
    let fetching = stream::iter(missing.into_iter().enumerate()).map(|(index, (id, target))| {
        let cache = cache.clone();
        async move {
            let file = LocalInput::get(&runs.store, &id, work, handle).await?;
            handle.set_label(&format!("preparing file {} of {total} of the database '{name}'", index + 1));
            blocking(move || link_and_keep(&file, &target, &cache)).await.map_err(io_error)
        }
    });
    let fetched: Vec<_> = fetching.buffer_unordered(CONCURRENT_FETCHES).try_collect().boxed().await?;
    links.extend(fetched.into_iter().flatten());
    Ok(links)
}

/// A material, and the path at which a run wants it.
type Target = (MaterialId, PathBuf);

/// Links the files that the cache has. Returns the links, and the targets that remain. Blocks.
fn link_cached(cache: &Path, targets: Vec<Target>) -> io::Result<(Vec<LinkedFile>, Vec<Target>)> {
    mark_used(cache)?;
    let hashes: HashMap<_, _> = fs::read_dir(cache)?.flatten().filter_map(|file| id_and_hash(&file.path())).collect();
    let mut links = Vec::new();
    let mut missing = Vec::new();
    for (material, path) in targets {
        if let Some(blake3) = hashes.get(&material)
            && let cached = cached_path(cache, &material, blake3)
            && link(&cached, &path).is_ok()
        {
            links.push(LinkedFile { material, path, blake3: blake3.clone(), origin: LinkOrigin::Cached(cached) });
        } else {
            missing.push((material, path));
        }
    }
    Ok((links, missing))
}

/// Returns the link if it leads to a replica. A file that was downloaded goes into the cache. Blocks.
fn link_and_keep(file: &LocalInput, target: &Path, cache: &Path) -> io::Result<Option<LinkedFile>> {
    link(file.path(), target)?;
    let linked = file.linked_at(target);
    if linked.is_none() {
        File::open(file.path())?.sync_all()?;
        fs::rename(file.path(), cached_path(cache, &file.id, &file.blake3))?;
    }
    Ok(linked)
}

fn cached_path(cache: &Path, material: &MaterialId, blake3: &str) -> PathBuf {
    cache.join(format!("{material}.{blake3}"))
}

fn id_and_hash(cached: &Path) -> Option<(MaterialId, String)> {
    let (id, blake3) = cached.file_name()?.to_str()?.rsplit_once('.')?;
    Some((id.parse().ok()?, blake3.to_owned()))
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
        let current: HashSet<_> = files.into_iter().map(|file| file.material).collect();
        let removing = blocking(move || {
            fs::read_dir(folder)?
                .flatten()
                .map(|file| file.path())
                .filter(|path| id_and_hash(path).is_none_or(|(id, _)| !current.contains(&id)))
                .try_for_each(fs::remove_file)
        });
        if let Err(error) = removing.await {
            tracing::warn!(%error, database = name, "cannot remove an old file of a database");
        }
    }
}
