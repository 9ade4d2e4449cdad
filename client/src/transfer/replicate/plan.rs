//! Compares the listings of two spaces and decides what to change at the target. Reads no file.
//!
//! A file with a key corresponds to the target's file with that key. A file without one corresponds to its marked copy,
//! or else to any equal file, so that a target that was filled in another way is not filled again.

use super::{
    file_pair::FilePair,
    names::normalised,
    replicated_from_marker::{Marker, copied_from, user_metadata},
};
use crate::transfer::{put::upload::is_present, space_file_listing::SpaceContents};
use microtome_proto::{MaterialId, arrival::FollowOriginal, material::Material};
use std::collections::{BTreeMap, BTreeSet};

/// The differences between two spaces.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The number of files that were found equal before, and are left out.
    pub(super) settled: usize,
    /// Ids of the other files in the source.
    pub(super) files: BTreeSet<MaterialId>,
    /// The size of all.
    pub(super) bytes: u64,
    /// Number of files at the target that were replicated from the source.
    pub(super) copies: usize,
    /// Files that the target lacks, oldest first.
    pub(super) missing: Vec<MissingFile>,
    /// The target's files that follow the source without `--overwrite`.
    pub(super) followers: BTreeSet<MaterialId>,
    /// Copies whose original is in another case now.
    pub(super) moves: Vec<Move>,
    /// Copies of missing files that are in the trash.
    pub(super) trashed: Vec<MaterialId>,
    /// Copies that people have moved at both sites.
    pub(super) moved_at_both: Vec<MaterialId>,
    /// The number of copies that stay where the target has put them.
    pub(super) placed_differently: usize,
    /// The files that both sides have.
    pub(super) pairs: Vec<FilePair>,
    /// Copies whose original has left the source.
    pub(super) gone: Vec<Material>,
    /// Copies by the id of an original that has left or was overwritten.
    pub(super) outlived: BTreeMap<String, MaterialId>,
    /// Interrupted uploads of a file that has been copied or overwritten since.
    pub(super) obsolete_uploads: Vec<MaterialId>,
}

#[derive(Debug)]
pub(super) struct MissingFile {
    pub(super) file: Material,
    /// An interrupted upload to resume.
    pub(super) upload: Option<MaterialId>,
    /// The copy that has lost its bytes.
    pub(super) refills: Option<MaterialId>,
    /// Whether the target has a different file under the key that is not a copy from the source.
    pub(super) replaces_foreign_file: bool,
    /// Whether the target has any file under the key.
    pub(super) replaces: bool,
}

#[derive(Debug)]
pub(super) struct Move {
    pub(super) original: MaterialId,
    pub(super) copy: MaterialId,
    pub(super) request: FollowOriginal,
    /// Whether `--delete` has taken the copy for that of a deleted file.
    pub(super) is_trashed: bool,
}

impl Plan {
    /// Notes that the target has a record of the file. If that has lost its bytes, they are sent again.
    pub(super) fn add_copy(&mut self, file: &Material, copy: &Material) {
        if is_present(copy) || !is_present(file) {
            self.pairs.push(FilePair::new(file, copy));
        } else {
            self.missing.push(MissingFile {
                file: file.clone(),
                upload: None,
                refills: Some(copy.id.clone()),
                replaces_foreign_file: false,
                replaces: false,
            });
        }
    }
}

/// With `overwrite`, files that are copied back also move their originals.
pub(super) fn plan(marker: &Marker, mut files: Vec<Material>, target: &SpaceContents, overwrite: bool) -> Plan {
    files.sort_by_key(|file| file.created_at);
    let mut plan = Plan {
        files: files.iter().map(|file| file.id.clone()).collect(),
        bytes: files.iter().map(|file| file.size).sum(),

        ..Plan::default()
    };
    plan.followers =
        target.files.iter().filter(|copy| marker.original_of(copy).is_some()).map(|copy| copy.id.clone()).collect();
    plan.copies = plan.followers.len();
    let counterparts = counterparts(marker, &files, &target.files);
    let matched: BTreeSet<_> = counterparts.iter().flatten().map(|copy| &copy.id).collect();
    let is_gone = |copy: &&Material| marker.original_of(copy).is_some() && !matched.contains(&copy.id);
    plan.gone = target.files.iter().filter(is_gone).cloned().collect();
    for copy in &target.files {
        if let Some(original) = marker.original_of(copy)
            && original.parse().is_ok_and(|id: MaterialId| !plan.files.contains(&id))
        {
            plan.outlived.insert(original.to_owned(), copy.id.clone());
        }
    }
    let keys: BTreeSet<_> = files.iter().filter_map(key_of).collect();
    for (file, copy) in files.into_iter().zip(counterparts) {
        let is_foreign = copy.is_some_and(|copy| marker.original_of(copy).is_none());
        let equal = copy.filter(|copy| is_equal(copy, &file));

        match equal {
            Some(copy) => {
                plan.add_copy(&file, copy);
                if (!is_foreign || (overwrite && copied_from(&file) == Some(copy.id.as_str())))
                    && let Some(case) = file.terms.case
                    && copy.terms.case.as_ref() != Some(&case)
                {
                    plan.moves.push(Move {
                        original: file.id,
                        copy: copy.id.clone(),
                        request: FollowOriginal::new(case),
                        is_trashed: false,
                    });
                }
            }
            None => plan.missing.push(MissingFile {
                file,
                refills: None,
                upload: None,
                replaces_foreign_file: is_foreign,
                replaces: copy.is_some(),
            }),
        }
    }
    assign_uploads(&mut plan, marker, &keys, &target.uploads);
    plan
}

/// Returns the target's file that corresponds to each of `files`. One with a key can be returned twice: for
/// its overwritten original, and for the file that replaces it.
fn counterparts<'a>(marker: &Marker, files: &[Material], target: &'a [Material]) -> Vec<Option<&'a Material>> {
    let ids: BTreeSet<_> = files.iter().map(|file| file.id.as_str()).collect();
    let (mut by_key, mut by_original) = (BTreeMap::new(), BTreeMap::new());
    let mut by_content: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let copied_back: BTreeMap<_, _> = files.iter().filter_map(|file| Some((copied_from(file)?, file))).collect();
    let content = |file: &Material| (file.blake3.clone(), file.name.clone(), file.terms.case.clone());
    for copy in target {
        let returning = copied_back.get(copy.id.as_str()).filter(|file| is_equal(copy, file));
        let original =
            marker.original_of(copy).filter(|id| ids.contains(id)).or(returning.map(|file| file.id.as_str()));
        by_original.extend(original.map(|id| (id, copy)));
        match key_of(copy) {
            Some(key) => drop(by_key.insert(key, copy)),
            None if original.is_none() => by_content.entry(content(copy)).or_default().push(copy),
            None => {}
        }
    }
    let counterpart = |file: &Material| match key_of(file) {
        Some(key) => by_key.get(&key).copied(),
        None => by_original.get(file.id.as_str()).copied().or_else(|| {
            let candidates = by_content.get_mut(&content(file))?;
            let index = candidates.iter().position(|copy| is_equal(copy, file))?;
            Some(candidates.swap_remove(index))
        }),
    };
    files.iter().map(counterpart).collect()
}

/// Decides which interrupted uploads to resume and which to delete. One whose original was deleted is left alone,
/// because it may be complete and only wait for the target's virus scanner.
fn assign_uploads(plan: &mut Plan, marker: &Marker, keys: &BTreeSet<String>, uploads: &[Material]) {
    let positions: BTreeMap<_, _> =
        plan.missing.iter().enumerate().map(|(index, missing)| (missing.file.id.clone(), index)).collect();
    for upload in uploads {
        let Some(id) = marker.original_of(upload).and_then(|id| id.parse::<MaterialId>().ok()) else { continue };
        match positions.get(&id) {
            // Do not wait for a node that is down.
            Some(&index) if upload.replicas.iter().any(|replica| replica.live) => {
                plan.missing[index].upload = Some(upload.id.clone());
            }
            None if plan.files.contains(&id) || key_of(upload).is_some_and(|key| keys.contains(&key)) => {
                plan.obsolete_uploads.push(upload.id.clone());
            }
            _ => {}
        }
    }
}

/// Whether two files agree in everything that cannot be changed later.
fn is_equal(one: &Material, other: &Material) -> bool {
    one.blake3 == other.blake3 && one.media_type == other.media_type && user_metadata(one).eq(user_metadata(other))
}

fn key_of(file: &Material) -> Option<String> {
    file.terms.key.as_deref().map(normalised)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn marker(space: &str) -> Marker {
        Marker::new(&"c-1".parse().unwrap(), space)
    }

    fn file(id: &str, key: Option<&str>, hash: &str) -> Material {
        serde_json::from_value(json!({
            "id": id, "name": "a.svs", "size": 5, "media_type": "image/tiff", "blake3": hash, "state": "ready",
            "population": 1, "population_live": 1, "created_at": "2026-01-01T00:00:00Z", "key": key, "view": "",
            "replicas": [{ "node": "n-1", "state": "verified", "generation": 1, "url": "", "live": true }],
        }))
        .unwrap()
    }

    fn copy_of(original: &Material, id: &str) -> Material {
        let mut copy = Material { id: id.parse().unwrap(), ..original.clone() };
        copy.terms.metadata = marker("lab").metadata_for(original);
        copy
    }

    fn compare(source: &[&Material], files: Vec<Material>, uploads: Vec<Material>) -> Plan {
        plan(
            &marker("lab"),
            source.iter().copied().cloned().collect(),
            &SpaceContents { files, uploads, overwritten: Vec::new() },
            false,
        )
    }

    fn missing(plan: &Plan) -> Vec<(&str, bool)> {
        plan.missing.iter().map(|missing| (missing.file.id.as_str(), missing.replaces_foreign_file)).collect()
    }

    #[test]
    fn equal_files_without_a_key_each_need_a_copy() {
        let (one, two, three) = (file("m-1", None, "a"), file("m-2", None, "a"), file("m-3", None, "a"));
        let plan = compare(&[&one, &two, &three], vec![copy_of(&three, "m-8"), file("m-9", None, "a")], vec![]);
        assert_eq!(missing(&plan), [("m-2", false)]);
        assert!(plan.gone.is_empty());
    }

    #[test]
    fn only_copies_from_this_space_are_replaced_or_gone() {
        let (old, deleted) = (file("m-1", Some("a"), "old"), file("m-2", None, "x"));
        let (new, taken) = (file("m-3", Some("a"), "new"), file("m-4", Some("b"), "b"));
        let mut of_other_space = file("m-7", None, "y");
        of_other_space.terms.metadata = marker("lab/other").metadata_for(&deleted);
        let foreign = [file("m-6", Some("b"), "other"), of_other_space];
        let target = [copy_of(&old, "m-8"), copy_of(&deleted, "m-9")].into_iter().chain(foreign).collect();
        let plan = compare(&[&new, &taken], target, vec![]);
        assert_eq!(missing(&plan), [("m-3", false), ("m-4", true)]);
        assert_eq!(plan.gone.iter().map(|copy| copy.id.as_str()).collect::<Vec<_>>(), ["m-9"]);
    }

    #[test]
    fn keys_match_in_either_unicode_form() {
        let plan = compare(&[&file("m-1", Some("a\u{308}"), "a")], vec![file("m-9", Some("ä"), "a")], vec![]);
        assert_eq!(missing(&plan), []);
    }

    #[test]
    fn an_upload_is_resumed_on_a_live_node_and_deleted_once_it_is_outdated() {
        let (old, new) = (file("m-1", Some("a"), "old"), file("m-2", Some("a"), "new"));
        let (stuck, deleted) = (file("m-3", None, "b"), file("m-4", None, "c"));
        let mut on_dead_node = copy_of(&stuck, "m-7");
        on_dead_node.replicas[0].live = false;
        let foreign = file("m-9", Some("a"), "new");
        let uploads = vec![copy_of(&old, "m-5"), copy_of(&new, "m-6"), on_dead_node, copy_of(&deleted, "m-8"), foreign];
        let plan = compare(&[&new, &stuck], vec![], uploads);
        let resumed: Vec<_> =
            plan.missing.iter().map(|missing| missing.upload.as_ref().map(MaterialId::as_str)).collect();
        assert_eq!(resumed, [Some("m-6"), None]);
        assert_eq!(plan.obsolete_uploads, ["m-5".parse::<MaterialId>().unwrap()]);
    }

    #[test]
    fn a_file_with_full_metadata_is_copied_without_a_marker_and_only_once() {
        let mut full = file("m-1", None, "a");
        full.terms.metadata = (0..microtome_proto::limits::METADATA_ENTRIES_MAX)
            .map(|number| (number.to_string(), String::new()))
            .collect();
        let copy = copy_of(&full, "m-9");
        assert_eq!(copy.terms.metadata, full.terms.metadata);
        assert_eq!(missing(&compare(&[&full], vec![copy], vec![])), []);
    }
}
