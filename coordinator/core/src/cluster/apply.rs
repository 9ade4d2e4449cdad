//! Creates the cluster, raises its protocol version and sets its limits.

use super::{
    id_allocation::meta,
    records::{Meta, MetaRecord},
};
use crate::{
    accounts::case_numbers, apply_error::ApplyResult, compat::since, listing::records::ScopesBuilt, outcome::Outcome,
    recovery::described_cases::queue_cases, spaces::first_use, state::transaction::StateTransaction,
};
use microtome_proto::{ClusterId, cluster::Bandwidth, protocol::GRANTS};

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
        if meta.protocol() < GRANTS && protocol >= GRANTS && !matches!(meta.scopes_built, ScopesBuilt::Materials(_)) {
            // Runs are now indexed by all their inputs.
            meta.scopes_built = ScopesBuilt::Runs(None);
        }
        let changes_number_keys = meta.protocol() < since::SURE_INTAKE && protocol >= GRANTS;
        if meta.protocol() < since::DESCRIBED_CASES && protocol >= since::DESCRIBED_CASES {
            queue_cases(txn, None)?;
        }
        let records_spaces = meta.protocol() < since::SPACE_RECORDS && protocol >= since::SPACE_RECORDS;
        meta.raised_to = protocol;
        txn.put::<Meta>(&(), &meta)?;
        if records_spaces {
            first_use::record_all(txn)?;
        }
        if changes_number_keys {
            case_numbers::index_all(txn)?;
            crate::intake::apply::queue_waiting_slides(txn)?;
        }
    }
    Ok(Outcome::Done)
}

pub(crate) fn set_bandwidth(txn: &mut StateTransaction<'_>, bandwidth: Bandwidth) -> ApplyResult {
    let meta = MetaRecord { bandwidth, ..meta(txn)? };
    txn.put::<Meta>(&(), &meta)?;
    Ok(Outcome::Done)
}
