//! Builds a module's WASI context.

use crate::{ModuleMount, ModuleTask};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};
use wasmtime_wasi::{FsPerms, WasiCtxBuilder, WasiView as _, cli::OutputFile, p1::WasiP1Ctx};

/// Streams that every program has.
const STREAMS: usize = 3;

/// Grants the task's mounts, arguments, environment and output streams. There is no stdin and no network.
pub(super) fn build(task: ModuleTask) -> io::Result<WasiP1Ctx> {
    let mut wasi = WasiCtxBuilder::new();
    wasi.args(&task.arguments).envs(&task.environment);
    wasi.stdout(OutputFile::new(task.stdout)).stderr(OutputFile::new(task.stderr));
    let folders = folders(&task.mounts, &task.scratch)?;
    for (guest, (host, permissions)) in &folders {
        wasi.preopened_dir(host, guest, *permissions).map_err(io::Error::other)?;
    }
    let mut wasi = wasi.build_p1();
    let files = usize::try_from(task.resources.files).unwrap_or(usize::MAX);
    wasi.ctx().table.set_max_capacity(files.saturating_add(folders.len() + STREAMS));
    Ok(wasi)
}

/// Returns the folders to preopen. WASI cannot preopen files, so these are linked into scratch folders, along with
/// placeholders for mounted subfolders.
fn folders(mounts: &[ModuleMount], scratch: &Path) -> io::Result<BTreeMap<String, (PathBuf, FsPerms)>> {
    let links = scratch.join("links");
    match fs::remove_dir_all(&links) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut folders = BTreeMap::new();
    for ModuleMount { host, guest, writable } in mounts {
        // WASI would not follow a symlink out of the folder.
        let host = fs::canonicalize(host)?;
        let link = links.join(guest.trim_start_matches('/'));
        if let Some((parent, _)) = guest.rsplit_once('/').filter(|(parent, _)| !parent.is_empty()) {
            let host_parent = links.join(parent.trim_start_matches('/'));
            fs::create_dir_all(&host_parent)?;
            folders.entry(parent.to_owned()).or_insert((host_parent, FsPerms::ReadOnly));
        }
        if host.is_dir() {
            fs::create_dir_all(&link)?;
            folders.insert(guest.clone(), (host, if *writable { FsPerms::ReadWrite } else { FsPerms::ReadOnly }));
        } else {
            fs::hard_link(&host, &link).or_else(|_| fs::copy(&host, &link).map(drop))?;
        }
    }
    Ok(folders)
}
