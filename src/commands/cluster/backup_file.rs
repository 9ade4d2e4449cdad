//! Opens and verifies a backup file, which may be encrypted.

use anyhow::Context as _;
use microtome_coordinator::{CoordinatorError, backup::Backup};
use microtome_node::age::{FileCipher, HEADER_LEN_MAX, MAGIC, SecretKeys};
use std::{
    fs::File,
    io::{self, Read as _},
    os::fd::AsRawFd as _,
    path::Path,
};

pub(crate) struct BackupFile {
    pub(crate) backup: Backup,
    /// What `backup` reads if the file is encrypted.
    _decrypted: Option<File>,
}

impl BackupFile {
    /// The error is a [`CoordinatorError`] if the file is at fault, and not the key or this machine.
    pub(crate) fn open(path: &Path, key_file: Option<&Path>) -> anyhow::Result<Self> {
        let mut start = Vec::new();
        File::open(path)
            .and_then(|file| file.take(HEADER_LEN_MAX).read_to_end(&mut start))
            .map_err(|error| unreadable(path, &error))?;
        if start.trim_ascii_start().starts_with(b"-----BEGIN AGE ENCRYPTED FILE-----") {
            anyhow::bail!("{} has the armour of 'age --armor': decrypt it with 'age --decrypt' first", path.display());
        }
        if !start.starts_with(MAGIC.as_bytes()) {
            return Self::open_with(path, None);
        }
        let key_file =
            key_file.with_context(|| format!("{} is encrypted: name its age key with --key-file", path.display()))?;
        let cipher =
            FileCipher::open(&start, &SecretKeys::read(key_file)?).map_err(|error| undecryptable(path, error))?;
        Self::open_with(path, Some(&cipher))
    }

    pub(crate) fn open_with(path: &Path, cipher: Option<&FileCipher>) -> anyhow::Result<Self> {
        let Some(cipher) = cipher else { return Ok(Self { backup: Backup::open(path)?, _decrypted: None }) };
        let (file, decrypted) = (File::open(path)?, unnamed_file()?);
        cipher.decrypt(&file, file.metadata()?.len(), &decrypted).map_err(|error| undecryptable(path, error))?;
        match Backup::open(Path::new(&format!("/proc/self/fd/{}", decrypted.as_raw_fd()))) {
            Err(CoordinatorError::Backup { reason, .. }) => Err(unreadable(path, &reason)),
            opened => Ok(Self { backup: opened?, _decrypted: Some(decrypted) }),
        }
    }
}

/// Holds the plain form of an encrypted backup. It is not beside the backup, and does not outlast the process.
pub(crate) fn unnamed_file() -> anyhow::Result<File> {
    tempfile::tempfile().context("cannot create a temporary file: set TMPDIR to a folder with room for the backup")
}

fn unreadable(path: &Path, reason: &dyn ToString) -> anyhow::Error {
    CoordinatorError::Backup { path: path.to_owned(), reason: reason.to_string() }.into()
}

fn undecryptable(path: &Path, error: io::Error) -> anyhow::Error {
    match error.kind() {
        io::ErrorKind::InvalidData => unreadable(path, &error),
        _ => anyhow::Error::from(error).context(format!("cannot decrypt {}", path.display())),
    }
}
