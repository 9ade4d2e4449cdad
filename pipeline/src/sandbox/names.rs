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
pub fn names_inside<'a>(wanted: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut taken = HashSet::from([RUN_JSON.to_owned()]);
    wanted.into_iter().map(|wanted| free("", &safe(wanted), &mut taken)).collect()
}

/// Like [`mount_names`], but preserves folders, as in `genes/index`.
pub fn paths_inside<'a>(wanted: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut taken = HashSet::new();
    let path = |wanted: &str| {
        let mut parts: Vec<String> = wanted.split('/').filter(|part| !part.is_empty()).map(safe).collect();
        let name = parts.pop().unwrap_or_else(|| safe(""));
        let folder: String = parts.iter().flat_map(|part| [numbered(part, 1), "/".to_owned()]).collect();
        free(&folder, &name, &mut taken)
    };
    wanted.into_iter().map(path).collect()
}

fn safe(wanted: &str) -> String {
    let is_odd = |char: char| char.is_control() || matches!(char, '/' | '\\' | ':' | ',' | '"');
    let mut name = wanted.replace(is_odd, "_");
    if name.is_empty() || name == "." || name == ".." || name.starts_with('-') {
        name.replace_range(..name.len().min(1), "_");
    }
    name
}

/// Reserves the first unused variant of a name in a folder.
fn free(folder: &str, name: &str, taken: &mut HashSet<String>) -> String {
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
    let ending_begins = name.rfind('.').filter(|at| *at > 0 && name.len() - at <= 20).unwrap_or(name.len());
    let (stem, ending) = name.split_at(ending_begins);
    let number = if number == 1 { String::new() } else { format!("-{number}") };
    let room = NAME_LEN_MAX - ending.len() - number.len();
    let cut = (0..=room.min(stem.len())).rev().find(|at| stem.is_char_boundary(*at)).unwrap_or_default();
    format!("{}{number}{ending}", stem.get(..cut).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kept_where_they_can_be() {
        let long = format!("{}.svs", "ä".repeat(200));
        let wanted = [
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
        let names = names_inside(wanted);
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
        assert_eq!(names_inside(names.iter().map(String::as_str)), names, "sanitising is idempotent");
    }
    #[test]
    fn files_of_databases_stay_in_their_folders() {
        let wanted = ["genes/hg38/index.fa", "genes/hg38/index.fa", "/../../etc/x", "plain", "a//b:c", ""];
        let expected = ["genes/hg38/index.fa", "genes/hg38/index-2.fa", "_./_./etc/x", "plain", "a/b_c", "_"];
        assert_eq!(paths_inside(wanted), expected);
    }
}
