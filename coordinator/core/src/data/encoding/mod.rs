//! How keys and records are spelt in the cluster state, and how a table is declared.

pub mod key_encoding;
pub mod participation;
pub mod stored_records;
pub(crate) mod tables;
