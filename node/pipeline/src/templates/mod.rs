//! The templates for new pipelines: working examples to adapt.

use crate::{Package, PackageError};
use microtome_proto::pipeline::Manifest;
use std::{fs, io, path::Path};

/// Placeholder for the pipeline's name.
const NAME: &str = "NAME";

/// A working example.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Template {
    /// Measures tissue with Python's standard library.
    Python,
    /// Classifies the tiles of the tissue with ONNX Runtime.
    Onnx,
    /// A Snakemake workflow over several files.
    Snakemake,
    /// An R script that summarises a table.
    R,
    /// Computes features of patches. The model is not included.
    Embed,
}

/// Embeds files of a template's folder, with their names.
macro_rules! files {
    ($folder:literal: $($name:literal),*) => {
        &[$(($name, include_bytes!(concat!($folder, "/", $name)))),*]
    };
}

impl Template {
    fn files(self) -> &'static [(&'static str, &'static [u8])] {
        match self {
            Self::Python => files!("python": "pipeline.toml", "form.json", "README.md", "main.py", "../microtome.py"),
            Self::Onnx => {
                files!("onnx": "pipeline.toml", "form.json", "README.md", "requirements.txt", "Containerfile",
                "main.py", "preparation.py", "tiles.py", "scores.py", "outputs.py", "../embed/region.py",
                "../microtome.py", "make_model.py", "model.onnx")
            }
            Self::Snakemake => {
                files!("snakemake": "pipeline.toml", "form.json", "README.md", "requirements.txt", "Snakefile")
            }
            Self::R => files!("r": "pipeline.toml", "form.json", "README.md", "environment.yml", "main.R"),
            Self::Embed => {
                files!("embed": "pipeline.toml", "form.json", "README.md", "environment.yml", "requirements.txt",
                "main.py", "patches.py", "encoder.py", "clusters.py", "region.py", "check.py", "layouts.py",
                "loaded_model.py", "timm_loader.py", "transformers_loader.py", "../microtome.py")
            }
        }
    }
}

/// Creates a pipeline from a template. The folder may exist if it is empty.
///
/// # Errors
/// Fails if the name is invalid or the folder cannot be written.
pub fn new_package(folder: &Path, name: &str, template: Template) -> Result<Package, PackageError> {
    let invalid = |reason: String| PackageError::Invalid(reason);
    // Validate the name first. A valid name has no quotes, so it cannot break out of the TOML string.
    let manifest: Manifest =
        toml::from_str(include_str!("python/pipeline.toml")).map_err(|error| invalid(error.to_string()))?;
    Manifest { name: name.to_owned(), ..manifest }.check().map_err(invalid)?;
    let io_error = |path: &Path, source| PackageError::Io { path: path.to_owned(), source };
    fs::create_dir_all(folder).map_err(|error| io_error(folder, error))?;
    if fs::read_dir(folder).map_err(|error| io_error(folder, error))?.next().is_some() {
        return Err(io_error(folder, io::Error::new(io::ErrorKind::DirectoryNotEmpty, "the folder is not empty")));
    }
    for (file, bytes) in template.files() {
        let path = folder.join(Path::new(file).file_name().unwrap_or_default());
        let is_named = ["pipeline.toml", "README.md"].contains(file);
        let bytes =
            if is_named { String::from_utf8_lossy(bytes).replace(NAME, name).into_bytes() } else { bytes.to_vec() };
        fs::write(&path, bytes).map_err(|error| io_error(&path, error))?;
    }
    Package::open(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_template_is_a_valid_package() {
        for template in [Template::Onnx, Template::Snakemake, Template::R, Template::Embed] {
            let dir = tempfile::tempdir().unwrap();
            let package = new_package(dir.path(), "x", template).unwrap();
            assert_eq!(crate::source_hash(&package).unwrap().len(), 64);
        }
    }

    #[test]
    fn a_new_pipeline_needs_a_valid_name_and_an_empty_folder() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("new");
        let package = new_package(&folder, "count-cells", Template::Python).unwrap();
        assert_eq!(package.manifest.title(), "count-cells@0.1.0");
        assert!(package.form["properties"]["background"].is_object());
        assert!(matches!(new_package(&folder, "count-cells", Template::Python), Err(PackageError::Io { .. })));
        let rejection = new_package(&dir.path().join("other"), "Count \"cells\"", Template::Python).unwrap_err();
        assert!(rejection.to_string().contains("'name'") && !dir.path().join("other").exists(), "{rejection}");
    }
}
