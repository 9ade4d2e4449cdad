//! Decides which materials go to which archive, and when.

use crate::{
    data::{
        commands::archive::ArchiveCommand,
        encoding::stored_records::StateError,
        records::{
            cluster::Meta,
            materials::{ArchiveStage, MaterialRecord, Materials},
        },
        state::reader::{StateReader, TableReader as _},
    },
    safekeeping::audit::audit_file::is_audit_file,
};
use microtome_proto::{MaterialId, Timestamp, internal::ArchiveLayout};
use std::time::Duration;

/// Materials examined in one step of the search for unused ones.
const SCANNED_MAX: usize = 2_000;
/// Materials that start archiving in one step.
const STARTED_MAX: usize = 200;

/// The coordinators' part of an archive's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchivePolicy {
    pub name: String,
    /// Time without use after which a material is archived. `None` means only on request.
    pub after: Option<Duration>,
    /// Empty means everything for which no other archive is configured.
    pub spaces: Vec<String>,
    pub layout: ArchiveLayout,
}

pub fn policy_for<'a>(policies: &'a [ArchivePolicy], record: &MaterialRecord) -> Option<&'a ArchivePolicy> {
    let of_space = |space| policies.iter().find(|policy| policy.spaces.contains(space));
    record
        .spec
        .terms
        .space
        .as_ref()
        .and_then(of_space)
        .or_else(|| policies.iter().find(|policy| policy.spaces.is_empty()))
}

/// Returns the commands for the unused materials behind `cursor`, and where to continue if there are more.
pub fn find_unused(
    view: &dyn StateReader,
    policies: &[ArchivePolicy],
    at: Timestamp,
    cursor: Option<&MaterialId>,
) -> Result<(Vec<ArchiveCommand>, Option<MaterialId>), StateError> {
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    // A restored state lacks the later uses.
    if meta.awaits_review() {
        return Ok((Vec::new(), None));
    }
    // Use before an upgrade from version 0.6.0 is unknown.
    let tracked_since = meta.activity_followed_since.unwrap_or(at);
    let mut commands = Vec::new();
    for (scanned, entry) in (1..).zip(view.scan_records::<Materials>(&[], cursor)) {
        let (material, record) = entry?;
        let unused_for = Duration::from_millis(at.millis_since(record.last_use().max(tracked_since)));
        if let Some(policy) = policy_for(policies, &record)
            && policy.after.is_some_and(|after| unused_for >= after)
            && is_archivable(&record)
        {
            commands.push(ArchiveCommand::Start { material: material.clone(), archive: policy.name.clone() });
        }
        if scanned == SCANNED_MAX || commands.len() == STARTED_MAX {
            return Ok((commands, Some(material)));
        }
    }
    Ok((commands, None))
}

fn is_archivable(record: &MaterialRecord) -> bool {
    record.archive_stage() == ArchiveStage::OnNodes
        && record.verified().next().is_some()
        && !record.is_partial()
        && record.package_of.is_none()
        && !is_audit_file(record)
        && !record.is_trashed()
}
