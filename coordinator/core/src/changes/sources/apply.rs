//! Attaches sources, and keeps count of their scans.

use super::{deleted::list_again, files::FileWriter, joining::follow_detached};
use crate::{
    changes::spaces,
    data::{
        commands::{
            apply_error::{ApplyResult, reject},
            outcome::Outcome,
            sources::SourceCommand,
            spaces::SpaceCommand,
        },
        encoding::stored_records::StateError,
        records::{
            sources::{Scans, SourceRecord, SourceSettings, Sources},
            spaces::Spaces,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::sources::{detaching::deleted_files, findings::prune_questions},
    safekeeping::audit::{events::AuditEvent, log::append_automatic},
    storage::cluster::{id_allocation::meta, role::is_standby},
};
use microtome_proto::{
    Code, MaterialId, Timestamp,
    limits::SCAN_EXAMPLES_MAX,
    source::{SourceScan, path_within},
    space::PatchSpace,
};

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
            nested: nested_in(txn, space, settings, earlier.as_ref())?,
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
                spaces::apply(txn, at, None, &create)?;
            }
            scans.begin_anew(at);
        }
        SourceCommand::Detach => source.is_detached = true,
        SourceCommand::RequestScan(request) => {
            scans.requested += 1;
            if request.restore_deleted {
                let deleted = deleted_files(txn, space)?;
                list_again(txn, at, space, deleted)?;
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
                files.change(change, &new_id(at, next, nth), &mut scans.moved_by_copying)?;
            }
            scans.revision.clone_from(next);
        }
        SourceCommand::EndScan { scan, landmarks } => {
            let scan = scans.with_moves_by_copying(SourceScan::clone(scan));
            if scan.has_changes() {
                append_automatic(txn, at, AuditEvent::new("scan_source", space).with(scan.summary()))?;
            }
            scans.end(at, scan, landmarks);
            prune_questions(txn, space)?;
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
        SourceCommand::Sampled(sampled) => sampled.iter().try_for_each(|file| files.note_sample(file))?,
        SourceCommand::Read(material, failure) => files.note_read(material, failure.clone())?,
        SourceCommand::Answer { finding, answer, seed } => {
            files.answer(finding, *answer, &new_id(at, seed, 0))?;
            scans.begin_anew(at);
        }
    }
    // A join counts itself in the stored record.
    if let Some(stored) = txn.get_record::<Sources>(space)? {
        source.scans.outside_changes = stored.scans.outside_changes;
    }
    txn.put::<Sources>(space, &source)?;
    if *command == SourceCommand::Detach {
        follow_detached(txn, at, space)?;
    }
    Ok(Outcome::Done)
}

fn new_id(at: Timestamp, seed: &str, nth: usize) -> MaterialId {
    let random = blake3::hash(format!("{seed} {nth}").as_bytes());
    MaterialId::from_random(at, u128::from_le_bytes(random.as_bytes().as_chunks().0[0]))
}

/// A source that is attached around others leaves their folders to them, so that each slide has one record.
fn nested_in(
    txn: &StateTransaction<'_>,
    space: &str,
    settings: &SourceSettings,
    earlier: Option<&SourceRecord>,
) -> Result<Vec<String>, StateError> {
    let mut nested = earlier.map(|source| source.nested.clone()).unwrap_or_default();
    if meta(txn)?.protocol() < since::FINDINGS {
        return Ok(nested);
    }
    for entry in txn.scan_records::<Sources>(&[], None) {
        let (other, source) = entry?;
        let lies_within =
            |outer: &str| path_within(outer, &source.settings.location).is_some_and(|folder| !folder.is_empty());
        let did_before = earlier.is_some_and(|earlier| lies_within(&earlier.settings.location));
        if other != space
            && !source.is_detached
            && lies_within(&settings.location)
            && !did_before
            && !nested.contains(&other)
        {
            nested.push(other);
        }
    }
    Ok(nested)
}

impl Scans {
    /// Asks for a scan that compares all files, and ends one that is under way.
    fn begin_anew(&mut self, at: Timestamp) {
        self.requested += 1;
        self.revision = format!("{} {at}", self.requested);
    }

    /// The keeper has counted these files as missing.
    fn with_moves_by_copying(&mut self, mut scan: SourceScan) -> SourceScan {
        let moved = std::mem::take(&mut self.moved_by_copying);
        scan.missing.count = scan.missing.count.saturating_sub(moved.count);
        scan.missing.examples.retain(|path| !moved.examples.iter().any(|it| it.starts_with(&format!("{path} → "))));
        scan.moved.count += moved.count;
        scan.moved.examples.extend(moved.examples);
        scan.moved.examples.truncate(SCAN_EXAMPLES_MAX);
        scan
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
