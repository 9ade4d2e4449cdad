//! The sorted key-value map that holds the cluster state.

pub mod catalog;
pub mod index_updates;
pub mod journal;
pub(crate) mod layout;
pub mod node_directory;
pub mod pagination;
pub mod reader;
pub(crate) mod since;
pub mod transaction;
