//! The state machine. `apply` turns a proposal from the log into changes and an outcome; nothing else modifies the
//! state.
//!
//! It is a pure function of the state and the proposal, so all coordinators reach the same state. A rejected command
//! changes nothing. A repeated report succeeds without changes. A report about an ended assignment is rejected with
//! `stale_generation`. Indexes and totals (see [`crate::data::encoding::tables`]) are derived in each subject's `store` from each record's old and
//! new value.

use crate::{
    changes::{
        self, alerts, annotations, archive, arrivals,
        attributes::{self, undo},
        audit,
        batches::{self, occurrences},
        cluster, deletion_commands,
        departures::Mover,
        inspections, intake, moving,
        removal::Deleter,
        removed_owners,
        runs::{self, pausing, pipelines, shards},
        s3, second_sites, sources, spaces, standby, trash,
        uploads::{concatenation, creation, reports, second_copies},
        worklist,
        writing::material::store_change,
    },
    compute::schedules,
    data::{
        commands::{
            accounts::AccountCommand,
            apply_error::{ApplyError, ApplyResult},
            command::{Command, Proposal},
            deletions::Way,
            outcome::Outcome,
            pipelines::PipelineCommand,
        },
        encoding::stored_records::StateError,
        records::actor::Actor,
        state::{
            reader::{StateChange, StateReader},
            transaction::StateTransaction,
        },
    },
    laboratory::{self, attributes::columns, cases, listing, notifications, shares},
    people::{
        accounts::{invitations, provider_login, registration_and_removal, revoked_tokens, sessions, teams, users},
        admission,
    },
    safekeeping::{audit::recording, holds, last_backup, recovery, retention},
    storage::{idempotency, materials, nodes, replicas, spaces::webhooks},
};
use microtome_proto::Timestamp;

/// Applies a proposal. Returns the changes in key order, to be written atomically, and the outcome for the proposer.
///
/// # Errors
/// Fails if the state cannot be read. Nothing may be applied until it is rebuilt.
pub fn apply(view: &dyn StateReader, proposal: &Proposal) -> Result<(Vec<StateChange>, Outcome), StateError> {
    let mut txn = StateTransaction::new(view);
    match execute(&mut txn, proposal) {
        Ok(outcome) => Ok((txn.into_changes(), outcome)),
        Err(ApplyError::Rejected(code, detail)) => Ok((Vec::new(), Outcome::Rejected { code, detail })),
        Err(ApplyError::State(error)) => Err(error),
    }
}

fn execute(txn: &mut StateTransaction<'_>, proposal: &Proposal) -> ApplyResult {
    let outcome = dispatch(txn, proposal, &proposal.command)?;
    recovery::described_cases::track(txn, proposal.at)?;
    retention::place_periods::track(txn)?;
    webhooks::announcing::track(txn, proposal.at)?;
    recording::record(txn, proposal, &outcome)?;
    standby::guard::check(txn, &proposal.command)?;
    Ok(outcome)
}

fn dispatch(txn: &mut StateTransaction<'_>, proposal: &Proposal, command: &Command) -> ApplyResult {
    let at = proposal.at;
    let by = proposal.by.as_ref();
    match command {
        Command::FoundCluster { cluster, name } => cluster::create_cluster(txn, cluster, name),
        Command::RaiseProtocol { protocol } => cluster::raise_protocol(txn, at, *protocol),
        Command::IndexScopes { records } => listing::scope_index::backfill(txn, *records),
        Command::RegisterNode(params) => nodes::apply::register(txn, at, params),
        Command::ScheduleNode { node, scheduling } => nodes::apply::schedule(txn, node, *scheduling),
        Command::MaintainNode { node, for_ms } => nodes::apply::maintain(txn, at, node, *for_ms),
        Command::RecordDisk { node, disk, change } => nodes::disks::record(txn, at, node, disk, change),
        Command::EndMaintenance { node } => nodes::apply::end_maintenance(txn, at, node),
        Command::RemoveNode { node, force } => removed_owners::nodes::remove(txn, at, node, *force),
        Command::SetBandwidth { limits } => cluster::set_bandwidth(txn, *limits),
        Command::Rebalance { wanted } => nodes::apply::rebalance(txn, at, *wanted),
        Command::ReconcileInventory { node, lost, held } => reports::reconcile_inventory(txn, at, node, lost, held),
        Command::CreateMaterial(params) => creation::create(txn, at, params),
        Command::ConcatenateParts(params) => concatenation::concatenate(txn, at, params),
        Command::ReleaseParts { material, generation } => concatenation::release(txn, at, material, *generation),
        Command::MoveUpload { material, generation, node } => {
            store_change(materials::changes::move_upload(txn, material, *generation, node)?, txn, at)
        }
        Command::UpdateMaterial { material, name, population } => {
            store_change(materials::changes::update(txn, material, name.as_deref(), *population)?, txn, at)
        }
        Command::DeleteMaterial { material } => {
            trash::apply::delete(txn, Deleter::new(at, by, &Way::Recent), material).map(|_| Outcome::Done)
        }
        Command::Deletion(command) => deletion_commands::apply(txn, at, by, command),
        Command::MoveToCase { material, case } => {
            moving::move_to_case(txn, at, material, case.as_ref(), Mover::Person(at))
        }
        Command::TrashMaterial { material } => trash::apply::trash(txn, Deleter::new(at, by, &Way::Recent), material),
        Command::RestoreMaterial { material } => trash::undo::restore(txn, at, material),
        Command::RecordContents { contents, shows_tissue, dicom } => {
            inspections::record_contents(txn, contents, shows_tissue, dicom)
        }
        Command::SetCaseStatus { case, reader, patch } => cases::apply::set_status(txn, case, reader, patch),
        Command::Annotate(edits) => annotations::edit(txn, at, edits),
        Command::PurgeAnnotations { material, records } => {
            laboratory::annotations::cleanup::purge(txn, material, *records)
        }
        Command::AddReplica { material, node } => {
            store_change(replicas::changes::add(txn, material, node, None)?, txn, at)
        }
        Command::MoveReplica { material, from, node } => {
            store_change(replicas::changes::add(txn, material, node, Some(from))?, txn, at)
        }
        Command::ReplicaVerified { material, node, generation, size, blake3 } => {
            reports::mark_verified(txn, at, material, node, *generation, *size, blake3)
        }
        Command::SecondCopy(command) => second_copies::apply(txn, at, command),
        Command::ReplicaDamaged { material, node, generation } => {
            store_change(replicas::changes::mark_damaged(txn, material, node, *generation)?, txn, at)
        }
        Command::DropReplica { material, node, generation } => {
            store_change(replicas::changes::mark_for_deletion(txn, material, node, *generation)?, txn, at)
        }
        Command::ReplicaGone { material, node, generation } => {
            store_change(replicas::changes::remove(txn, material, node, *generation)?, txn, at)
        }
        Command::Account(command) => dispatch_account(txn, at, by, command),
        Command::CreateRun(params) => runs::apply::create(txn, at, params),
        Command::AssignRun { run, node } => runs::apply::assign(txn, at, run, node),
        Command::RequeueRun { run, attempt, reason } => runs::apply::requeue(txn, at, run, *attempt, reason),
        Command::RunStarted { run, attempt } => runs::apply::started(txn, run, *attempt),
        Command::RunDone { run, attempt, outputs, result, bytes_moved, logs } => {
            let published = runs::apply::RunCompletion { outputs, result, bytes_moved: *bytes_moved, logs };
            runs::apply::done(txn, at, run, *attempt, &published)
        }
        Command::RunFailed { run, attempt, reason, logs } => runs::apply::failed(txn, at, run, *attempt, reason, logs),
        Command::CancelRun { run } => runs::ending::cancel(txn, at, run),
        Command::Space(command) => spaces::apply(txn, at, by, command),
        Command::Retention(command) => changes::retention::apply(txn, at, command),
        Command::Pipeline(command) => dispatch_pipeline(txn, at, command),
        Command::SetHold { material, patch } => store_change(holds::files::set(txn, material, patch)?, txn, at),
        Command::Hold(command) => changes::holds::places::apply(txn, at, command),
        Command::RecordAccesses { accesses } => audit::accesses::record(txn, at, accesses),
        Command::Audit(command) => audit::apply::apply(txn, at, command),
        Command::RecordBackupCheck { check } => last_backup::record_check(txn, at, check),
        Command::Archive(command) => archive::apply(txn, at, command),
        Command::Intake(command) => intake::apply(txn, at, command),
        Command::ProviderLogin(login) => provider_login::apply(txn, at, login),
        Command::Arrival(command) => arrivals::apply::apply(txn, at, command),
        Command::Worklist(command) => worklist::apply(txn, at, command),
        Command::Alert(command) => alerts::apply(txn, at, command),
        Command::Admission(command) => admission::apply::apply(txn, at, command),
        Command::Standby(command) => standby::apply::apply(txn, at, command),
        Command::Site(command) => second_sites::apply::apply(txn, at, command),
        Command::Once { request, command } => {
            idempotency::remember(txn, at, request)?;
            dispatch(txn, proposal, command)
        }
        Command::RequireVersion { of, seen } => of.require_version(txn, seen).map(|()| Outcome::Done),
        Command::Together { commands } => {
            for command in commands {
                let part = Proposal { at, by: proposal.by.clone(), command: command.clone() };
                let outcome = dispatch(txn, &part, command)?;
                recording::record(txn, &part, &outcome)?;
            }
            Ok(Outcome::Done)
        }
        Command::SetAttributes(table) => attributes::apply::set(txn, at, by, table),
        Command::DescribeColumns(columns) => columns::apply(txn, columns),
        Command::UndoSheet { sheet, materials } => undo::apply(txn, at, by, *sheet, materials),
        Command::Source { space, step } => sources::apply::apply(txn, at, space, step),
        Command::S3(command) => s3::apply(txn, at, command),
        Command::Share(command) => shares::apply::apply(txn, at, command),
        Command::Recovery(command) => changes::recovery::apply::apply(txn, at, command),
    }
}

fn dispatch_account(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    command: &AccountCommand,
) -> ApplyResult {
    match command {
        AccountCommand::FirstUser { name, password } => users::create_first(txn, at, name, password),
        AccountCommand::CreateUser { request, name, service, administrator, password } => {
            let params = users::CreateUserParams {
                request: request.as_deref(),
                name,
                service: *service,
                administrator: *administrator,
                password: password.as_ref(),
            };
            users::create(txn, at, &params)
        }
        AccountCommand::UpdateUser { user, name, password, administrator, disabled } => {
            let changes = users::UserChanges {
                name: name.as_deref(),
                password: password.as_ref(),
                administrator: *administrator,
                disabled: *disabled,
            };
            users::update(txn, at, user, &changes)
        }
        AccountCommand::ChangePassword { user, expected_password_digest, password, keep } => {
            users::change_password(txn, user, expected_password_digest, password, keep.as_ref())
        }
        AccountCommand::DeleteUser { user } => removed_owners::users::delete(txn, at, user),
        AccountCommand::StartSession { session, user, expected_password_digest, refresh, ends_at, rehashed } => {
            let login = sessions::LoginParams { expected_password_digest, refresh, rehashed: rehashed.as_ref() };
            sessions::start(txn, at, session, user, *ends_at, &login)
        }
        AccountCommand::StartTokenSession { session, user, label, ends_at } => {
            sessions::start_token(txn, at, session, user, *ends_at, label)
        }
        AccountCommand::RefreshSession { session, old, new, ends_at } => {
            sessions::refresh(txn, at, session, old, new, *ends_at)
        }
        AccountCommand::EndSession { user, session } => sessions::end(txn, at, user, session),
        AccountCommand::RevokeToken { token, until, .. } => revoked_tokens::revoke(txn, at, token, *until),
        AccountCommand::Audit { .. } => Ok(Outcome::Done),
        AccountCommand::PruneExpired => {
            sessions::prune(txn, at)?;
            invitations::prune(txn, at)?;
            shares::apply::prune(txn, at)?;
            revoked_tokens::prune(txn, at)
        }
        AccountCommand::CreateTeam { request, name, administrator } => {
            teams::create(txn, at, request.as_deref(), name, administrator)
        }
        AccountCommand::UpdateTeam { team, name } => teams::update(txn, at, team, name.as_deref()),
        AccountCommand::DeleteTeam { team } => removed_owners::teams::delete(txn, team),
        AccountCommand::SetMember { team, user, role } => teams::set_member(txn, team, user, *role),
        AccountCommand::RemoveMember { team, user } => teams::remove_member(txn, team, user),
        AccountCommand::CreateCase(params) => cases::apply::create(txn, at, params),
        AccountCommand::UpdateCase(changes) => cases::apply::update(txn, at, changes),
        AccountCommand::DeleteCase { case } => {
            trash::cases::delete(txn, Deleter::new(at, by, &Way::Apart), case).map(|_| Outcome::Done)
        }
        AccountCommand::Lifecycle(command) => registration_and_removal::apply(txn, at, command),
    }
}

fn dispatch_pipeline(txn: &mut StateTransaction<'_>, at: Timestamp, command: &PipelineCommand) -> ApplyResult {
    match command {
        PipelineCommand::Install { request, package, options } => {
            pipelines::install(txn, at, request.as_deref(), package, options)
        }
        PipelineCommand::Uninstall { pipeline } => pipelines::uninstall(txn, at, pipeline),
        PipelineCommand::Pause { run } => pausing::pause(txn, run),
        PipelineCommand::Resume { run } => pausing::resume(txn, run),
        PipelineCommand::Finalizing { run, attempt } => runs::apply::finalizing(txn, run, *attempt),
        PipelineCommand::Split { run, shards } => shards::split(txn, at, run, *shards),
        PipelineCommand::Batch { request, batch } => batches::apply::create(txn, at, request.as_deref(), batch),
        PipelineCommand::ContinueBatch(step) => batches::steps::apply(txn, at, step),
        PipelineCommand::CancelBatch { batch } => batches::apply::cancel(txn, at, batch),
        PipelineCommand::Schedule { request, definition, owner, parent, next_at } => {
            schedules::apply::create(txn, at, request.as_deref(), definition, owner.as_ref(), parent, *next_at)
        }
        PipelineCommand::SetSchedule { schedule, enabled, next_at } => {
            schedules::apply::set(txn, at, schedule, *enabled, *next_at)
        }
        PipelineCommand::Unschedule { schedule } => schedules::apply::delete(txn, schedule),
        PipelineCommand::Fire { schedule, due, next_at, triggers, action, handled } => occurrences::fire(
            txn,
            at,
            schedule,
            &schedules::apply::Occurrence { due: *due, next_at: *next_at, triggers: *triggers },
            action,
            handled,
        ),
        PipelineCommand::Notify { to, subject } => {
            notifications::enqueue(txn, at, to, subject)?;
            Ok(Outcome::Done)
        }
        PipelineCommand::NotificationSent { message } => notifications::mark_sent(txn, *message),
        PipelineCommand::NotificationFailed { message, due_at } => notifications::retry_later(txn, *message, *due_at),
    }
}
