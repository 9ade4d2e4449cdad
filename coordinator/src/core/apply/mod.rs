//! The state machine. `apply` turns a proposal from the log into changes and an outcome; nothing else modifies the
//! state.
//!
//! It is a pure function of the state and the proposal, so all coordinators reach the same state. A rejected command
//! changes nothing. A repeated report succeeds without changes. A report about an ended assignment is rejected with
//! `stale_generation`. Indexes and totals (see [`super::tables`]) are derived in `records` from each record's old and
//! new value.

mod accounts;
mod batches;
mod concat;
mod materials;
mod nodes;
mod notifications;
mod pipeline_commands;
mod pipelines;
mod records;
mod recovery;
mod replicas;
mod retention;
mod runs;
mod schedules;
mod spaces;
mod tombstones;

pub(super) use replicas::with_inventory_entry;

use super::{
    command::{Command, Outcome, Proposal},
    state_reader::{StateChange, StateError, StateReader, TableReader},
    tables::{DeletedMaterials, Materials, Meta, MetaRecord, RequestRecord, Requests},
    transaction::StateTransaction,
};
use microtome_proto::{Code, Generation, MaterialId, protocol};

/// Applies a proposal. Returns the changes in key order, to be written atomically, and the outcome for the proposer.
///
/// # Errors
/// Fails if the state cannot be read. Nothing may be applied until it is rebuilt.
pub fn apply(view: &dyn StateReader, proposal: &Proposal) -> Result<(Vec<StateChange>, Outcome), StateError> {
    let mut txn = StateTransaction::new(view);
    match dispatch(&mut txn, proposal) {
        Ok(outcome) => {
            accounts::append_audit_entry(&mut txn, proposal, &outcome)?;
            Ok((txn.into_changes(), outcome))
        }
        Err(ApplyError::Rejected(code, detail)) => Ok((Vec::new(), Outcome::Rejected { code, detail })),
        Err(ApplyError::State(error)) => Err(error),
    }
}

/// Why a command was not applied.
enum ApplyError {
    Rejected(Code, String),
    State(StateError),
}

impl From<StateError> for ApplyError {
    fn from(error: StateError) -> Self {
        Self::State(error)
    }
}

type ApplyResult = Result<Outcome, ApplyError>;

fn reject<T>(code: Code, detail: impl Into<String>) -> Result<T, ApplyError> {
    Err(ApplyError::Rejected(code, detail.into()))
}

fn dispatch(txn: &mut StateTransaction<'_>, proposal: &Proposal) -> ApplyResult {
    let at = proposal.at;
    match &proposal.command {
        Command::FoundCluster { cluster, name } => nodes::create_cluster(txn, cluster, name),
        Command::RaiseProtocol { protocol } => nodes::raise_protocol(txn, *protocol),
        Command::IndexScopes { records } => records::listing::backfill(txn, *records),
        Command::RegisterNode { instance, name, url, zone, labels, version } => {
            let registration = nodes::NodeRegistration { name, url, zone: zone.as_deref(), labels, version };
            nodes::register(txn, at, instance, &registration)
        }
        Command::ScheduleNode { node, scheduling } => nodes::schedule(txn, node, *scheduling),
        Command::MaintainNode { node, for_ms } => nodes::maintain(txn, at, node, *for_ms),
        Command::EndMaintenance { node } => nodes::end_maintenance(txn, at, node),
        Command::RemoveNode { node, force } => nodes::remove(txn, node, *force),
        Command::Rebalance { wanted: params } => nodes::rebalance(txn, at, *params),
        Command::ReconcileInventory { node, lost, held } => replicas::reconcile_inventory(txn, at, node, lost, held),
        Command::CreateMaterial { id, request, spec, size, size_deferred, origin, partial, node } => {
            let params = materials::CreateMaterialParams {
                id: id.as_ref(),
                request: request.as_deref(),
                spec,
                size: *size,
                size_deferred: *size_deferred,
                origin: origin.as_ref(),
                partial: *partial,
            };
            materials::create(txn, at, &params, node)
        }
        Command::ConcatenateParts { id, request, spec, parts, upload_concat_header, node } => {
            let request = request.as_deref();
            let params = concat::ConcatenateParams { id: id.as_ref(), request, spec, parts, upload_concat_header };
            concat::concatenate(txn, at, &params, node)
        }
        Command::ReleaseParts { material, generation } => concat::release(txn, at, material, *generation),
        Command::MoveUpload { material, generation, node } => {
            materials::move_upload(txn, at, material, *generation, node)
        }
        Command::UpdateMaterial { material, name, population } => {
            materials::update(txn, at, material, name.as_deref(), *population)
        }
        Command::DeleteMaterial { material } => materials::delete(txn, at, material),
        Command::AddReplica { material, node } => replicas::add(txn, at, material, node, None),
        Command::MoveReplica { material, from, node } => replicas::add(txn, at, material, node, Some(from)),
        Command::ReplicaVerified { material, node, generation, size, blake3 } => {
            replicas::mark_verified(txn, at, material, node, *generation, (*size, blake3))
        }
        Command::ReplicaDamaged { material, node, generation } => {
            replicas::mark_damaged(txn, at, material, node, *generation)
        }
        Command::DropReplica { material, node, generation } => {
            replicas::mark_for_deletion(txn, at, material, node, *generation)
        }
        Command::ReplicaGone { material, node, generation } => replicas::remove(txn, at, material, node, *generation),
        Command::Account(command) => accounts::dispatch(txn, at, command),
        Command::CreateRun { request, pipeline, name, inputs, parameters, owner, options } => {
            let (request, owner) = (request.as_deref(), owner.as_ref());
            let params = runs::CreateRunParams { request, pipeline, name, inputs, parameters, owner, options };
            runs::create(txn, at, &params)
        }
        Command::AssignRun { run, node } => runs::assign(txn, at, run, node),
        Command::RequeueRun { run, attempt, reason } => runs::requeue(txn, at, run, *attempt, reason),
        Command::RunStarted { run, attempt } => runs::started(txn, run, *attempt),
        Command::RunDone { run, attempt, outputs, result, bytes_moved, logs } => {
            let published = runs::RunCompletion { outputs, result, bytes_moved: *bytes_moved, logs };
            runs::done(txn, at, run, *attempt, &published)
        }
        Command::RunFailed { run, attempt, reason, logs } => runs::failed(txn, at, run, *attempt, (reason, logs)),
        Command::CancelRun { run } => runs::cancel(txn, at, run),
        Command::Space(command) => spaces::apply(txn, at, command),
        Command::Retention(command) => retention::apply(txn, at, command),
        Command::Pipeline(command) => pipeline_commands::apply(txn, at, command),
        Command::Recovery(command) => recovery::apply(txn, at, command),
    }
}

fn meta(txn: &StateTransaction<'_>) -> Result<MetaRecord, StateError> {
    Ok(txn.get_record::<Meta>(&())?.unwrap_or_default())
}

/// Increments a counter and returns its new value.
fn next_counter(
    txn: &mut StateTransaction<'_>,
    counter: impl Fn(&mut MetaRecord) -> &mut u64,
) -> Result<u64, StateError> {
    let mut meta = meta(txn)?;
    let last = counter(&mut meta);
    *last += 1;
    let number = *last;
    txn.put::<Meta>(&(), &meta)?;
    Ok(number)
}

/// Allocates a material's sequence number and id. Uses the proposer's id if there is one.
fn next_material(
    txn: &mut StateTransaction<'_>,
    proposed: Option<&MaterialId>,
) -> Result<(u64, MaterialId), ApplyError> {
    let meta = meta(txn)?;
    let Some(cluster) = &meta.cluster else {
        return reject(Code::NotReady, "the cluster is not founded yet");
    };
    if let Some(id) = proposed {
        if is_used(txn, id)? {
            return reject(Code::Conflict, format!("the id {id} is already used"));
        }
        return Ok((next_counter(txn, |meta| &mut meta.material_last)?, id.clone()));
    }
    loop {
        let number = next_counter(txn, |meta| &mut meta.material_last)?;
        let id = match meta.protocol() >= protocol::CLUSTERED_IDS {
            true => MaterialId::from_counter(cluster, number),
            false => MaterialId::from_counter_alone(cluster, number),
        };
        // The id may belong to a material that was recovered after a restore reset the counter.
        if !is_used(txn, &id)? {
            return Ok((number, id));
        }
    }
}

/// Returns whether a material or a tombstone has this id.
fn is_used(txn: &StateTransaction<'_>, id: &MaterialId) -> Result<bool, StateError> {
    Ok(txn.get_record::<Materials>(id)?.is_some() || txn.get_record::<DeletedMaterials>(id)?.is_some())
}

fn next_generation(txn: &mut StateTransaction<'_>) -> Result<Generation, StateError> {
    next_counter(txn, |meta| &mut meta.generation_last).map(Generation)
}

/// Returns the object previously created with this `Idempotency-Key`.
fn previous_request(txn: &StateTransaction<'_>, request: Option<&str>) -> Result<Option<RequestRecord>, StateError> {
    match request {
        Some(request) => txn.get_record::<Requests>(&request.to_owned()),
        None => Ok(None),
    }
}

fn key_reused<T>() -> Result<T, ApplyError> {
    reject(Code::Conflict, "the Idempotency-Key was already used for a different request")
}
