//! Who can call whom.
//!
//! A server whose own messages arrive may still be of no use, because nobody can call it. So each coordinator calls the
//! other coordinators and all nodes, and a node keeps trying the servers that it has called in vain. No cost grows with
//! the square of the nodes.

pub mod leadership;
pub mod verdicts;
pub mod wording;

use microtome_proto::{CoordinatorId, internal::calls::FailedCall};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a coordinator tells the others about its calls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallReport {
    pub failed_coordinators: BTreeMap<CoordinatorId, FailedCall>,
    pub failed_nodes: Vec<FailedCall>,
    /// See [`leadership::Surroundings::partners`]. `None` while it cannot lead.
    pub partners: Option<usize>,
}
