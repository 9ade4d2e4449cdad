//! Mirrors what people leave while they read: notes, marks and annotations.

use super::{Mirrored, merge_without_conflicts, mirror_as_stored};
use crate::{
    changes::{
        set_aside::Import,
        standby::merge::{Versions, name_for},
    },
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{
            annotations::{
                AnnotationHistory, AnnotationRecord, AnnotationTotals, AnnotationTotalsRecord, Annotations,
                AnnotationsById,
            },
            worklist::{Notes, Topic},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::annotations::{pages, write_record},
};
use microtome_proto::MaterialId;

mirror_as_stored!(Ties, |topic| "The ties of {topic:?}", merge_without_conflicts!(););
mirror_as_stored!(Conflicts, |id| "The entry {id}", merge_without_conflicts!(););
mirror_as_stored!(
    Notes,
    |(_, number)| "The note {number}",
    fn parent((topic, _): &Self::Key, _: &Self::Record) -> Option<Topic> {
        Some(topic.clone())
    }
);
mirror_as_stored! {
    Notices,
    |(_, number)| "The notice of the note {number}",
    fn parent(_: &Self::Key, topic: &Topic) -> Option<Topic> {
        Some(topic.clone())
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        (_, number): &Self::Key,
        versions: &mut Versions<Topic>,
    ) -> Result<Option<Topic>, ApplyError> {
        let Some(topic) = versions.merged(txn) else { return Ok(None) };
        Ok(txn.get_record::<Notes>(&(topic.clone(), *number))?.map(|_| topic))
    }
}
mirror_as_stored!(
    CaseReaders,
    |(case, _)| "A reader of {case}",
    fn parent((case, _): &Self::Key, (): &()) -> Option<Topic> {
        Some(Topic::Case(case.clone()))
    }
);
mirror_as_stored!(
    SlideReaders,
    |(slide, _)| "A reader of {slide}",
    fn parent((slide, _): &Self::Key, (): &()) -> Option<Topic> {
        Some(Topic::Material(slide.clone()))
    }
);

impl Mirrored for AnnotationsById {
    type Portable = AnnotationRecord;

    fn parent((id, _): &Self::Key, _: &AnnotationRecord) -> Option<Topic> {
        Some(Topic::Material(id.clone()))
    }

    fn export(view: &dyn StateReader, key: &Self::Key, version: u64) -> Result<Option<AnnotationRecord>, StateError> {
        view.get_record::<Annotations>(&(key.0.clone(), version))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        key: &Self::Key,
        after: Option<AnnotationRecord>,
    ) -> Result<(), ApplyError> {
        let (material, id) = key;
        let mut totals = txn.get_record::<AnnotationTotals>(material)?.unwrap_or_default();
        remove_annotation(txn, material, id, &mut totals)?;
        if let Some(new) = after {
            // After a merge, the two sites have given this number to different annotations. The other one follows.
            if let Some(other) = txn.get_record::<Annotations>(&(material.clone(), new.version))? {
                remove_annotation(txn, material, &other.id, &mut totals)?;
            }
            totals.version = totals.version.max(new.version);
            write_record::store(txn, material, &mut totals, None, &AnnotationRecord { id: id.clone(), ..new })?;
        }
        Ok(txn.put::<AnnotationTotals>(material, &totals)?)
    }

    fn title(view: &dyn StateReader, key: &Self::Key, _: &AnnotationRecord) -> String {
        format!("The annotation {} on {}", key.1, name_for(view, key.0.as_str()))
    }

    fn merge(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        key: &Self::Key,
        versions: &mut Versions<AnnotationRecord>,
    ) -> Result<Option<AnnotationRecord>, ApplyError> {
        let Some(mut theirs) = versions.theirs.clone() else { return Ok(versions.ours.clone()) };
        if let Some(ours) = &versions.ours
            && versions.ours != versions.common
        {
            if ours.feature == theirs.feature {
                return Ok(versions.ours.clone());
            }
            if ours.feature.is_some() && theirs.feature.is_some() {
                theirs.id = format!("{}~{}", theirs.id, theirs.version);
                versions.remarks.push(format!(
                    "both sites changed it. The version of {} is now beside it, as {}",
                    theirs.author, theirs.id
                ));
            } else {
                versions.remarks.push("one site deleted it and the other changed it. It is kept".to_owned());
            }
            if theirs.feature.is_none() {
                return Ok(versions.ours.clone());
            }
        }
        // As a new version, so that viewers fetch it and the history keeps what it replaces.
        let material = &key.0;
        let mut totals = txn.get_record::<AnnotationTotals>(material)?.unwrap_or_default();
        totals.version += 1;
        theirs.version = totals.version;
        let replaced = pages::current(txn, material, &theirs.id)?;
        write_record::store(txn, material, &mut totals, replaced.as_ref(), &theirs)?;
        txn.put::<AnnotationTotals>(material, &totals)?;
        Ok(pages::current(txn, material, &key.1)?)
    }
}

fn remove_annotation(
    txn: &mut StateTransaction<'_>,
    material: &MaterialId,
    id: &str,
    totals: &mut AnnotationTotalsRecord,
) -> Result<(), StateError> {
    if let Some(old) = pages::current(txn, material, id)? {
        totals.count = totals.count.saturating_sub(1);
        totals.current_bytes = totals.current_bytes.saturating_sub(old.feature_len());
        txn.remove::<Annotations>(&(material.clone(), old.version));
        txn.remove::<AnnotationsById>(&(material.clone(), old.id));
    }
    Ok(())
}

impl Mirrored for AnnotationHistory {
    type Portable = AnnotationRecord;

    fn parent((id, _): &Self::Key, _: &AnnotationRecord) -> Option<Topic> {
        Some(Topic::Material(id.clone()))
    }

    fn export(
        _: &dyn StateReader,
        _: &Self::Key,
        earlier: AnnotationRecord,
    ) -> Result<Option<AnnotationRecord>, StateError> {
        Ok(Some(earlier))
    }

    fn import(
        txn: &mut StateTransaction<'_>,
        _: &Import,
        key: &Self::Key,
        after: Option<AnnotationRecord>,
    ) -> Result<(), ApplyError> {
        let mut totals = txn.get_record::<AnnotationTotals>(&key.0)?.unwrap_or_default();
        let replaced = txn.get_record::<Self>(key)?.map_or(0, |old| old.feature_len());
        totals.history_bytes =
            totals.history_bytes.saturating_sub(replaced) + after.as_ref().map_or(0, AnnotationRecord::feature_len);
        txn.put::<AnnotationTotals>(&key.0, &totals)?;
        Ok(txn.set::<Self>(key, after.as_ref())?)
    }

    fn title(view: &dyn StateReader, key: &Self::Key, _: &AnnotationRecord) -> String {
        format!("An earlier annotation on {}", name_for(view, key.0.as_str()))
    }

    fn merge(
        _: &mut StateTransaction<'_>,
        _: &Import,
        _: &Self::Key,
        versions: &mut Versions<AnnotationRecord>,
    ) -> Result<Option<AnnotationRecord>, ApplyError> {
        // The two sites number their versions apart, so only the last one of each annotation is merged.
        Ok(versions.ours.clone())
    }
}
