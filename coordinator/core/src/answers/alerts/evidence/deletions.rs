//! Says in `status` whether deletions can be undone.

use crate::{
    answers::alerts::check::Check,
    data::{
        encoding::stored_records::StateError,
        records::cluster::Meta,
        state::reader::{StateReader, TableReader as _},
        wording::time_in_words::time,
    },
    storage::trash::giving_way::{trash, trash_bytes},
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    wording::{period, size},
};

/// For this long it is a problem that files which people had deleted have given way.
const PROBLEM_MS: u64 = 86_400_000;

pub(crate) fn evidence(view: &dyn StateReader, at: Timestamp) -> Result<Evidence, StateError> {
    let check = Check::new("trash", "", at);
    let keep_s = trash(view, at)?.keep_s;
    if keep_s == 0 {
        let remedy = "Take keep_deleted out of [cluster] on all coordinators, or set it to \"14d\".";
        return Ok(check.not_set_up("Deleted and overwritten files cannot be brought back", remedy));
    }
    let last = view.get_record::<Meta>(&())?.and_then(|meta| meta.deleted_gave_way);
    if let Some(last) = last.filter(|last| at.millis_since(last.at) < PROBLEM_MS) {
        let summary = format!(
            "For lack of room, the trash gave up files that people had deleted up to {}",
            time(last.deleted_at)
        );
        let remedy = "To keep deleted files for the whole period, add room. This ends a day after the last such file.";
        return Ok(check.failed(summary, remedy));
    }
    let bytes = size(trash_bytes(view)?);
    Ok(check.good(format!("Deleted files are kept for {}. Their replicas take {bytes}", period(keep_s))))
}
