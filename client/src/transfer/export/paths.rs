//! Assigns paths to exported files. Names are untrusted, so paths are made unique, kept inside the export folder and
//! shortened to fit the file system.

use crate::safe_file_name;
use microtome_proto::{MaterialId, Timestamp, media_type::unpacked_name};
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    path::{Path, PathBuf},
};
use unicode_normalization::UnicodeNormalization as _;

/// Suffix of the metadata file next to each exported file.
pub(super) const INFO_SUFFIX: &str = ".info";
/// Maximum name length in bytes: the file system limit of 255, minus the `.info` suffix.
const NAME_LEN_MAX: usize = 250;

/// A file that needs a path.
#[derive(Debug, Clone)]
pub struct ExportEntry<'a> {
    /// Its material.
    pub id: &'a MaterialId,
    /// Its key in a space.
    pub key: Option<&'a str>,
    /// Its name.
    pub name: &'a str,
    /// Decides who keeps a contested path.
    pub created_at: Timestamp,
    /// Whether it is a slide of several files.
    pub is_folder: bool,
}

/// Assigns each file its key as the path, or its name if it has no key. On a collision, the later file gets its ID
/// added to its name, so earlier files keep their paths.
pub fn tree<'a>(entries: impl Iterator<Item = ExportEntry<'a>>) -> BTreeMap<MaterialId, PathBuf> {
    let mut entries: Vec<ExportEntry<'_>> = entries.collect();
    entries.sort_by_key(|entry| (entry.key.is_none(), entry.key, entry.created_at, entry.id));
    let paths: Vec<Vec<String>> = entries.iter().map(parts).collect();
    let folders: HashSet<Vec<String>> =
        paths.iter().flat_map(|path| (1..path.len()).map(|n| as_compared(&path[..n]))).collect();
    let mut taken: BTreeSet<Vec<String>> = BTreeSet::new();
    let mut tree = BTreeMap::new();
    for (entry, mut path) in entries.iter().zip(paths) {
        let is_free = |path: &Vec<String>| {
            let info = info_path(path);
            ![path, &info]
                .map(|path| as_compared(path))
                .iter()
                .any(|path| folders.contains(path) || taken.contains(path))
        };
        if !is_free(&path) {
            let name = path.pop().unwrap_or_default();
            path.push(with_id(&name, entry.id));
        }
        taken.extend([as_compared(&info_path(&path)), as_compared(&path)]);
        tree.insert(entry.id.clone(), path.into_iter().collect());
    }
    tree
}

/// Returns the path of a key, whatever else there is.
pub(super) fn of_key(id: &MaterialId, key: &str) -> PathBuf {
    key.split('/').map(|part| sanitise(part, id)).collect()
}

/// The files and folders of an export.
#[derive(Default)]
pub(super) struct TakenPaths {
    files: HashSet<Vec<String>>,
    folders: HashSet<Vec<String>>,
}

impl TakenPaths {
    /// Takes a path with that of its `.info` file. Returns whether both were free.
    pub(super) fn take(&mut self, path: &Path) -> bool {
        let path = as_compared(&Vec::from_iter(path.iter().map(|name| name.to_string_lossy().into_owned())));
        let mut is_free = true;
        for len in 1..path.len() {
            is_free &= !self.files.contains(&path[..len]);
            self.folders.insert(path[..len].to_vec());
        }
        for file in [info_path(&path), path] {
            is_free &= !self.folders.contains(&file) && self.files.insert(file);
        }
        is_free
    }
}

/// Returns a space's subfolder name in a multi-space export. The result is never `reserved`.
pub(super) fn folder_of(space: &str, reserved: &str) -> String {
    let plain = safe_file_name(space);
    let is_safe = plain == space && !matches!(space, "" | "." | ".." | STAGING_DIR) && space != reserved;
    if is_safe && space.len() <= NAME_LEN_MAX {
        return plain;
    }
    let hash = blake3::hash(space.as_bytes()).to_hex();
    let end = plain.floor_char_boundary(200);
    format!("{}~{}", &plain[..end], &hash[..8])
}

/// To the usual file systems of Windows and macOS, `A.svs` and `a.svs` are one file.
fn as_compared(path: &[String]) -> Vec<String> {
    if cfg!(target_os = "linux") {
        path.to_vec()
    } else {
        path.iter().map(|name| name.to_lowercase().nfc().collect()).collect()
    }
}

fn info_path(path: &[String]) -> Vec<String> {
    let mut info = path.to_vec();
    if let Some(name) = info.last_mut() {
        name.push_str(INFO_SUFFIX);
    }
    info
}

fn parts(entry: &ExportEntry<'_>) -> Vec<String> {
    let mut parts: Vec<&str> = entry.key.map_or_else(|| vec![entry.name], |key| key.split('/').collect());
    let folder = parts.pop_if(|_| entry.is_folder).map(unpacked_name);
    parts.into_iter().chain(folder.as_deref()).map(|part| sanitise(part, entry.id)).collect()
}

/// Turns a name into a single safe path component.
fn sanitise(name: &str, id: &MaterialId) -> String {
    let plain = safe_file_name(name);
    match plain.as_str() {
        "" | "." | ".." | STAGING_DIR => id.to_string(),
        _ if plain.len() > NAME_LEN_MAX => with_id(&plain, id),
        _ => plain,
    }
}

/// Inserts the ID before the name's extension.
fn with_id(name: &str, id: &MaterialId) -> String {
    let (stem, extension) = match name.rfind('.') {
        Some(at) if at > 0 && name.len() - at <= 16 => name.split_at(at),
        _ => (name, ""),
    };
    let stem_len_max = NAME_LEN_MAX.saturating_sub(1 + id.as_str().len() + extension.len());
    let end = stem.floor_char_boundary(stem_len_max);
    format!("{}~{id}{extension}", &stem[..end])
}

/// Folder for incomplete files.
pub(super) const STAGING_DIR: &str = ".microtome-export";

#[cfg(test)]
mod tests {
    use super::*;

    fn placed(entries: &[(&str, Option<&str>, &str)]) -> Vec<String> {
        let ids: Vec<MaterialId> = entries.iter().map(|(id, ..)| id.parse().unwrap()).collect();
        let all = entries.iter().zip(&ids).enumerate().map(|(nth, ((_, key, name), id))| ExportEntry {
            id,
            key: *key,
            name,
            created_at: Timestamp::from_millis(i64::try_from(nth).unwrap()),
            is_folder: name.ends_with(".mrxs.zip"),
        });
        let tree = tree(all);
        ids.iter().map(|id| tree[id].to_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn paths_come_from_keys_or_else_from_names() {
        assert_eq!(placed(&[("m-1", Some("P/6/a.pdf"), "x"), ("m-2", None, "slide.svs")]), ["P/6/a.pdf", "slide.svs"]);
    }

    #[test]
    fn a_slide_of_several_files_gets_a_folder_of_its_own() {
        let entries = [
            ("m-1", Some("P.1/a.mrxs.zip"), "a.mrxs.zip"),
            ("m-2", None, "b.mrxs.zip"),
            ("m-3", Some("b-mrxs/c"), "c"),
        ];
        assert_eq!(placed(&entries), ["P.1/a-mrxs", "b-mrxs~m-2", "b-mrxs/c"]);
    }

    #[test]
    fn names_cannot_escape_the_folder_or_exceed_the_length_limit() {
        let long = "é".repeat(200);
        let names = ["..", ".", "../../etc/passwd", "/etc", "a\0b\n", "", &long];
        let entries: Vec<_> = ["m-1", "m-2", "m-3", "m-4", "m-5", "m-6", "m-7"]
            .into_iter()
            .zip(names)
            .map(|(id, name)| (id, None, name))
            .collect();
        let placed = placed(&entries);
        assert_eq!(placed[..6], ["m-1", "m-2", ".._.._etc_passwd", "_etc", "a_b_", "m-6"]);
        assert!(placed[6].len() <= NAME_LEN_MAX && placed[6].ends_with("é~m-7"), "{}", placed[6]);
    }

    #[test]
    fn each_space_gets_a_distinct_folder() {
        assert_eq!(folder_of("Partner \u{e4}", "tusd"), "Partner \u{e4}");
        let names = ["partners/bob", "partners_bob", "..", "tusd"].map(|space| folder_of(space, "tusd"));
        assert!(names[0].starts_with("partners_bob~") && names[1] == "partners_bob", "{names:?}");
        assert!(names[2].starts_with("..~") && names[3].starts_with("tusd~"), "{names:?}");
    }

    #[test]
    fn names_cannot_collide_with_the_staging_folder() {
        let folder = format!("{STAGING_DIR}/a");
        assert_eq!(placed(&[("m-1", None, STAGING_DIR), ("m-2", Some(&folder), "")]), ["m-1", "m-2/a"]);
    }

    #[test]
    fn colliding_paths_are_made_unique() {
        assert_eq!(
            placed(&[
                ("m-1", Some("a"), ""),
                ("m-2", Some("a/b"), ""),
                ("m-3", None, "s.svs"),
                ("m-4", None, "s.svs"),
                ("m-5", Some("s.svs"), ""),
                ("m-6", Some("x"), ""),
                ("m-7", Some("x.info"), ""),
            ]),
            ["a~m-1", "a/b", "s~m-3.svs", "s~m-4.svs", "s.svs", "x", "x~m-7.info"]
        );
    }
}
