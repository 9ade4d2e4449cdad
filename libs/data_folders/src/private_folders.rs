//! Data folders that only their owner can enter.

use std::{
    fs::{self, DirBuilder, Permissions},
    io,
    os::unix::fs::{DirBuilderExt as _, PermissionsExt as _},
    path::Path,
};

/// Permission bits for group and others.
const OTHERS: u32 = 0o077;

/// Sets the umask so that new files and folders are private. Servers call this before they open anything.
pub fn set_private_umask() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(OTHERS));
}

/// Creates a data folder with mode 0700, or restricts an existing one. This also protects its contents without touching
/// each file.
///
/// # Errors
/// Fails if it cannot be created. A folder of another owner only causes a warning.
pub fn private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    restrict(path)
}

/// Removes the permissions of group and others from a file or folder.
///
/// # Errors
/// Fails if its metadata cannot be read.
pub fn restrict(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & OTHERS == 0 {
        return Ok(());
    }
    match fs::set_permissions(path, Permissions::from_mode(mode & 0o777 & !OTHERS)) {
        Ok(()) => tracing::info!(path = %path.display(), "removed access for other accounts of this machine"),
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "other accounts of this machine can read this path: run 'chmod go=' on it");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_and_existing_folders_are_closed_to_others() {
        let dir = tempfile::tempdir().unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let new = dir.path().join("a/new");
        private_folder(&new).unwrap();
        assert_eq!(mode(&new), 0o700);
        let old = dir.path().join("old");
        fs::create_dir(&old).unwrap();
        fs::set_permissions(&old, Permissions::from_mode(0o755)).unwrap();
        private_folder(&old).unwrap();
        assert_eq!(mode(&old), 0o700);
        let file = dir.path().join("file");
        fs::write(&file, b"secret").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
        restrict(&file).unwrap();
        assert_eq!(mode(&file), 0o600);
    }
}
