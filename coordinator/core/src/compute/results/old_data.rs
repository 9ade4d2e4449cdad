//! Before [`ONE_RESULT`](crate::data::state::since::ONE_RESULT), tables showed the newest run of a class. So a batch repeated a run that a
//! later one with other outlines had hidden, and the replay of such a log must do the same.

use super::regions::{RegionName, region_in};
use crate::data::{
    encoding::{key_encoding, stored_records::StateError},
    records::{
        listing::{InScope, ListScope},
        runs::{RunRecord, Runs},
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::RunId;

pub(crate) fn is_superseded(view: &dyn StateReader, earlier: &RunId, wanted: &RunRecord) -> Result<bool, StateError> {
    let region = RegionName::of(wanted);
    if region.name.is_empty() || !region.id.is_empty() {
        return Ok(false);
    }
    let Some(slide) = wanted.inputs.first() else { return Ok(false) };
    for entry in view.scan_records::<InScope>(&key_encoding::text(&ListScope::RunsOn(slide).text()), None) {
        let Ok(id) = entry?.1.parse::<RunId>() else { continue };
        if id == *earlier {
            break;
        }
        let Some(later) = view.get_record::<Runs>(&id)? else { continue };
        let of_later = RegionName::of(&later);
        if later.pipeline == wanted.pipeline
            && of_later.name == region.name
            && of_later.id.is_empty()
            && region_in(&later) != region_in(wanted)
        {
            return Ok(true);
        }
    }
    Ok(false)
}
