//! Whether there is a recent backup that can be read. Only the machine that keeps the file can tell, and reports it.

use crate::{
    alerts::settings::AlertSettings,
    apply_error::{ApplyResult, reject},
    cluster::{
        id_allocation::meta,
        records::{Meta, MetaRecord},
    },
    outcome::Outcome,
    state::{
        reader::{StateError, StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{
    Code, Timestamp,
    backup::BackupCheck,
    evidence::{
        Evidence,
        EvidenceState::{Failed, Good, NotSetUp, Unknown},
    },
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupCheckRecord {
    pub checked_at: Timestamp,
    /// When the newest backup that was read had been made.
    pub created_at: Option<Timestamp>,
    pub error: Option<String>,
}

pub(crate) fn record_check(txn: &mut StateTransaction<'_>, at: Timestamp, check: &BackupCheck) -> ApplyResult {
    let mut meta = meta(txn)?;
    let newest = meta.backup_check.as_ref().and_then(|check| check.created_at.filter(|created_at| *created_at <= at));
    let (created_at, error) = match check {
        BackupCheck::Readable { cluster, .. } if Some(cluster) != meta.cluster.as_ref() => {
            return reject(Code::Conflict, format!("the backup is from another cluster, {cluster}"));
        }
        BackupCheck::Readable { created_at, .. } if Some(*created_at) < newest => return Ok(Outcome::Done),
        BackupCheck::Readable { created_at, .. } => (Some(at.min(*created_at)), None),
        BackupCheck::Unreadable { cause } => (newest, Some(cause.clone())),
    };
    meta.backup_check = Some(BackupCheckRecord { checked_at: at, created_at, error });
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}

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
