//! Inspects a replica's folder at startup.

use super::{FILE, MANIFEST, Manifest};
use crate::storage::disk::is_lost;
use microtome_proto::MaterialId;
use rustix::io::Errno;
use std::{fs, io, path::Path};

/// Number of retries after `EIO`.
const READ_RETRIES: usize = 2;

/// Returns the folder's manifest and the actual file size, or the reason why it is not a valid replica.
///
/// # Errors
/// The outer error may be transient, such as running out of file descriptors, and says nothing about the replica.
pub(super) fn inspect_replica(id: &MaterialId, folder: &Path) -> io::Result<Result<(Manifest, u64), String>> {
    let bytes = match read_with_retries(&folder.join(MANIFEST)) {
        Err(error) if is_lost(&error) => return Ok(Err(format!("its manifest cannot be read: {error}"))),
        bytes => bytes?,
    };
    let manifest = match Manifest::read(&bytes) {
        Ok(manifest) if manifest.replica.material == *id => manifest,
        // The move to the fallback id was interrupted.
        Ok(manifest) if manifest.fallback_id() == *id => manifest.with_id(id.clone()),
        Ok(manifest) => return Ok(Err(format!("its manifest belongs to {}", manifest.replica.material))),
        Err(reason) => return Ok(Err(format!("its manifest cannot be read: {reason}"))),
    };
    let len = match fs::metadata(folder.join(FILE)) {
        Err(error) if is_lost(&error) => 0,
        metadata => metadata?.len(),
    };
    Ok(Ok((manifest, len)))
}

/// Reads a file, retrying after `EIO`, which can be transient.
fn read_with_retries(path: &Path) -> io::Result<Vec<u8>> {
    let mut read = fs::read(path);
    for _ in 0..READ_RETRIES {
        match &read {
            Err(error) if error.raw_os_error() == Some(Errno::IO.raw_os_error()) => read = fs::read(path),
            _ => break,
        }
    }
    read
}
