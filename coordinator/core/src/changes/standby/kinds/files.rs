//! Mirrors the records of files.

use super::{Mirrored, is_live, mirror_as_stored};
use crate::{
    changes::{
        set_aside::{Import, set_aside, write_mirrored},
        standby::{
            kinds,
            merge::{Versions, is_gone_there, name_for},
        },
    },
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::{
            key_encoding,
            stored_records::{StateError, Table as _, stored_key},
        },
        records::{
            annotations::AnnotationsById,
            cases::Cases,
            materials::{MaterialRecord, Materials, MaterialsByAge, MaterialsBySeries, portable::PortableFile},
            runs::Runs,
            space_files::FilesByKey,
            standby::CommonRecords,
            worklist::{Notes, Topic},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{annotations::cleanup, arrivals::index::keep_listed, cases},
    storage::materials::tombstones,
};
use microtome_proto::{
    CaseId, Code, MaterialId, Timestamp, account::CaseState, deletion::DeletionKind, portable_case::PortableCase,
    recovery::DescriptionPart,
};
use std::collections::BTreeMap;

/// A sender that always uses the same UIDs has any number of slides in a series.
const RIVALS_MAX: usize = 100;

mirror_as_stored!(
    PendingIntake,
    |id| "The intake of {id}",
    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        id: &MaterialId,
        versions: &mut Versions<bool>,
    ) -> Result<Option<bool>, ApplyError> {
        // Looking at a slide once more does no harm.
        let is_scan = txn.get_record::<Materials>(id)?.is_some_and(|file| file.is_scan());
        Ok(if is_scan { versions.ours.or(versions.theirs) } else { None })
    }
);

impl Mirrored for Materials {
    type Portable = PortableFile;

    fn export(
        view: &dyn StateReader,
        id: &MaterialId,
        file: MaterialRecord,
    ) -> Result<Option<PortableFile>, StateError> {
        if !file.is_mirrored() {
            return Ok(None);
        }
        let has_key = file.is_under_its_key(view, id)?;
        // Versions order the descriptions on one cluster's disks, so each cluster gives its own.
        Ok(Some(
            MaterialRecord { description_version: 0, part_versions: BTreeMap::new(), ..file }.into_portable(has_key),
        ))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        id: &MaterialId,
        after: Option<PortableFile>,
    ) -> Result<(), ApplyError> {
        if let Some(file) = after
            && cases::apply::check_case_exists(txn, file.description.terms.case.as_ref()).is_ok()
        {
            return write(txn, import, id, file);
        }
        if is_live(txn, &Topic::Material(id.clone()))? {
            set_aside(txn, import, id)?;
        }
        Ok(())
    }

    fn title(_: &dyn StateReader, id: &MaterialId, file: &PortableFile) -> String {
        format!("The file {} [{id}]", file.description.name)
    }

    fn with_protection_of(ours: &PortableFile, theirs: &PortableFile, at: Timestamp) -> Option<PortableFile> {
        let mut versions =
            Versions { common: Some(ours.clone()), ours: None, theirs: Some(theirs.clone()), remarks: Vec::new() };
        let mut file = ours.clone();
        keep_protection(at, &mut versions, &mut file);
        if file.findings.has_key && !ours.findings.has_key {
            // It leaves the trash, and another file may have its key by now.
            file.findings.has_key = false;
            file.description.terms.key = None;
        }
        if file == *ours { None } else { Some(file) }
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        import: &Import,
        id: &MaterialId,
        versions: &mut Versions<PortableFile>,
    ) -> Result<Option<PortableFile>, ApplyError> {
        if versions.theirs.is_none() {
            if let Some(case) = versions.common.as_ref().and_then(|file| file.description.terms.case.clone())
                && is_gone_there(txn, &Topic::Case(case))?
            {
                return Ok(versions.ours.clone());
            }
            let was_worked_on = versions.ours.as_ref().map(|file| &file.description)
                != versions.common.as_ref().map(|file| &file.description)
                || has_new_work(txn, id);
            let is_package = versions.ours.as_ref().is_some_and(|file| file.description.package_of.is_some());
            return Ok(if was_worked_on || is_package { versions.merged_without_deletion(txn) } else { None });
        }
        if versions.common.is_none()
            && let Some(theirs) = &versions.theirs
            && is_made_again(txn, id, theirs)?
        {
            return Ok(versions.ours.clone());
        }
        if let Versions { common: Some(common), ours: None, theirs: Some(theirs), remarks } = versions
            && theirs.description.hold != common.description.hold
            && MaterialRecord::from_portable(theirs.clone()).hold_reason(import.at).is_some()
        {
            remarks.push(
                "it was deleted at the standby, but the first site put it on hold. It is back, without its earlier notes"
                    .to_owned(),
            );
            versions.common = None;
        }
        keep_own_place(txn, versions);
        let Some(mut file) = versions.merged(txn) else { return Ok(None) };
        // A merge removes no pipeline, so its package stays one.
        if let Some(pipeline) = versions.ours.as_ref().and_then(|ours| ours.description.package_of.clone()) {
            file.description.package_of = Some(pipeline);
        }
        keep_protection(import.at, versions, &mut file);
        fit_into_place(txn, id, versions, &mut file)?;
        if versions.ours.is_none()
            && let Some(other) = rival_of_series(txn, &file)?
        {
            versions.remarks.push(format!(
                "both sites received instances of this DICOM series, so it and {other} may each lack some. Send the whole \
                 series again, and delete the smaller slide"
            ));
        }
        Ok(Some(file))
    }
}

fn write(
    txn: &mut StateTransaction<'_>,
    import: &Import,
    id: &MaterialId,
    file: PortableFile,
) -> Result<(), ApplyError> {
    let has_key = file.findings.has_key;
    let mut after = MaterialRecord::from_portable(file);
    // A first site that was rolled back issues numbers again.
    if let Some(other) = txn.get_record::<MaterialsByAge>(&after.sequence)?
        && other != *id
    {
        set_aside(txn, import, &other)?;
    }
    let at_source = after.spec.population;
    after.spec.population = at_source.min(import.terms.population_max).max(import.terms.population_min);
    after.description_version = u64::from(after.spec.lineage.is_described());
    let before = txn.get_record::<Materials>(id)?;
    if let Some(before) = &before {
        if !before.is_deleted_for_good() && before.blake3 != after.blake3 {
            return reject(
                Code::Conflict,
                format!("{id} has other bytes here than at the other site: save one of the two, and delete it"),
            );
        }
        after.replicas.clone_from(&before.replicas);
        after.description_version = before.description_version;
        after.part_versions.clone_from(&before.part_versions);
        if !before.is_deleted_for_good() {
            after.archive.clone_from(&before.archive);
            after.source.clone_from(&before.source);
        }
        if before.population_at_source.unwrap_or(before.spec.population).max(1) == at_source {
            after.spec.population = before.spec.population;
        }
    }
    if after.spec.population != at_source {
        after.population_at_source = Some(at_source);
    }
    // The work on a file that was set aside is still that of the first site.
    if before.as_ref().is_none_or(|before| before.is_deleted_for_good() || (before.is_deleted() && !is_aside(before))) {
        tombstones::remove(txn, id)?;
        cleanup::purge(txn, id, usize::MAX)?;
    }
    if let Some(series) = &after.dicom {
        txn.put::<MaterialsBySeries>(&(series.uid.clone(), id.clone()), &())?;
    }
    let location = after.spec.terms.space.clone().zip(after.spec.terms.key.clone());
    write_mirrored(txn, import.at, id, before.as_ref(), after)?;
    if has_key && let Some(location) = location {
        txn.put::<FilesByKey>(&location, id)?;
    }
    Ok(())
}

fn is_aside(file: &MaterialRecord) -> bool {
    file.removal().is_some_and(|removal| removal.kind == DeletionKind::FirstSite)
}

/// Whether somebody has annotated the file or written a note on it since the take-over.
fn has_new_work(view: &dyn StateReader, id: &MaterialId) -> bool {
    [AnnotationsById::TAG, Notes::TAG].into_iter().any(|tag| {
        let prefix = [vec![tag], key_encoding::material(id)].concat();
        view.scan_keys::<CommonRecords>(&prefix, None).next().is_some()
    })
}

/// Finds a slide with other bytes that was made of the same DICOM series since the take-over.
fn rival_of_series(view: &dyn StateReader, file: &PortableFile) -> Result<Option<MaterialId>, StateError> {
    let Some(series) = &file.findings.dicom else { return Ok(None) };
    for key in view.scan_keys::<MaterialsBySeries>(&key_encoding::text(&series.uid), None).take(RIVALS_MAX) {
        let (_, id) = key?;
        let is_new = view.get_record::<CommonRecords>(&stored_key::<Materials>(&id))? == Some(None);
        if is_new
            && let Some(other) = view.get_record::<Materials>(&id)?
            && other.is_mirrored()
            && other.blake3 != MaterialRecord::from_portable(file.clone()).blake3
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// Whether it is the output of a run that was unfinished at the take-over, and so is done here again.
fn is_made_again(view: &dyn StateReader, id: &MaterialId, file: &PortableFile) -> Result<bool, StateError> {
    let Some(origin) = &file.description.origin else { return Ok(false) };
    Ok(view.get_record::<Runs>(&origin.run)?.is_some_and(|run| run.outputs.iter().all(|output| output.material != *id)))
}

fn place_of(view: &dyn StateReader, file: &PortableFile) -> String {
    let terms = &file.description.terms;
    let place = match (&terms.case, &terms.space) {
        (Some(case), _) => format!("the case {}", name_for(view, case.as_str())),
        (None, Some(space)) => format!("{space}/{}", terms.key.as_deref().unwrap_or_default()),
        (None, None) => "no case or space".to_owned(),
    };
    if file.description.trashed_until.is_some() { format!("the trash of {place}") } else { place }
}

/// If both sites have moved a file, parts of the two places must not be mixed.
fn keep_own_place(view: &dyn StateReader, versions: &mut Versions<PortableFile>) {
    let Versions { common: Some(common), ours: Some(ours), theirs: Some(theirs), remarks } = versions else { return };
    let has_moved = |file: &PortableFile| {
        let parts = common.description.differences(&file.description);
        parts.contains(&DescriptionPart::Place) || parts.contains(&DescriptionPart::Trash)
    };
    if !has_moved(ours) || !has_moved(theirs) {
        return;
    }
    let own = place_of(view, ours);
    let other = place_of(view, theirs);
    if own != other {
        remarks.push(format!("both sites moved it. It is in {own}, and the first site had it in {other}"));
    }
    for part in [DescriptionPart::Place, DescriptionPart::Trash, DescriptionPart::Expiry] {
        theirs.description.copy_part(part, &common.description);
    }
    theirs.findings.has_key = common.findings.has_key;
    theirs.findings.intake.clone_from(&common.findings.intake);
}

/// A hold that either site has placed or extended stands.
fn keep_protection(at: Timestamp, versions: &mut Versions<PortableFile>, file: &mut PortableFile) {
    let Versions { common: Some(common), theirs: Some(theirs), remarks, .. } = versions else { return };
    let common = &common.description.hold;
    let theirs = &theirs.description.hold;
    let before = file.description.clone();
    let hold = &mut file.description.hold;
    if theirs.keep_until != common.keep_until {
        hold.keep_until = hold.keep_until.max(theirs.keep_until);
    }
    if theirs.legal_hold != common.legal_hold && hold.legal_hold.is_none() {
        hold.legal_hold.clone_from(&theirs.legal_hold);
    }
    if (hold.legal_hold.is_some() || hold.keep_until > Some(at))
        && hold != common
        && file.description.trashed_until.take().is_some()
    {
        file.description.left_key_at = None;
        file.findings.has_key = file.description.terms.key.is_some();
    }
    if file.description != before {
        remarks.push("the stronger hold of the two sites stands, and keeps it out of the trash".to_owned());
    }
}

/// Its case may have been deleted or closed here, and its key may be taken.
fn fit_into_place(
    txn: &mut StateTransaction<'_>,
    id: &MaterialId,
    versions: &mut Versions<PortableFile>,
    file: &mut PortableFile,
) -> Result<(), ApplyError> {
    let own_case = versions.ours.as_ref().and_then(|ours| ours.description.terms.case.as_ref());
    if let Some(case) = file.description.terms.case.clone()
        && Some(&case) != own_case
    {
        if !is_live(txn, &Topic::Case(case.clone()))? {
            file.description.terms.case = None;
            file.description.owner = None;
            versions.remarks.push(format!(
                "the first site put it into {}, which was deleted at the standby. Only administrators see it",
                name_for(txn, case.as_str())
            ));
        } else if file.description.origin.is_none() {
            cases::apply::mark_unread(txn, &case)?;
            if was_closed_only_here(txn, &case)? {
                cases::apply::reopen(txn, &case)?;
                versions.remarks.push(format!(
                    "{} was closed at the standby without it, and is open again",
                    name_for(txn, case.as_str())
                ));
            }
        }
    }
    let terms = &file.description.terms;
    if file.findings.has_key
        && let Some(location) = terms.space.clone().zip(terms.key.clone())
        && let Some(other) = txn.get_record::<FilesByKey>(&location)?
        && other != *id
    {
        let mut record = MaterialRecord::from_portable(file.clone());
        keep_listed(txn, id, &mut record)?;
        file.findings.has_key = record.spec.terms.key.is_some();
        file.description.terms.key = record.spec.terms.key;
        versions.remarks.push(format!(
            "both sites stored a file as '{}'. {other} has that key, and this one is {}",
            location.1,
            place_of(txn, file)
        ));
    }
    Ok(())
}

fn was_closed_only_here(txn: &StateTransaction<'_>, id: &CaseId) -> Result<bool, ApplyError> {
    // Cases are merged before files, so this is the other site's version.
    let theirs: Option<PortableCase> =
        kinds::parse(txn.get_record::<CommonRecords>(&stored_key::<Cases>(id))?.flatten().as_deref())?;
    Ok(cases::apply::require_case(txn, id)?.state == CaseState::Closed
        && theirs.is_some_and(|case| case.state != CaseState::Closed))
}
