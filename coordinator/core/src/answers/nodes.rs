//! API representation of nodes.

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{
                Materials,
                replicas::{IncomingReplicas, NodeTotals},
            },
            nodes::{NodeRecord, Nodes},
            runs::RunsOnNode,
        },
        state::{
            pagination::{PresentError, page},
            reader::TableReader as _,
        },
    },
    storage::{
        nodes::{snapshot::ClusterSnapshot, status::NodeStatuses},
        replicas::clone_throughput,
    },
};
use microtome_proto::{
    NodeId,
    node::{Drain, IncomingCopy, Lifecycle, Node, Scheduling},
    page::{Page, PageQuery},
};

/// Copies that are listed for a node, and the transfers among which they are sought.
const COPIES_LISTED: usize = 16;

const TRANSFERS_EXAMINED: usize = 256;

impl ClusterSnapshot<'_> {
    /// Returns a node, even if it was removed.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn node(&self, id: &NodeId) -> Result<Option<Node>, StateError> {
        self.view.get_record::<Nodes>(id)?.map(|record| self.present_node(id.clone(), record)).transpose()
    }

    /// Lists all nodes in order of registration.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the query is invalid.
    pub fn nodes(&self, query: &PageQuery) -> Result<Page<Node>, PresentError> {
        let (entries, next_cursor) = page::<Nodes>(self.view, query)?;
        let items = entries.into_iter().map(|(id, record)| self.present_node(id, record)).collect::<Result<_, _>>()?;
        Ok(Page { items, next_cursor })
    }

    fn present_node(&self, id: NodeId, record: NodeRecord) -> Result<Node, StateError> {
        let totals = self.view.get_record::<NodeTotals>(&id)?.unwrap_or_default();
        let is_drained = record.lifecycle == Lifecycle::Member && record.scheduling == Scheduling::Draining;
        let drain = if is_drained { Some(self.drain(&id)?) } else { None };
        let statuses = NodeStatuses::of(self.view, self.observations, self.now_ms, self.timing, [&id])?;
        let status = statuses.get(&id);
        let (observation, clock_offset_ms) =
            (self.observations.observation(&id), self.observations.clock_offset_ms(&id));
        Ok(Node {
            incoming: self.incoming_copies(&id)?,
            lost_disks: self.lost_disks(&id, &record),
            availability: self.observations.availability(&id, self.now_ms, self.timing),
            repair_starts_at: status
                .zip(self.observations.wall_clock_at(self.now_ms))
                .and_then(|(status, at)| status.repair_starts_at(at)),
            id,
            name: record.name,
            url: record.url,
            zone: record.zone,
            labels: record.labels,
            version: record.version,
            scheduling: record.scheduling,
            lifecycle: record.lifecycle,
            registered_at: record.registered_at,
            seen_at: observation.map(|observation| observation.beat_at),
            report: observation.map(|observation| observation.report.clone()),
            replicas: totals.replicas,
            drain,
            maintenance_until: record.maintenance_until,
            clock_offset_ms,
        })
    }

    fn incoming_copies(&self, id: &NodeId) -> Result<Vec<IncomingCopy>, StateError> {
        let mut copies = Vec::new();
        for entry in self.view.scan_records::<IncomingReplicas>(&key_encoding::node(id), None).take(TRANSFERS_EXAMINED)
        {
            let ((_, material), record) = entry?;
            if record.copying && copies.len() < COPIES_LISTED {
                let progress = self.observations.arrival(&material, id, record.generation);
                copies.push(IncomingCopy {
                    size: record.size,
                    received: progress.map_or(0, |progress| progress.offset),
                    bytes_per_s: progress.map_or(0.0, |progress| progress.bytes_per_s),
                });
            }
        }
        Ok(copies)
    }

    /// Returns drain progress. Scans the cluster's clones in progress, not the node's replicas.
    fn drain(&self, id: &NodeId) -> Result<Drain, StateError> {
        let totals = self.view.get_record::<NodeTotals>(id)?.unwrap_or_default();
        let mut uploads = 0;
        for entry in self.view.scan_records::<IncomingReplicas>(&key_encoding::node(id), None) {
            uploads += u64::from(!entry?.1.copying);
        }
        let runs = self.view.scan_keys::<RunsOnNode>(&key_encoding::node(id), None).collect::<Result<Vec<_>, _>>()?;
        let outgoing = clone_throughput::measure(self.view, self.observations, |material| {
            let record = self.view.get_record::<Materials>(material)?;
            Ok(record.is_some_and(|record| record.verified().any(|replica| replica.node == *id)))
        })?;
        let bytes_left = totals.bytes.saturating_sub(outgoing.arrived);
        Ok(Drain {
            copies: totals
                .replicas
                .saturating_add(self.observations.observation(id).map_or(0, |it| it.report.unknown_copies)),
            uploads,
            runs: runs.len() as u64,
            bytes_left,
            bytes_per_s: outgoing.bytes_per_s,
            seconds_left: outgoing.seconds(bytes_left).filter(|_| bytes_left > 0),
        })
    }
}
