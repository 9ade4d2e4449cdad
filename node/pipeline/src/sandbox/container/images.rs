//! Loads a package's image on first use and keeps it until the package is removed.
//!
//! Images are tagged with the identity of the archive file on this disk. Names inside the archive are never used.

use super::{super::SandboxError, podman::Podman};
use crate::working_folders::TreeUsage;
use std::{
    collections::HashSet,
    ffi::OsString,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::task::spawn_blocking;

const REPOSITORY: &str = "localhost/microtome-pipeline";
/// Maximum unpacked size of an image. Podman has no such limit.
const IMAGE_MAX: u64 = 50 << 30;
/// Minimum interval between size checks while loading.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Podman {
    /// Returns the name of an archive's image, loading it first if necessary.
    pub(super) async fn image(&self, archive: &Path) -> Result<String, SandboxError> {
        let name = name(archive)?;
        let _one_at_a_time = self.loading.lock().await;
        if self.invoke(&["image", "exists", &name]).await?.is_ok() {
            return Ok(name);
        }
        let id = self.load(archive).await?;
        let io_error = |reason: String| SandboxError::from(io::Error::other(reason));
        self.invoke(&["tag", &id, &name]).await?.map_err(io_error)?;
        // Remove the archive's tags, which could impersonate another image.
        let names =
            self.invoke(&["image", "inspect", "--format", "{{join .RepoTags \" \"}}", &id]).await?.map_err(io_error)?;
        let others: Vec<&str> =
            names.split(' ').filter(|name| !name.is_empty() && !name.starts_with(REPOSITORY)).collect();
        if !others.is_empty() {
            let args: Vec<&str> = ["untag", &id].into_iter().chain(others).collect();
            self.invoke(&args).await?.map_err(io_error)?;
        }
        Ok(name)
    }

    /// Deletes an archive's image unless something else uses it. The archive must still exist.
    pub(in crate::sandbox) async fn remove_image(&self, archive: &Path) -> io::Result<()> {
        let name = name(archive)?;
        let _one_at_a_time = self.loading.lock().await;
        if self.invoke(&["image", "exists", &name]).await?.is_err() {
            return Ok(());
        }
        self.invoke(&["rmi", &name]).await?.map(drop).map_err(io::Error::other)
    }

    async fn load(&self, archive: &Path) -> Result<String, SandboxError> {
        let before = list_entries(&self.layers);
        let mut source = OsString::from("oci-archive:");
        source.push(archive);
        let mut pull = self.command();
        pull.args(["pull", "--quiet"]).arg(source);
        let mut loaded = Box::pin(pull.output());
        let mut interval = POLL_INTERVAL;
        let output = loop {
            tokio::select! {
                output = &mut loaded => break output?,
                () = tokio::time::sleep(interval) => {}
            }
            let (since, layers, before) = (Instant::now(), self.layers.clone(), before.clone());
            let bytes = spawn_blocking(move || size_of_new(&layers, &before)).await.map_err(io::Error::other)?;
            if bytes > IMAGE_MAX {
                let reason = format!("its image unpacks to more than {} GiB", IMAGE_MAX >> 30);
                return Err(SandboxError::Program(reason));
            }
            interval = POLL_INTERVAL.max(since.elapsed() * 10);
        };
        let text = String::from_utf8_lossy(if output.status.success() { &output.stdout } else { &output.stderr });
        let last = text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default().to_owned();
        if output.status.success() {
            Ok(last)
        } else {
            Err(SandboxError::Program(format!("its image cannot be loaded: {last}")))
        }
    }
}

/// Returns an image name that is unique to this archive file.
fn name(archive: &Path) -> io::Result<String> {
    let metadata = fs::metadata(archive)?;
    let (inode, seconds, nanoseconds) = (metadata.ino(), metadata.mtime(), metadata.mtime_nsec());
    Ok(format!("{REPOSITORY}:{:x}-{inode:x}-{seconds:x}-{nanoseconds:x}-{:x}", metadata.dev(), metadata.len()))
}

fn list_entries(folders: &[PathBuf]) -> HashSet<PathBuf> {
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
    let mut used = TreeUsage::default();
    for new in list_entries(layers).difference(before).filter(|path| path.is_dir()) {
        // Ignore layers that are deleted meanwhile.
        let _ = used.add(new);
    }
    used.bytes
}
