//! The sorted key-value map that holds the cluster state.

pub mod catalog;
pub mod index_updates;
pub mod journal;
pub mod key_encoding;
pub mod participation;
pub mod reader;
pub mod tables;
pub mod transaction;
