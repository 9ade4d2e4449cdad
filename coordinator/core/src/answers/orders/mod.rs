//! Computes the orders for a heartbeat response from the difference between the cluster state and the heartbeat.
//!
//! Orders are level-triggered: each repeats until it is fulfilled or the state changes, so a lost response is harmless.

mod reservation;

use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{
                MaterialRecord, Materials,
                replicas::{IncomingReplicas, ReplicasToDelete},
                spec::MaterialSpec,
            },
            pipelines::Pipelines,
            runs::{RunOptions, RunRecord, Runs, RunsOnNode},
            tombstones::DeletedMaterials,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        concatenation::node_choice::UploadParts,
        nodes::{
            observations::{NodeObservation, Observations, UPLOAD_REPORT_TIMEOUT_MS},
            snapshot::ClusterSnapshot,
            status::NodeStatuses,
        },
        placement::room::IDLE_AFTER_MS,
        replicas::classification::is_last_replica,
    },
};
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId, Timestamp,
    internal::{ARCHIVE_SOURCE_PREFIX, Order, OrderedParameters, Package, RunDetails},
    limits::ORDERS_MAX,
    run::RunState,
};
use std::collections::BTreeSet;

/// The orders for one node.
#[derive(Debug, Default)]
pub struct NodeOrders {
    /// Most urgent first: stop, run, clone or concatenate, delete.
    pub orders: Vec<Order>,
    /// Whether a replica marked for deletion has become the last one. The node must then report its inventory, which
    /// restores the replica if it is complete.
    pub holds_last_replica: bool,
}

/// Returns the current orders for a node.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn orders(snapshot: &ClusterSnapshot<'_>, node: &NodeId) -> Result<NodeOrders, StateError> {
    let (view, observation) = (snapshot.view, snapshot.observations.observation(node));
    let mut orders = Vec::new();
    run_orders(view, node, observation, &mut orders)?;
    for entry in view.scan_records::<IncomingReplicas>(&key_encoding::node(node), None) {
        let ((_, material), arriving) = entry?;
        if orders.len() >= ORDERS_MAX {
            break;
        }
        orders.extend(if arriving.is_second_copy {
            follow_order(snapshot, node, &material, arriving.generation)?
        } else if arriving.copying {
            clone_order(snapshot, node, material, arriving.generation)?
        } else {
            concat_order(view, node, &material, arriving.generation)?
        });
    }
    let mut holds_last_replica = false;
    for entry in view.scan_records::<ReplicasToDelete>(&key_encoding::node(node), None).take(ORDERS_MAX) {
        let ((_, material), generation) = entry?;
        let record = view.get_record::<Materials>(&material)?;
        if record.as_ref().map(|record| is_last_replica(snapshot, record)).transpose()?.unwrap_or(false) {
            holds_last_replica = true;
        } else {
            let blake3 = record.and_then(|record| record.blake3);
            orders.push(Order::Drop { material, generation, half: false, blake3, keeps_upload: false });
        }
    }
    stale_transfer_orders(view, node, observation, &mut orders)?;
    orders.truncate(ORDERS_MAX);
    Ok(NodeOrders { orders, holds_last_replica })
}

/// Returns whether the node has failed to report an assigned upload in time. Either the assignment or the completion
/// report was lost, so the node must report its inventory.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn lacks_assigned_upload(
    view: &dyn StateReader,
    node: &NodeId,
    observations: &Observations,
    at: Timestamp,
) -> Result<bool, StateError> {
    let Some(observation) = observations.observation(node) else { return Ok(false) };
    for entry in view.scan_records::<IncomingReplicas>(&key_encoding::node(node), None) {
        let ((_, material), arriving) = entry?;
        let is_reported =
            observation.incoming.get(&material).is_some_and(|reported| reported.generation == arriving.generation);
        if arriving.copying || is_reported || observations.moved_recently(&material) {
            continue;
        }
        let record = view.get_record::<Materials>(&material)?;
        // A concatenation does not start until all its parts are on the node.
        let record = record.filter(|record| record.pending_parts().is_none());
        if record.is_some_and(|record| at.millis_since(record.created_at) >= UPLOAD_REPORT_TIMEOUT_MS) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn run_orders(
    view: &dyn StateReader,
    node: &NodeId,
    observation: Option<&NodeObservation>,
    orders: &mut Vec<Order>,
) -> Result<(), StateError> {
    let mut assigned = BTreeSet::new();
    let mut pending = Vec::new();
    for entry in view.scan_records::<RunsOnNode>(&key_encoding::node(node), None) {
        let ((_, run), attempt) = entry?;
        assigned.insert((run.clone(), attempt));
        let Some(record) = view.get_record::<Runs>(&run)? else { continue };
        let hold = record.state == RunState::Paused;
        let reported = observation
            .and_then(|observation| observation.runs.get(&run))
            .filter(|reported| reported.attempt == attempt);
        match reported {
            None => pending.push(run_order(view, run, record)?),
            Some(reported) if reported.held != hold => {
                pending.push(Order::Hold { run, attempt, hold });
            }
            Some(_) => {}
        }
    }
    for reported in observation.iter().flat_map(|observation| observation.runs.values()) {
        if !assigned.contains(&(reported.run.clone(), reported.attempt)) {
            orders.push(Order::Stop { run: reported.run.clone(), attempt: reported.attempt });
        }
    }
    orders.append(&mut pending);
    Ok(())
}

fn run_order(view: &dyn StateReader, run: RunId, record: RunRecord) -> Result<Order, StateError> {
    let mut parts = Vec::new();
    for part in record.shards() {
        parts.push(view.get_record::<Runs>(part)?.map(|part| part.outputs).unwrap_or_default());
    }
    let installed = record.options.package.as_ref().map(|id| view.get_record::<Pipelines>(id)).transpose()?.flatten();
    let layer = installed.as_ref().and_then(|installed| installed.layer().cloned());
    let share = record.shard_of().map(|(_, share)| share);
    let held = record.state == RunState::Paused;
    let RunOptions { package, databases, input_folder, large_databases, task, memory_mb, .. } = record.options;
    let package = package.zip(installed).map(|(pipeline, of)| Package { pipeline, material: of.package });
    let particulars = RunDetails { package, databases, share, parts, held, input_folder, large_databases, layer, task };
    let RunRecord { attempt, pipeline, inputs, parameters, pixel_sizes, .. } = record;
    let parameters = OrderedParameters { values: parameters, pixel_sizes, memory_mb };
    Ok(Order::Run { run, attempt, pipeline, inputs, parameters, particulars })
}

/// Returns `None` while there is no source. Damaged replicas are valid sources for the ranges that verify.
fn clone_order(
    snapshot: &ClusterSnapshot<'_>,
    node: &NodeId,
    material: MaterialId,
    generation: Generation,
) -> Result<Option<Order>, StateError> {
    let ClusterSnapshot { view, observations, now_ms, timing, .. } = *snapshot;
    let Some(record) = view.get_record::<Materials>(&material)? else { return Ok(None) };
    let holders = record.readable().map(|replica| &replica.node);
    let statuses = NodeStatuses::of(view, observations, now_ms, timing, holders)?;
    let cannot_call = &observations.calls.of_node(node).cannot_call;
    let usable = statuses.iter().filter(|(id, status)| status.is_up() && !cannot_call.contains(id));
    let mut sources: Vec<_> = usable.map(|(_, status)| status).collect();
    sources.sort_by_key(|status| status.load());
    let mut sources: Vec<_> = sources.into_iter().map(|status| status.record.url.clone()).collect();
    if record.source.is_some() {
        sources.extend(snapshot.source_readers(&record)?.into_values());
    }
    if let Some(archive) = record.verified_archive()
        && !record.verified().any(|replica| statuses.is(&replica.node, |status| status.is_up()))
    {
        sources.push(format!("{ARCHIVE_SOURCE_PREFIX}{archive}"));
    }
    let (concat, owner) = (record.concat_header(), record.spec.owner.clone());
    let description = Some(record.first_description(view)?);
    let MaterialRecord { size, spec: MaterialSpec { name, media_type, .. }, blake3: Some(blake3), .. } = record else {
        return Ok(None);
    };
    let order =
        Order::Copy { material, generation, size, blake3, name, media_type, sources, concat, owner, description };
    Ok(matches!(&order, Order::Copy { sources, .. } if !sources.is_empty()).then_some(order))
}

/// Returns `None` while the upload stands still, so that abandoned uploads cost the two nodes nothing.
fn follow_order(
    snapshot: &ClusterSnapshot<'_>,
    node: &NodeId,
    material: &MaterialId,
    generation: Generation,
) -> Result<Option<Order>, StateError> {
    let ClusterSnapshot { view, observations, now_ms, .. } = *snapshot;
    let Some(record) = view.get_record::<Materials>(material)? else { return Ok(None) };
    let upload = record.receiving().and_then(|first| observations.arrival(material, &first.node, first.generation));
    let is_idle = upload.is_some_and(|upload| now_ms.saturating_sub(upload.advanced_ms) >= IDLE_AFTER_MS);
    let has_begun = observations.arrival(material, node, generation).is_some();
    if is_idle && has_begun {
        return Ok(None);
    }
    Ok(Some(Order::Follow { wanted: record.reservation(view, material, generation)? }))
}

/// Returns `None` for a client upload, and while the node lacks a part.
fn concat_order(
    view: &dyn StateReader,
    node: &NodeId,
    material: &MaterialId,
    generation: Generation,
) -> Result<Option<Order>, StateError> {
    let Some(record) = view.get_record::<Materials>(material)? else { return Ok(None) };
    let Some(ids) = record.pending_parts() else { return Ok(None) };
    if UploadParts::read(view, ids)?.is_none_or(|parts| parts.missing_at(node).next().is_some()) {
        return Ok(None);
    }
    Ok(Some(Order::Join { wanted: record.reservation(view, material, generation)?, parts: ids.to_vec() }))
}

/// Orders the deletion of incomplete replicas that are no longer assigned.
fn stale_transfer_orders(
    view: &dyn StateReader,
    node: &NodeId,
    observation: Option<&NodeObservation>,
    orders: &mut Vec<Order>,
) -> Result<(), StateError> {
    for (material, arrival) in observation.iter().flat_map(|observation| &observation.incoming) {
        let record = view.get_record::<Materials>(material)?;
        let replica = record.as_ref().and_then(|record| record.replica(node));
        if replica.is_none_or(|replica| replica.generation > arrival.generation) {
            let keeps_upload = record.is_none() && view.get_record::<DeletedMaterials>(material)?.is_none();
            let (material, generation) = (material.clone(), arrival.generation);
            orders.push(Order::Drop { material, generation, half: true, blake3: None, keeps_upload });
        }
    }
    Ok(())
}
