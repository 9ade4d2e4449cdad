//! Puts a file's case into its description, and has the descriptions written again when the case changes.

use super::descriptions::next_version;
use crate::{
    data::{
        commands::{command::Command, recovery::RecoveryCommand},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::Teams,
            cases::{Cases, CasesOfTeam},
            cluster::Meta,
            materials::MaterialRecord,
            recovery::CasesToDescribe,
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    storage::nodes::plan_context::PlanContext,
};
use microtome_proto::{
    LastingId, TeamId, Timestamp,
    portable_case::PortableCase,
    recovery::{MaterialDescription, VersionedDescription},
};
use serde::{Deserialize, Serialize};

/// Files, and cases, whose descriptions one command renews.
const STEP: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DescribedCase {
    pub(super) case: PortableCase,
    /// See [`CaseRecord::version`](crate::data::records::cases::CaseRecord::version).
    pub(super) version: u64,
    pub(super) team_name: String,
    pub(super) team_identity: LastingId,
    pub(super) team_created_at: Timestamp,
}

impl DescribedCase {
    pub(crate) fn of(description: &MaterialDescription) -> Option<Self> {
        serde_json::from_str(description.embedded.case.as_ref()?).ok()
    }
}

impl MaterialRecord {
    /// Returns what a node writes beside a new replica.
    pub fn first_description(&self, view: &dyn StateReader) -> Result<MaterialDescription, StateError> {
        let mut description = self.description();
        add_case(view, &mut description)?;
        Ok(description)
    }

    /// Returns what should stand beside each replica and archived copy.
    pub fn stored_description(&self, view: &dyn StateReader) -> Result<VersionedDescription, StateError> {
        let mut description = self.versioned_description();
        add_case(view, &mut description)?;
        Ok(description)
    }
}

fn is_enabled(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.get_record::<Meta>(&())?.unwrap_or_default().protocol() >= since::DESCRIBED_CASES)
}

fn add_case(view: &dyn StateReader, description: &mut MaterialDescription) -> Result<(), StateError> {
    if let Some(id) = &description.terms.case
        && let Some(case) = view.get_record::<Cases>(id)?
        && let Some(team) = view.get_record::<Teams>(&case.team)?
        && is_enabled(view)?
    {
        let described = DescribedCase {
            case: case.portable(view, id)?,
            version: case.version,
            team_identity: team.identity(view, &case.team)?,
            team_name: team.name,
            team_created_at: team.created_at,
        };
        description.embedded.case = Some(serde_json::json!(described).to_string());
    }
    Ok(())
}

/// Gives each case that a command has changed a new version, unless it brings its own, and queues it.
pub(crate) fn track(txn: &mut StateTransaction<'_>, at: Timestamp) -> Result<(), StateError> {
    for id in txn.changed_keys::<Cases>() {
        if let Some(before) = txn.base().get_record::<Cases>(&id)?
            && let Some(mut after) = txn.get_record::<Cases>(&id)?
            && is_enabled(txn)?
            && before.portable(txn, &id)? != after.portable(txn, &id)?
        {
            if after.version <= before.version {
                after.version = next_version(at, before.version);
                txn.put::<Cases>(&id, &after)?;
            }
            txn.put::<CasesToDescribe>(&id, &None)?;
        }
    }
    for id in txn.changed_keys::<Teams>() {
        if let Some(before) = txn.base().get_record::<Teams>(&id)?
            && let Some(after) = txn.get_record::<Teams>(&id)?
            && before.name != after.name
            && is_enabled(txn)?
        {
            queue_cases(txn, Some(&id))?;
        }
    }
    Ok(())
}

/// Queues the cases of one team, or of all.
pub(crate) fn queue_cases(txn: &mut StateTransaction<'_>, team: Option<&TeamId>) -> Result<(), StateError> {
    let prefix = team.map(|team| key_encoding::numbered(team.as_str())).unwrap_or_default();
    for (_, case) in txn.scan_keys::<CasesOfTeam>(&prefix, None).collect::<Result<Vec<_>, _>>()? {
        txn.put::<CasesToDescribe>(&case, &None)?;
    }
    Ok(())
}

pub(crate) fn plan(ctx: &PlanContext<'_>) -> Option<Command> {
    // After a restore, a new version would outvote what a silent node has yet to tell.
    let is_early = ctx.awaits_review && ctx.statuses.iter().any(|(_, node)| node.is_member() && !node.has_told_all());
    if is_early || ctx.view.scan_keys::<CasesToDescribe>(&[], None).next().is_none() {
        return None;
    }
    Some(Command::Recovery(RecoveryCommand::DescribeCases { records: STEP }))
}
