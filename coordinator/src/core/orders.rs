//! Computes the orders for a heartbeat response from the difference between the cluster state and the heartbeat.
//!
//! Orders are level-triggered: each repeats until it is fulfilled or the state changes, so a lost response is harmless.

use super::{
    joins::Parts,
    keys,
    observed::{Observed, Seen, UPLOAD_UNTOLD_MS},
    present::Scene,
    roster::Roster,
    standing::is_last,
    tables::{Arriving, DeletedMaterials, Leaving, MaterialRecord, Materials, Pipelines, RunRecord, Runs, RunsOnNode},
    view::{Typed, View, ViewError},
};
use microtome_proto::{
    Generation, MaterialId, NodeId, RunId, Timestamp,
    internal::{Order, Package, Particulars, Reserve},
    limits::ORDERS_MAX,
    protocol,
    run::RunState,
};
use std::collections::BTreeSet;

/// The orders for one node.
#[derive(Debug, Default)]
pub struct Told {
    /// Most urgent first: stop, run, clone or concatenate, delete.
    pub orders: Vec<Order>,
    /// Whether a replica marked for deletion has become the last one. The node must then report its inventory, which
    /// restores the replica if it is complete.
    pub keeps_last: bool,
}

/// Returns the current orders for a node.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn orders(scene: &Scene<'_>, node: &NodeId) -> Result<Told, ViewError> {
    let (view, seen) = (scene.view, scene.observed.seen(node));
    let mut orders = Vec::new();
    run_orders(view, node, seen, &mut orders)?;
    for entry in view.scan_records::<Arriving>(&keys::node(node), None) {
        let ((_, material), arriving) = entry?;
        if orders.len() >= ORDERS_MAX {
            break;
        }
        orders.extend(if arriving.copying {
            copy_order(scene, material, arriving.generation)?
        } else {
            join_order(view, node, material, arriving.generation)?
        });
    }
    let mut keeps_last = false;
    for entry in view.scan_records::<Leaving>(&keys::node(node), None).take(ORDERS_MAX) {
        let ((_, material), generation) = entry?;
        let record = view.get_record::<Materials>(&material)?;
        if record.as_ref().map(|record| is_last(scene, record)).transpose()?.unwrap_or(false) {
            keeps_last = true;
        } else {
            let blake3 = record.and_then(|record| record.blake3);
            orders.push(Order::Drop { material, generation, half: false, blake3, keeps_upload: false });
        }
    }
    half_orders(view, node, seen, &mut orders)?;
    orders.truncate(ORDERS_MAX);
    Ok(Told { orders, keeps_last })
}

/// Returns whether the node has failed to report an assigned upload in time. Either the assignment or the completion
/// report was lost, so the node must report its inventory.
///
/// # Errors
/// Fails if the state cannot be read.
pub fn misses_upload(view: &dyn View, node: &NodeId, observed: &Observed, at: Timestamp) -> Result<bool, ViewError> {
    let Some(seen) = observed.seen(node) else { return Ok(false) };
    for entry in view.scan_records::<Arriving>(&keys::node(node), None) {
        let ((_, material), arriving) = entry?;
        let is_told = seen.incoming.get(&material).is_some_and(|told| told.generation == arriving.generation);
        if arriving.copying || is_told || observed.moved_lately(&material) {
            continue;
        }
        let record = view.get_record::<Materials>(&material)?;
        // A concatenation does not start until all its parts are on the node.
        let record = record.filter(|record| record.joining().is_none());
        if record.is_some_and(|record| at.millis_since(record.created_at) >= UPLOAD_UNTOLD_MS) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn run_orders(view: &dyn View, node: &NodeId, seen: Option<&Seen>, orders: &mut Vec<Order>) -> Result<(), ViewError> {
    let mut own = BTreeSet::new();
    let mut wanted = Vec::new();
    for entry in view.scan_records::<RunsOnNode>(&keys::node(node), None) {
        let ((_, run), attempt) = entry?;
        own.insert((run.clone(), attempt));
        let Some(record) = view.get_record::<Runs>(&run)? else { continue };
        let hold = record.state == RunState::Paused;
        let told = seen.and_then(|seen| seen.runs.get(&run)).filter(|told| told.attempt == attempt);
        match told {
            None => wanted.push(run_order(view, run, record)?),
            // Older nodes can neither pause a run nor report it as paused.
            Some(told) if told.held != hold && seen.is_some_and(|seen| seen.report.protocol >= protocol::PIPELINES) => {
                wanted.push(Order::Hold { run, attempt, hold });
            }
            Some(_) => {}
        }
    }
    for told in seen.iter().flat_map(|seen| seen.runs.values()) {
        if !own.contains(&(told.run.clone(), told.attempt)) {
            orders.push(Order::Stop { run: told.run.clone(), attempt: told.attempt });
        }
    }
    orders.append(&mut wanted);
    Ok(())
}

fn run_order(view: &dyn View, run: RunId, record: RunRecord) -> Result<Order, ViewError> {
    let mut parts = Vec::new();
    for part in record.parts() {
        parts.push(view.get_record::<Runs>(part)?.map(|part| part.outputs).unwrap_or_default());
    }
    let package = match &record.manner.package {
        Some(id) => view.get_record::<Pipelines>(id)?.map(|of| Package { pipeline: id.clone(), material: of.package }),
        None => None,
    };
    let share = record.part_of().map(|(_, share)| share);
    let held = record.state == RunState::Paused;
    let input_folder = record.manner.input_folder;
    let particulars = Particulars { package, databases: record.manner.databases, share, parts, held, input_folder };
    let RunRecord { attempt, pipeline, inputs, parameters, .. } = record;
    Ok(Order::Run { run, attempt, pipeline, inputs, parameters, particulars })
}

/// Returns `None` while no reachable node has a replica. Damaged replicas are valid sources for the ranges that verify.
fn copy_order(scene: &Scene<'_>, material: MaterialId, generation: Generation) -> Result<Option<Order>, ViewError> {
    let Scene { view, observed, now_ms, timing } = *scene;
    let Some(record) = view.get_record::<Materials>(&material)? else { return Ok(None) };
    let holders = record.readable().map(|replica| &replica.node);
    let roster = Roster::of(view, observed, now_ms, timing, holders)?;
    let mut sources: Vec<_> = roster.iter().map(|(_, peer)| peer).filter(|peer| peer.is_up()).collect();
    sources.sort_by_key(|peer| peer.load());
    let sources: Vec<_> = sources.into_iter().map(|peer| peer.record.url.clone()).collect();
    let (concat, owner) = (record.concat_header(), record.owner.clone());
    let description = Some(record.description());
    let MaterialRecord { size, name, media_type, blake3: Some(blake3), .. } = record else { return Ok(None) };
    let order =
        Order::Copy { material, generation, size, blake3, name, media_type, sources, concat, owner, description };
    Ok(matches!(&order, Order::Copy { sources, .. } if !sources.is_empty()).then_some(order))
}

/// Returns `None` for a client upload, and while the node lacks a part.
fn join_order(
    view: &dyn View,
    node: &NodeId,
    material: MaterialId,
    generation: Generation,
) -> Result<Option<Order>, ViewError> {
    let Some(record) = view.get_record::<Materials>(&material)? else { return Ok(None) };
    let Some(ids) = record.joining() else { return Ok(None) };
    if Parts::read(view, ids)?.is_none_or(|parts| parts.missing_at(node).next().is_some()) {
        return Ok(None);
    }
    let (parts, concat, belonging) = (ids.to_vec(), record.concat_header(), record.belonging());
    let description = Some(record.description());
    let MaterialRecord { size, name, media_type, announced: blake3, owner, .. } = record;
    let wanted = Reserve {
        material,
        generation,
        size,
        name,
        media_type,
        blake3,
        concat,
        owner,
        metadata: None,
        belonging,
        gives_back: false,
        description,
    };
    Ok(Some(Order::Join { wanted, parts }))
}

/// Orders the deletion of incomplete replicas that are no longer assigned.
fn half_orders(view: &dyn View, node: &NodeId, seen: Option<&Seen>, orders: &mut Vec<Order>) -> Result<(), ViewError> {
    for (material, arrival) in seen.iter().flat_map(|seen| &seen.incoming) {
        let record = view.get_record::<Materials>(material)?;
        let replica = record.as_ref().and_then(|record| record.replica(node));
        if replica.is_none_or(|replica| replica.generation > arrival.generation) {
            let keeps_upload = record.is_none() && view.get_record::<DeletedMaterials>(material)?.is_none();
            if keeps_upload && seen.is_some_and(|seen| seen.report.protocol < protocol::RECOVERY) {
                // An older node ignores `keeps_upload` and would delete the upload.
                continue;
            }
            let (material, generation) = (material.clone(), arrival.generation);
            orders.push(Order::Drop { material, generation, half: true, blake3: None, keeps_upload });
        }
    }
    Ok(())
}
