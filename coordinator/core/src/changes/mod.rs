//! The commands that concern several subjects. Each is a plain function that calls their rules in turn.
//!
//! Every material is stored through [`writing`], and every removal goes through [`removal`].
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `writing` | storing a material or a run, with all that follows from it |
//! | `alerts`, `worklist`, `removed_owners` | commands that store no material |
//! | `departures` | a file leaves its address |
//! | `removal` | putting a file into the trash |
//! | `archive`, `holds`, `inspections`, `s3`, `wanted_hashes` | changes of a file's own record |
//! | `annotations`, `attributes` | work on a slide |
//! | `set_aside` | a standby's trash |
//! | `old_data` | what only the log entries of older versions need |
//! | `second_sites` | replications |
//! | `audit`, `cluster` | the audit log's own files; founding the cluster and raising its protocol |
//! | `completion` | an upload becomes a live file |
//! | `moving`, `retention` | a file changes its case, or expires |
//! | `arrivals`, `intake` | files that were sent before, and new slides |
//! | `runs` | the life of a run, and installing a pipeline |
//! | `trash` | deleting and undoing |
//! | `uploads` | creating an upload, and the reports of its nodes |
//! | `batches` | starting many runs |
//! | `erasure`, `recovery`, `spaces`, `standby` | erasing, adopting, emptying and mirroring many files |
//! | `deletion_commands` | the commands for all that deletes |
//! | `sources` | what scans have found |

pub(crate) mod alerts;
pub(crate) mod annotations;
pub(crate) mod archive;
pub(crate) mod arrivals;
pub mod attributes;
pub mod audit;
pub(crate) mod batches;
pub(crate) mod cluster;
mod completion;
pub(crate) mod deletion_commands;
pub(crate) mod departures;
mod erasure;
pub(crate) mod holds;
pub(crate) mod inspections;
pub(crate) mod intake;
pub(crate) mod moving;
pub mod old_data;
pub(crate) mod recovery;
pub mod removal;
pub(crate) mod removed_owners;
pub(crate) mod retention;
pub(crate) mod runs;
pub(crate) mod s3;
pub(crate) mod second_sites;
pub mod set_aside;
pub mod sources;
pub(crate) mod spaces;
pub mod standby;
pub(crate) mod trash;
pub(crate) mod uploads;
mod wanted_hashes;
pub(crate) mod worklist;
pub mod writing;
