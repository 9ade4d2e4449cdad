//! Creates the cluster, raises its protocol version and sets its limits.

use crate::{
    changes::old_data::raising,
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::cluster::{Meta, MetaRecord},
        state::transaction::StateTransaction,
    },
    storage::cluster::id_allocation::meta,
};
use microtome_proto::{ClusterId, Timestamp, cluster::Bandwidth};

pub(crate) fn create_cluster(txn: &mut StateTransaction<'_>, cluster: &ClusterId, name: &str) -> ApplyResult {
    let mut meta = meta(txn)?;
    if meta.cluster.is_none() {
        meta.cluster = Some(cluster.clone());
        name.clone_into(&mut meta.name);
        txn.put::<Meta>(&(), &meta)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn raise_protocol(txn: &mut StateTransaction<'_>, at: Timestamp, protocol: u32) -> ApplyResult {
    let mut meta = meta(txn)?;
    let before = meta.protocol();
    if protocol > before {
        meta.raised_to = protocol;
        // First, because the migrations write by the new rules.
        txn.put::<Meta>(&(), &meta)?;
        raising::migrate(txn, at, before, protocol)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn set_bandwidth(txn: &mut StateTransaction<'_>, bandwidth: Bandwidth) -> ApplyResult {
    let meta = MetaRecord { bandwidth, ..meta(txn)? };
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}
