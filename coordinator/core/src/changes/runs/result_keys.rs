//! Keeps a result from replacing that of another input, when a pattern gives both one key.

use crate::{
    changes::writing::material::store_material,
    data::{
        commands::apply_error::ApplyError,
        encoding::stored_records::StateError,
        records::{
            materials::{MaterialRecord, Materials},
            runs::{RunRecord, Runs},
            space_files::FilesByKey,
        },
        state::{reader::TableReader as _, since, transaction::StateTransaction},
    },
    laboratory::arrivals::repeats::second_key,
    storage::{cluster::id_allocation::meta, materials::lookup::require_material},
};
use microtome_proto::{MaterialId, Timestamp, limits::FILE_KEY_LEN_MAX};
use serde_json::json;

/// Gives an output that is about to be published a second key, if another input's result has its own.
pub(crate) fn keep_apart(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    run: &RunRecord,
    id: &MaterialId,
) -> Result<(), ApplyError> {
    // A key that does not name the input, such as `latest.csv`, is meant to be overwritten.
    let names_input = run.options.to.as_ref().is_some_and(|to| to.key.contains("{name}") || to.key.contains("{key}"));
    if !names_input || meta(txn)?.protocol() < since::KEYS_OF_RESULTS {
        return Ok(());
    }
    let Some(mark) = mark_of_input(txn, run)? else { return Ok(()) };
    let before = require_material(txn, id)?;
    let Some(location) = before.spec.terms.space.clone().zip(before.spec.terms.key.clone()) else { return Ok(()) };
    let mut after = before.clone();
    if let Some(present) = txn.get_record::<FilesByKey>(&location)?
        && let Some(present) = txn.get_record::<Materials>(&present)?
        && made_from(txn, &present)?.is_some_and(|other| other != mark)
    {
        let key = second_key(&location.1, None, &mark);
        after.spec.terms.key = (key.len() <= FILE_KEY_LEN_MAX).then_some(key);
    }
    after.spec.lineage.made_from = Some(mark);
    store_material(txn, at, id, Some(&before), after)
}

fn made_from(txn: &StateTransaction<'_>, result: &MaterialRecord) -> Result<Option<String>, StateError> {
    if result.spec.lineage.made_from.is_some() {
        return Ok(result.spec.lineage.made_from.clone());
    }
    // Earlier versions left no mark.
    let Some(origin) = &result.origin else { return Ok(None) };
    let Some(run) = txn.get_record::<Runs>(&origin.run)? else { return Ok(None) };
    mark_of_input(txn, &run)
}

/// A file that overwrites another counts as the same input.
fn mark_of_input(txn: &StateTransaction<'_>, run: &RunRecord) -> Result<Option<String>, StateError> {
    let Some(id) = run.inputs.first().filter(|_| run.options.input_folder.is_none()) else { return Ok(None) };
    let Some(input) = txn.get_record::<Materials>(id)? else { return Ok(None) };
    let terms = &input.spec.terms;
    let address = if terms.key.is_some() { json!([terms.space, terms.key]) } else { json!(input.identity(id)) };
    Ok(Some(format!("{:.16}", blake3::hash(address.to_string().as_bytes()).to_hex().as_str())))
}
