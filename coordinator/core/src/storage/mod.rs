//! Nodes, files, their copies, and the room for them.
//!
//! A module uses only those in earlier rows:
//!
//! | modules | job |
//! |---|---|
//! | `cluster`, `idempotency` | the cluster's origin and counters; requests that are repeated |
//! | `nodes` | membership, heartbeats, and whether a node counts as up |
//! | `spaces` | keys, quotas and webhooks |
//! | `calls` | who can call whom, and which coordinator should lead |
//! | `materials` | loading a file, and changing its name or population |
//! | `source_readers` | the nodes that read a source |
//! | `placement` | the nodes on which a file belongs, and the account of room |
//! | `concatenation`, `s3` | files that arrive in parts |
//! | `rebalancing` | filling the disks evenly |
//! | `trash` | what deleted files may cost, and when they give way |
//! | `replicas` | making lost copies again, and deleting surplus ones |
//! | `second_copies` | the copy without which an upload is not acknowledged |
//! | `survival` | what may fail now |

pub mod calls;
pub mod cluster;
pub mod concatenation;
pub mod idempotency;
pub mod materials;
pub mod nodes;
pub mod placement;
pub mod rebalancing;
pub mod replicas;
mod s3;
pub mod second_copies;
mod source_readers;
pub mod spaces;
pub mod survival;
pub mod trash;
