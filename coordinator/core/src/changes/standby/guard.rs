//! Looks at what each command has changed. A standby refuses changes to what it mirrors, and after a take-over it remembers
//! what they replace. No list of commands has to be kept up to date for that.

use super::{kinds::kind_of, merge::differs_beyond_use};
use crate::{
    data::{
        commands::{
            apply_error::{ApplyError, reject},
            command::Command,
        },
        encoding::stored_records::{StateError, Table as _},
        records::{materials::Materials, s3::MultipartUploads, standby::CommonRecords},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::cluster::{lookup::awaits_review, role::role},
};
use microtome_proto::Code;

pub(crate) fn check(txn: &mut StateTransaction<'_>, command: &Command) -> Result<(), ApplyError> {
    let Some(role) = role(txn)? else { return Ok(()) };
    if !role.is_standby() {
        return Ok(remember_common_records(txn)?);
    }
    // A standby that is restored recovers its files like any cluster, and is then compared in full.
    let is_exempt = match command {
        Command::Standby(_) | Command::RaiseProtocol { .. } => true,
        // A refill.
        Command::CreateMaterial(new) => new.spec.lineage.is_repeat,
        Command::Recovery(_) => awaits_review(txn.base())?,
        _ => false,
    };
    if !is_exempt && changes_mirrored_records(txn)? {
        return reject(
            Code::Conflict,
            format!(
                "this cluster is a standby of {}, and takes no changes. Make them at the first site. If that is lost, an \
             administrator runs 'microtome cluster take-over' here",
                role.peer
            ),
        );
    }
    Ok(())
}

fn changes_mirrored_records(txn: &StateTransaction<'_>) -> Result<bool, StateError> {
    for key in txn.written_keys() {
        let begins_upload = matches!(key[0], Materials::TAG | MultipartUploads::TAG) && txn.base().get(&key)?.is_none();
        if begins_upload {
            return Ok(true);
        }
        if let Some(kind) = kind_of(&key)
            && !kind.only_grows
            && differs_beyond_use((kind.export)(txn.base(), &key)?.as_deref(), (kind.export)(txn, &key)?.as_deref())
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn remember_common_records(txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
    for key in txn.written_keys() {
        if let Some(kind) = kind_of(&key)
            && txn.get_record::<CommonRecords>(&key)?.is_none()
        {
            let before = (kind.export)(txn.base(), &key)?;
            if before != (kind.export)(txn, &key)? {
                txn.put::<CommonRecords>(&key, &before)?;
            }
        }
    }
    Ok(())
}
