//! Evidence about what two sites have changed in different ways.

use crate::{
    answers::alerts::check::{COUNT_MAX, Check},
    data::{
        records::second_sites::Conflicts,
        state::reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::{Timestamp, evidence::Evidence};

pub fn count_conflicts(view: &dyn StateReader) -> usize {
    view.scan_keys::<Conflicts>(&[], None).take(COUNT_MAX).count()
}

pub(super) fn evidence(view: &dyn StateReader, at: Timestamp) -> Option<Evidence> {
    let count = count_conflicts(view);
    if count == 0 {
        return None;
    }
    let remedy = "Read them with 'microtome cluster conflicts', correct what is wrong, and then add --dismiss.";
    Some(Check::new("second_site", "conflicts", at).failed(format!("Conflicts between two sites: {count}"), remedy))
}
