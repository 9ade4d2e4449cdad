//! Searches cases by their own fields and those of their slides.

use super::materials;
use crate::{
    answers::worklist::{may_describe, person},
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::{CaseReaders, CaseRecord, Cases},
            materials::{Materials, MaterialsByAge},
            worklist::{Notes, Topic},
        },
        state::{
            pagination::{PresentError, limit},
            reader::{StateReader, TableReader as _},
        },
    },
    laboratory::{
        intake::{case_files::intake_of, progress},
        search::{
            index::{IndexedCase, is_in_period},
            ranking::Ranking,
            visible::{VisibleIndex, cached},
            word_matching::{MissingWords, SearchWords, fold_parameter, leading_numbers, parameter},
        },
    },
    people::{
        access::{Action, Resource, Subject},
        owners::subject_name,
    },
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_proto::{
    CaseId, Timestamp, UserId,
    account::CaseState,
    intake::SLIDES_MAX,
    limits::CASE_PREVIEW_SLIDES_MAX,
    search::{CaseSearch, FoundCase, SearchPage},
    worklist::{CaseOrder, CasePriority, WorklistQuery},
};
use std::collections::BTreeMap;

pub struct MatchingCase<'a> {
    id: &'a CaseId,
    active_at: Timestamp,
    slides: SearchPage<u64>,
}

/// A case whose slides decide whether it matches.
struct Candidate {
    missing: MissingWords,
    has_person: bool,
    is_in_period: bool,
    active_at: Timestamp,
}

/// The assignee in `work` is an id.
pub fn find<'a>(
    index: &'a VisibleIndex<'_>,
    search: &CaseSearch,
    work: &WorklistQuery,
    is_read: impl Fn(&CaseId) -> Result<bool, StateError>,
    user_exists: impl Fn(&UserId) -> Result<bool, StateError>,
) -> Result<SearchPage<MatchingCase<'a>>, PresentError> {
    let mut ranking = Ranking::new(limit(search.limit)?, search.cursor.as_deref())?;
    let mut existing = BTreeMap::new();
    for (position, candidate) in candidates(index, search)?.into_iter().enumerate().rev() {
        let Some(Candidate { missing: 0, has_person: true, is_in_period: true, active_at }) = candidate else {
            continue;
        };
        let Some((id, IndexedCase { folded: case, .. })) = index.cases[position] else { continue };
        if let Some(wanted) = work.assigned {
            // A case keeps the id of a removed user.
            let is_assigned = match &case.assignee {
                Some(user) => *cached(existing.entry(user).or_default(), || user_exists(user))?,
                None => false,
            };
            if is_assigned != wanted {
                continue;
            }
        }
        if is_in_worklist(case, work) && (search.read.is_none() || search.read == Some(is_read(id)?)) {
            let number: u128 = id.as_str().rsplit('-').next().and_then(|number| number.parse().ok()).unwrap_or(0);
            let key = match work.sort.unwrap_or_default() {
                CaseOrder::Activity => ("", !(u128::from(active_at.as_millis().cast_unsigned()) << 64 | number)),
                CaseOrder::Priority => ("", u128::from(case.priority == CasePriority::Routine) << 64 | number),
                CaseOrder::Oldest => ("", number),
                CaseOrder::Name => (case.name.as_str(), number),
            };
            ranking.add(key, (position, id, active_at));
        }
    }
    let SearchPage { items, total, next_cursor } = ranking.into_page();
    let mut place_on_page = vec![None; index.cases.len()];
    let mut previews = Vec::with_capacity(items.len());
    for (position, ..) in &items {
        place_on_page[*position] = Some(previews.len());
        previews.push(Ranking::new(SLIDES_MAX, None)?);
    }
    for (group, _) in &index.groups {
        let Some(place) = group.case.and_then(|case| place_on_page[case]) else { continue };
        for (slide, text) in group.members.slides() {
            previews[place].add((text, slide.sequence.into()), slide.sequence);
        }
    }
    let items = items.into_iter().zip(previews).map(|((_, id, active_at), preview)| MatchingCase {
        id,
        active_at,
        slides: preview.into_page(),
    });
    Ok(SearchPage { items: items.collect(), total, next_cursor })
}

fn is_in_worklist(case: &CaseRecord, work: &WorklistQuery) -> bool {
    work.assignee.as_ref().is_none_or(|wanted| case.assignee.as_ref().is_some_and(|user| user.as_str() == wanted))
        && work.priority.is_none_or(|priority| priority == case.priority)
        && work.closed.is_none_or(|closed| closed == (case.state == CaseState::Closed))
}

/// Returns one entry for each case: `None` if it is hidden or its own fields rule it out.
fn candidates(index: &VisibleIndex<'_>, search: &CaseSearch) -> Result<Vec<Option<Candidate>>, PresentError> {
    let words = SearchWords::parse(search.q.as_deref(), &index.whole.patients)?;
    let person = fold_parameter(search.person.as_deref())?;
    let numbers = leading_numbers(parameter(search.for_name.as_deref())?);
    let candidate = |(id, indexed): (&CaseId, &IndexedCase)| {
        let case = &indexed.folded;
        let is_possible = search.id.as_ref().is_none_or(|wanted| wanted == id)
            && search.team.as_ref().is_none_or(|team| *team == case.team)
            && search.state.is_none_or(|state| state == case.state)
            && (search.for_name.is_none() || numbers.contains(&indexed.number_key));
        is_possible.then(|| Candidate {
            missing: [&case.name, &case.description, &indexed.patient]
                .into_iter()
                .fold(words.all(), |missing, text| words.missing_in(text, missing)),
            has_person: index.creator(indexed).contains(&person),
            is_in_period: is_in_period(case.created_at, search.from, search.before),
            active_at: case.created_at,
        })
    };
    let mut candidates: Vec<_> = index.cases.iter().map(|case| case.and_then(candidate)).collect();
    for (group, _) in &index.groups {
        if let Some(candidate) = group.case.and_then(|case| candidates[case].as_mut())
            && let Some(newest) = group.members.newest_slide()
        {
            let has = |word| group.members.with_words(&words, word).flatten().any(|(material, _)| material.is_slide());
            candidate.missing = words.each(candidate.missing).filter(|word| !has(*word)).sum();
            candidate.has_person |= index.sender(group).contains(&person);
            candidate.is_in_period = candidate.is_in_period
                || group.members.slides().any(|(slide, _)| is_in_period(slide.created_at, search.from, search.before));
            candidate.active_at = candidate.active_at.max(newest);
        }
    }
    Ok(candidates)
}

pub fn is_read(view: &dyn StateReader, case: &CaseId, reader: &str) -> Result<bool, StateError> {
    Ok(view.get_record::<CaseReaders>(&(case.clone(), reader.to_owned()))?.is_some())
}

/// Loads a found case, unless the caller has lost access to it during the search.
pub fn present(
    snapshot: &ClusterSnapshot<'_>,
    caller: &Subject,
    reader: &str,
    found: &MatchingCase<'_>,
) -> Result<Option<FoundCase>, StateError> {
    let is_readable = caller.may(snapshot.view, Action::Read, Resource::Case(found.id))?;
    let (true, Some(record), Some(case)) =
        (is_readable, snapshot.view.get_record::<Cases>(found.id)?, snapshot.case(found.id)?)
    else {
        return Ok(None);
    };
    let has_notes =
        snapshot.view.scan_keys::<Notes>(&Topic::Case(found.id.clone()).prefix(), None).next().transpose()?.is_some();
    let sequences = &found.slides.items;
    let mut slides = Vec::new();
    for sequence in sequences {
        if let Some(id) = snapshot.view.get_record::<MaterialsByAge>(sequence)?
            && let Some(slide) = snapshot.view.get_record::<Materials>(&id)?
        {
            slides.push((id, slide));
        }
    }
    let may_describe = may_describe(snapshot.view, caller, found.id)?;
    let mut progress = progress::of_case(snapshot.view, found.id, &record, &slides, reader)?;
    // What is beyond the limit must not pass as seen.
    progress.unseen += found.slides.total - sequences.len() as u64;
    let slides = materials::present(snapshot, caller, &sequences[..sequences.len().min(CASE_PREVIEW_SLIDES_MAX)])?;
    Ok(Some(FoundCase {
        case,
        state: record.state,
        creator: subject_name(snapshot.view, &record.created_by)?,
        active_at: found.active_at,
        read: is_read(snapshot.view, found.id, reader)?,
        slide_count: found.slides.total,
        intake: intake_of(snapshot.view, &slides)?,
        slides,
        expected_slides: record.expected_slides,
        complete: record.is_complete,
        assignee: person(snapshot.view, record.assignee)?,
        priority: record.priority,
        has_notes,
        progress,
        may_describe,
    }))
}
