//! The state machine. `apply` turns a proposal from the log into changes and an outcome; nothing else modifies the
//! state.
//!
//! It is a pure function of the state and the proposal, so all coordinators reach the same state. A rejected command
//! changes nothing. A repeated report succeeds without changes. A report about an ended assignment is rejected with
//! `stale_generation`. Indexes and totals (see [`super::tables`]) are derived in `records` from each record's old and
//! new value.

mod accounts;
mod batches;
mod books;
mod concat;
mod deleted;
mod life;
mod materials;
mod messages;
mod nodes;
mod pipelines;
mod recovery;
mod replicas;
mod runs;
mod schedules;
mod spaces;
mod work;

pub(super) use replicas::with_held;

use super::{
    command::{Command, Outcome, Proposal},
    draft::Draft,
    tables::{DeletedMaterials, Materials, Meta, MetaRecord, RequestRecord, Requests},
    view::{Change, Typed, View, ViewError},
};
use microtome_proto::{Code, Generation, MaterialId, protocol};

/// Applies a proposal. Returns the changes in key order, to be written atomically, and the outcome for the proposer.
///
/// # Errors
/// Fails if the state cannot be read. Nothing may be applied until it is rebuilt.
pub fn apply(view: &dyn View, proposal: &Proposal) -> Result<(Vec<Change>, Outcome), ViewError> {
    let mut draft = Draft::new(view);
    match dispatch(&mut draft, proposal) {
        Ok(outcome) => {
            accounts::note(&mut draft, proposal, &outcome)?;
            Ok((draft.into_changes(), outcome))
        }
        Err(Stop::Refused(code, detail)) => Ok((Vec::new(), Outcome::Refused { code, detail })),
        Err(Stop::View(error)) => Err(error),
    }
}

/// Why a command was not applied.
enum Stop {
    Refused(Code, String),
    View(ViewError),
}

impl From<ViewError> for Stop {
    fn from(error: ViewError) -> Self {
        Self::View(error)
    }
}

type Applied = Result<Outcome, Stop>;

fn refuse<T>(code: Code, detail: impl Into<String>) -> Result<T, Stop> {
    Err(Stop::Refused(code, detail.into()))
}

fn dispatch(draft: &mut Draft<'_>, proposal: &Proposal) -> Applied {
    let at = proposal.at;
    match &proposal.command {
        Command::Found { cluster, name } => nodes::found(draft, cluster, name),
        Command::RaiseProtocol { protocol } => nodes::raise_protocol(draft, *protocol),
        Command::IndexScopes { records } => books::listing::index_more(draft, *records),
        Command::RegisterNode { instance, name, url, zone, labels, version } => {
            let told = nodes::Told { name, url, zone: zone.as_deref(), labels, version };
            nodes::register(draft, at, instance, &told)
        }
        Command::ScheduleNode { node, scheduling } => nodes::schedule(draft, node, *scheduling),
        Command::MaintainNode { node, for_ms } => nodes::maintain(draft, at, node, *for_ms),
        Command::EndMaintenance { node } => nodes::end_maintenance(draft, at, node),
        Command::RemoveNode { node, force } => nodes::remove(draft, node, *force),
        Command::Rebalance { wanted } => nodes::rebalance(draft, at, *wanted),
        Command::SettleNode { node, lost, held } => replicas::settle(draft, at, node, lost, held),
        Command::CreateMaterial {
            id,
            request,
            name,
            size,
            size_deferred,
            media_type,
            blake3,
            population,
            origin,
            partial,
            owner,
            terms,
            notify,
            node,
        } => {
            let wanted = materials::Wanted {
                id: id.as_ref(),
                request: request.as_deref(),
                name,
                size: *size,
                size_deferred: *size_deferred,
                media_type,
                blake3: blake3.as_deref(),
                population: *population,
                origin: origin.as_ref(),
                partial: *partial,
                owner: owner.as_ref(),
                terms,
                notify: notify.as_ref(),
            };
            materials::create(draft, at, &wanted, node)
        }
        Command::JoinParts {
            id,
            request,
            name,
            media_type,
            blake3,
            population,
            parts,
            given,
            owner,
            terms,
            notify,
            node,
        } => {
            let (request, blake3) = (request.as_deref(), blake3.as_deref());
            let wanted = concat::Wanted {
                id: id.as_ref(),
                request,
                name,
                media_type,
                blake3,
                population: *population,
                parts,
                given,
                owner: owner.as_ref(),
                terms,
                notify: notify.as_ref(),
            };
            concat::join(draft, at, &wanted, node)
        }
        Command::ReleaseParts { material, generation } => concat::release(draft, at, material, *generation),
        Command::MoveUpload { material, generation, node } => {
            materials::move_upload(draft, at, material, *generation, node)
        }
        Command::UpdateMaterial { material, name, population } => {
            materials::update(draft, at, material, name.as_deref(), *population)
        }
        Command::DeleteMaterial { material } => materials::delete(draft, at, material),
        Command::AddReplica { material, node } => replicas::add(draft, at, material, node, None),
        Command::MoveReplica { material, from, node } => replicas::add(draft, at, material, node, Some(from)),
        Command::ReplicaVerified { material, node, generation, size, blake3 } => {
            replicas::verified(draft, at, material, node, *generation, (*size, blake3))
        }
        Command::ReplicaDamaged { material, node, generation } => {
            replicas::damaged(draft, at, material, node, *generation)
        }
        Command::DropReplica { material, node, generation } => replicas::free(draft, at, material, node, *generation),
        Command::ReplicaGone { material, node, generation } => replicas::gone(draft, at, material, node, *generation),
        Command::Account(command) => accounts::dispatch(draft, at, command),
        Command::CreateRun { request, pipeline, name, inputs, parameters, owner, manner } => {
            let (request, owner) = (request.as_deref(), owner.as_ref());
            let wanted = runs::Wanted { request, pipeline, name, inputs, parameters, owner, manner };
            runs::create(draft, at, &wanted)
        }
        Command::AssignRun { run, node } => runs::assign(draft, at, run, node),
        Command::RequeueRun { run, attempt, reason } => runs::requeue(draft, at, run, *attempt, reason),
        Command::RunStarted { run, attempt } => runs::started(draft, run, *attempt),
        Command::RunDone { run, attempt, outputs, result, bytes_moved, logs } => {
            let published = runs::Published { outputs, result, bytes_moved: *bytes_moved, logs };
            runs::done(draft, at, run, *attempt, &published)
        }
        Command::RunFailed { run, attempt, reason, logs } => runs::failed(draft, at, run, *attempt, (reason, logs)),
        Command::CancelRun { run } => runs::cancel(draft, at, run),
        Command::Space(command) => spaces::apply(draft, at, command),
        Command::Life(command) => life::apply(draft, at, command),
        Command::Work(command) => work::apply(draft, at, command),
        Command::Recovery(command) => recovery::apply(draft, at, command),
    }
}

fn meta(draft: &Draft<'_>) -> Result<MetaRecord, ViewError> {
    Ok(draft.get_record::<Meta>(&())?.unwrap_or_default())
}

/// Increments a counter and returns its new value.
fn next(draft: &mut Draft<'_>, counter: impl Fn(&mut MetaRecord) -> &mut u64) -> Result<u64, ViewError> {
    let mut meta = meta(draft)?;
    let last = counter(&mut meta);
    *last += 1;
    let number = *last;
    draft.put::<Meta>(&(), &meta)?;
    Ok(number)
}

/// Allocates a material's sequence number and id. Uses the proposer's id if there is one.
fn next_material(draft: &mut Draft<'_>, drawn: Option<&MaterialId>) -> Result<(u64, MaterialId), Stop> {
    let meta = meta(draft)?;
    let Some(cluster) = &meta.cluster else {
        return refuse(Code::NotReady, "the cluster is not founded yet");
    };
    if let Some(id) = drawn {
        if is_used(draft, id)? {
            return refuse(Code::Conflict, format!("the id {id} is already used"));
        }
        return Ok((next(draft, |meta| &mut meta.material_last)?, id.clone()));
    }
    loop {
        let number = next(draft, |meta| &mut meta.material_last)?;
        let id = match meta.protocol() >= protocol::NEIGHBOURS {
            true => MaterialId::from_counter(cluster, number),
            false => MaterialId::from_counter_alone(cluster, number),
        };
        // The id may belong to a material that was recovered after a restore reset the counter.
        if !is_used(draft, &id)? {
            return Ok((number, id));
        }
    }
}

/// Returns whether a material or a tombstone has this id.
fn is_used(draft: &Draft<'_>, id: &MaterialId) -> Result<bool, ViewError> {
    Ok(draft.get_record::<Materials>(id)?.is_some() || draft.get_record::<DeletedMaterials>(id)?.is_some())
}

fn next_generation(draft: &mut Draft<'_>) -> Result<Generation, ViewError> {
    next(draft, |meta| &mut meta.generation_last).map(Generation)
}

/// Returns the object previously created with this `Idempotency-Key`.
fn earlier(draft: &Draft<'_>, request: Option<&str>) -> Result<Option<RequestRecord>, ViewError> {
    match request {
        Some(request) => draft.get_record::<Requests>(&request.to_owned()),
        None => Ok(None),
    }
}

fn key_reused<T>() -> Result<T, Stop> {
    refuse(Code::Conflict, "the Idempotency-Key was already used for a different request")
}
