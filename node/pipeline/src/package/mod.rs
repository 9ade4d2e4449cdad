//! Unpacks untrusted package archives atomically.
//!
//! This module decides what an archive may contain and how large it may get. Only [`staging`] writes to disk; the
//! readers for each format pass their entries to it.

mod compressed;
mod icon_and_documents;
mod limits;
mod pack;
mod parameter_schema_conversion;
mod path_validation;
mod staging;
mod tar;
mod zip;
mod zstd;

pub use limits::UnpackLimits;
pub use pack::pack;

use compressed::Compression;
use microtome_proto::{
    pipeline::{Kind, Manifest, PIPELINE_TEXT_LEN_MAX},
    text,
};
use serde_json::{Value, json};
use staging::Staging;
use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read as _},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

const MANIFEST: &str = "pipeline.toml";
/// File that holds the parameter schema.
const FORM: &str = "form.json";

/// An unpacked package.
#[derive(Debug, Clone, PartialEq)]
pub struct Package {
    /// Root folder. It must not be modified while a program of the package is running.
    pub folder: PathBuf,
    /// Contents of `pipeline.toml`.
    pub manifest: Manifest,
    /// JSON Schema of the parameters. Always an object.
    pub form: Value,
}

/// Error from packing, unpacking or opening a package.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    /// The package is invalid. The message is for its author and names the entry.
    #[error("{0}")]
    Invalid(String),
    /// A local I/O error, such as a full disk.
    #[error("{}: {source}", path.display())]
    Io {
        /// The path that could not be read or written.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl PackageError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, source }
    }

    /// Creates an error about one archive entry.
    pub(crate) fn entry(name: &str, reason: impl std::fmt::Display) -> Self {
        let printable: String = name.chars().filter(|char| !char.is_control()).take(200).collect();
        Self::Invalid(format!("'{printable}': {reason}"))
    }
}

/// Unpacks a `.zip`, `.tar.gz`, `.tar.xz` or `.tar.zst` to the folder `into`, which must not exist. The format is
/// detected from the contents. Blocks.
///
/// On success the whole folder is durable. After a rejection or a power failure it does not exist. Leftovers of an
/// earlier attempt are deleted.
///
/// # Errors
/// Fails if the package is invalid, or on an I/O error.
pub fn unpack(package: &Path, into: &Path, limits: &UnpackLimits) -> Result<Package, PackageError> {
    unpack_checked(package, into, limits, |root| Package::open(root).map(drop))?;
    Package::open(into)
}

/// Like [`unpack`], for the archive of an environment.
///
/// # Errors
/// Fails if the archive is invalid, or on an I/O error.
pub fn unpack_layer(layer: &Path, into: &Path, limits: &UnpackLimits) -> Result<(), PackageError> {
    unpack_checked(layer, into, limits, |_| Ok(()))
}

fn unpack_checked(
    package: &Path,
    into: &Path,
    limits: &UnpackLimits,
    check: impl FnOnce(&Path) -> Result<(), PackageError>,
) -> Result<(), PackageError> {
    let taken = || io::Error::new(ErrorKind::AlreadyExists, "the folder already exists");
    if fs::symlink_metadata(into).is_ok() {
        return Err(PackageError::io(into)(taken()));
    }
    let mut file = File::open(package).map_err(PackageError::io(package))?;
    let len = file.metadata().map_err(PackageError::io(package))?.len();
    let mut magic = Vec::new();
    file.by_ref().take(6).read_to_end(&mut magic).map_err(PackageError::io(package))?;

    let mut staging = Staging::create(into, limits, len)?;
    match Compression::detect(&magic) {
        Some(compression) => tar::read(compression.open(package)?, &mut staging)?,
        None if magic.starts_with(b"PK") => zip::read(package, &mut staging)?,
        None => {
            let reason = "this is neither a .zip nor a .tar.gz, .tar.xz or .tar.zst";
            return Err(PackageError::Invalid(reason.to_owned()));
        }
    }
    let root = staging.create_symlinks()?;
    check(&root)?;
    staging.publish(&root, into)
}

impl Package {
    /// Opens an unpacked package.
    ///
    /// # Errors
    /// Fails if `pipeline.toml` or `form.json` is invalid, or the program is missing.
    pub fn open(folder: &Path) -> Result<Self, PackageError> {
        let manifest = read_text(folder, MANIFEST)?.ok_or_else(|| {
            PackageError::Invalid(format!(
                "there is no '{MANIFEST}' at the root of the package: add one to describe the pipeline"
            ))
        })?;
        let mut manifest: Manifest = toml::from_str(&manifest).map_err(|error| {
            let before = error.span().and_then(|span| manifest.get(..span.start)).unwrap_or_default();
            let line = before.matches('\n').count() + 1;
            PackageError::entry(MANIFEST, format!("line {line}: {}", error.message()))
        })?;
        manifest.check().map_err(|reason| PackageError::entry(MANIFEST, reason))?;
        let form = match read_text(folder, FORM)? {
            Some(form) => serde_json::from_str(&form).map_err(|error| {
                let line = form.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
                let invisible = text::find_invisible(line);
                let reason =
                    invisible.map(|(_, name)| format!(": this line contains {name}, use a plain space instead"));
                PackageError::entry(FORM, format!("{error}{}", reason.unwrap_or_default()))
            })?,
            None => json!({"type": "object", "additionalProperties": false}),
        };
        if !form.is_object() {
            return Err(PackageError::entry(FORM, "it must be a JSON Schema object"));
        }
        let form = parameter_schema_conversion::convert(form).map_err(|reason| PackageError::entry(FORM, reason))?;
        icon_and_documents::complete(folder, &mut manifest).map_err(|reason| PackageError::entry(MANIFEST, reason))?;
        let package = Self { folder: folder.to_owned(), manifest, form };
        package.check_programs().map_err(|reason| PackageError::entry(MANIFEST, reason))?;
        Ok(package)
    }

    /// Checks that the package contains the programs that it starts. A command without a slash is resolved at run time
    /// and is not checked.
    fn check_programs(&self) -> Result<(), String> {
        let Manifest { kind, command, merge, image, .. } = &self.manifest;
        let is_file = |path: &str| fs::metadata(self.folder.join(path)).ok().filter(fs::Metadata::is_file);
        for word in [command.first(), merge.first()].into_iter().flatten() {
            let of_package = match kind {
                Kind::Process => word.contains('/') && !word.starts_with('/'),
                Kind::Wasm => true,
                Kind::Container => false,
            };
            match is_file(word) {
                _ if !of_package => {}
                None => return Err(format!("the command '{word}' is not a file in the package")),
                Some(file) if *kind == Kind::Process && file.permissions().mode() & 0o111 == 0 => {
                    return Err(format!("the command '{word}' is not executable: run 'chmod +x' on it before packing"));
                }
                Some(_) => {}
            }
        }
        for path in self.manifest.paths.in_package() {
            let (top, below) = path.split_once('/').unwrap_or((path, ""));
            let exists = fs::symlink_metadata(self.folder.join(top)).is_ok();
            if exists && !(below.is_empty() && self.folder.join(top).is_dir()) {
                return Err(format!(
                    "'paths': '/pipeline/{path}' conflicts with the package's own '{top}': choose another folder"
                ));
            }
        }
        match image {
            Some(image) if is_file(image).is_none() => Err(format!("the image '{image}' is not a file in the package")),
            _ => Ok(()),
        }
    }
}

/// Reads a small text file of a package. Returns `None` if it does not exist.
pub(crate) fn read_text(folder: &Path, name: &str) -> Result<Option<String>, PackageError> {
    let path = folder.join(name);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(PackageError::io(&path)(error)),
    };
    let mut bytes = Vec::new();
    let limit = PIPELINE_TEXT_LEN_MAX as u64 + 1;
    file.take(limit).read_to_end(&mut bytes).map_err(|error| PackageError::entry(name, error))?;
    if bytes.len() > PIPELINE_TEXT_LEN_MAX {
        return Err(PackageError::entry(name, format!("it is larger than {} KiB", PIPELINE_TEXT_LEN_MAX >> 10)));
    }
    text::decode(crate::old_data::with_byte_order_mark(bytes))
        .map(Some)
        .map_err(|error| PackageError::entry(name, error))
}

#[cfg(test)]
#[path = "unpack_test.rs"]
mod unpack_test;
