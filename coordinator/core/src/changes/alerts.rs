//! Begins and ends alerts, and records backups and disk usage.

use crate::{
    answers::alerts::disk_forecast::HISTORY_MS,
    data::{
        commands::{alerts::AlertCommand, apply_error::ApplyResult, outcome::Outcome},
        records::{
            alerts::{ActiveAlerts, Activity, CurrentSecret, DiskHistory, SecretRecord, alert_key},
            background::JobRecords,
            cluster::{Meta, MetaRecord},
            notifications::NotificationSubject,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::notifications::enqueue,
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{Timestamp, alert::StoredAlert};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &AlertCommand) -> ApplyResult {
    let meta = meta(txn)?;
    match command {
        AlertCommand::Begin { alert, to } => {
            let key = alert_key(alert);
            if txn.get_record::<ActiveAlerts>(&key)?.is_none() {
                txn.put::<ActiveAlerts>(&key, &StoredAlert(alert.clone()))?;
                enqueue(
                    txn,
                    at,
                    to,
                    &NotificationSubject::Alert { cluster: meta.name, alert: alert.clone(), ended_at: None },
                )?;
            }
        }
        AlertCommand::End { key, to } => {
            if let Some(StoredAlert(alert)) = txn.get_record::<ActiveAlerts>(key)? {
                txn.remove::<ActiveAlerts>(key);
                enqueue(txn, at, to, &NotificationSubject::Alert { cluster: meta.name, alert, ended_at: Some(at) })?;
            }
        }
        AlertCommand::RecordSecret { fingerprint } => {
            let replaced = txn.get_record::<CurrentSecret>(&())?.map(|record| record.fingerprint);
            if replaced.as_ref() != Some(fingerprint) {
                txn.put::<CurrentSecret>(&(), &SecretRecord { fingerprint: fingerprint.clone(), since: at, replaced })?;
            }
        }
        AlertCommand::RecordDiskUsage { node, used } => {
            let mut history = txn.get_record::<DiskHistory>(node)?.unwrap_or_default();
            history.retain(|(sampled_at, _)| *sampled_at < at && at.millis_since(*sampled_at) < HISTORY_MS);
            history.push((at, *used));
            txn.put::<DiskHistory>(node, &history)?;
        }
        AlertCommand::RecordActivity { record } => txn.put::<Activity>(&(), record)?,
        AlertCommand::RecordJob { key, record: Some(record) } => txn.put::<JobRecords>(key, record)?,
        AlertCommand::RecordJob { key, record: None } => txn.remove::<JobRecords>(key),
        AlertCommand::RecordBackup => txn.put::<Meta>(&(), &MetaRecord { backup_at: Some(at), ..meta })?,
    }
    Ok(Outcome::Done)
}
