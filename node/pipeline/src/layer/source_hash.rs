//! Hashes the files that a layer is built from, so that an unchanged environment is not built again.

use super::{environment_of, python_version};
use crate::{Package, PackageError};
use microtome_proto::{pipeline::EnvironmentFormat, text};
use std::{
    collections::BTreeSet,
    env::consts::ARCH,
    fs::{self, File},
    path::Path,
};

/// Hashes a package's `environment` and the local files that it refers to. Blocks.
///
/// # Errors
/// Fails if a file cannot be read, or if the environment installs a local folder.
pub fn source_hash(package: &Package) -> Result<String, PackageError> {
    let (name, format) = environment_of(package)?;
    let mut hasher = blake3::Hasher::new();
    hasher.update(format!("{format:?} {ARCH}\n").as_bytes());
    if format == EnvironmentFormat::Requirements {
        hasher.update(python_version(&package.folder)?.as_bytes());
    }
    let (mut waiting, mut seen) = (vec![package.folder.join(name)], BTreeSet::new());
    while let Some(path) = waiting.pop() {
        if !seen.insert(fs::canonicalize(&path).map_err(PackageError::io(&path))?) {
            continue;
        }
        if path.to_str().and_then(EnvironmentFormat::of).is_none_or(|format| format == EnvironmentFormat::Image) {
            File::open(&path).and_then(|file| hasher.update_reader(file).map(drop)).map_err(PackageError::io(&path))?;
            continue;
        }
        let bytes = fs::read(&path).map_err(PackageError::io(&path))?;
        let text = text::decode(crate::old_data::with_byte_order_mark(bytes))
            .map_err(|error| PackageError::entry(name, error))?;
        // Comments and line ends do not change the environment.
        let lines = text.lines().filter_map(|line| line.split(" #").next()).map(str::trim_end);
        for line in lines.filter(|line| !line.is_empty() && !line.trim_start().starts_with('#')) {
            hasher.update(line.as_bytes()).update(b"\n");
            for word in line.split([' ', '=', '[']).filter(|word| word.contains('.')) {
                let local = path.parent().unwrap_or(Path::new(".")).join(word);
                if word.starts_with('.') && local.is_dir() {
                    let reason =
                        format!("'{word}' is a folder, whose changes would go unnoticed: import it, or list a wheel");
                    return Err(PackageError::entry(name, reason));
                }
                waiting.extend(local.is_file().then_some(local));
            }
        }
    }
    Ok(hasher.finalize().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_of_the_environment_change_the_hash() {
        let dir = tempfile::tempdir().unwrap();
        let package = crate::new_package(dir.path(), "x", crate::Template::Onnx).unwrap();
        let hash = |name: &str, text: &str| {
            fs::write(dir.path().join(name), text).unwrap();
            source_hash(&package)
        };
        hash("more.txt", "pillow\n-r requirements.txt").unwrap();
        let first = hash("requirements.txt", "numpy\n-r more.txt\n").unwrap();
        assert_eq!(hash("main.py", "").unwrap(), first);
        assert_eq!(hash("requirements.txt", "\u{feff}# Needed\r\nnumpy # arrays\r\n\r\n-r more.txt").unwrap(), first);
        let second = hash("more.txt", "pillow==11").unwrap();
        assert_ne!(second, first);
        assert_ne!(hash(".python-version", "3.11\n").unwrap(), second);
        assert!(hash("requirements.txt", "-e .").unwrap_err().to_string().contains("is a folder"));
    }
}
