//! A standby is a second cluster with the same records under the same ids, on nodes of its own.
//!
//! The first cluster hands out [`pages`] of records in their portable forms, of the [`kinds`] that the tables declare. The
//! standby [`receive`]s them, and its [`guard`] refuses any other change. Bytes follow as [`refills`]. After it has taken over,
//! it remembers what it changes, so that it can [`merge`] what the first cluster never sent.

pub mod apply;
pub mod guard;
pub mod kinds;
pub mod merge;
pub mod pages;
pub mod receive;
pub mod refills;
