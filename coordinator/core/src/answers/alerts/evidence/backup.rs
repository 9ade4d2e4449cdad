//! Evidence that there is a recent backup, and that it can be read.

use crate::{
    answers::alerts::settings::AlertSettings,
    data::{
        encoding::stored_records::StateError,
        records::cluster::{Meta, MetaRecord},
        state::reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::{
    Timestamp,
    evidence::{
        Evidence,
        EvidenceState::{Failed, Good, NotSetUp, Unknown},
    },
};
use std::time::Duration;

pub(crate) fn evidence(
    view: &dyn StateReader,
    settings: &AlertSettings,
    at: Timestamp,
) -> Result<Evidence, StateError> {
    let MetaRecord { backup_at, backup_check: check, .. } = view.get_record::<Meta>(&())?.unwrap_or_default();
    let age_max = settings.backup_older_than;
    let is_old = |made| !age_max.is_zero() && Duration::from_millis(at.millis_since(made)) > age_max;
    let back_up = "Run 'microtome cluster backup FILE' daily, and keep the file on another machine.";
    let read = check.as_ref().and_then(|check| check.created_at);
    let (state, summary, remedy) =
        match (check.as_ref().and_then(|check| check.error.as_ref()), read, backup_at.max(read)) {
            (Some(error), ..) => {
                (Failed, format!("The last backup has failed: {error}"), "Remove the cause, and take another.")
            }
            (_, Some(made), _) if !is_old(made) => (Good, format!("The backup of {made} was read back whole"), ""),
            (.., None) => (NotSetUp, "No backup is on record".to_owned(), back_up),
            (.., Some(made)) if is_old(made) => (Failed, format!("The last backup was made at {made}"), back_up),
            (.., Some(made)) => {
                // Pipes and browsers report nothing. Without a remedy, this is no alert.
                (
                    Unknown,
                    format!("The backup of {made} has not been read with 'microtome cluster backup --check FILE'"),
                    "",
                )
            }
        };
    let seen_at = check.map(|check| check.checked_at).or(backup_at);
    Ok(Evidence {
        topic: "backup".to_owned(),
        subject: String::new(),
        state,
        seen_at,
        summary,
        remedy: remedy.to_owned(),
    })
}
