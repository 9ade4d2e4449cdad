//! Spaces: files under keys, with members and quotas.
//!
//! A key changes in the log entry that makes the new material live, in `changes::completion`. That entry also checks
//! `If-Match` and the quota, and deletes the material if either fails. Outputs get their keys when their run succeeds.

pub(crate) mod admission;
pub(crate) mod keys;
pub mod lookup;
pub mod quotas;
pub mod webhooks;
