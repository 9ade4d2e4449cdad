//! Shares: links that give read access to files. A link works only while its creator may still share its target.

mod annotations;
pub(crate) mod apply;
pub mod browsing;
pub mod consultations;
pub mod contents;
pub mod file_tree;
pub(crate) mod pseudonyms;
pub mod validity;
