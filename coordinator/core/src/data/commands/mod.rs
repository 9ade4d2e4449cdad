//! The entries of the log, and their outcomes. Each subject has a file.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `nodes`, `materials`, `second_copies`, `spaces`, `s3`, `deletions` | storage |
//! | `admission`, `registration_and_removal`, `edited` | people |
//! | `accounts` | users, sessions, teams and cases |
//! | `annotations`, `arrivals`, `attributes`, `intake`, `shares`, `sources`, `worklist` | the laboratory |
//! | `pipelines`, `runs` | compute |
//! | `alerts`, `archive`, `audit`, `holds`, `recovery`, `retention`, `second_sites`, `standby` | safekeeping |
//! | `outcome` | the answer to a command |
//! | `apply_error`, `command` | a refusal; the one type for all commands |

pub mod accounts;
pub mod admission;
pub mod alerts;
pub mod annotations;
pub(crate) mod apply_error;
pub mod archive;
pub mod arrivals;
pub mod attributes;
pub mod audit;
pub mod command;
pub mod deletions;
pub mod edited;
pub mod holds;
pub mod intake;
pub mod materials;
pub mod nodes;
pub mod outcome;
pub mod pipelines;
pub mod recovery;
pub mod registration_and_removal;
pub mod retention;
pub mod runs;
pub mod s3;
pub mod second_copies;
pub mod second_sites;
pub mod shares;
pub mod sources;
pub mod spaces;
pub mod standby;
pub mod worklist;
