//! The one way to read a folder, for `put`, `import`, `watch` and sources: which files count, and which of them are one slide.

mod groups;
mod open_writers;
mod scan;

pub use super::{ignore_rules::IgnoreList, keys_from_file_names::derived_key, slide_files::tree::FileTree};
pub use groups::{FolderItem, SlideGroups};
pub use open_writers::find_writer;
#[cfg(unix)]
pub use open_writers::names_open_for_writing;
pub(crate) use scan::find_files;
pub use scan::{FileVersion, FolderEntry, IGNORED, LINKS, Objection, scan, scan_with};
