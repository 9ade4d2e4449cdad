//! Searches materials.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            materials::{Materials, MaterialsByAge},
        },
        state::{
            pagination::{PresentError, limit},
            reader::TableReader as _,
        },
    },
    laboratory::search::{
        index::is_in_period,
        material_group::Member,
        ranking::Ranking,
        visible::VisibleIndex,
        word_matching::{SearchWords, fold_parameter},
    },
    people::access::{Action, Resource, Subject},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    intake::Verdict,
    search::{FoundMaterial, MaterialKind, MaterialOrder, MaterialSearch, SearchPage},
};
use std::{collections::BTreeSet, iter};

/// Returns sequence numbers. `selected` has those that a filter has left.
pub fn find<'a>(
    index: &'a VisibleIndex<'_>,
    search: &MaterialSearch,
    verdict: Option<Verdict>,
    selected: Option<&BTreeSet<u64>>,
    mut is_visible: impl FnMut(u64) -> Result<bool, StateError>,
) -> Result<SearchPage<u64>, PresentError> {
    let words = SearchWords::parse(search.q.as_deref(), &index.whole.patients)?;
    let wanted_sender = fold_parameter(search.sender.as_deref())?;
    let (in_trash, order) = (search.trashed.unwrap_or(false), search.sort.unwrap_or_default());
    let is_wanted = |(material, _): &Member<'_>| {
        material.is_trashed == in_trash
            && selected.is_none_or(|selected| selected.contains(&material.sequence))
            && (verdict.is_none() || verdict == material.verdict)
            && search.kind.is_none_or(|kind| kind == material.kind)
            && is_in_period(material.created_at, search.from, search.before)
            && search.unused_since.is_none_or(|since| material.last_use < since)
    };
    let is_countable = order != MaterialOrder::Name
        && verdict.is_none()
        && selected.is_none()
        && search.from.or(search.before).or(search.unused_since).is_none();
    let checks_results = !index.sees_everything && search.kind.is_none_or(|kind| kind == MaterialKind::Output);
    let is_oldest_first = order == MaterialOrder::Oldest;
    // Names mostly rise with time. A scan that finds its page early has little to sort.
    let scans_backwards = matches!(order, MaterialOrder::Newest | MaterialOrder::Sender);
    let mut ranking = Ranking::new(limit(search.limit)?, search.cursor.as_deref())?;
    for (group, rights) in reversed_if(scans_backwards, index.groups.iter()) {
        let (members, sender, case) =
            (&group.members, index.sender(group), group.case.and_then(|case| index.cases[case]));
        let count = members.count(in_trash, search.kind);
        let is_match = count > 0
            && (!in_trash || rights.sees_trash)
            && search.case.as_ref().is_none_or(|wanted| case.is_some_and(|(id, _)| id == wanted))
            && search.in_case.is_none_or(|in_case| in_case == case.is_some())
            && sender.contains(&wanted_sender);
        if !is_match {
            continue;
        }
        let case_name = || case.map_or("", |(_, case)| &case.folded.name);
        let patient = case.map_or("", |(_, case)| &case.patient);
        let missing = match words.missing_in(sender, words.all()) {
            0 => 0,
            missing => words.missing_in(patient, words.missing_in(case_name(), missing)),
        };
        let key = |sequence: u64, text: &'a str| {
            let text = match order {
                MaterialOrder::Newest | MaterialOrder::Oldest => "",
                MaterialOrder::Name => text,
                MaterialOrder::Case => case_name(),
                MaterialOrder::Sender => sender,
            };
            (text, u128::from(if is_oldest_first { sequence } else { !sequence }))
        };
        if missing == 0 && is_countable && !(checks_results && members.count(in_trash, Some(MaterialKind::Output)) > 0)
        {
            if ranking.is_beyond(key(members.sequences[usize::from(!is_oldest_first)], "")) {
                ranking.add_sorted(count, iter::empty());
            } else {
                let sorted = reversed_if(!is_oldest_first, members.members()).filter(is_wanted);
                ranking.add_sorted(
                    count,
                    sorted.map(|(material, text)| (key(material.sequence, text), material.sequence)),
                );
            }
            continue;
        }
        for (material, text) in
            reversed_if(scans_backwards, members.with_words(&words, missing)).flatten().filter(is_wanted)
        {
            // The total and the cursor must not reveal a result either.
            if !checks_results
                || material.kind != MaterialKind::Output
                || index.whole.is_beside_its_source(material.sequence, members)
                || is_visible(material.sequence)?
            {
                ranking.add(key(material.sequence, text), material.sequence);
            }
        }
    }
    Ok(ranking.into_page())
}

fn reversed_if<T>(is_reversed: bool, mut items: impl DoubleEndedIterator<Item = T>) -> impl Iterator<Item = T> {
    iter::from_fn(move || if is_reversed { items.next_back() } else { items.next() })
}

/// Loads the found materials. Permissions are checked again, because the state may have changed during the search.
pub fn present(
    snapshot: &ClusterSnapshot<'_>,
    caller: &Subject,
    sequences: &[u64],
) -> Result<Vec<FoundMaterial>, StateError> {
    let mut found = Vec::with_capacity(sequences.len());
    for sequence in sequences {
        let Some(id) = &snapshot.view.get_record::<MaterialsByAge>(sequence)? else { continue };
        let Some(record) = snapshot.view.get_record::<Materials>(id)? else { continue };
        let may = |action| caller.may(snapshot.view, action, Resource::Material(id, &record));
        let is_kept = record.removal().is_some();
        if may(if is_kept { Action::Delete } else { Action::Read })? {
            let case =
                record.spec.terms.case.as_ref().map_or(Ok(None), |case| snapshot.view.get_record::<Cases>(case))?;
            // On the page, this offers to restore it.
            let may_change = is_kept || may(Action::Change)?;
            let material = snapshot.present_record(caller, id, record)?;
            found.push(FoundMaterial { material, case_name: case.map(|case| case.name), may_change });
        }
    }
    Ok(found)
}
