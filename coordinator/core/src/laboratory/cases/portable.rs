//! Turns a case into its portable form and back, and writes cases that come from elsewhere.

use super::numbers::number_in_team;
use crate::data::{
    encoding::stored_records::StateError,
    records::{
        accounts::TeamRecord,
        cases::{CaseRecord, Cases, CasesByNumber, CasesOfTeam, DeletedCases},
        cluster::Meta,
        requests::Requests,
    },
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{CaseId, ClusterId, LastingId, TeamId, Timestamp, portable_case::PortableCase};

/// Returns the identity of a case or team that was created in this cluster.
pub(crate) fn own_identity(view: &dyn StateReader, id: &str, created_at: Timestamp) -> Result<LastingId, StateError> {
    let cluster = view.get_record::<Meta>(&())?.unwrap_or_default().cluster;
    Ok(LastingId::of(&format!("{}/{id}", cluster.as_ref().map_or("", ClusterId::as_str)), created_at))
}

impl TeamRecord {
    pub(crate) fn identity(&self, view: &dyn StateReader, id: &TeamId) -> Result<LastingId, StateError> {
        match &self.identity {
            Some(identity) => Ok(identity.clone()),
            None => own_identity(view, id.as_str(), self.created_at),
        }
    }
}

impl CaseRecord {
    pub(crate) fn portable(&self, view: &dyn StateReader, id: &CaseId) -> Result<PortableCase, StateError> {
        let identity = match &self.identity {
            Some(identity) => identity.clone(),
            None => own_identity(view, id.as_str(), self.created_at)?,
        };
        Ok(PortableCase {
            identity,
            team: self.team.clone(),
            name: self.name.clone(),
            description: self.description.clone(),
            created_by: self.created_by.clone(),
            created_at: self.created_at,
            expires_in_s: self.expires_in_s,
            idle_expires_in_s: self.idle_expires_in_s,
            periods_set_at: self.periods_set_at,
            state: self.state,
            assignee: self.assignee.clone(),
            priority: self.priority,
            expected_slides: self.expected_slides,
            is_complete: self.is_complete,
        })
    }

    /// It names every field, so a new one does not compile until it is decided whether that travels.
    pub(crate) fn from_portable(case: PortableCase, version: u64) -> Self {
        Self {
            identity: Some(case.identity),
            team: case.team,
            name: case.name,
            description: case.description,
            created_by: case.created_by,
            created_at: case.created_at,
            expires_in_s: case.expires_in_s,
            idle_expires_in_s: case.idle_expires_in_s,
            periods_set_at: case.periods_set_at,
            state: case.state,
            assignee: case.assignee,
            priority: case.priority,
            expected_slides: case.expected_slides,
            is_complete: case.is_complete,
            version,
            request: None,
            deleted_at: None,
        }
    }
}

/// Writes or removes a case with its indexes, and checks no rule.
pub(crate) fn write_case(
    txn: &mut StateTransaction<'_>,
    id: &CaseId,
    after: Option<&CaseRecord>,
) -> Result<(), StateError> {
    if let Some(before) = txn.get_record::<Cases>(id)? {
        txn.remove::<CasesByNumber>(&(number_in_team(txn, &before.team, &before.name)?, id.clone()));
        txn.remove::<CasesOfTeam>(&(before.team, id.clone()));
        txn.remove::<DeletedCases>(id);
        txn.remove::<Cases>(id);
        if let Some(request) = &before.request {
            txn.remove::<Requests>(request);
        }
    }
    let Some(after) = after else { return Ok(()) };
    txn.put::<CasesByNumber>(&(number_in_team(txn, &after.team, &after.name)?, id.clone()), &())?;
    txn.put::<CasesOfTeam>(&(after.team.clone(), id.clone()), &())?;
    txn.put::<Cases>(id, after)
}
