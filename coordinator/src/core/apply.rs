//! The state machine. `apply` turns a proposal from the log into changes and an outcome; nothing else modifies the
//! state.
//!
//! It is a pure function of the state and the proposal, so all coordinators reach the same state. A rejected command
//! changes nothing. A repeated report succeeds without changes. A report about an ended assignment is rejected with
//! `stale_generation`. Indexes and totals (see [`super::state::tables`]) are derived in `records` from each record's old and
//! new value.

use super::{
    accounts,
    apply_error::{ApplyError, ApplyResult},
    audit, cluster,
    command::{Command, Proposal},
    concatenation, listing, materials, nodes,
    outcome::Outcome,
    pipelines::dispatch,
    recovery, replicas, retention, runs, spaces,
    state::{
        reader::{StateChange, StateError, StateReader},
        transaction::StateTransaction,
    },
};

/// Applies a proposal. Returns the changes in key order, to be written atomically, and the outcome for the proposer.
///
/// # Errors
/// Fails if the state cannot be read. Nothing may be applied until it is rebuilt.
pub fn apply(view: &dyn StateReader, proposal: &Proposal) -> Result<(Vec<StateChange>, Outcome), StateError> {
    let mut txn = StateTransaction::new(view);
    match dispatch(&mut txn, proposal) {
        Ok(outcome) => {
            audit::log::append_audit_entry(&mut txn, proposal, &outcome)?;
            Ok((txn.into_changes(), outcome))
        }
        Err(ApplyError::Rejected(code, detail)) => Ok((Vec::new(), Outcome::Rejected { code, detail })),
        Err(ApplyError::State(error)) => Err(error),
    }
}

fn dispatch(txn: &mut StateTransaction<'_>, proposal: &Proposal) -> ApplyResult {
    let at = proposal.at;
    match &proposal.command {
        Command::FoundCluster { cluster, name } => cluster::apply::create_cluster(txn, cluster, name),
        Command::RaiseProtocol { protocol } => cluster::apply::raise_protocol(txn, *protocol),
        Command::IndexScopes { records } => listing::index::backfill(txn, *records),
        Command::RegisterNode { instance, name, url, zone, labels, version } => {
            let registration = nodes::apply::NodeRegistration { name, url, zone: zone.as_deref(), labels, version };
            nodes::apply::register(txn, at, instance, &registration)
        }
        Command::ScheduleNode { node, scheduling } => nodes::apply::schedule(txn, node, *scheduling),
        Command::MaintainNode { node, for_ms } => nodes::apply::maintain(txn, at, node, *for_ms),
        Command::EndMaintenance { node } => nodes::apply::end_maintenance(txn, at, node),
        Command::RemoveNode { node, force } => nodes::apply::remove(txn, node, *force),
        Command::Rebalance { wanted: params } => nodes::apply::rebalance(txn, at, *params),
        Command::ReconcileInventory { node, lost, held } => {
            replicas::apply::reconcile_inventory(txn, at, node, lost, held)
        }
        Command::CreateMaterial { id, request, spec, size, size_deferred, origin, partial, node } => {
            let params = materials::apply::CreateMaterialParams {
                id: id.as_ref(),
                request: request.as_deref(),
                spec,
                size: *size,
                size_deferred: *size_deferred,
                origin: origin.as_ref(),
                partial: *partial,
            };
            materials::apply::create(txn, at, &params, node)
        }
        Command::ConcatenateParts { id, request, spec, parts, upload_concat_header, node } => {
            let request = request.as_deref();
            let params =
                concatenation::apply::ConcatenateParams { id: id.as_ref(), request, spec, parts, upload_concat_header };
            concatenation::apply::concatenate(txn, at, &params, node)
        }
        Command::ReleaseParts { material, generation } => concatenation::apply::release(txn, at, material, *generation),
        Command::MoveUpload { material, generation, node } => {
            materials::apply::move_upload(txn, at, material, *generation, node)
        }
        Command::UpdateMaterial { material, name, population } => {
            materials::apply::update(txn, at, material, name.as_deref(), *population)
        }
        Command::DeleteMaterial { material } => materials::apply::delete(txn, at, material),
        Command::AddReplica { material, node } => replicas::apply::add(txn, at, material, node, None),
        Command::MoveReplica { material, from, node } => replicas::apply::add(txn, at, material, node, Some(from)),
        Command::ReplicaVerified { material, node, generation, size, blake3 } => {
            replicas::apply::mark_verified(txn, at, material, node, *generation, (*size, blake3))
        }
        Command::ReplicaDamaged { material, node, generation } => {
            replicas::apply::mark_damaged(txn, at, material, node, *generation)
        }
        Command::DropReplica { material, node, generation } => {
            replicas::apply::mark_for_deletion(txn, at, material, node, *generation)
        }
        Command::ReplicaGone { material, node, generation } => {
            replicas::apply::remove(txn, at, material, node, *generation)
        }
        Command::Account(command) => accounts::apply::dispatch(txn, at, command),
        Command::CreateRun { request, pipeline, name, inputs, parameters, owner, options } => {
            let (request, owner) = (request.as_deref(), owner.as_ref());
            let params = runs::apply::CreateRunParams { request, pipeline, name, inputs, parameters, owner, options };
            runs::apply::create(txn, at, &params)
        }
        Command::AssignRun { run, node } => runs::apply::assign(txn, at, run, node),
        Command::RequeueRun { run, attempt, reason } => runs::apply::requeue(txn, at, run, *attempt, reason),
        Command::RunStarted { run, attempt } => runs::apply::started(txn, run, *attempt),
        Command::RunDone { run, attempt, outputs, result, bytes_moved, logs } => {
            let published = runs::apply::RunCompletion { outputs, result, bytes_moved: *bytes_moved, logs };
            runs::apply::done(txn, at, run, *attempt, &published)
        }
        Command::RunFailed { run, attempt, reason, logs } => {
            runs::apply::failed(txn, at, run, *attempt, (reason, logs))
        }
        Command::CancelRun { run } => runs::ending::cancel(txn, at, run),
        Command::Space(command) => spaces::apply::apply(txn, at, command),
        Command::Retention(command) => retention::apply::apply(txn, at, command),
        Command::Pipeline(command) => dispatch::apply(txn, at, command),
        Command::Recovery(command) => recovery::apply::apply(txn, at, command),
    }
}
