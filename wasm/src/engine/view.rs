//! Builds a module's WASI context.

use crate::{Place, Task};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};
use wasmtime_wasi::{FsPerms, WasiCtxBuilder, WasiView as _, cli::OutputFile, p1::WasiP1Ctx};

/// Streams that every program has.
const STREAMS: usize = 3;

/// Grants the task's mounts, arguments, environment and output streams. There is no stdin and no network.
pub(super) fn of(task: Task) -> io::Result<WasiP1Ctx> {
    let mut wasi = WasiCtxBuilder::new();
    wasi.args(&task.arguments).envs(&task.environment);
    wasi.stdout(OutputFile::new(task.stdout)).stderr(OutputFile::new(task.stderr));
    let folders = folders(&task.places, &task.own)?;
    for (inside, (here, may)) in &folders {
        wasi.preopened_dir(here, inside, *may).map_err(io::Error::other)?;
    }
    let mut wasi = wasi.build_p1();
    let files = usize::try_from(task.resources.files).unwrap_or(usize::MAX);
    wasi.ctx().table.set_max_capacity(files.saturating_add(folders.len() + STREAMS));
    Ok(wasi)
}

/// Returns the folders to preopen. WASI cannot preopen files, so these are linked into scratch folders, along with
/// placeholders for mounted subfolders.
fn folders(places: &[Place], own: &Path) -> io::Result<BTreeMap<String, (PathBuf, FsPerms)>> {
    let links = own.join("links");
    match fs::remove_dir_all(&links) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut folders = BTreeMap::new();
    for Place { here, inside, writable } in places {
        // WASI would not follow a symlink out of the folder.
        let here = fs::canonicalize(here)?;
        let link = links.join(inside.trim_start_matches('/'));
        if let Some((above, _)) = inside.rsplit_once('/').filter(|(above, _)| !above.is_empty()) {
            let around = links.join(above.trim_start_matches('/'));
            fs::create_dir_all(&around)?;
            folders.entry(above.to_owned()).or_insert((around, FsPerms::ReadOnly));
        }
        if here.is_dir() {
            fs::create_dir_all(&link)?;
            folders.insert(inside.clone(), (here, if *writable { FsPerms::ReadWrite } else { FsPerms::ReadOnly }));
        } else {
            fs::hard_link(&here, &link).or_else(|_| fs::copy(&here, &link).map(drop))?;
        }
    }
    Ok(folders)
}
