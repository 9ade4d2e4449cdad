//! Allocates ids and generations.

use crate::data::{
    encoding::stored_records::StateError, records::cluster::MetaRecord, state::transaction::StateTransaction,
};
use microtome_proto::Generation;

pub(crate) fn meta(txn: &StateTransaction<'_>) -> Result<MetaRecord, StateError> {
    txn.meta().cloned()
}

/// Increments a counter and returns its new value.
pub(crate) fn next_counter(
    txn: &mut StateTransaction<'_>,
    counter: impl Fn(&mut MetaRecord) -> &mut u64,
) -> Result<u64, StateError> {
    let mut meta = meta(txn)?;
    let last = counter(&mut meta);
    *last += 1;
    let number = *last;
    txn.put_meta(meta)?;
    Ok(number)
}

pub(crate) fn next_generation(txn: &mut StateTransaction<'_>) -> Result<Generation, StateError> {
    next_counter(txn, |meta| &mut meta.generation_last).map(Generation)
}
