//! Says in `status` whether deletions can be undone.

use super::records::KeptBytes;
use crate::{
    alerts::check::Check,
    cluster::records::Meta,
    state::reader::{StateError, StateReader, TableReader as _},
    time_in_words::time,
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    wording::{period, size},
};

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Evidence, StateError> {
    let check = Check::new("trash", "", at);
    let meta = view.get_record::<Meta>(&())?.unwrap_or_default();
    let Some(keep_s) = meta.keep_deleted_s else {
        let remedy = "Set keep_deleted = \"14d\" under [cluster] on all coordinators.";
        return Ok(check.not_set_up("Deleted and overwritten files cannot be brought back", remedy));
    };
    if let Some(last) = meta.gave_way.filter(|last| at.millis_since(last.deleted_at) / 1_000 < keep_s) {
        let summary = format!(
            "For lack of room, the trash gave up files that were deleted up to {}, at {}",
            time(last.deleted_at),
            time(last.at)
        );
        return Ok(check.not_set_up(summary, "To keep deleted files for the whole period, add room."));
    }
    let mut bytes = 0;
    for entry in view.scan_records::<KeptBytes>(&[], None) {
        bytes += entry?.1.bytes;
    }
    Ok(check.good(format!("Deleted files are kept for {}. Their replicas take {}", period(keep_s), size(bytes))))
}
