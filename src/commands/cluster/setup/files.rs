//! Writes the files in the configuration's folder, durably. Functions take the path of the configuration file.

use crate::commands::local_server::{ADDRESS_FILE, AUTHORITIES_FILE};
use anyhow::Context as _;
use std::{
    fs::{self, DirBuilder, File, Permissions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

/// The units pass the files in this folder as credentials.
pub(super) const SECRETS: &str = "secrets";
/// The node reads it while it runs, so it is no credential of the unit.
pub(super) const ADMISSION_KEY: &str = "admission-key";
const SECRET: &str = "cluster";

/// Fails early if the configuration cannot be written, before any question is asked.
pub(super) fn check_writable(config: &Path) -> anyhow::Result<()> {
    let folder = folder_of(config);
    let probe = fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    probe.map(drop).with_context(|| {
        format!("cannot write to {}: run this command with sudo, or choose a file with --config", folder.display())
    })
}

pub(super) fn random<const LEN: usize>() -> anyhow::Result<[u8; LEN]> {
    let mut bytes = [0; LEN];
    aws_lc_rs::rand::fill(&mut bytes).ok().context("the system provides no random numbers")?;
    Ok(bytes)
}

/// Keeps a secret that was placed there, since existing data and tokens may depend on it.
pub(super) fn existing_or_new_secret(config: &Path) -> anyhow::Result<String> {
    existing_secret(config)?.map_or_else(|| random::<32>().map(hex::encode), Ok)
}

fn existing_secret(config: &Path) -> anyhow::Result<Option<String>> {
    let path = config.with_file_name(SECRETS).join(SECRET);
    match fs::read_to_string(&path) {
        Ok(secret) => Ok(Some(secret.trim_end().to_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Returns the path of the secret's file.
pub(super) fn write_secret(config: &Path, secret: &str) -> anyhow::Result<PathBuf> {
    let folder = config.with_file_name(SECRETS);
    let path = folder.join(SECRET);
    if existing_secret(config)?.is_some_and(|existing| existing != secret) {
        anyhow::bail!("{} contains the secret of another cluster: move it to a safe place first", path.display());
    }
    let created = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
    created.with_context(|| format!("cannot create {}", folder.display()))?;
    replace(&path, &format!("{secret}\n"), 0o600).map(|()| path)
}

/// Only the owner and the group can read it, because secrets may be added later.
pub(super) fn write_configuration(config: &Path, text: &str) -> anyhow::Result<()> {
    replace(config, text, 0o640)
}

/// Replaces a configuration that may have been written by hand. It keeps its owner, its mode and links to it.
pub(super) fn edit_configuration(config: &Path, text: &str) -> anyhow::Result<()> {
    let path = config.canonicalize()?;
    let before = fs::metadata(&path)?;
    replace(&path, text, before.mode())?;
    std::os::unix::fs::chown(&path, Some(before.uid()), None)
        .with_context(|| format!("cannot give {} back to its owner", path.display()))
}

pub(super) fn write_authorities(config: &Path, pem: &str) -> anyhow::Result<()> {
    if pem.is_empty() { Ok(()) } else { replace(&config.with_file_name(AUTHORITIES_FILE), pem, 0o644) }
}

/// Names the [server that commands call](crate::commands::local_server), or leaves that to their default.
pub(super) fn write_local_server(config: &Path, url: Option<&str>) -> anyhow::Result<()> {
    let file = config.with_file_name(ADDRESS_FILE);
    match url {
        Some(url) => replace(&file, &format!("{url}\n"), 0o644),
        None if file.exists() => fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display())),
        None => Ok(()),
    }
}

/// Replaces a file atomically. It keeps its group.
pub(super) fn replace(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let write = || {
        let mut file = tempfile::NamedTempFile::new_in(folder_of(path))?;
        file.write_all(text.as_bytes())?;
        std::os::unix::fs::fchown(&file, None, fs::metadata(path).ok().map(|before| before.gid()))?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        File::open(folder_of(path))?.sync_all()
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}
