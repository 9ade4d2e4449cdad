//! Deletes a team with its columns.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        encoding::key_encoding,
        records::{
            accounts::{TeamRecord, Teams, TeamsOfUser},
            attributes::ColumnPlace,
            cases::CasesOfTeam,
            intake::IntakeRules,
            requests::Requests,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
        wording::some_of::some_of,
    },
    laboratory::attributes::columns,
    people::accounts::preconditions::require_team,
    storage::trash::kept_cases,
};
use microtome_proto::{Code, TeamId};

pub(crate) fn delete(txn: &mut StateTransaction<'_>, team: &TeamId) -> ApplyResult {
    let record = require_team(txn, team)?;
    if txn.scan_keys::<CasesOfTeam>(&key_encoding::numbered(team.as_str()), None).next().transpose()?.is_some() {
        return reject(Code::Conflict, format!("'{}' ({team}) has cases: delete them first", record.name));
    }
    let in_trash = kept_cases::kept_of_team(txn, team)?;
    if !in_trash.is_empty() && since::has_one_trash(txn)? {
        let detail = format!(
            "'{}' ({team}) has cases in the trash, which could not return without it: {}. Wait until their time there \
             has ended, or make it final with 'microtome materials purge'",
            record.name,
            some_of(&in_trash)
        );
        return reject(Code::Conflict, detail);
    }
    for user in record.members.keys() {
        txn.remove::<TeamsOfUser>(&(user.clone(), team.clone()));
    }
    if let Some(request) = &record.request {
        txn.remove::<Requests>(request);
    }
    txn.remove::<Teams>(team);
    columns::forget(txn, &ColumnPlace::of_team(team))?;
    forget_later_claims(txn, &record)?;
    if txn.get_record::<IntakeRules>(team)?.is_some() {
        txn.remove::<IntakeRules>(team);
    }
    Ok(Outcome::Done)
}

/// The groups of a deleted team must not fall to one that has merely had its name in between.
fn forget_later_claims(txn: &mut StateTransaction<'_>, deleted: &TeamRecord) -> Result<(), ApplyError> {
    for (id, mut team) in txn.scan_records::<Teams>(&[], None).collect::<Result<Vec<_>, _>>()? {
        let count = team.names.len();
        let present = team.name.to_lowercase();
        team.names
            .retain(|name, since| *name == present || deleted.first_named(name).is_none_or(|first| first > *since));
        if team.names.len() < count {
            txn.put::<Teams>(&id, &team)?;
        }
    }
    Ok(())
}
