//! Registers, cordons and drains nodes, and starts maintenance and rebalancing.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            nodes::NodeRegistration,
            outcome::Outcome,
        },
        encoding::key_encoding,
        records::{
            cluster::Meta,
            materials::{Materials, replicas::ReplicasByNode},
            nodes::{Instances, NodeRecord, Nodes},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::cluster::id_allocation::{meta, next_counter},
};
use microtome_proto::{
    Code, NodeId, Timestamp,
    material::ReplicaState,
    node::{Lifecycle, Scheduling},
};

pub(crate) fn register(txn: &mut StateTransaction<'_>, at: Timestamp, registration: &NodeRegistration) -> ApplyResult {
    if meta(txn)?.cluster.is_none() {
        return reject(Code::NotReady, "the cluster is not founded yet");
    }
    let existing = txn.get_record::<Instances>(&registration.instance)?;
    let (id, before) = match existing {
        Some(id) => {
            let record = require_member(txn, &id)?;
            (id, Some(record))
        }
        None => {
            let id = NodeId::from_counter(next_counter(txn, |meta| &mut meta.node_last)?);
            txn.put::<Instances>(&registration.instance, &id)?;
            (id, None)
        }
    };
    let record = NodeRecord {
        instance: registration.instance.clone(),
        name: registration.name.clone(),
        url: registration.url.clone(),
        zone: registration.zone.clone(),
        labels: registration.labels.clone(),
        version: registration.version.clone(),
        scheduling: before.as_ref().map_or_else(Scheduling::default, |before| before.scheduling),
        lifecycle: Lifecycle::Member,
        registered_at: before.as_ref().map_or(at, |before| before.registered_at),
        maintenance_until: before.as_ref().and_then(|before| before.maintenance_until),
        disks: before.as_ref().map(|before| before.disks.clone()).unwrap_or_default(),
    };
    if before.as_ref() != Some(&record) {
        txn.put::<Nodes>(&id, &record)?;
    }
    Ok(Outcome::Node { node: id })
}

pub(crate) fn schedule(txn: &mut StateTransaction<'_>, node: &NodeId, scheduling: Scheduling) -> ApplyResult {
    let mut record = require_member(txn, node)?;
    if record.scheduling != scheduling {
        record.scheduling = scheduling;
        txn.put::<Nodes>(node, &record)?;
    }
    Ok(Outcome::Done)
}

/// Starts, reschedules or ends a node's maintenance.
pub(crate) fn maintain(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    node: &NodeId,
    for_ms: Option<u64>,
) -> ApplyResult {
    let mut record = require_member(txn, node)?;
    let until = for_ms.map(|ms| at.plus_millis(ms));
    if record.maintenance_until != until {
        record.maintenance_until = until;
        txn.put::<Nodes>(node, &record)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn end_maintenance(txn: &mut StateTransaction<'_>, at: Timestamp, node: &NodeId) -> ApplyResult {
    let is_over = require_member(txn, node)?.maintenance_until.is_some_and(|until| until <= at);
    if is_over { maintain(txn, at, node, None) } else { Ok(Outcome::Done) }
}

/// Rejects the command if the node has data that no other member has. Scans all its replicas, which is cheap after a
/// drain.
pub(crate) fn check_no_sole_replica(txn: &StateTransaction<'_>, node: &NodeId) -> Result<(), ApplyError> {
    for entry in txn.scan_keys::<ReplicasByNode>(&key_encoding::node(node), None) {
        let (_, material) = entry?;
        let Some(record) = txn.get_record::<Materials>(&material)?.filter(|file| !file.was_removed()) else { continue };
        let state = record.replica(node).map(|replica| replica.state);
        let mut is_sole =
            matches!(state, Some(ReplicaState::Receiving | ReplicaState::Verified | ReplicaState::Damaged));
        for other in record.verified().filter(|replica| replica.node != *node) {
            is_sole &= !is_member(txn, &other.node)?;
        }
        if is_sole {
            return reject(Code::Conflict, format!("node {node} has the only replica of {material}"));
        }
    }
    Ok(())
}

pub(crate) fn rebalance(txn: &mut StateTransaction<'_>, at: Timestamp, enabled: bool) -> ApplyResult {
    let mut meta = meta(txn)?;
    let since = meta.rebalancing_since;
    meta.rebalancing_since = if enabled { since.or(Some(at)) } else { None };
    if meta.rebalancing_since != since {
        txn.put::<Meta>(&(), &meta)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn require_node(txn: &StateTransaction<'_>, node: &NodeId) -> Result<NodeRecord, ApplyError> {
    match txn.get_record::<Nodes>(node)? {
        Some(record) => Ok(record),
        None => reject(Code::NotFound, format!("there is no node {node}")),
    }
}

/// Whether a node belongs to the cluster.
pub(crate) fn is_member(txn: &StateTransaction<'_>, node: &NodeId) -> Result<bool, ApplyError> {
    Ok(txn.get_record::<Nodes>(node)?.is_some_and(|record| record.lifecycle == Lifecycle::Member))
}

/// Loads a node, or rejects the command if it is unknown or removed.
pub(crate) fn require_member(txn: &StateTransaction<'_>, node: &NodeId) -> Result<NodeRecord, ApplyError> {
    let record = require_node(txn, node)?;
    if record.lifecycle == Lifecycle::Removed {
        return reject(
            Code::Gone,
            format!("node {node} was removed from the cluster: start it with --new-identity to join as a new node"),
        );
    }
    Ok(record)
}
