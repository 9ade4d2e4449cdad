//! Decides which groups of a folder's files are stored as one slide, and says why a group is not.

use crate::transfer::{
    context::Context,
    folder_reading::{FileVersion, FolderItem, SlideGroups},
    slide_files::{FoundSlide, SlideFiles},
};
use std::{
    collections::HashSet,
    path::{Path, PathBuf},
};

/// A file, or a slide with its archive.
pub(super) type Unit = (FolderItem, Option<SlideFiles>);

/// Every file ends up in a slide or by itself. A slide with an empty path is the folder itself. Blocks.
pub(super) fn units(context: &Context, root: &Path, files: Vec<(PathBuf, FileVersion)>) -> Vec<Unit> {
    if context.separates_files {
        return singly(files).collect();
    }
    let scanned: HashSet<_> = files.iter().map(|(path, _)| root.join(path)).collect();
    let counts = |file: &Path| scanned.contains(file);
    if let Ok(FoundSlide::Whole(slide)) = SlideFiles::examine(root, &counts)
        && slide.paths().count() == files.len()
    {
        return vec![(FolderItem::of_parts(PathBuf::new(), files), Some(*slide))];
    }
    let mut groups = SlideGroups::default();
    let mut units = Vec::new();
    for item in groups.group(root, files) {
        if item.parts.is_empty() {
            units.push((item, None));
            continue;
        }
        let path = root.join(&item.path);
        let obstacle = match SlideFiles::examine(&path, &counts) {
            Ok(FoundSlide::Whole(slide)) => {
                let taken: HashSet<_> = slide.local_files().collect();
                let (parts, others) = item.parts.into_iter().partition(|(part, _)| taken.contains(&*root.join(part)));
                units.push((FolderItem::of_parts(item.path, parts), Some(*slide)));
                units.extend(singly(others));
                continue;
            }
            Ok(FoundSlide::None) if path.exists() => None,
            Ok(FoundSlide::None) => Some("its folder is there, but the file itself is not".to_owned()),
            Ok(FoundSlide::Unusable(error)) => Some(error.to_string()),
            Err(error) => Some(format!("{error:#}")),
        };
        if let Some(obstacle) = obstacle {
            context.note(&format!("{} is stored as separate files, not as a slide: {obstacle}", path.display()));
        }
        units.extend(singly(item.parts));
    }
    for (item, _) in units.iter().filter(|(_, slide)| slide.is_none()) {
        if let Some(warning) = groups.warn_of_loose_series(root, item) {
            context.note(&warning);
        }
    }
    units
}

pub(super) fn singly(files: Vec<(PathBuf, FileVersion)>) -> impl Iterator<Item = Unit> {
    files.into_iter().map(|(path, version)| (FolderItem::single(path, version), None))
}
