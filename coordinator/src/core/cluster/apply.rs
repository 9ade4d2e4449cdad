//! Creates the cluster and raises its protocol version.

use super::{id_allocation::meta, records::Meta};
use crate::core::{apply_error::ApplyResult, outcome::Outcome, state::transaction::StateTransaction};
use microtome_proto::ClusterId;

pub(crate) fn create_cluster(txn: &mut StateTransaction<'_>, cluster: &ClusterId, name: &str) -> ApplyResult {
    let mut meta = meta(txn)?;
    if meta.cluster.is_none() {
        meta.cluster = Some(cluster.clone());
        name.clone_into(&mut meta.name);
        txn.put::<Meta>(&(), &meta)?;
    }
    Ok(Outcome::Done)
}

pub(crate) fn raise_protocol(txn: &mut StateTransaction<'_>, protocol: u32) -> ApplyResult {
    let mut meta = meta(txn)?;
    if protocol > meta.protocol() {
        meta.raised_to = protocol;
        txn.put::<Meta>(&(), &meta)?;
    }
    Ok(Outcome::Done)
}
