//! The index in which [`answers::search`](crate::answers::search) finds materials and cases by text, and sorts them.
//!
//! A search scans a compact copy of all names in memory. That finds any part of a name and allows any order, without
//! adding a single write to an upload. The copy is not part of the replicated state. It knows a material by its sequence number,
//! because the id is longer than most names.
//!
//! Each coordinator builds it at its start, and searches wait for that.

pub mod index;
pub(crate) mod material_group;
pub(crate) mod patients;
pub(crate) mod ranking;
pub(crate) mod result_cache;
pub mod rows;
pub mod searched_fields;
pub mod visible;
pub(crate) mod word_matching;
