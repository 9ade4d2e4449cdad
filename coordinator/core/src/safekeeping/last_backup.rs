//! Records whether the last backup could be read.

use crate::{
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
        },
        records::cluster::{BackupCheckRecord, Meta},
        state::transaction::StateTransaction,
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{Code, Timestamp, backup::BackupCheck};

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
