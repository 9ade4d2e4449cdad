//! Steps down, takes another cluster's records, and takes over.

use super::{
    kinds::{analyses, kind_of},
    merge::Merging,
    pages::counters_of,
    receive::{common_record, refusal},
    refills,
};
use crate::{
    changes::{
        set_aside::{self, Import},
        trash,
        writing::material::discard,
    },
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            standby::{Differences, StandbyCommand},
        },
        encoding::stored_records::{StateError, Table as _},
        records::{
            accounts::{Teams, Users},
            cluster::Meta,
            deletions::KeptCases,
            materials::{Materials, PendingConcatenations, replicas::IncomingReplicas},
            mirror_pages::Position,
            schedules::Schedules,
            second_sites::Sites,
            spaces::Spaces,
            standby::{CommonRecords, RoleRecord, SiteRole, Stage},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    storage::cluster::{
        id_allocation::meta,
        role::{end_role, role},
    },
};
use microtome_proto::{
    Code, MaterialId, NodeId, Timestamp,
    site::SiteScope,
    standby::{OwnContents, StandBy, WHOLE_CLUSTER},
};

/// Keeps counters from overflowing, and below the sequence numbers of files that are set aside.
const COUNTER_MAX: u64 = set_aside::FIRST_SEQUENCE / 2;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &StandbyCommand) -> ApplyResult {
    match command {
        StandbyCommand::StandBy(request) => stand_by(txn, at, request)?,
        StandbyCommand::SetAside { records, keep_s } => set_aside::own_files(txn, at, *records, *keep_s)?,
        StandbyCommand::Take(differences) => take(txn, at, differences)?,
        StandbyCommand::TakeOver { force } => take_over(txn, *force)?,
        StandbyCommand::Refill { material, node } => refills::assign(txn, at, material, node)?,
    }
    Ok(Outcome::Done)
}

fn stand_by(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    StandBy { source, contents }: &StandBy,
) -> Result<(), ApplyError> {
    let meta = meta(txn)?;
    if role(txn)?.is_some_and(|role| role.is_standby() && role.peer == *source) {
        return Ok(());
    }
    if meta.cluster.as_ref() == Some(source) {
        return reject(Code::Conflict, format!("{source} is this cluster itself: name the first site"));
    }
    if meta.awaits_review() {
        return reject(
            Code::Conflict,
            "this cluster was restored: run 'microtome cluster review' on it, and end the review",
        );
    }
    if *contents == OwnContents::Empty && has_contents(txn) {
        return reject(
            Code::Conflict,
            format!(
                "this cluster has files or accounts of its own. If those of {source} are to replace them, back it up, and run \
             'microtome cluster stand-by {source}' on it"
            ),
        );
    }
    if *contents == OwnContents::Replaced {
        // The ids of their teams are about to mean others.
        for case in txn.scan_keys::<KeptCases>(&[], None).collect::<Result<Vec<_>, _>>()? {
            trash::cases::take(txn, &case)?;
        }
    }
    end_uploads(txn, at)?;
    analyses::take_runs_off_nodes(txn)?;
    end_role(txn)?;
    forget_replications(txn)?;
    let role = RoleRecord {
        peer: source.clone(),
        stage: Stage::SteppedDown(*contents),
        position: Position::default(),
        complete_at: None,
        restored_at: meta.restored_at,
        keeps_holds: true,
    };
    Ok(txn.put::<SiteRole>(&(), &role)?)
}

fn has_contents(view: &dyn StateReader) -> bool {
    let has_any = |tag: &u8| view.scan(&[*tag], None).next().is_some();
    // A new cluster makes its first administrator by itself.
    [Materials::TAG, Teams::TAG, Spaces::TAG, Schedules::TAG].iter().any(has_any)
        || view.scan(&[Users::TAG], None).nth(1).is_some()
}

/// Their senders get an error, and send them to the cluster in charge.
fn end_uploads(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), ApplyError> {
    if let Some(id) = txn.scan_keys::<PendingConcatenations>(&[], None).next() {
        return reject(Code::NotReady, format!("the parts of {} are still being joined", id?));
    }
    for (_, id) in unfinished_uploads(txn)? {
        discard(txn, at, &id)?;
    }
    Ok(())
}

pub fn unfinished_uploads(view: &dyn StateReader) -> Result<Vec<(NodeId, MaterialId)>, StateError> {
    let mut uploads = Vec::new();
    for key in view.scan_keys::<IncomingReplicas>(&[], None) {
        let key = key?;
        if view.get_record::<Materials>(&key.1)?.is_some_and(|file| file.blake3.is_none()) {
            uploads.push(key);
        }
    }
    Ok(uploads)
}

/// Those of the former role would count as overdue.
fn forget_replications(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    let whole = SiteScope::Space(WHOLE_CLUSTER.to_owned());
    for (key, site) in txn.scan_records::<Sites>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if site.settings.link.scope == whole || site.settings.link.is_target {
            txn.remove::<Sites>(&key);
        }
    }
    Ok(())
}

fn take(txn: &mut StateTransaction<'_>, at: Timestamp, page: &Differences) -> Result<(), ApplyError> {
    let Differences { header, from, to, terms, entries } = page;
    let before = meta(txn)?;
    let Some(mut role) = role(txn)? else { return reject(Code::Conflict, "this cluster is no standby") };
    if let Some(reason) = refusal(&before, &role, header, true) {
        return reject(Code::Conflict, reason);
    }
    if *from != role.next_position(&before) || set_aside::is_due(txn)? {
        return reject(Code::PreconditionFailed, "another command has sent records meanwhile");
    }
    take_counters(txn, page)?;
    role.keeps_holds |= header.has_gone_back;
    let import = Import { at, terms: *terms, keeps_holds: role.keeps_holds };
    let merging =
        Merging { import, has_gone_back: header.has_gone_back, parted_at: role.complete_at.unwrap_or_default() };
    for entry in entries {
        let key = &entry.key.0;
        let Some(kind) = kind_of(key) else { return reject(Code::BadRequest, "a record is of an unknown kind") };
        if role.is_standby() {
            if (kind.export)(txn, key)? != entry.record {
                (kind.import)(txn, &import, key, entry.record.as_deref())?;
            }
        } else {
            let common = common_record(txn.base(), kind, key)?;
            (kind.merge)(txn, &merging, key, common.as_deref(), entry.record.as_deref())?;
            txn.put::<CommonRecords>(key, &entry.record)?;
        }
    }
    role.position = to.clone();
    role.restored_at = before.restored_at;
    if role.is_standby() {
        role.stage = Stage::Following;
    } else if to.is_complete() {
        return Ok(end_role(txn)?);
    }
    if to.is_complete() {
        role.complete_at = Some(header.at);
        role.keeps_holds = false;
    }
    Ok(txn.put::<SiteRole>(&(), &role)?)
}

fn take_counters(txn: &mut StateTransaction<'_>, Differences { header, .. }: &Differences) -> Result<(), ApplyError> {
    let mut meta = meta(txn)?;
    for ((own, _), theirs) in counters_of(&mut meta).into_iter().zip(header.counters) {
        if theirs > COUNTER_MAX {
            return reject(Code::BadRequest, format!("the counter {theirs} is implausibly high"));
        }
        *own = theirs.max(*own);
    }
    if header.revoked_before > meta.revoked_before {
        meta.revoked_before = header.revoked_before;
        meta.revoked_version += 1;
    }
    Ok(txn.put::<Meta>(&(), &meta)?)
}

fn take_over(txn: &mut StateTransaction<'_>, force: bool) -> Result<(), ApplyError> {
    let Some(mut role) = role(txn)? else {
        return reject(Code::Conflict, "this cluster is no standby, so it is in charge already: check --server");
    };
    if !role.is_standby() {
        return Ok(());
    }
    if role.complete_at.is_none() && !force {
        return reject(
            Code::Conflict,
            format!(
                "this cluster has not yet received all records of {}: repeat 'microtome cluster replicate --all', or add --force \
             to work with what is here",
                role.peer
            ),
        );
    }
    forget_replications(txn)?;
    if role.stage != Stage::Following {
        return Ok(end_role(txn)?);
    }
    let mut meta = meta(txn)?;
    role.stage = Stage::TookOver(counters_of(&mut meta).map(|(last, gap)| {
        *last += gap;
        *last
    }));
    role.position = role.position.restarted();
    txn.put::<Meta>(&(), &meta)?;
    Ok(txn.put::<SiteRole>(&(), &role)?)
}
