//! Shows and lists holds.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            cases::Cases,
            holds::{PlaceHolds, SpreadingHolds},
            materials::{Materials, holds::HoldRecord},
            spaces::CaseOrSpace,
        },
        state::{
            pagination::{PresentError, filtered_page, page_within},
            reader::{StateReader, TableReader as _},
        },
    },
    people::access::Subject,
    storage::{cluster::role::is_standby, nodes::snapshot::ClusterSnapshot},
};
use microtome_proto::{
    Timestamp,
    hold::{Hold, PlaceHold},
    material::Material,
    page::{Page, PageQuery},
};

pub fn of_place(view: &dyn StateReader, place: &CaseOrSpace) -> Result<PlaceHold, StateError> {
    let HoldRecord { legal, keep_until } = view.get_record::<PlaceHolds>(place)?.unwrap_or_default();
    let mut hold = PlaceHold::default();
    hold.legal_holds = legal;
    hold.keep_until = keep_until;
    // The files of a standby arrive with their holds, and it goes through them only after a take-over.
    hold.is_spreading = view.get_record::<SpreadingHolds>(place)?.is_some() && !is_standby(view)?;
    match place {
        CaseOrSpace::Case(id) => {
            hold.name = view.get_record::<Cases>(id)?.map_or_else(|| id.to_string(), |case| case.name);
            hold.case = Some(id.clone());
        }
        CaseOrSpace::Space(name) => {
            hold.name.clone_from(name);
            hold.space = Some(name.clone());
        }
    }
    Ok(hold)
}

pub(crate) fn summary(view: &dyn StateReader, place: &CaseOrSpace) -> Result<Option<Hold>, StateError> {
    Ok(view.get_record::<PlaceHolds>(place)?.as_ref().map(HoldRecord::as_one_hold))
}

pub fn places(view: &dyn StateReader, query: &PageQuery) -> Result<Page<PlaceHold>, PresentError> {
    let (entries, next_cursor) = page_within::<PlaceHolds>(view, &[], query)?;
    let items = entries.iter().map(|(place, _)| of_place(view, place)).collect::<Result<_, _>>()?;
    Ok(Page { items, next_cursor })
}

/// Lists the files that have a hold of their own.
pub fn files(snapshot: &ClusterSnapshot<'_>, at: Timestamp, query: &PageQuery) -> Result<Page<Material>, PresentError> {
    let (entries, next_cursor) = filtered_page::<Materials>(snapshot.view, &[], query, |_, file| {
        Ok(!file.is_deleted() && (file.hold.legal_hold.is_some() || file.hold.keep_until > Some(at)))
    })?;
    let items = snapshot.present_materials(&Subject::administrator(), entries.into_iter().map(|(id, _)| id))?;
    Ok(Page { items, next_cursor })
}
