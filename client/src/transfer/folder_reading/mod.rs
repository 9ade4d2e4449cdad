//! The one way to read a folder, for `put`, `import` and `watch`: which files count, and which of them are one slide.

mod groups;
mod scan;

pub(crate) use groups::{FolderItem, SlideGroups};
pub(crate) use scan::{FileVersion, FolderEntry, find_files, scan};
