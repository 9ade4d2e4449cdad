//! Records checksums and folder markers, and begins and ends multipart uploads.

use crate::{
    changes::writing::material::{discard, store_material},
    data::{
        commands::{
            apply_error::{ApplyError, ApplyResult, reject},
            outcome::Outcome,
            s3::S3Command,
        },
        encoding::key_encoding,
        records::{
            materials::{MaterialRecord, Materials},
            requests::{RequestRecord, Requests},
            s3::{FolderMarkers, MultipartParts, MultipartRecord, MultipartUploads, part_key_prefix},
        },
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    storage::materials::lookup::require_material,
};
use microtome_proto::{Code, MaterialId, Timestamp, limits::S3_MULTIPART_UPLOADS_MAX, protocol::TWO_COPIES};

/// Nodes delete unused parts earlier, unless they are configured otherwise.
const MULTIPART_LIFE_MS: u64 = 7 * 86_400_000;
/// Each new upload ends up to this many abandoned ones.
const EXPIRED_PER_ENTRY_MAX: usize = 2;

pub(crate) fn apply(txn: &mut StateTransaction<'_>, at: Timestamp, command: &S3Command) -> ApplyResult {
    match command {
        S3Command::RecordChecksums { material, checksums } => {
            let before = require_material(txn, material)?;
            let after = MaterialRecord { s3_checksums: Some(Box::new(checksums.clone())), ..before.clone() };
            store_material(txn, at, material, Some(&before), after)?;
        }
        S3Command::BeginMultipart { upload, record } => {
            let oldest = txn.scan_records::<MultipartUploads>(&[], None).take(EXPIRED_PER_ENTRY_MAX);
            for (id, old) in oldest.collect::<Result<Vec<_>, _>>()? {
                if at.millis_since(old.created_at) > MULTIPART_LIFE_MS {
                    end_multipart(txn, at, &id)?;
                }
            }
            if txn.scan_keys::<MultipartUploads>(&[], None).nth(S3_MULTIPART_UPLOADS_MAX - 1).is_some() {
                let detail =
                    format!("{S3_MULTIPART_UPLOADS_MAX} multipart uploads are unfinished: complete or abort some");
                return reject(Code::TooManyRequests, detail);
            }
            txn.put::<MultipartUploads>(upload, record)?;
        }
        S3Command::RecordPart { upload, part } => {
            let Some(record) = txn.get_record::<MultipartUploads>(upload)? else {
                return reject(Code::Gone, "the multipart upload has ended".to_owned());
            };
            if txn.meta()?.protocol() >= TWO_COPIES {
                note_node(txn, upload, record, &part.material)?;
            }
            let key = (upload.clone(), part.number);
            if let Some(replaced) = txn.get_record::<MultipartParts>(&key)?.filter(|old| old.material != part.material)
            {
                delete_unclaimed(txn, at, &replaced.material)?;
            }
            txn.put::<MultipartParts>(&key, part)?;
        }
        S3Command::MarkFolder { space, key, exists: true, existed } => {
            let is_there = txn.get_record::<FolderMarkers>(&(space.clone(), key.clone()))?.is_some();
            if *existed == Some(!is_there) {
                let fact = if is_there { "already exists" } else { "does not exist" };
                return reject(Code::PreconditionFailed, format!("the folder marker '{key}' {fact}"));
            }
            txn.put::<FolderMarkers>(&(space.clone(), key.clone()), &at)?;
        }
        S3Command::MarkFolder { space, key, exists: false, .. } => {
            txn.remove::<FolderMarkers>(&(space.clone(), key.clone()));
        }
        S3Command::EndMultipart { upload } => end_multipart(txn, at, upload)?,
    }
    Ok(Outcome::Done)
}

/// Removes the folder markers of a space that is being deleted.
pub(crate) fn remove_markers(txn: &mut StateTransaction<'_>, space: &str) -> Result<(), ApplyError> {
    for key in txn.scan_keys::<FolderMarkers>(&key_encoding::text(space), None).collect::<Result<Vec<_>, _>>()? {
        txn.remove::<FolderMarkers>(&key);
    }
    Ok(())
}

fn note_node(
    txn: &mut StateTransaction<'_>,
    upload: &String,
    mut record: MultipartRecord,
    part: &MaterialId,
) -> Result<(), ApplyError> {
    let part = require_material(txn, part)?;
    if let Some(replica) = part.verified().next()
        && !record.nodes.contains(&replica.node)
    {
        record.nodes.push(replica.node.clone());
        txn.put::<MultipartUploads>(upload, &record)?;
    }
    Ok(())
}

fn end_multipart(txn: &mut StateTransaction<'_>, at: Timestamp, upload: &String) -> Result<(), ApplyError> {
    if txn.meta()?.protocol() >= TWO_COPIES {
        end_concatenation(txn, at, upload)?;
        end_parts_under_way(txn, at, upload)?;
    }
    let parts = txn.scan_records::<MultipartParts>(&key_encoding::text(upload), None).collect::<Result<Vec<_>, _>>()?;
    for (key, part) in parts {
        delete_unclaimed(txn, at, &part.material)?;
        txn.remove::<MultipartParts>(&key);
    }
    txn.remove::<MultipartUploads>(upload);
    Ok(())
}

fn end_concatenation(txn: &mut StateTransaction<'_>, at: Timestamp, upload: &String) -> Result<(), ApplyError> {
    if let Some(RequestRecord::Material(whole)) = txn.get_record::<Requests>(upload)?
        && txn.get_record::<Materials>(&whole)?.is_some_and(|record| record.pending_parts().is_some())
    {
        discard(txn, at, &whole)?;
    }
    Ok(())
}

fn end_parts_under_way(txn: &mut StateTransaction<'_>, at: Timestamp, upload: &str) -> Result<(), ApplyError> {
    let prefix = part_key_prefix(upload);
    for (_, created) in txn.scan_records::<Requests>(prefix.as_bytes(), None).collect::<Result<Vec<_>, _>>()? {
        // Anybody may choose such a key for a file of their own.
        if let RequestRecord::Material(part) = created
            && txn.get_record::<Materials>(&part)?.is_some_and(|record| record.is_partial())
        {
            delete_unclaimed(txn, at, &part)?;
        }
    }
    Ok(())
}

fn delete_unclaimed(txn: &mut StateTransaction<'_>, at: Timestamp, part: &MaterialId) -> Result<(), ApplyError> {
    match txn.get_record::<Materials>(part)? {
        Some(record) if !record.is_deleted() && record.taken_by().is_none() => discard(txn, at, part).map(drop),
        _ => Ok(()),
    }
}
