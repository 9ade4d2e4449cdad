//! Evidence about runs that would wait without end, because no node of the cluster can take them.

use crate::{
    answers::alerts::{check::Check, conditions::AlertInputs},
    compute::runs::needs::NeedsCache,
    data::{
        encoding::stored_records::StateError,
        records::runs::{Runs, WaitingRuns},
        state::reader::TableReader as _,
    },
    storage::{cluster::role::is_standby, nodes::status::NodeStatuses},
};
use microtome_proto::evidence::Evidence;

/// The other runs leave the queue, so those that no node takes come to its head.
const EXAMINED_MAX: usize = 500;
/// A node that has just started has yet to find out what it can run.
const PATIENCE_MS: u64 = 5_000;

impl AlertInputs<'_> {
    /// There is none while each waiting run has a node that could take it.
    pub(super) fn of_waiting_runs(&self, statuses: &NodeStatuses<'_>) -> Result<Option<Evidence>, StateError> {
        let view = self.snapshot.view;
        if is_standby(view)? {
            return Ok(None);
        }
        let mut needs = NeedsCache::default();
        let mut stuck = Vec::new();
        for key in view.scan_keys::<WaitingRuns>(&[], None).take(EXAMINED_MAX) {
            let (_, id) = key?;
            if let Some(run) = view.get_record::<Runs>(&id)?
                && self.at.millis_since(run.created_at) >= PATIENCE_MS
                && let Some(node) = needs.get(view, &run.options)?.lacking_node(statuses)
            {
                stuck.push((id, node));
            }
        }
        let Some((first, node)) = stuck.first() else { return Ok(None) };
        let or_more = if stuck.len() == EXAMINED_MAX { " or more" } else { "" };
        let summary =
            format!("Runs that no node can take: {}{or_more}. The first, {first}, waits for {node}", stuck.len());
        let remedy = "Set up such a node, upon which they start. Otherwise cancel them with 'microtome runs cancel'.";
        Ok(Some(Check::new("runs", "", self.at).failed(summary, remedy)))
    }
}
