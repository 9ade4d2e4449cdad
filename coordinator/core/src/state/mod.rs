//! The sorted key-value map that holds the cluster state.

pub mod index_updates;
pub mod key_encoding;
pub mod reader;
pub mod tables;
pub mod transaction;
