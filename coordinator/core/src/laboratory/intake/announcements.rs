//! Stores which slides will come for a case, and says which are still missing.

use super::{
    case_files::scans_of,
    numbers::runs::{split, without_separators},
};
use crate::{
    data::{
        commands::apply_error::{ApplyError, reject},
        encoding::{key_encoding, stored_records::StateError},
        records::{
            cases::Cases,
            intake::{AnnouncedBarcodes, Announcements, AwaitedKeys, PendingIntake},
            materials::intake::CaseRelation,
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::cases::{apply::require_case, spelling::case_key},
    storage::cluster::id_allocation::next_counter,
};
use microtome_proto::{
    CaseId, Code, TeamId,
    announcement::{AnnouncedCase, AnnouncedSlide, Announcement},
    case_number::number_key,
    material::Content,
};
use std::collections::{BTreeMap, BTreeSet};

/// Tells the announced slides of a case apart.
pub fn slide_key(slide: &AnnouncedSlide) -> String {
    format!("{} {}", case_key(&slide.barcode), plain(slide.stain.as_deref().unwrap_or_default()))
}

/// Is equal for `H&E` and `he`.
pub(super) fn plain(text: &str) -> String {
    without_separators(&split(text))
}

pub(crate) fn barcode_in_team(team: &TeamId, barcode: &str) -> (String, String) {
    (team.to_string(), case_key(barcode))
}

pub(crate) fn store(txn: &mut StateTransaction<'_>, case: &CaseId, new: &Announcement) -> Result<(), ApplyError> {
    let mut record = require_case(txn, case)?;
    let before = txn.get_record::<Announcements>(case)?;
    if before.as_ref() == Some(new) {
        return Ok(());
    }
    forget(txn, &record.team, case)?;
    for AnnouncedSlide { barcode, .. } in &new.slides {
        let key = barcode_in_team(&record.team, barcode);
        if let Some(other) = txn.get_record::<AnnouncedBarcodes>(&key)?
            && other != *case
        {
            let other = require_case(txn, &other)?.name;
            return reject(
                Code::Conflict,
                format!("the barcode '{barcode}' is announced for {other}: announce that case without it first"),
            );
        }
        txn.put::<AnnouncedBarcodes>(&key, case)?;
    }
    txn.put::<Announcements>(case, new)?;
    next_counter(txn, |meta| &mut meta.announcement_last)?;

    let earlier = before.unwrap_or_default().slides;
    let keys = |slides: &[AnnouncedSlide]| slides.iter().map(slide_key).collect::<BTreeSet<_>>();
    if keys(&earlier) != keys(&new.slides) {
        record.is_complete = false;
        record.expected_slides = if new.slides.is_empty() { None } else { Some(new.slides.len() as u32) };
        txn.put::<Cases>(case, &record)?;
    }
    let barcodes = earlier.iter().chain(&new.slides).map(|slide| case_key(&slide.barcode));
    Ok(decide_again(txn, case, barcodes.chain([number_key(&record.name)]))?)
}

/// Queues the slides of the case, and those that await one of the keys.
pub(crate) fn decide_again(
    txn: &mut StateTransaction<'_>,
    case: &CaseId,
    keys: impl Iterator<Item = String>,
) -> Result<(), StateError> {
    let mut slides: Vec<_> = scans_of(txn, case)?.into_iter().map(|(id, _)| id).collect();
    for key in keys {
        for entry in txn.scan_keys::<AwaitedKeys>(&key_encoding::text(&key), None) {
            slides.push(entry?.1);
        }
    }
    for id in slides {
        if txn.get_record::<PendingIntake>(&id)?.is_none() {
            txn.put::<PendingIntake>(&id, &false)?;
        }
    }
    Ok(())
}

pub(crate) fn forget(txn: &mut StateTransaction<'_>, team: &TeamId, case: &CaseId) -> Result<(), StateError> {
    let Some(announcement) = txn.get_record::<Announcements>(case)? else { return Ok(()) };
    for slide in &announcement.slides {
        txn.remove::<AnnouncedBarcodes>(&barcode_in_team(team, &slide.barcode));
    }
    txn.remove::<Announcements>(case);
    Ok(())
}

/// Stores the announcement of a case that has left the trash. Returns false if another case has one of its barcodes now.
pub(crate) fn bring_back(
    txn: &mut StateTransaction<'_>,
    team: &TeamId,
    case: &CaseId,
    announcement: &Announcement,
) -> Result<bool, StateError> {
    let keys: Vec<_> = announcement.slides.iter().map(|slide| barcode_in_team(team, &slide.barcode)).collect();
    for key in &keys {
        if txn.get_record::<AnnouncedBarcodes>(key)?.is_some() {
            return Ok(false);
        }
    }
    for key in &keys {
        txn.put::<AnnouncedBarcodes>(key, case)?;
    }
    txn.put::<Announcements>(case, announcement)?;
    next_counter(txn, |meta| &mut meta.announcement_last)?;
    Ok(true)
}

pub(super) fn has_any(view: &dyn StateReader, team: &TeamId) -> bool {
    view.scan_keys::<AnnouncedBarcodes>(&key_encoding::text(team.as_str()), None).next().is_some()
}

/// A damaged scan, or one that is in doubt, leaves its slide missing.
pub fn progress(view: &dyn StateReader, case: &CaseId) -> Result<AnnouncedCase, StateError> {
    let mut shown = AnnouncedCase::new(case.clone());
    let Some(announcement) = view.get_record::<Announcements>(case)? else { return Ok(shown) };
    shown.announced = Some(announcement.clone());
    let mut scans = BTreeMap::new();
    for (id, record) in scans_of(view, case)? {
        if let Some(CaseRelation { announced_as: Some(key), is_foreign: false, .. }) = record.relation()
            && matches!(record.content, Some(Content::Slide { .. }))
        {
            scans.insert(key.clone(), id);
        }
    }
    for slide in announcement.slides {
        match scans.remove(&slide_key(&slide)) {
            Some(id) => shown.arrived.push(id),
            None => shown.missing.push(slide),
        }
    }
    Ok(shown)
}
