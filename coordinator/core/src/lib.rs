//! The coordinator's decision logic. Pure: no clock, randomness, I/O, async or HTTP.
//!
//! It has two inputs. The *cluster state* ([`state`]) is replicated and changes only through [`apply::apply`], a function
//! of the state and one [`command::Proposal`] from the log. The [`nodes::observations`] are the leader's heartbeat data
//! and are never stored.
//!
//! Each subject has a folder, in which the same file names have the same job:
//!
//! | file | job | entry point |
//! |---|---|---|
//! | `records` | stored records and their tables | [`state`] |
//! | `commands` | log entries | [`command`] |
//! | `apply` | changes the state for a log entry | [`apply`] |
//! | `plan` | the commands that the leader proposes automatically | [`plan`] |
//! | `views` | API responses | [`view_context`] |
//!
//! What only the log entries and records of older versions need is in [`old_data`].

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod access;
pub mod accounts;
pub mod admission;
pub mod alerts;
pub mod annotations;
pub mod apply;
pub mod apply_error;
pub mod archive;
pub mod arrivals;
pub mod attributes;
pub mod audit;
pub mod background;
pub mod batches;
pub mod calls;
pub mod cluster;
pub mod command;
mod command_protocol;
pub mod concatenation;
pub mod deletions;
pub mod erasure;
pub mod grants;
pub mod holds;
pub mod idempotency;
pub mod intake;
pub mod last_backup;
pub mod listing;
pub mod materials;
pub mod nodes;
pub mod notifications;
pub mod old_data;
pub mod outcome;
pub mod pipelines;
pub mod placement;
pub mod plan;
pub mod plan_context;
pub mod rebalancing;
pub mod recovery;
pub mod replicas;
pub mod results;
pub mod retention;
pub mod runs;
pub mod s3;
pub mod schedules;
pub mod search;
pub mod second_copies;
pub mod second_sites;
pub mod selection;
pub mod shares;
mod some_of;
pub mod sources;
pub mod spaces;
pub mod standby;
pub mod state;
pub mod survival;
pub mod tables;
mod time_in_words;
pub mod versions;
pub mod view_context;
pub mod worklist;

#[cfg(test)]
mod tests;
