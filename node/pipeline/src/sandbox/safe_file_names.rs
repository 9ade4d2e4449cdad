//! Turns user-chosen names into safe file names for the sandbox.

use std::collections::HashSet;

/// Maximum length of a file name, in bytes.
const NAME_LEN_MAX: usize = 255;
/// Reserved name in the input folder.
pub(super) const RUN_JSON: &str = "run.json";

/// Returns a unique, safe file name for each of `requested`, in order. Idempotent.
///
/// Characters that are special in paths, shells or container options become `_`. Duplicates get a number. Long names
/// are shortened but keep their extension.
pub fn mount_names<'a>(requested: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut taken = HashSet::from([RUN_JSON.to_owned()]);
    requested.into_iter().map(|requested| reserve_unique("", &sanitise(requested), &mut taken)).collect()
}

/// Like [`mount_names`], but preserves folders, as in `genes/index`.
pub fn mount_paths<'a>(requested: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut taken = HashSet::new();
    let path = |requested: &str| {
        let mut parts: Vec<String> = requested.split('/').filter(|part| !part.is_empty()).map(sanitise).collect();
        let name = parts.pop().unwrap_or_else(|| sanitise(""));
        let folder: String = parts.iter().flat_map(|part| [numbered(part, 1), "/".to_owned()]).collect();
        reserve_unique(&folder, &name, &mut taken)
    };
    requested.into_iter().map(path).collect()
}

fn sanitise(requested: &str) -> String {
    let is_special = |char: char| char.is_control() || matches!(char, '/' | '\\' | ':' | ',' | '"');
    let mut name = requested.replace(is_special, "_");
    if name.is_empty() || name == "." || name == ".." || name.starts_with('-') {
        name.replace_range(..name.len().min(1), "_");
    }
    name
}

/// Reserves the first unused variant of a name in a folder.
fn reserve_unique(folder: &str, name: &str, taken: &mut HashSet<String>) -> String {
    let mut number = 1;
    loop {
        let path = format!("{folder}{}", numbered(name, number));
        if taken.insert(path.clone()) {
            return path;
        }
        number += 1;
    }
}

/// Returns `slide.svs`, `slide-2.svs` and so on, shortened if necessary.
fn numbered(name: &str, number: u32) -> String {
    let extension_start = name.rfind('.').filter(|at| *at > 0 && name.len() - at <= 20).unwrap_or(name.len());
    let (stem, extension) = name.split_at(extension_start);
    let number = if number == 1 { String::new() } else { format!("-{number}") };
    let stem_len_max = NAME_LEN_MAX - extension.len() - number.len();
    let cut = stem.floor_char_boundary(stem_len_max);
    format!("{}{number}{extension}", stem.get(..cut).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kept_where_they_can_be() {
        let long = format!("{}.svs", "ä".repeat(200));
        let requested = [
            "CMU-1 (Färbung).svs",
            "a/b.svs",
            "../../etc/shadow",
            "..",
            ".",
            "",
            "-rf",
            "a:b,ro\n\0\\\".tif",
            "run.json",
            "x.svs",
            "x.svs",
            "x-2.svs",
            "x.svs",
            ".hidden",
            &long,
            &long,
        ];
        let names = mount_names(requested);
        let expected = [
            "CMU-1 (Färbung).svs",
            "a_b.svs",
            ".._.._etc_shadow",
            "_.",
            "_",
            "_-2",
            "_rf",
            "a_b_ro____.tif",
            "run-2.json",
            "x.svs",
            "x-2.svs",
            "x-2-2.svs",
            "x-3.svs",
            ".hidden",
        ];
        assert_eq!(names[..14], expected);
        for name in &names[14..] {
            assert!(name.len() <= 255 && name.ends_with(".svs"), "{name}");
        }
        assert_ne!(names[14], names[15]);
        assert_eq!(mount_names(names.iter().map(String::as_str)), names, "sanitising is idempotent");
    }
    #[test]
    fn files_of_databases_stay_in_their_folders() {
        let requested = ["genes/hg38/index.fa", "genes/hg38/index.fa", "/../../etc/x", "plain", "a//b:c", ""];
        let expected = ["genes/hg38/index.fa", "genes/hg38/index-2.fa", "_./_./etc/x", "plain", "a/b_c", "_"];
        assert_eq!(mount_paths(requested), expected);
    }
}
