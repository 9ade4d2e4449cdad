//! What the leader says, from the cluster state and its observations. Nothing here changes the state.
//!
//! Lists are paginated and cost one page of work. A cursor is the last returned key in hexadecimal, opaque to clients,
//! so it stays valid while entries are added and removed.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `orders`, `source_upkeep` | what a node is to do |
//! | `cluster`, `nodes`, `node_operations`, `placement`, `rebalancing` | the cluster and its nodes, for operators |
//! | `scopes` | the part of a list that a caller may see |
//! | `archive`, `audit`, `grants`, `intake_preview`, `schedules`, `sources`, `worklist` | subjects that show no other |
//! | `duplicates` | whether an upload is stored already |
//! | `materials`, `runs` | a file and a run, with what all subjects know of them |
//! | `alerts`, `review` | `status` and its evidence; the review after a restore |
//! | `arrivals`, `batches`, `deletions`, `holds`, `pipelines`, `replicated_changes`, `statistics` | what shows files, runs or alerts |
//! | `accounts`, `spaces` | teams, cases and spaces |
//! | `standing` | whether a sender may be told that its file is stored |
//! | `search`, `users` | finding files, cases and people |

mod accounts;
pub mod alerts;
mod archive;
mod arrivals;
pub mod audit;
pub(crate) mod batches;
pub mod cluster;
pub mod deletions;
pub mod duplicates;
pub mod grants;
pub mod holds;
pub mod intake_preview;
mod materials;
pub mod node_operations;
mod nodes;
pub mod orders;
mod pipelines;
mod placement;
mod rebalancing;
pub mod replicated_changes;
mod review;
mod runs;
mod schedules;
mod scopes;
pub mod search;
pub mod source_upkeep;
pub mod sources;
pub mod spaces;
pub mod standing;
pub mod statistics;
pub mod users;
pub mod worklist;
