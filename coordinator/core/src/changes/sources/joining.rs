//! Notices that a slide which has gone is still served as another material, in any source, and joins the two or asks.

use super::merging::Pair;
use crate::{
    changes::wanted_hashes::want,
    data::{
        commands::apply_error::ApplyError,
        encoding::{key_encoding, stored_records::StateError},
        records::{
            materials::source_file::{Question, SourceFile},
            sources::{SourceFiles, SourceQuestions, SourceSamples},
        },
        state::{
            reader::{StateReader, TableReader as _},
            since,
            transaction::StateTransaction,
        },
    },
    laboratory::sources::work::{Served, has_links, has_work, has_work_or_links, is_annotated},
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{MaterialId, Timestamp, share::ShareTarget};

/// Of the files with one sample. A source may have thousands of equal small files.
const TWINS_MAX: usize = 32;

/// What is known about two files with the same sample.
#[derive(PartialEq, Eq)]
enum Likeness {
    Same,
    Likely,
    /// The hash of the copy will tell.
    Pending,
    Other,
}

fn likeness(Pair { original, copy }: &Pair) -> Likeness {
    let one = &original.file.item;
    let other = &copy.file.item;
    match (&original.record.blake3, &copy.record.blake3) {
        (Some(_), None) => Likeness::Pending,
        (Some(known), Some(found)) if known == found => Likeness::Same,
        // The hash of a slide of several files depends on their names.
        (Some(_), Some(_)) if one.parts.is_some() => Likeness::Likely,
        (Some(_), Some(_)) => Likeness::Other,
        (None, _) if one.path == other.path || one.stamp.has_inode_of(&other.stamp) => Likeness::Same,
        (None, _) => Likeness::Likely,
    }
}

/// Returns why a person must decide, if one must.
fn doubt(view: &dyn StateReader, pair: &Pair) -> Result<Option<String>, StateError> {
    let Pair { original, copy } = pair;
    let place = pair.place(view)?;
    let original_has_work = has_work_or_links(view, &original.id, &original.record)?;
    if original_has_work {
        if likeness(pair) == Likeness::Likely {
            return Ok(Some("it seems to have the bytes of a slide that has gone, but no hash proves that".to_owned()));
        }
        let has_guests = original.place() != copy.place() && has_links(view, &ShareTarget::Material(copy.id.clone()))?;
        if has_guests || original.gets_other_readers_in(view, place.as_ref())? {
            return Ok(Some(
                "it has the bytes of a slide that has gone, whose work would have other readers here".to_owned(),
            ));
        }
        if original.place() != place && is_asked_about(view, original)? {
            return Ok(Some("it has the bytes of a slide that has gone, about which a question is open".to_owned()));
        }
    }
    if has_work_or_links(view, &copy.id, &copy.record)? && copy.gets_other_readers_in(view, place.as_ref())? {
        return Ok(Some(
            "it has the bytes of a slide that has gone, where its own work would have other readers".to_owned(),
        ));
    }
    if is_annotated(view, &original.id)? && is_annotated(view, &copy.id)? {
        return Ok(Some("it has the bytes of a slide that has gone, and both have annotations".to_owned()));
    }
    Ok(pair.conflict(view)?.map(|conflict| format!("it has the bytes of a slide that has gone, but {conflict}")))
}

fn is_asked_about(view: &dyn StateReader, original: &Served) -> Result<bool, StateError> {
    for twin in twins_of(view, original)? {
        let question = view.get_record::<SourceQuestions>(&(twin.file.space, twin.id))?;
        if question.is_some_and(|question| question.earlier == original.id) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn twins_of(view: &dyn StateReader, own: &Served) -> Result<Vec<Served>, StateError> {
    let Some(sample) = &own.file.sample else { return Ok(Vec::new()) };
    let mut twins = Vec::new();
    for key in view.scan_keys::<SourceSamples>(&key_encoding::text(sample), None).take(TWINS_MAX) {
        let (_, id) = key?;
        if id != own.id {
            twins.extend(Served::load(view, &id)?);
        }
    }
    Ok(twins)
}

/// Returns the pairs that a file may form, those within one source first.
fn pairs_of(view: &dyn StateReader, own: &Served) -> Result<Vec<Pair>, StateError> {
    let mut pairs = Vec::new();
    for twin in twins_of(view, own)? {
        if twin.is_gone != own.is_gone {
            let (original, copy) = if own.is_gone { (own.clone(), twin) } else { (twin, own.clone()) };
            pairs.push(Pair { original, copy });
        }
    }
    pairs.retain(|pair| {
        pair.copy.file.differs_from.as_ref() != Some(&pair.original.id) && likeness(pair) != Likeness::Other
    });
    pairs.sort_by_key(|pair| pair.original.file.space != pair.copy.file.space);
    Ok(pairs)
}

/// Looks for the twins of a file that has gone, or whose content has become known. Returns the file with which a gone one was joined.
pub(super) fn follow_bytes(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    id: &MaterialId,
) -> Result<Option<SourceFile>, ApplyError> {
    let Some(own) = Served::load(txn, id)? else { return Ok(None) };
    let mut question = None;
    for pair in pairs_of(txn, &own)? {
        if likeness(&pair) == Likeness::Pending {
            if has_work_or_links(txn, &pair.original.id, &pair.original.record)? {
                want(txn, at, &pair.copy.id)?;
                return Ok(None);
            }
        } else if let Some(reason) = doubt(txn, &pair)? {
            question.get_or_insert((pair, reason));
        } else {
            let survivor = pair.merge(txn, at)?;
            // Several duplicates may have gone.
            follow_bytes(txn, at, &survivor)?;
            return Ok(own.is_gone.then_some(pair.copy.file));
        }
    }
    if let Some((Pair { original, copy }, reason)) = question {
        let question = Question { earlier: original.id, reason, picture: copy.file.picture, withheld: None };
        txn.put::<SourceQuestions>(&(copy.file.space, copy.id), &question)?;
    }
    Ok(None)
}

/// Looks for the twins of the slides with work in a source that has been detached.
pub(super) fn follow_detached(txn: &mut StateTransaction<'_>, at: Timestamp, space: &str) -> Result<(), ApplyError> {
    if meta(txn)?.protocol() < since::FINDINGS {
        return Ok(());
    }
    let prefix = key_encoding::text(space);
    let keys = txn.scan_keys::<SourceFiles>(&prefix, None);
    for (_, id) in keys.collect::<Result<Vec<_>, _>>()? {
        if let Some(served) = Served::load(txn, &id)?
            && !twins_of(txn, &served)?.is_empty()
            && has_work(txn, &id, &served.record)?
        {
            follow_bytes(txn, at, &id)?;
        }
    }
    Ok(())
}
