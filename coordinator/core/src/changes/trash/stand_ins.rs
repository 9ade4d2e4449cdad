//! Drops replicas for lack of room.

use crate::{
    changes::writing::material::store_change,
    data::{
        commands::apply_error::ApplyError,
        records::cluster::{Meta, MetaRecord},
        state::transaction::StateTransaction,
    },
    storage::{cluster::id_allocation::meta, replicas::changes::mark_for_deletion},
};
use microtome_proto::{Generation, MaterialId, NodeId, Timestamp};

pub(crate) fn drop_replicas(
    txn: &mut StateTransaction<'_>,
    at: Timestamp,
    replicas: &[(MaterialId, NodeId, Generation)],
) -> Result<(), ApplyError> {
    for (material, node, generation) in replicas {
        let change = mark_for_deletion(txn, material, node, *generation);
        match change.and_then(|change| store_change(change, txn, at)) {
            // It has gone, or has become needed.
            Ok(_) | Err(ApplyError::Rejected(..)) => {}
            Err(error) => return Err(error),
        }
    }
    let meta = MetaRecord { stand_ins_dropped_at: Some(at), ..meta(txn)? };
    txn.put::<Meta>(&(), &meta)?;
    Ok(())
}
