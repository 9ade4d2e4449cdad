//! Loads a package's image on first use and keeps it until the package is removed.
//!
//! Images are tagged with the identity of the archive file on this disk. Names inside the archive are never used.

use super::{super::SandboxError, podman::Podman};
use crate::tree::Used;
use std::{
    collections::HashSet,
    ffi::OsString,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::task::spawn_blocking;

const OURS: &str = "localhost/microtome-pipeline";
/// Maximum unpacked size of an image. Podman has no such limit.
const IMAGE_MAX: u64 = 50 << 30;
/// Minimum interval between size checks while loading.
const REST: Duration = Duration::from_secs(1);

impl Podman {
    /// Returns the name of an archive's image, loading it first if necessary.
    pub(super) async fn image(&self, archive: &Path) -> Result<String, SandboxError> {
        let name = name(archive)?;
        let _one_at_a_time = self.loading.lock().await;
        if self.ask(&["image", "exists", &name]).await?.is_ok() {
            return Ok(name);
        }
        let id = self.load(archive).await?;
        let machine = |why: String| SandboxError::from(io::Error::other(why));
        self.ask(&["tag", &id, &name]).await?.map_err(machine)?;
        // Remove the archive's tags, which could impersonate another image.
        let names =
            self.ask(&["image", "inspect", "--format", "{{join .RepoTags \" \"}}", &id]).await?.map_err(machine)?;
        let others: Vec<&str> = names.split(' ').filter(|name| !name.is_empty() && !name.starts_with(OURS)).collect();
        if !others.is_empty() {
            let words: Vec<&str> = ["untag", &id].into_iter().chain(others).collect();
            self.ask(&words).await?.map_err(machine)?;
        }
        Ok(name)
    }

    /// Deletes an archive's image unless something else uses it. The archive must still exist.
    pub(in crate::sandbox) async fn forget(&self, archive: &Path) -> io::Result<()> {
        let name = name(archive)?;
        let _one_at_a_time = self.loading.lock().await;
        if self.ask(&["image", "exists", &name]).await?.is_err() {
            return Ok(());
        }
        self.ask(&["rmi", &name]).await?.map(drop).map_err(io::Error::other)
    }

    async fn load(&self, archive: &Path) -> Result<String, SandboxError> {
        let before = inside(&self.layers);
        let mut source = OsString::from("oci-archive:");
        source.push(archive);
        let mut pull = self.command();
        pull.args(["pull", "--quiet"]).arg(source);
        let mut loaded = Box::pin(pull.output());
        let mut rest = REST;
        let output = loop {
            tokio::select! {
                output = &mut loaded => break output?,
                () = tokio::time::sleep(rest) => {}
            }
            let (since, layers, before) = (Instant::now(), self.layers.clone(), before.clone());
            let bytes = spawn_blocking(move || size_of_new(&layers, &before)).await.map_err(io::Error::other)?;
            if bytes > IMAGE_MAX {
                let why = format!("its image unpacks to more than {} GiB", IMAGE_MAX >> 30);
                return Err(SandboxError::Program(why));
            }
            rest = REST.max(since.elapsed() * 10);
        };
        let said = String::from_utf8_lossy(if output.status.success() { &output.stdout } else { &output.stderr });
        let last = said.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default().to_owned();
        match output.status.success() {
            true => Ok(last),
            false => Err(SandboxError::Program(format!("its image cannot be loaded: {last}"))),
        }
    }
}

/// Returns an image name that is unique to this archive file.
fn name(archive: &Path) -> io::Result<String> {
    let about = fs::metadata(archive)?;
    let (inode, seconds, nanoseconds) = (about.ino(), about.mtime(), about.mtime_nsec());
    Ok(format!("{OURS}:{:x}-{inode:x}-{seconds:x}-{nanoseconds:x}-{:x}", about.dev(), about.len()))
}

fn inside(folders: &[PathBuf]) -> HashSet<PathBuf> {
    folders
        .iter()
        .filter_map(|folder| fs::read_dir(folder).ok())
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

/// Bytes of the layers that were not there before.
fn size_of_new(layers: &[PathBuf], before: &HashSet<PathBuf>) -> u64 {
    let mut used = Used::default();
    for new in inside(layers).difference(before).filter(|path| path.is_dir()) {
        // Ignore layers that are deleted meanwhile.
        let _ = used.add(new);
    }
    used.bytes
}
