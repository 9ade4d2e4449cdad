//! Records keys and admissions.

use super::holders::{self, key_refusal};
use crate::{
    data::{
        commands::{
            admission::AdmissionCommand,
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
        },
        records::{
            admission::{AdmissionKeys, NodeCredentials, SeenKeyPairs},
            nodes::Instances,
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::nodes::apply::require_member,
};
use microtome_proto::{
    Code, NodeId, Timestamp,
    admission::{ADMISSION_KEYS_MAX, AdmissionKey},
};

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &AdmissionCommand) -> ApplyResult {
    match command {
        AdmissionCommand::CreateKey { key } => create_key(txn, at, key)?,
        AdmissionCommand::EndKey { id } => {
            let Some(mut key) = txn.get_record::<AdmissionKeys>(id)? else {
                return reject(
                    Code::NotFound,
                    format!("there is no admission key '{id}': 'microtome nodes keys ls' lists them"),
                );
            };
            key.is_ended = true;
            txn.put::<AdmissionKeys>(id, &key)?;
        }
        AdmissionCommand::Admit { instance, credential, key } => {
            let Some(node) = txn.get_record::<Instances>(instance)? else {
                return reject(Code::NotFound, "the node has not registered");
            };
            if let Some(key) = key {
                use_key(txn, key, Some(&node))?;
            }
            txn.put::<NodeCredentials>(&node, credential)?;
            return Ok(Outcome::Node { node });
        }
        AdmissionCommand::SetCredential { node, credential: Some(credential) } => {
            txn.put::<NodeCredentials>(node, credential)?;
        }
        AdmissionCommand::SetCredential { node, credential: None } => txn.remove::<NodeCredentials>(node),
        AdmissionCommand::GiveSecret { key } => use_key(txn, key, None)?,
        AdmissionCommand::GiveKeyPair { node, share } => {
            require_member(txn, node)?;
            let mut seen = holders::key_pairs_seen(txn, node, at)?;
            seen.insert(share.clone());
            txn.put::<SeenKeyPairs>(node, &seen)?;
        }
    }
    Ok(Outcome::Done)
}

fn create_key(txn: &mut StateTransaction<'_>, at: Timestamp, key: &AdmissionKey) -> Result<(), ApplyError> {
    let mut count = 0;
    for (id, other) in txn.scan_records::<AdmissionKeys>(&[], None).collect::<Result<Vec<_>, _>>()? {
        if other.expires_at < at {
            txn.remove::<AdmissionKeys>(&id);
        } else {
            count += 1;
        }
    }
    if count >= ADMISSION_KEYS_MAX {
        return reject(
            Code::Conflict,
            format!("{ADMISSION_KEYS_MAX} admission keys have not expired yet: use a reusable one"),
        );
    }
    if txn.get_record::<AdmissionKeys>(&key.id)?.is_none() {
        txn.put::<AdmissionKeys>(&key.id, key)?;
    }
    Ok(())
}

fn use_key(txn: &mut StateTransaction<'_>, shown: &AdmissionKey, node: Option<&NodeId>) -> Result<(), ApplyError> {
    let mut key = txn.get_record::<AdmissionKeys>(&shown.id)?.unwrap_or_else(|| shown.clone());
    if let Some(reason) = key_refusal(&key) {
        return reject(Code::Unauthorized, reason);
    }
    key.last_admitted = node.cloned();
    Ok(txn.put::<AdmissionKeys>(&key.id, &key)?)
}
