//! Finds a package's icon and documents. They are displayed, never executed.

use microtome_proto::pipeline::{Manifest, PIPELINE_DOCUMENTS_MAX};
use std::{fs, path::Path};

/// Largest icon, in bytes.
pub(super) const ICON_LEN_MAX: u64 = 1 << 20;
/// Largest document, in bytes.
pub(super) const DOCUMENT_LEN_MAX: u64 = 16 << 20;
/// Default icons, in order of preference.
const ICONS: &[&str] = &["icon.svg", "icon.png", "icon.jpg", "icon.jpeg"];
/// Lower-case stems of the default documents.
const DOCUMENTS: &[&str] = &["readme", "documentation", "changelog"];
/// Extensions of the default documents.
const EXTENSIONS: &[&str] = &["", "md", "txt", "html", "pdf"];

/// Checks the manifest's icon and documents, and fills in defaults.
///
/// # Errors
/// Returns a message that names the file.
pub(super) fn complete(folder: &Path, manifest: &mut Manifest) -> Result<(), String> {
    let size = |path: &str| fs::metadata(folder.join(path)).ok().filter(fs::Metadata::is_file).map(|file| file.len());
    let fits = |path: &str, max: u64| size(path).is_some_and(|size| size <= max);
    let named = manifest.icon.iter().map(|path| ("icon", path, ICON_LEN_MAX));
    let named = named.chain(manifest.documents.iter().map(|path| ("documents", path, DOCUMENT_LEN_MAX)));
    for (key, path, max) in named {
        match size(path) {
            None => return Err(format!("'{key}' names '{path}', but there is no such file in the package")),
            Some(size) if size > max => {
                return Err(format!(
                    "'{key}' names '{path}', which is too large: {size} bytes, at most {max} are allowed"
                ));
            }
            Some(_) => {}
        }
    }
    if manifest.icon.is_none() {
        manifest.icon = ICONS.iter().find(|path| fits(path, ICON_LEN_MAX)).map(|path| (*path).to_owned());
    }
    if manifest.documents.is_empty() {
        let files = fs::read_dir(folder).into_iter().flatten().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        let mut found: Vec<_> = names.filter(|name| is_document(name) && fits(name, DOCUMENT_LEN_MAX)).collect();
        found.sort_unstable_by_key(|name| {
            (DOCUMENTS.iter().position(|known| name.to_lowercase().starts_with(known)), name.clone())
        });
        found.truncate(PIPELINE_DOCUMENTS_MAX);
        manifest.documents = found;
    }
    Ok(())
}

fn is_document(name: &str) -> bool {
    let name = name.to_lowercase();
    let (stem, extension) = name.split_once('.').unwrap_or((&name, ""));
    DOCUMENTS.contains(&stem) && EXTENSIONS.contains(&extension)
}
