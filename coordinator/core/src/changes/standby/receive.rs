//! Decides whether a page of another cluster's records is taken, and finds what is new in it.

use super::{
    kinds::{Kind, kind_of},
    pages::RecordPage,
};
use crate::{
    data::{
        commands::standby::{CopyTerms, Differences},
        encoding::stored_records::{StateError, Table as _},
        records::{
            cluster::MetaRecord,
            materials::Materials,
            mirror_pages::{Entry, RecordKey},
            standby::{CommonRecords, PageHeader, RoleRecord, Stage},
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::cluster::role::is_standby,
};
use microtome_proto::{MaterialId, standby::OwnContents};
use std::collections::BTreeSet;

/// Removals that one log entry takes.
const REMOVALS_MAX: usize = 1_000;

/// Says why a cluster does not take a page, if so.
pub fn refusal(
    meta: &MetaRecord,
    role: &RoleRecord,
    header: &PageHeader,
    accepts_restore: bool,
) -> Option<&'static str> {
    if header.cluster.as_ref() != Some(&role.peer) {
        return Some("the records are from another cluster than the one that this one mirrors");
    }
    if header.protocol > meta.protocol() {
        return Some("the records are from a later version: upgrade this cluster");
    }
    if meta.awaits_review() {
        return Some("this cluster was restored: run 'microtome cluster review' on it, and end the review");
    }
    if header.awaits_review {
        return Some(
            "the source was restored, so the standby may be newer, and nothing is changed there. End the source's \
             review with 'microtome cluster review', or let the standby take over",
        );
    }
    let towards_us = header.role.as_ref().filter(|theirs| Some(&theirs.peer) == meta.cluster.as_ref());
    let is_standby = header.role.as_ref().is_some_and(RoleRecord::is_standby);
    if let Stage::TookOver(own_from) = role.stage {
        if towards_us.is_none() || !is_standby {
            return Some("this cluster has taken over, and takes no records from a cluster that still makes changes");
        }
        if header.counters.iter().zip(own_from).any(|(theirs, own)| *theirs > own) {
            return Some(
                "both sites have issued the same ids, so they cannot be merged: copy single teams and spaces instead",
            );
        }
        return None;
    }
    match towards_us.map(|theirs| theirs.stage) {
        Some(Stage::SteppedDown(OwnContents::HandedOver)) => None,
        Some(Stage::TookOver(_)) => Some("the source has not merged this cluster's changes yet: repeat the command"),
        _ if is_standby => Some("the source is a standby itself"),
        _ if header.has_gone_back && !accepts_restore => Some(
            "the source has gone back in time, so the standby has newer work, and nothing is changed there. Let the standby \
             take over. If the source is right, run the command once with --accept-restore",
        ),
        _ => None,
    }
}

/// Returns the record that both sites had last.
pub(super) fn common_record(view: &dyn StateReader, kind: &Kind, key: &Vec<u8>) -> Result<Option<String>, StateError> {
    match view.get_record::<CommonRecords>(key)? {
        Some(common) => Ok(common),
        None => (kind.export)(view, key),
    }
}

pub fn differences(view: &dyn StateReader, mut page: RecordPage, terms: CopyTerms) -> Result<Differences, StateError> {
    if let Some(after) = page.all_after.clone()
        && let Some(kind) = kind_of(&after.0)
        && !kind.only_grows
    {
        add_removals(view, kind, &after, &mut page)?;
    }
    if !is_standby(view)? {
        // Each page of a merge has to say whether the peer has gone back.
        page.to.mark = page.from.mark;
    }
    let mut entries = Vec::new();
    let mut brings_files = false;
    for entry in page.entries {
        let differs = match kind_of(&entry.key.0) {
            Some(kind) if kind.only_grows && entry.record.is_none() => false,
            Some(kind) => {
                // A file that returns from the trash shows the notes again that it has kept there.
                let may_return = brings_files && entry.record.is_none() && view.get(&entry.key.0)?.is_some();
                may_return || common_record(view, kind, &entry.key.0)? != entry.record
            }
            // Applying it gives the error.
            None => true,
        };
        if differs {
            brings_files |= entry.record.is_some() && entry.key.0.first() == Some(&Materials::TAG);
            entries.push(entry);
        }
    }
    Ok(Differences { header: page.header, from: page.from, to: page.to, terms, entries })
}

/// Adds the own records that a page of a full comparison lacks. If they are many, the page ends early.
fn add_removals(
    view: &dyn StateReader,
    kind: &Kind,
    after: &RecordKey,
    page: &mut RecordPage,
) -> Result<(), StateError> {
    let listed: BTreeSet<_> = page.entries.iter().map(|entry| entry.key.0.clone()).collect();
    let end = page.to.pass.as_ref().map(|pass| &pass.after.0).filter(|end| end.first() == Some(&kind.tag));
    let mut stored = view.scan(&[kind.tag], Some(&after.0)).map(|entry| entry.map(|(key, _)| key));
    let prefix = [kind.tag];
    let mut former = view.scan_keys::<CommonRecords>(&prefix, Some(&after.0));
    let mut unlisted = BTreeSet::new();
    for keys in [&mut stored as &mut dyn Iterator<Item = _>, &mut former] {
        for key in keys.take(listed.len() + REMOVALS_MAX) {
            let key: Vec<u8> = key?;
            if end.is_some_and(|end| key > *end) {
                break;
            }
            if !listed.contains(&key) {
                unlisted.insert(key);
            }
        }
    }
    let removals: Vec<_> =
        unlisted.into_iter().take(REMOVALS_MAX).map(|key| Entry { key: RecordKey(key), record: None }).collect();
    if let Some(last) = removals.get(REMOVALS_MAX - 1) {
        page.to = page.to.cut_at(&last.key);
    }
    // First, because a new record may need the name or key of a removed one.
    let first = page.entries.iter().take_while(|entry| entry.key.0.first() != Some(&kind.tag)).count();
    page.entries.splice(first..first, removals);
    Ok(())
}

/// Returns the ids of the files that the entries bring or change.
pub fn files_in(entries: &[Entry]) -> Vec<MaterialId> {
    entries.iter().filter_map(|entry| Materials::decode(entry.key.0.strip_prefix(&[Materials::TAG])?)).collect()
}
