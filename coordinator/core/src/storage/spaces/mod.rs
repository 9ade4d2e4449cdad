//! Spaces: files under keys, with members and quotas.
//!
//! A key changes in the log entry that records the first verified replica of the new material. That entry also checks
//! `If-Match` and the quota, and deletes the material if either fails. Outputs get their keys when their run succeeds.

pub mod admit_and_publish;
pub mod apply;
pub mod commands;
pub(crate) mod first_use;
pub mod quotas;
pub mod records;
pub mod views;
pub mod webhooks;
