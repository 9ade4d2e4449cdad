//! Which node is to receive an S3 upload, and whether the parts of one can still be reached.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{materials::Materials, s3::MultipartParts},
        state::reader::TableReader as _,
    },
    storage::{
        nodes::{snapshot::ClusterSnapshot, status::NodeStatus},
        placement::{node_preference::NodePreference, upload_target::best_candidates},
    },
};
use microtome_proto::{Code, NodeId, Problem};

impl ClusterSnapshot<'_> {
    /// Whether the node that a client has asked should keep the bytes, which saves passing them on. It should only if it
    /// would be chosen for one of the copies anyway, or the node in the clients' settings would fill up first.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn should_keep_upload(&self, asked: &NodeId, size: u64, population: u32) -> Result<bool, StateError> {
        let best = best_candidates(self, size, None, &NodePreference::default(), population as usize)?;
        Ok(best.is_ok_and(|best| best.iter().any(|candidate| candidate.node == *asked)))
    }

    /// Returns why a multipart upload cannot go on. `nodes` are those of its record, of which the `silent` ones have just
    /// failed to answer. The problem is worth a retry until the node counts as down.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn missing_parts(
        &self,
        upload: &str,
        nodes: &[NodeId],
        silent: &[NodeId],
    ) -> Result<Option<Problem>, StateError> {
        let statuses = self.statuses()?;
        let is_there = |node: &NodeId| statuses.is(node, NodeStatus::is_up) && !silent.contains(node);
        // Saves reading thousands of parts for each further one.
        let Some(absent) = nodes.iter().find(|node| !is_there(node)) else { return Ok(None) };
        for entry in self.view.scan_records::<MultipartParts>(&key_encoding::text(upload), None) {
            let (_, part) = entry?;
            let record = self.view.get_record::<Materials>(&part.material)?;
            let holders: Vec<_> = record.iter().flat_map(|it| it.verified()).map(|replica| &replica.node).collect();
            if holders.iter().any(|node| is_there(node)) {
                continue;
            }
            let node = holders.first().copied().unwrap_or(absent);
            let place = format!("part {} was stored on the node {}", part.number, statuses.name_and_id(node));
            return Ok(Some(if statuses.is(node, NodeStatus::counts) {
                Problem::new(Code::Unavailable, format!("{place}, which does not answer: try again"))
            } else {
                Problem::new(Code::Gone, format!("{place}, which is down: abort the upload, and send the file again"))
            }));
        }
        Ok(None)
    }
}
