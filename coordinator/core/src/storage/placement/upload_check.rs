//! Keeps uploads from a node that lacks the cluster's upload check.
//!
//! The cluster has a check as long as one member has. That is in the member's record, so it counts while the member is
//! down.

use super::room::{NodeRoom, Room};
use crate::{data::state::layout::Layout, storage::nodes::status::NodeStatus};

impl Layout {
    /// A node of version 0.9.0 does not tell whether it has a check. It takes uploads only if no newer node can.
    pub(crate) fn lacks_upload_check(&self, node: &NodeStatus<'_>) -> bool {
        self.has_upload_check && !node.record.checks_uploads() && !node.lacks_second_copies()
    }
}

impl<'a> Room<'a> {
    /// Returns the nodes that can receive an upload, or join its parts. The others still take replicas.
    pub(crate) fn taking_uploads(&self) -> impl Iterator<Item = &NodeRoom<'a>> {
        self.accepting_work().filter(|node| !self.layout.lacks_upload_check(node.status))
    }
}
