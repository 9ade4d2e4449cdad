//! The periods for which a case or space keeps its files, and when they were set.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        cases::Cases,
        spaces::{CaseOrSpace, Spaces},
    },
    state::{
        reader::{StateReader, TableReader as _},
        since,
        transaction::StateTransaction,
    },
};
use microtome_proto::{Timestamp, space::PeriodsSetAt};

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Periods {
    pub(crate) period_s: Option<u64>,
    pub(crate) idle_s: Option<u64>,
    pub(crate) set_at: PeriodsSetAt,
}

impl Periods {
    pub(crate) fn of<V: StateReader + ?Sized>(view: &V, place: &CaseOrSpace) -> Result<Self, StateError> {
        let periods = match place {
            CaseOrSpace::Case(id) => view.get_record::<Cases>(id)?.map(|case| Self {
                period_s: case.expires_in_s,
                idle_s: case.idle_expires_in_s,
                set_at: case.periods_set_at,
            }),
            CaseOrSpace::Space(name) => view.get_record::<Spaces>(name)?.map(|space| Self {
                period_s: space.settings.expires_in_s,
                idle_s: space.settings.idle_expires_in_s,
                set_at: space.periods_set_at,
            }),
        };
        Ok(periods.unwrap_or_default())
    }
}

/// Returns when a place's periods count from, once they are these. Call it before the place is stored.
pub(crate) fn set_at(
    txn: &StateTransaction<'_>,
    at: Timestamp,
    place: &CaseOrSpace,
    period_s: Option<u64>,
    idle_s: Option<u64>,
) -> Result<PeriodsSetAt, StateError> {
    let before = Periods::of(txn, place)?;
    let mut set_at = before.set_at;
    if !since::has_one_trash(txn)? {
        return Ok(set_at);
    }
    if period_s != before.period_s {
        set_at.period = Some(at);
    }
    if idle_s != before.idle_s {
        set_at.idle = Some(at);
    }
    Ok(set_at)
}
