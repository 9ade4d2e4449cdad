//! Crash-safe file and folder operations. All functions block, and all errors include the path.

use std::{
    ffi::OsString,
    fs::{self, File, Permissions},
    io::{self, Write as _},
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

/// Default mode, before the umask.
const MODE: u32 = 0o666;
const PRIVATE: u32 = 0o600;

/// Replaces a file atomically and durably. After a crash it has either the old or the new contents.
///
/// # Errors
/// Fails on an I/O error. The old file is then untouched, unless only the folder sync failed.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_with_mode(path, bytes, MODE)
}

/// Like [`write`], but only the owner can read the file.
///
/// # Errors
/// As [`write`].
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_with_mode(path, bytes, PRIVATE)
}

fn write_with_mode(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let temporary_path = temporary_path(path);
    let written = (|| {
        let mut file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary_path)?;
        if mode == PRIVATE {
            // A leftover temporary file would keep its old mode.
            file.set_permissions(Permissions::from_mode(mode))?;
        }
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&temporary_path, path)
    })();
    if let Err(error) = written {
        let _ = fs::remove_file(&temporary_path);
        return Err(with_path(path)(error));
    }
    sync_parent(path)
}

/// Removes a file durably, if it exists.
///
/// # Errors
/// Fails if the removal or the folder sync fails.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(with_path(path)(error)),
        _ => {}
    }
    sync_parent(path)
}

/// Creates a folder durably, unless it exists.
///
/// # Errors
/// Fails if it cannot be created or synced.
pub fn create_folder(path: &Path) -> io::Result<()> {
    match fs::create_dir(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(with_path(path)(error)),
        _ => {}
    }
    sync_parent(path)
}

/// Renames a file or folder durably: both folders are synced.
///
/// # Errors
/// Fails if the rename or a sync fails.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to).map_err(with_path(from))?;
    sync_parent(to)?;
    if from.parent() != to.parent() {
        sync_parent(from)?;
    }
    Ok(())
}

/// Makes a folder's entries durable.
///
/// # Errors
/// Fails if it cannot be opened or synced.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path).and_then(|folder| folder.sync_all()).map_err(with_path(path))
}

fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), sync_folder)
}

/// Returns the temporary path. A file left there by a crash is never read, and the next write overwrites it.
fn temporary_path(path: &Path) -> PathBuf {
    let mut name: OsString = path.file_name().unwrap_or_default().to_owned();
    name.push(".new");
    path.with_file_name(name)
}

fn with_path(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_replaces_the_file_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state.json");
        write(&path, b"old").unwrap();
        write(&path, b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_private_write_restricts_a_leftover_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("password");
        fs::write(temporary_path(&path), b"half").unwrap();
        write_private(&path, b"whole").unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read(&path).unwrap(), b"whole");
        remove(&path).unwrap();
        remove(&path).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn an_error_names_the_path_and_keeps_its_kind() {
        let dir = tempfile::tempdir().unwrap();
        let error = write(&dir.path().join("nowhere/state.json"), b"x").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
        assert!(error.to_string().contains("nowhere/state.json"), "{error}");
    }
}
