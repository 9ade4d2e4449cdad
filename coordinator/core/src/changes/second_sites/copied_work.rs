//! Stores the notes, annotations and runs that `replicate` brings for a space or team.

use crate::{
    answers::{
        alerts::{check::COUNT_MAX, evidence::conflicts::count_conflicts},
        worklist::name_if_allowed,
    },
    changes::{
        annotations, worklist,
        writing::{material::store_material, run::submit},
    },
    compute::finished_files::require_complete,
    data::{
        commands::{
            annotations::{AnnotationEdit, AnnotationEdits},
            apply_error::{ApplyError, reject},
            second_sites::Copier,
            worklist::WorklistCommand,
        },
        encoding::stored_records::StateError,
        records::{
            accounts::UsersByName,
            annotations::{AnnotationRecord, Annotations},
            materials::MaterialRecord,
            runs::{NO_ATTEMPT, RunRecord},
            second_sites::Ties,
            worklist::{NoteContent, NoteRecord, Notes, Topic},
        },
        state::{
            reader::{StateReader, TableReader as _},
            transaction::StateTransaction,
        },
    },
    laboratory::{
        annotations::pages,
        cases::apply::require_case,
        listing::runs_on::runs_on,
        notes::{delete_note, store_note},
    },
    people::{
        access::{question::Action, subject::Subject},
        owners::owner_of,
    },
    safekeeping::second_sites::conflicts::list_conflict,
    storage::materials::lookup::require_material,
};
use microtome_proto::{
    Code, Timestamp, UserId,
    copies::{CopiedItem, CopiedRun, PortableNote, Tie, note_fingerprint},
    material::Origin,
    note::NOTES_MAX,
    run::{Output, RunState},
};

/// Beyond this, a case or file forgets its oldest tie.
const TIES_MAX: usize = 8;

pub(super) fn store(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    copier: &Copier,
    item: &CopiedItem,
) -> Result<(), ApplyError> {
    match item {
        CopiedItem::Tie { on, tie } => store_tie(txn, &existing(txn, on)?, tie),
        CopiedItem::Note { on, note } => store_copied_note(txn, copier, &existing(txn, on)?, note),
        CopiedItem::DeletedNote { on, fingerprint } => {
            let topic = existing(txn, on)?;
            let Some((number, note)) = find_note(txn, &topic, fingerprint)? else { return Ok(()) };
            if !copier.is_administrator && note.content.by != copier.id {
                return reject(
                    Code::Forbidden,
                    format!("only its author or an administrator may delete the note {number} of {on}"),
                );
            }
            Ok(delete_note(txn, &(topic, number))?)
        }
        CopiedItem::Annotation { on, change, author, created_by, at: drawn_at } => {
            let feature = change.feature.as_ref().map(|feature| serde_json::json!(feature).to_string());
            let edits = vec![AnnotationEdit { id: change.id.clone(), replaces: change.replaces, feature }];
            let is_new = pages::current(txn, on, &change.id)?.is_none();
            annotations::edit(
                txn,
                at.min(*drawn_at),
                &AnnotationEdits { material: on.clone(), author: copier.signed(author), edits },
            )?;
            if is_new && let Some(stored) = pages::current(txn, on, &change.id)? {
                let key = (on.clone(), stored.version);
                txn.put::<Annotations>(&key, &AnnotationRecord { created_by: copier.signed(created_by), ..stored })?;
            }
            Ok(())
        }
        CopiedItem::Run(run) => store_run(txn, at, copier, run),
        CopiedItem::Conflict(_) if count_conflicts(txn) >= COUNT_MAX => reject(
            Code::Conflict,
            format!("{COUNT_MAX} conflicts are listed: dismiss them with 'microtome cluster conflicts'"),
        ),
        CopiedItem::Conflict(text) => Ok(list_conflict(txn, at, &copier.signed(text))?),
    }
}

fn existing(txn: &StateTransaction<'_>, id: &str) -> Result<Topic, ApplyError> {
    let Some(topic) = Topic::parse(id) else { return reject(Code::BadRequest, "that is no id of a case or file") };
    match &topic {
        Topic::Case(id) => drop(require_case(txn, id)?),
        Topic::Material(id) => drop(require_material(txn, id)?),
    }
    Ok(topic)
}

fn store_tie(txn: &mut StateTransaction<'_>, topic: &Topic, tie: &Tie) -> Result<(), ApplyError> {
    let mut ties = txn.get_record::<Ties>(topic)?.unwrap_or_default();
    ties.retain(|other| other.peer != tie.peer);
    ties.insert(0, tie.clone());
    ties.truncate(TIES_MAX);
    Ok(txn.put::<Ties>(topic, &ties)?)
}

fn find_note(
    view: &dyn StateReader,
    topic: &Topic,
    fingerprint: &str,
) -> Result<Option<(u64, NoteRecord)>, StateError> {
    for entry in view.scan_records::<Notes>(&topic.prefix(), None) {
        let ((_, number), note) = entry?;
        if note_fingerprint(note.at, &note.content.text) == fingerprint {
            return Ok(Some((number, note)));
        }
    }
    Ok(None)
}

/// Finds the user of that name, if they may work on the topic here too.
fn colleague(view: &dyn StateReader, name: Option<&String>, topic: &Topic) -> Result<Option<UserId>, StateError> {
    let Some(name) = name else { return Ok(None) };
    let Some(user) = view.get_record::<UsersByName>(&name.to_lowercase())? else { return Ok(None) };
    let subject = Subject::of_owner(view, Some(&owner_of(&user)))?;
    Ok(if name_if_allowed(view, &subject, Action::Annotate, topic)?.is_some() { Some(user) } else { None })
}

fn store_copied_note(
    txn: &mut StateTransaction<'_>,
    copier: &Copier,
    topic: &Topic,
    note: &PortableNote,
) -> Result<(), ApplyError> {
    let fingerprint = note.fingerprint();
    if find_note(txn, topic, &fingerprint)?.is_none() {
        if txn.scan_keys::<Notes>(&topic.prefix(), None).count() >= NOTES_MAX {
            return reject(Code::TooLarge, format!("{} has {NOTES_MAX} notes already: delete some", topic.id()));
        }
        let by = match colleague(txn, note.author.as_ref(), topic)? {
            Some(author) if copier.is_administrator => author.to_string(),
            _ => copier.id.clone(),
        };
        let content = NoteContent {
            text: note.text.clone(),
            by,
            signature: copier.signed(&note.signature),
            annotation: note.annotation.clone(),
            to: colleague(txn, note.to.as_ref(), topic)?,
        };
        store_note(txn, note.at, topic.clone(), content)?;
    }
    if !note.is_waiting
        && let Some((number, stored)) = find_note(txn, topic, &fingerprint)?
        && let Some(user) = stored.content.to
    {
        worklist::apply(txn, note.at, &WorklistCommand::DismissNotice { user, number })?;
    }
    Ok(())
}

fn store_run(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    copier: &Copier,
    copied: &CopiedRun,
) -> Result<(), ApplyError> {
    for output in &copied.outputs {
        if require_complete(txn, &output.material)?.origin.is_some() {
            return Ok(());
        }
        // Results that are inputs of each other would follow each other for ever.
        if copied.inputs.contains(&output.material) || !runs_on(txn, &output.material)?.is_empty() {
            return Ok(());
        }
    }
    let record = RunRecord {
        owner: copier.owner.clone(),
        state: RunState::Done,
        outputs: copied.outputs.clone(),
        result: copied.result.clone(),
        ended_at: Some(copied.ended_at),
        reason: Some(format!("copied from another site by {}", copier.name)),
        ..RunRecord::new(&copied.pipeline, &copied.name, &copied.inputs, &copied.parameters, copied.created_at.min(at))
    };
    let origin = Origin { run: submit(txn, &record)?, attempt: NO_ATTEMPT };
    for Output { material, .. } in &copied.outputs {
        let before = require_material(txn, material)?;
        // It has arrived as an upload, and may have been taken for a slide.
        let after = MaterialRecord {
            origin: Some(origin.clone()),
            content: None,
            shows_tissue: None,
            dicom: None,
            intake: None,
            ..before.clone()
        };
        store_material(txn, at, material, Some(&before), after)?;
    }
    Ok(())
}
