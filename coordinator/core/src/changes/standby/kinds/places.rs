//! Mirrors spaces and cases, with their rules.

use super::{Mirrored, merge_without_conflicts, mirror_as_stored, release};
use crate::{
    changes::{
        set_aside::{Import, set_aside},
        standby::merge::{Versions, name_for},
        trash,
    },
    data::{
        commands::apply_error::ApplyError,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            accounts::Teams,
            cases::{CaseRecord, Cases, MaterialsByCase},
            holds::PlaceHolds,
            intake::{AnnouncedBarcodes, Announcements},
            materials::holds::HoldRecord,
            spaces::{CaseOrSpace, FormerAddresses, SpaceRecord, Spaces},
            worklist::Topic,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{
        cases::{apply::require_case, numbers::cases_with_number, portable::write_case},
        intake::announcements::barcode_in_team,
        listing::scope_index::index_space,
        notes,
    },
    safekeeping::holds,
};
use microtome_proto::{
    CaseId, Timestamp,
    announcement::Announcement,
    portable_case::{PortableCase, distinct_name},
    space::Visibility,
};

mirror_as_stored!(SpaceWebhooks, |space| "The webhook of the space {space}");
mirror_as_stored!(IntakeRules, |team| "The intake rule of {team}");
mirror_as_stored!(PlaceColumns, |place| "The columns of the {place}", merge_without_conflicts!(););
mirror_as_stored!(FolderMarkers, |(space, key)| "The folder {key} in {space}", merge_without_conflicts!(););

impl Mirrored for Spaces {
    type Portable = SpaceRecord;

    fn export(_: &dyn StateReader, _: &String, space: SpaceRecord) -> Result<Option<SpaceRecord>, StateError> {
        Ok(Some(space))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        name: &String,
        after: Option<SpaceRecord>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(name)?;
        for address in before.iter().flat_map(|space| &space.settings.former_addresses) {
            release::<FormerAddresses>(txn, address, name)?;
        }
        for address in after.iter().flat_map(|space| &space.settings.former_addresses) {
            txn.put::<FormerAddresses>(address, name)?;
        }
        index_space(txn, name, before.as_ref(), after.as_ref())?;
        Ok(txn.set::<Self>(name, after.as_ref())?)
    }

    fn title(_: &dyn StateReader, name: &String, _: &SpaceRecord) -> String {
        format!("The space {name}")
    }

    fn with_protection_of(ours: &SpaceRecord, theirs: &SpaceRecord, _: Timestamp) -> Option<SpaceRecord> {
        if theirs.settings.hide <= ours.settings.hide {
            return None;
        }
        let mut space = ours.clone();
        space.settings.hide = theirs.settings.hide;
        Some(space)
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        name: &String,
        versions: &mut Versions<SpaceRecord>,
    ) -> Result<Option<SpaceRecord>, ApplyError> {
        if let Some(ours) = &versions.ours
            && let Some(theirs) = &versions.theirs
            && ours.created_at != theirs.created_at
        {
            let mut space = ours.clone();
            space.settings.hide = ours.settings.hide.max(theirs.settings.hide);
            space.settings.members.retain(|member, role| theirs.settings.members.get(member) == Some(role));
            space.settings.hide_from.clone_from(&theirs.settings.hide_from);
            space.settings.hide_from.extend(ours.settings.hide_from.clone());
            if ours.settings.visibility != theirs.settings.visibility {
                space.settings.visibility = Visibility::Private;
            }
            versions.remarks.push(format!("both sites made a space of that name. It has the files of both, and gives only the rights that both gave. The settings were {} and {}", serde_json::json!(ours.settings), serde_json::json!(theirs.settings)));
            return Ok(Some(space));
        }
        let mut space = versions.merged_without_deletion(txn);
        if let Some(space) = &mut space
            && let Some(common) = &versions.common
            && let Some(theirs) = &versions.theirs
            && theirs.settings.hide > common.settings.hide.max(space.settings.hide)
        {
            space.settings.hide = theirs.settings.hide;
            versions.remarks.push("of the two policies, the one that hides more was then taken".to_owned());
        }
        if let Some(space) = &mut space {
            for address in std::mem::take(&mut space.settings.former_addresses) {
                match txn.get_record::<FormerAddresses>(&address)? {
                    Some(other) if other != *name => versions
                        .remarks
                        .push(format!("'{address}' was not taken, because the standby has it for the space {other}")),
                    _ => space.settings.former_addresses.push(address),
                }
            }
        }
        Ok(space)
    }
}

impl Mirrored for Cases {
    type Portable = PortableCase;

    fn export(view: &dyn StateReader, id: &CaseId, case: CaseRecord) -> Result<Option<PortableCase>, StateError> {
        if case.deleted_at.is_some() { Ok(None) } else { case.portable(view, id).map(Some) }
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        id: &CaseId,
        after: Option<PortableCase>,
    ) -> Result<(), ApplyError> {
        let before = txn.get_record::<Self>(id)?;
        if let Some(before) = &before
            && after.as_ref().map(|case| &case.identity) != Some(&before.portable(txn, id)?.identity)
        {
            // Those that were moved out in time follow, and so leave the trash again.
            let files: Vec<_> = txn
                .scan_records::<MaterialsByCase>(&key_encoding::numbered(id.as_str()), None)
                .collect::<Result<_, _>>()?;
            for (_, file) in files {
                set_aside(txn, import, &file)?;
            }
            Announcements::import(txn, import, id, None)?;
            notes::forget(txn, &Topic::Case(id.clone()))?;
        }
        if after.is_some() {
            // The other site has it, whatever this one has deleted.
            trash::cases::take(txn, id)?;
        }
        let version = before.map_or(0, |before| before.version);
        Ok(write_case(txn, id, after.map(|case| CaseRecord::from_portable(case, version)).as_ref())?)
    }

    fn title(_: &dyn StateReader, id: &CaseId, case: &PortableCase) -> String {
        format!("The case {} [{id}]", case.name)
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &CaseId,
        versions: &mut Versions<PortableCase>,
    ) -> Result<Option<PortableCase>, ApplyError> {
        let Some(mut case) = versions.merged_without_deletion(txn) else { return Ok(None) };
        if txn.get_record::<Teams>(&case.team)?.is_none() {
            versions.remarks.push("the first site opened it in a team that was deleted at the standby".to_owned());
            return Ok(None);
        }
        let keeps_number = versions.ours.as_ref().is_some_and(|ours| ours.name == case.name);
        if !keeps_number
            && let Some(other) = cases_with_number(txn, &case.team, &case.name)?.iter().find(|other| *other != id)
        {
            case.name = distinct_name(&case.name, id);
            versions.remarks.push(format!("both sites opened that number. This case is now named '{}'. If it is the same as {other}, move its slides there", case.name));
        }
        Ok(Some(case))
    }
}

impl Mirrored for PlaceHolds {
    type Portable = HoldRecord;

    fn export(_: &dyn StateReader, _: &CaseOrSpace, hold: HoldRecord) -> Result<Option<HoldRecord>, StateError> {
        Ok(Some(hold))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        place: &CaseOrSpace,
        hold: Option<HoldRecord>,
    ) -> Result<(), ApplyError> {
        Ok(holds::places::write(txn, place, &hold.unwrap_or_default())?)
    }

    fn title(_: &dyn StateReader, place: &CaseOrSpace, _: &HoldRecord) -> String {
        format!("The hold on {place}")
    }

    fn with_protection_of(ours: &HoldRecord, theirs: &HoldRecord, _: Timestamp) -> Option<HoldRecord> {
        let mut both = ours.clone();
        both.strengthen(theirs);
        (both != *ours).then_some(both)
    }

    /// If both sites have changed it, all that either of them holds stays held.
    fn merge(
        _: &mut StateTransaction<'_>,
        _: &Import,
        _: &CaseOrSpace,
        versions: &mut Versions<HoldRecord>,
    ) -> Result<Option<HoldRecord>, ApplyError> {
        if versions.ours == versions.common {
            return Ok(versions.theirs.clone());
        }
        let mut both = versions.ours.clone().unwrap_or_default();
        both.strengthen(&versions.theirs.clone().unwrap_or_default());
        versions.remarks.push("both sites changed it, and the holds of both stand".to_owned());
        Ok(Some(both).filter(|both| *both != HoldRecord::default()))
    }
}

impl Mirrored for Announcements {
    type Portable = Announcement;

    fn parent(id: &CaseId, _: &Announcement) -> Option<Topic> {
        Some(Topic::Case(id.clone()))
    }

    fn export(_: &dyn StateReader, _: &CaseId, announcement: Announcement) -> Result<Option<Announcement>, StateError> {
        Ok(Some(announcement))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &CaseId,
        after: Option<Announcement>,
    ) -> Result<(), ApplyError> {
        if let Some(case) = txn.get_record::<Cases>(id)? {
            for slide in txn.get_record::<Self>(id)?.unwrap_or_default().slides {
                release::<AnnouncedBarcodes>(txn, &barcode_in_team(&case.team, &slide.barcode), id)?;
            }
            for slide in after.iter().flat_map(|announced| &announced.slides) {
                txn.put::<AnnouncedBarcodes>(&barcode_in_team(&case.team, &slide.barcode), id)?;
            }
        }
        Ok(txn.set::<Self>(id, after.as_ref())?)
    }

    fn title(view: &dyn StateReader, id: &CaseId, _: &Announcement) -> String {
        format!("The announcement of {}", name_for(view, id.as_str()))
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &CaseId,
        versions: &mut Versions<Announcement>,
    ) -> Result<Option<Announcement>, ApplyError> {
        let merged = versions.merged(txn);
        let team = require_case(txn, id)?.team;
        for slide in merged.iter().flat_map(|announced| &announced.slides) {
            if let Some(other) = txn.get_record::<AnnouncedBarcodes>(&barcode_in_team(&team, &slide.barcode))?
                && other != *id
            {
                versions.remarks.push(format!(
                    "'{}' is announced at the standby for {}, so this was not taken: {}",
                    slide.barcode,
                    name_for(txn, other.as_str()),
                    serde_json::json!(versions.theirs)
                ));
                return Ok(versions.ours.clone());
            }
        }
        Ok(merged)
    }
}
