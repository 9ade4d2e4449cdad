//! Lists what a restore may have undone, for its review.

use crate::{
    compute::results::dependents::Dependents,
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{
                MaterialRecord, Materials,
                replicas::{NotFullyReplicated, ReplicasByNode},
            },
            recovery::ChangedSinceBackup,
            schedules::Schedules,
            shares::{ShareRecord, Shares},
            spaces::Spaces,
        },
        state::reader::{StateReader, TableReader as _},
    },
    people::admission::holders::{is_older, unexpired_keys},
    safekeeping::{
        recovery::review::{LISTED_MAX, restore_state},
        retention::plan::due_at,
    },
    storage::nodes::{snapshot::ClusterSnapshot, status::NodeStatus},
};
use microtome_proto::{
    MaterialId, Timestamp,
    review::{Review, ReviewSection},
    space::Visibility,
};
use std::collections::BTreeSet;

impl ClusterSnapshot<'_> {
    pub fn review(&self, at: Timestamp) -> Result<Review, StateError> {
        let (view, state, statuses) = (self.view, restore_state(self.view)?, self.statuses()?);
        if !state.awaits_review {
            return Ok(Review { state, sections: Vec::new() });
        }
        let members = || statuses.iter().filter(|(_, status)| status.is_member());
        let mut silent: Vec<_> =
            members().filter(|(_, status)| !status.has_told_all()).map(|(id, _)| statuses.name_and_id(id)).collect();
        silent.extend(members().next().is_none().then(|| "no node has joined yet".to_owned()));
        let unknown = members().filter(|(_, status)| status.unknown_replicas() > 0);
        let unknown =
            unknown.map(|(id, status)| format!("{} on {}", status.unknown_replicas(), statuses.name_and_id(id)));
        let changed = self.list(view.scan_keys::<ChangedSinceBackup>(&[], None), |id, _| {
            Ok(view.get_record::<ChangedSinceBackup>(id)?.map(|changes| changes.join("; ")))
        })?;
        // The last replica of a file stays on record when its node is removed.
        let mut doubtful = view.scan_keys::<NotFullyReplicated>(&[], None).collect::<Result<BTreeSet<_>, _>>()?;
        for (node, _) in statuses.iter().filter(|(_, status)| !status.is_member()) {
            for key in view.scan_keys::<ReplicasByNode>(&key_encoding::node(node), None) {
                doubtful.insert(key?.1);
            }
        }
        let missing = self.list(doubtful.into_iter().map(Ok), |_, record| {
            let is_missing = record.belongs_on_nodes()
                && !record.readable().any(|replica| statuses.is(&replica.node, |node| node.is_member()))
                && record.verified_archive().is_none();
            Ok(is_missing.then(|| "no replica".to_owned()))
        })?;
        let due: BTreeSet<_> = due_at(view, at)?.into_iter().map(|(_, id)| id).collect();
        let due = self.list(due.into_iter().map(Ok), |_, record| {
            Ok(record.expiry_in(view)?.filter(|end| *end <= at).map(|end| format!("due since {end}")))
        })?;
        let sources = self.sources()?.into_iter().map(|source| format!("the source of '{}'", source.space));
        let sections = [
            ("nodes", true, silent, "Nodes that have not reported all they know. Wait, start them, or remove them"),
            (
                "unknown",
                true,
                unknown.collect(),
                "Replicas of files that are newer than the backup. Run 'microtome cluster recover'",
            ),
            (
                "unsigned",
                true,
                self.observations.unsigned.names(),
                "Changes since the backup that no coordinator has signed. Run 'microtome cluster recover'",
            ),
            (
                "archives",
                true,
                self.unread_archives(state.restored_at)?,
                "Archives that have not been read yet. Wait, or see 'microtome status'",
            ),
            ("changed", false, changed, "Files that have changed since the backup. These changes are in force again"),
            (
                "missing",
                false,
                missing,
                "Files that were deleted or archived since the backup, or whose nodes were removed. Run 'microtome cluster recover --archive NAME', and 'microtome rm' for the rest",
            ),
            (
                "sources",
                false,
                sources.take(LISTED_MAX).collect(),
                "Files that are only in a source have lost their changes since the backup. Repeat moves to cases, renamings, changes of attributes, trashing and deletions",
            ),
            (
                "due",
                false,
                due,
                "Files that expire when the review ends, or if they stay unread. Hold those that must stay",
            ),
            (
                "suspended",
                false,
                suspended(view, state.restored_at, at)?,
                "Suspended until the review ends, like all earlier tokens. If you revoked any of these after the backup, revoke them again",
            ),
        ];
        let sections = sections.into_iter().filter(|(_, _, items, _)| !items.is_empty());
        let sections = sections.map(|(topic, blocks, items, summary)| ReviewSection {
            topic: topic.to_owned(),
            summary: summary.to_owned(),
            blocks,
            items,
        });
        Ok(Review { state, sections: sections.collect() })
    }

    /// Names the first materials about which there is a remark.
    fn list(
        &self,
        ids: impl Iterator<Item = Result<MaterialId, StateError>>,
        remark: impl Fn(&MaterialId, &MaterialRecord) -> Result<Option<String>, StateError>,
    ) -> Result<Vec<String>, StateError> {
        let line = |id: MaterialId| {
            let Some(record) = self.view.get_record::<Materials>(&id)? else { return Ok(None) };
            Ok(remark(&id, &record)?.map(|remark| format!("{id} '{}': {remark}", record.spec.name)))
        };
        ids.filter_map(|id| id.and_then(line).transpose()).take(LISTED_MAX).collect()
    }

    /// Whether the state is restored, and a node or archive has yet to report that may know of a newer hold on this
    /// material, or on a result that would be deleted with it.
    pub fn may_lack_hold(&self, id: &MaterialId, at: Timestamp) -> Result<bool, StateError> {
        let state = restore_state(self.view)?;
        if !state.awaits_review {
            return Ok(false);
        }
        // A known hold gives the better refusal.
        let Some(record) = self.view.get_record::<Materials>(id)?.filter(|it| it.hold_reason(at).is_none()) else {
            return Ok(false);
        };
        let (statuses, results) = (self.statuses()?, Dependents::of(self.view, id, &record)?.files);
        if results.keys().chain([id]).any(|id| self.observations.unsigned.0.contains_key(id)) {
            return Ok(true);
        }
        let has_unread_archive = !self.unread_archives(state.restored_at)?.is_empty();
        let is_silent = |status: &NodeStatus<'_>| status.is_member() && !status.has_told_all();
        let mut earlier = results.values().chain([&record]).filter(|file| Some(file.created_at) < state.restored_at);
        Ok(earlier.any(|file| {
            if file.readable().next().is_some() {
                file.readable().any(|replica| statuses.is(&replica.node, is_silent))
            } else {
                // It may have moved anywhere since the backup.
                has_unread_archive || statuses.iter().any(|(_, status)| is_silent(status))
            }
        }))
    }
}

fn suspended(view: &dyn StateReader, restored_at: Option<Timestamp>, at: Timestamp) -> Result<Vec<String>, StateError> {
    let mut items = Vec::new();
    for entry in view.scan_records::<Spaces>(&[], None) {
        let (name, space) = entry?;
        items.extend(
            (space.settings.visibility == Visibility::Anonymous)
                .then(|| format!("anonymous reading of the space '{name}'")),
        );
    }
    for entry in view.scan_records::<Schedules>(&[], None) {
        let (id, schedule) = entry?;
        items.extend((Some(schedule.created_at) < restored_at).then(|| id.to_string()));
    }
    for entry in view.scan_records::<Shares>(&[], None) {
        let (id, ShareRecord { created_at, expires_at, s3, label, .. }) = entry?;
        if Some(created_at) < restored_at && at < expires_at {
            let (kind, label) =
                (if s3.is_some() { "key pair" } else { "link" }, label.map(|label| format!(" '{label}'")));
            items.push(format!("{id}: {kind}{}, made at {created_at}", label.unwrap_or_default()));
        }
    }
    for key in unexpired_keys(view, at)? {
        if is_older(&key, restored_at) {
            items.push(format!("{}: admission key, made at {}", key.id, key.created_at));
        }
    }
    items.truncate(LISTED_MAX);
    Ok(items)
}
