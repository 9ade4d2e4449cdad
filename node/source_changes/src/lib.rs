//! Compares the listing of a source with what the cluster knows of it, and says what has changed.
//!
//! It reads through [`Files`], and does no I/O itself. So the core's tests run it on simulated folders.

mod comparison;
mod matching;
mod notes;

pub use comparison::{Comparison, NOT_MOUNTED, ScanError};
pub use notes::Notes;

use microtome_proto::internal::sources::{ListedItem, ScanNote};
use std::io;

/// The content of what is listed. Each method may block.
pub trait Files {
    /// What the lister knows about an item, besides its [`ListedItem`].
    type Entry;

    /// In a bucket, the inode stands for the ETag, and nothing is renamed.
    fn is_bucket(&self) -> bool;

    /// Returns the size of its material, or why it cannot be listed now.
    fn size_if_ready(&self, entry: &Self::Entry, item: &ListedItem) -> Result<u64, ScanNote>;

    /// Returns its key in the space, if it can have one.
    fn key_of(&self, item: &ListedItem) -> Option<String>;

    fn sample(&self, item: &ListedItem) -> io::Result<String>;

    fn hash(&self, item: &ListedItem) -> io::Result<String>;

    /// Returns the width and height of a slide.
    fn picture(&self, item: &ListedItem) -> Option<[u64; 2]>;

    /// Says what a failed read means for an item.
    fn explain(&self, error: &io::Error) -> ScanNote;
}
