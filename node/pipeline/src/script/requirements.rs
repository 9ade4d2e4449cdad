//! Finds what a script's environment is built from: its inline metadata, or else the `requirements.txt` beside it.

use super::{inline_metadata::InlineMetadata, python_version};
use crate::{layer::PYTHON_VERSION_FILE, package::read_text};
use std::path::Path;

pub(super) const FILE: &str = "requirements.txt";

/// Options of pip that name another file.
const INCLUDES: [&str; 4] = ["-r", "--requirement", "-c", "--constraint"];

#[derive(Debug, Default)]
pub(super) struct Requirements {
    /// For pip, without comments.
    pub(super) lines: Vec<String>,
    pub(super) python: Option<String>,
}

impl Requirements {
    pub(super) fn find(metadata: &InlineMetadata, folder: &Path) -> Result<Self, String> {
        if let Some(key) = ["sources", "index"].into_iter().find(|key| metadata.tool.uv.contains_key(*key)) {
            return Err(format!(
                "pip does not read 'tool.uv.{key}', and might install other libraries of the same names: \
                 write 'NAME @ URL' in 'dependencies' instead"
            ));
        }
        let mut requirements = Self::default();
        if let Some(dependencies) = &metadata.dependencies {
            requirements.lines = inline_lines(dependencies)?;
        } else if let Some(text) = read_text(folder, FILE).map_err(|error| error.to_string())? {
            requirements.lines = file_lines(&text, folder)?;
            let version = read_text(folder, PYTHON_VERSION_FILE).map_err(|error| error.to_string())?;
            requirements.python = version.map(|text| text.trim().to_owned());
        }
        if let Some(specifier) = &metadata.requires_python {
            requirements.python = Some(python_version::choose(specifier)?);
        }
        Ok(requirements)
    }

    /// Without one, the script runs with the node's own Python.
    pub(super) fn need_an_environment(&self) -> bool {
        !self.lines.is_empty() || self.python.is_some()
    }
}

fn inline_lines(dependencies: &[String]) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    for dependency in dependencies {
        let line = dependency.trim();
        if !line.starts_with(|first: char| first.is_ascii_alphanumeric()) || line.contains(char::is_control) {
            return Err(format!("'{}' is no dependency: write it like 'numpy>=2'", line.escape_debug()));
        }
        lines.push(line.to_owned());
    }
    // Another order is the same environment.
    lines.sort_unstable();
    Ok(lines)
}

fn file_lines(text: &str, folder: &Path) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    for line in text.lines() {
        let line = line.split(" #").next().unwrap_or_default().trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if names_a_local_file(line, folder) {
            return Err(format!(
                "the {FILE} beside it has '{}', but no other file is packed: list the libraries themselves there, \
                 or in a block '# /// script' in the script",
                line.escape_debug()
            ));
        }
        lines.push(line.to_owned());
    }
    Ok(lines)
}

fn names_a_local_file(line: &str, folder: &Path) -> bool {
    if INCLUDES.iter().any(|option| line.starts_with(option)) {
        return true;
    }
    let mut words = line.split([' ', '=', '[']);
    words.any(|word| word.contains(['.', '/']) && folder.join(word).exists())
}
