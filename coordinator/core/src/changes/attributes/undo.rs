//! Brings back what a sheet has replaced.

use super::apply::store;
use crate::{
    compute::finished_files::require_complete,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::{actor::Actor, attributes::EarlierValues},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    laboratory::attributes::entries::is_attached,
};
use microtome_proto::{MaterialId, Timestamp, attributes::comparable};

/// Skips the files that another sheet has changed since.
pub(crate) fn apply(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    by: Option<&Actor>,
    sheet: Timestamp,
    materials: &[MaterialId],
) -> ApplyResult {
    for id in materials {
        let Some(earlier) = txn.get_record::<EarlierValues>(id)?.filter(|it| it.sheet == sheet) else { continue };
        txn.remove::<EarlierValues>(id);
        let before = require_complete(txn, id)?;
        let mut metadata = before.spec.terms.metadata.clone();
        metadata.retain(|name, _| !is_attached(name) || !earlier.entries.contains_key(&comparable(name)));
        for (name, value) in earlier.entries.values().flatten() {
            // What its sender has stated since is newer.
            metadata.entry(name.clone()).or_insert_with(|| value.clone());
        }
        if metadata != before.spec.terms.metadata {
            store(txn, at, by, id, &before, metadata, earlier.entries.keys().map(String::as_str).collect())?;
        }
    }
    Ok(Outcome::Done)
}
