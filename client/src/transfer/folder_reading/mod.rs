//! The one way to read a folder, for `put`, `import`, `watch` and sources: which files count, and which of them are one slide.

mod groups;
mod scan;
mod tree;

#[cfg(unix)]
pub use super::watch::open_writers::names_open_for_writing;
pub use super::{ignore_rules::IgnoreList, put::keys_from_file_names::derived_key, watch::open_writers::find_writer};
pub use groups::{FolderItem, SlideGroups};
pub(crate) use scan::find_files;
pub use scan::{FileVersion, FolderEntry, IGNORED, LINKS, Objection, scan, scan_with};
pub use tree::FileTree;
pub(crate) use tree::LocalFiles;
