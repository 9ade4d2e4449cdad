//! The template for a new pipeline: a working example to adapt.

use crate::{Package, PackageError};
use microtome_proto::pipeline::Manifest;
use std::{fs, io, path::Path};

/// Placeholder for the pipeline's name.
const NAME: &str = "NAME";
const MANIFEST: &str = include_str!("files/pipeline.toml");
const FILES: &[(&str, &str)] = &[
    ("pipeline.toml", MANIFEST),
    ("form.json", include_str!("files/form.json")),
    ("main.py", include_str!("files/main.py")),
    ("microtome.py", include_str!("files/microtome.py")),
    ("README.md", include_str!("files/README.md")),
];

/// Creates a Python pipeline that measures tissue. The folder may exist if it is empty.
///
/// # Errors
/// Fails if the name is invalid or the folder cannot be written.
pub fn new_package(folder: &Path, name: &str) -> Result<Package, PackageError> {
    let invalid = |reason: String| PackageError::Invalid(reason);
    // Validate the name first. A valid name has no quotes, so it cannot break out of the TOML string.
    let manifest: Manifest = toml::from_str(MANIFEST).map_err(|error| invalid(error.to_string()))?;
    Manifest { name: name.to_owned(), ..manifest }.check().map_err(invalid)?;
    let io_error = |path: &Path, source| PackageError::Io { path: path.to_owned(), source };
    fs::create_dir_all(folder).map_err(|error| io_error(folder, error))?;
    if fs::read_dir(folder).map_err(|error| io_error(folder, error))?.next().is_some() {
        return Err(io_error(folder, io::Error::new(io::ErrorKind::DirectoryNotEmpty, "the folder is not empty")));
    }
    for (file, text) in FILES {
        let path = folder.join(file);
        fs::write(&path, text.replace(NAME, name)).map_err(|error| io_error(&path, error))?;
    }
    Package::open(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_pipeline_needs_a_valid_name_and_an_empty_folder() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("new");
        let package = new_package(&folder, "count-cells").unwrap();
        assert_eq!(package.manifest.title(), "count-cells@0.1.0");
        assert!(package.form["properties"]["background"].is_object());
        assert!(matches!(new_package(&folder, "count-cells"), Err(PackageError::Io { .. })));
        let rejection = new_package(&dir.path().join("other"), "Count \"cells\"").unwrap_err();
        assert!(rejection.to_string().contains("'name'") && !dir.path().join("other").exists(), "{rejection}");
    }
}
