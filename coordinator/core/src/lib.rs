//! The coordinator's decision logic. Pure: no clock, randomness, I/O, async or HTTP.
//!
//! It has two inputs. The *cluster state* is replicated, and changes only through [`apply::apply`], a function of the
//! state and one command from the log. The leader's [observations](storage::nodes::observations) are its heartbeat data,
//! and are never stored.
//!
//! ```text
//!             apply          plan          one log entry; what the leader proposes
//!               │             │
//!            changes          │            commands that concern several subjects
//!               │             │
//!            answers          │            the API's responses, orders, status
//!               │             │
//!       ┌───────┴─────────────┴───────┐
//!       │         safekeeping         │
//!       │           compute           │    the rules, each subject in a folder
//!       │         laboratory          │
//!       │           people            │
//!       │           storage           │
//!       └──────────────┬──────────────┘
//!                     data                 records and commands
//! ```
//!
//! A rule that changes a material does not store it, because storing concerns most subjects. It returns the changed record,
//! and [`changes`] stores it. Each group's first page has the order of its subjects.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `data` | what is stored and what is logged, without rules |
//! | `storage` | nodes, files, their copies, and the room for them |
//! | `people` | accounts, and who may do what |
//! | `laboratory` | cases, intake, annotations, attributes, search and links |
//! | `compute` | pipelines, runs, batches, schedules and tables |
//! | `safekeeping` | holds, expiry, the audit log, erasure, archives and recovery |
//! | `answers` | what the leader says, without changing anything |
//! | `changes` | each change that concerns several subjects, as a function that calls them in turn |
//! | `apply`, `plan` | the one state machine, and the one planner |

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod answers;
pub mod apply;
pub mod changes;
pub mod compute;
pub mod data;
pub mod laboratory;
pub mod people;
pub mod plan;
pub mod safekeeping;
pub mod storage;
#[cfg(test)]
mod tests;
