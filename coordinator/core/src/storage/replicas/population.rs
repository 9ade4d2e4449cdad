//! Changes the population of stored materials, a page at a time, and previews the room that this needs.

use super::classification::ReplicaSummary;
use crate::{
    data::{
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::{Materials, MaterialsByAge},
            space_files::MaterialsBySpace,
        },
        state::reader::{StateReader, TableReader as _},
    },
    storage::{
        nodes::snapshot::ClusterSnapshot,
        placement::{
            clone_target::{CloneConditions, CloneRequest},
            room::Room,
        },
    },
};
use microtome_proto::{
    MaterialId, Timestamp,
    limits::PAGE_ITEMS_MAX,
    placement::{PopulationChange, SetPopulation},
    source::SourceFileState,
};
use std::{cmp::Ordering, collections::BTreeSet};

/// Returns the totals including the next page, and the materials of that page that change.
pub fn next_page(
    snapshot: &ClusterSnapshot<'_>,
    request: &SetPopulation,
    at: Timestamp,
) -> Result<(PopulationChange, Vec<MaterialId>), StateError> {
    let statuses = snapshot.statuses()?;
    let mut room = Room::load_with_trash(snapshot.view, &statuses)?;
    let mut change = PopulationChange { room: room.total(), ..request.so_far.clone().unwrap_or_default() };
    change.bytes_by_node.iter().for_each(|(node, bytes)| room.take(node, *bytes));
    let (selected, next) = select(snapshot.view, request, change.next)?;
    change.next = next;
    let mut changed = Vec::new();
    for id in selected {
        let record = snapshot.view.get_record::<Materials>(&id)?;
        let Some(mut record) = record.filter(|record| !record.is_deleted() && !record.is_partial()) else { continue };
        // Its repair waits until somebody puts it back. That is wanted only for a file that is named.
        let is_gone = record.source.as_ref().is_some_and(|file| file.state != SourceFileState::Present);
        if is_gone && record.spec.population == 0 && request.materials.is_empty() {
            continue;
        }
        let before = std::mem::replace(&mut record.spec.population, request.population);
        increment(&mut change.selected);
        match request.population.cmp(&before) {
            Ordering::Equal => {}
            Ordering::Less if !request.lower || record.hold_reason(at).is_some() => increment(&mut change.kept_higher),
            Ordering::Less => {
                increment(&mut change.lowered);
                record.verified().skip(request.population as usize).for_each(|_| change.deleted.add(record.size));
                changed.push(id);
            }
            Ordering::Greater => {
                increment(&mut change.raised);
                let record = room.layout.as_wanted_now(&record);
                let mut clones = ReplicaSummary::of(&record, &statuses).clone_request(&record, &statuses, &room);
                if before == 0 {
                    // A file in a source needs the room also if it has yet to be hashed.
                    clones.missing = record.spec.population as usize;
                }
                place(&mut room, clones, record.size, &mut change);
                changed.push(id);
            }
        }
    }
    Ok((change, changed))
}

/// The totals come back from the client, and can have any value.
fn increment(count: &mut u64) {
    *count = count.saturating_add(1);
}

/// Returns a page of materials, and where the next one begins.
fn select(
    view: &dyn StateReader,
    request: &SetPopulation,
    after: Option<u64>,
) -> Result<(BTreeSet<MaterialId>, Option<u64>), StateError> {
    let limit = PAGE_ITEMS_MAX as usize;
    let page: Vec<_> = match &request.space {
        Some(space) => {
            let (prefix, after) = (key_encoding::text(space), after.map(|after| (space.clone(), after)));
            let entries = view.scan_records::<MaterialsBySpace>(&prefix, after.as_ref()).take(limit);
            entries.map(|entry| entry.map(|((_, sequence), id)| (sequence, id))).collect::<Result<_, _>>()?
        }
        None if request.all => {
            view.scan_records::<MaterialsByAge>(&[], after.as_ref()).take(limit).collect::<Result<_, _>>()?
        }
        None => return Ok((request.materials.iter().cloned().collect(), None)),
    };
    let next = page.get(limit - 1).map(|(sequence, _)| *sequence);
    Ok((page.into_iter().map(|(_, id)| id).collect(), next))
}

/// Places the missing replicas as the planner would.
fn place(room: &mut Room<'_>, first: CloneRequest, size: u64, change: &mut PopulationChange) {
    (0..first.missing).for_each(|_| change.added.add(size));
    let mut next = Some(first).filter(|request| request.missing > 0);
    while let Some(request) = next.take() {
        let Ok(node) = room.choose(&request, CloneConditions::for_preview(size)).map(|it| it.node.id.clone()) else {
            return (0..request.missing).for_each(|_| change.unplaced.add(size));
        };
        room.take(&node, size);
        next = request.after(&node);
        let bytes = change.bytes_by_node.entry(node).or_default();
        *bytes = bytes.saturating_add(size);
    }
}
