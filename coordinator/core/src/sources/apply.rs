//! Attaches and detaches sources, and keeps count of their scans.

use super::{
    commands::SourceCommand,
    files::FileWriter,
    records::{Scans, SourceFiles, SourceRecord, Sources},
};
use crate::{
    apply_error::{ApplyError, ApplyResult, reject},
    audit::{events::AuditEvent, log::append_automatic},
    outcome::Outcome,
    spaces::{self, commands::SpaceCommand, records::Spaces},
    standby::records::is_standby,
    state::{
        key_encoding,
        reader::{StateError, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::{Code, MaterialId, Timestamp, source::SourceScan, space::PatchSpace};

pub(crate) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    space: &String,
    command: &SourceCommand,
) -> ApplyResult {
    if is_standby(txn)? {
        return reject(Code::Conflict, "this cluster is a standby, and scans no sources: use the first site");
    }
    let mut source = match (txn.get_record::<Sources>(space)?, command) {
        (earlier, SourceCommand::Attach(settings)) => SourceRecord {
            settings: settings.clone(),
            is_detached: false,
            scans: earlier.map(|source| source.scans).unwrap_or_default(),
        },
        (None, _) => return reject(Code::NotFound, format!("the space '{space}' has no source")),
        (Some(source), _) if source.is_detached && *command != SourceCommand::Detach => {
            return reject(Code::Conflict, format!("the source of '{space}' is detached: attach it again"));
        }
        (Some(source), _) => source,
    };
    let scans = &mut source.scans;
    let mut files = FileWriter { txn, at, space, scan: scans.ended };
    match command {
        SourceCommand::Attach(_) => {
            if txn.get_record::<Spaces>(space)?.is_none() {
                let create =
                    SpaceCommand::Configure { space: space.clone(), patch: PatchSpace::default(), replace: true };
                spaces::apply::apply(txn, at, None, &create)?;
            }
            scans.begin_anew(at);
        }
        SourceCommand::Detach => source.is_detached = true,
        SourceCommand::RequestScan(request) => {
            scans.requested += 1;
            if request.restore_deleted {
                forget_deleted(txn, space)?;
                scans.begin_anew(at);
            }
            if request.accept_missing {
                scans.accepting = scans.requested;
            }
        }
        SourceCommand::Record { revision, next, changes } => {
            if scans.revision != *revision {
                return reject(Code::StaleGeneration, "the known files have changed during the scan");
            }
            for (nth, change) in changes.iter().enumerate() {
                let random = blake3::hash(format!("{next} {nth}").as_bytes());
                let bits = u128::from_le_bytes(random.as_bytes().as_chunks().0[0]);
                files.change(change, &MaterialId::from_random(at, bits))?;
            }
            scans.revision.clone_from(next);
        }
        SourceCommand::EndScan { scan, landmarks } => {
            if scan.has_changes() {
                append_automatic(txn, at, AuditEvent::new("scan_source", space).with(scan.summary()))?;
            }
            scans.end(at, SourceScan::clone(scan), landmarks);
        }
        SourceCommand::Checked(checked) => {
            for file in checked {
                if !files.confirm(file)? {
                    scans.begin_anew(at);
                }
            }
        }
        SourceCommand::Doubt(material) => {
            files.doubt(material)?;
            scans.requested += 1;
        }
    }
    txn.put::<Sources>(space, &source)?;
    Ok(Outcome::Done)
}

impl Scans {
    /// Asks for a scan that compares all files, and ends one that is under way.
    fn begin_anew(&mut self, at: Timestamp) {
        self.requested += 1;
        self.revision = format!("{} {at}", self.requested);
    }

    fn end(&mut self, at: Timestamp, mut scan: SourceScan, landmarks: &[String]) {
        scan.ended_at = Some(at);
        if scan.has_changes() {
            self.last_changes = Some(scan.clone());
        }
        if scan.failure.is_none() {
            self.landmarks = landmarks.to_vec();
        }
        self.ended += 1;
        self.last = Some(scan);
    }
}

fn forget_deleted(txn: &mut StateTransaction<'_>, space: &str) -> Result<(), StateError> {
    let mut deleted = Vec::new();
    for entry in txn.scan_records::<SourceFiles>(&key_encoding::text(space), None) {
        if let (key, Some(_)) = entry? {
            deleted.push(key);
        }
    }
    deleted.iter().for_each(|key| txn.remove::<SourceFiles>(key));
    Ok(())
}

/// Removes the source of a space that is being deleted.
pub(crate) fn remove(txn: &mut StateTransaction<'_>, space: &String) -> Result<(), ApplyError> {
    if txn.get_record::<Sources>(space)?.is_none() {
        return Ok(());
    }
    forget_deleted(txn, space)?;
    if let Some((_, id)) = txn.scan_keys::<SourceFiles>(&key_encoding::text(space), None).next().transpose()? {
        return reject(
            Code::Conflict,
            format!("{id} in a case comes from the source of '{space}': delete it, or keep the space"),
        );
    }
    txn.remove::<Sources>(space);
    Ok(())
}
