//! Searches materials.

use super::{
    index::{VisibleGroup, VisibleIndex, is_in_period},
    ranking::Ranking,
    word_matching::{SearchWords, fold_parameter},
};
use crate::core::{
    access::{Action, Resource, Subject},
    accounts::records::Cases,
    listing::pagination::{PresentError, limit},
    materials::records::Materials,
    state::reader::{StateError, TableReader as _},
    view_context::ClusterSnapshot,
};
use microtome_proto::{
    MaterialId,
    search::{FoundMaterial, MaterialKind, MaterialOrder, MaterialSearch, SearchPage},
};

pub(crate) fn find<'a>(
    index: &'a VisibleIndex<'_>,
    search: &MaterialSearch,
    mut is_visible: impl FnMut(&MaterialId) -> Result<bool, StateError>,
) -> Result<SearchPage<&'a MaterialId>, PresentError> {
    let (words, sender) = (SearchWords::parse(search.q.as_deref())?, fold_parameter(search.sender.as_deref())?);
    let in_trash = search.trashed.unwrap_or(false);
    let match_group = |group: &'a VisibleGroup<'_>| {
        let case = group.case.map(|case| &index.cases[case]);
        let case_name = case.map_or("", |case| &case.folded.name);
        let is_match = (!in_trash || group.sees_trash)
            && search.case.as_ref().is_none_or(|id| case.is_some_and(|case| case.id == id))
            && search.in_case.is_none_or(|in_case| in_case == case.is_some())
            && group.sender.contains(&sender);
        let missing = words.missing_in(case_name, words.missing_in(&group.sender, words.all()));
        is_match.then_some((group.members, case_name, group.sender.as_str(), missing))
    };
    let mut ranking = Ranking::new(limit(search.limit)?, search.cursor.as_deref())?;
    // The newest are mostly last, so the default order finds its page at once.
    for (members, case_name, sender, missing) in index.groups.iter().rev().filter_map(match_group) {
        for (id, material) in members.materials().rev() {
            if material.is_trashed == in_trash
                && search.kind.is_none_or(|kind| kind == material.kind)
                && is_in_period(material.created_at, search.from, search.before)
                && search.unused_since.is_none_or(|since| material.last_use < since)
                && words.missing_in(&material.text, missing) == 0
// The total and the cursor must not reveal a result either.
&& (material.kind != MaterialKind::Output || index.whole.is_beside_its_source(id, members) || is_visible(id)?)
            {
                let newest_first = (!material.sequence).into();
                let key = match search.sort.unwrap_or_default() {
                    MaterialOrder::Newest => ("", newest_first),
                    MaterialOrder::Oldest => ("", material.sequence.into()),
                    MaterialOrder::Name => (&*material.text, newest_first),
                    MaterialOrder::Case => (case_name, newest_first),
                    MaterialOrder::Sender => (sender, newest_first),
                };
                ranking.add(key, id);
            }
        }
    }
    Ok(ranking.into_page())
}

/// Loads the found materials. Permissions are checked again, because the state may have changed during the search.
pub(crate) fn present(
    snapshot: &ClusterSnapshot<'_>,
    caller: &Subject,
    ids: &[&MaterialId],
) -> Result<Vec<FoundMaterial>, StateError> {
    let mut found = Vec::with_capacity(ids.len());
    for id in ids {
        let Some(record) = snapshot.view.get_record::<Materials>(id)? else { continue };
        let may = |action| caller.may(snapshot.view, action, Resource::Material(id, &record));
        if may(Action::Read)?
            && let Some(material) = snapshot.material(id)?
        {
            let case =
                record.spec.terms.case.as_ref().map_or(Ok(None), |case| snapshot.view.get_record::<Cases>(case))?;
            found.push(FoundMaterial {
                material,
                case_name: case.map(|case| case.name),
                may_change: may(Action::Change)?,
            });
        }
    }
    Ok(found)
}
