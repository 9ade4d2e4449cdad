//! Whether other people would read work in another place.

use super::work::has_links;
use crate::{
    data::{encoding::stored_records::StateError, records::spaces::CaseOrSpace, state::reader::StateReader},
    storage::spaces::lookup::space_or_default,
};
use microtome_proto::{
    share::ShareTarget,
    space::{SpaceRole, Visibility},
};

/// `None` stands for an uploader's own files. Where it is hard to tell, the answer is yes.
pub(super) fn has_other_readers(
    view: &dyn StateReader,
    from: Option<&CaseOrSpace>,
    to: Option<&CaseOrSpace>,
) -> Result<bool, StateError> {
    if from == to {
        return Ok(false);
    }
    let (Some(CaseOrSpace::Space(from)), Some(CaseOrSpace::Space(to))) = (from, to) else { return Ok(true) };
    if has_links(view, &ShareTarget::Space(to.clone()))? {
        return Ok(true);
    }
    let from = space_or_default(view, from)?.settings;
    let to = space_or_default(view, to)?.settings;
    if !from.hide.is_nothing() || !from.hide_from.is_empty() {
        let is_alike = from.visibility == to.visibility
            && from.members == to.members
            && from.hide == to.hide
            && from.hide_from == to.hide_from;
        return Ok(!is_alike);
    }
    Ok(match (from.visibility, to.visibility) {
        (Visibility::Anonymous, _) | (Visibility::Public, Visibility::Public | Visibility::Private) => false,
        (Visibility::Private, Visibility::Private) => {
            // Fewer count too: they would lose their work, and a new space gets its members later.
            let reads = |(_, role): &(_, &SpaceRole)| **role != SpaceRole::Dropper;
            let before = from.members.iter().filter(reads).map(|(member, _)| member);
            let after = to.members.iter().filter(reads).map(|(member, _)| member);
            before.ne(after)
        }
        _ => true,
    })
}

/// Only writers and managers see notes, so the same readers do not suffice for those.
pub(super) fn has_further_writers(
    view: &dyn StateReader,
    from: Option<&CaseOrSpace>,
    to: Option<&CaseOrSpace>,
) -> Result<bool, StateError> {
    let (Some(CaseOrSpace::Space(from)), Some(CaseOrSpace::Space(to))) = (from, to) else { return Ok(from != to) };
    let before = space_or_default(view, from)?.settings.members;
    let after = space_or_default(view, to)?.settings.members;
    let writes = |role: Option<&SpaceRole>| matches!(role, Some(SpaceRole::Writer | SpaceRole::Manager));
    Ok(after.iter().any(|(member, role)| writes(Some(role)) && !writes(before.get(member))))
}
