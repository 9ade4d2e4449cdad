//! Evidence about who could take over the cluster.

use crate::{
    answers::alerts::check::Check,
    data::{encoding::stored_records::StateError, state::reader::StateReader},
    people::admission::holders::SecretHolders,
    storage::nodes::status::NodeStatuses,
};
use microtome_proto::{
    Timestamp,
    evidence::Evidence,
    internal::node_credentials::{BESIDE_COORDINATOR_LABEL, UNPROTECTED_LABEL},
};
use std::collections::BTreeSet;

const NAMED_MAX: usize = 20;

/// How the leader runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Protection {
    /// Empty without authentication.
    pub secret_ids: BTreeSet<String>,
    /// Whether it runs without authentication on a data folder that has had it.
    pub is_lifted: bool,
}

pub(crate) fn evidence(
    view: &dyn StateReader,
    statuses: &NodeStatuses<'_>,
    protection: &Protection,
    at: Timestamp,
) -> Result<Option<Evidence>, StateError> {
    if protection.is_lifted
        || statuses.iter().any(|(_, node)| node.is_member() && node.record.labels.contains_key(UNPROTECTED_LABEL))
    {
        return Ok(Some(Check::new("authentication", "", at).failed(
            "Authentication is turned off: everybody who reaches a server may read and delete everything",
            "Start the servers with the secret, and without --without-authentication.",
        )));
    }
    if protection.secret_ids.is_empty() {
        return Ok(None);
    }
    let mut holders = SecretHolders::read(view, &protection.secret_ids)?;
    holders.holding.retain(|id| !statuses.is(id, |node| node.record.labels.contains_key(BESIDE_COORDINATOR_LABEL)));
    let check = Check::new("node_secrets", "", at);
    let (nodes, summary, remedy) = if !holders.unadmitted.is_empty() {
        (holders.unadmitted, "Nodes without a credential of their own", "Give them new admission keys, or remove them")
    } else if !holders.holding.is_empty() {
        (holders.holding, "Nodes that still hold the cluster's secret", "Take it from them, and change it")
    } else {
        (holders.former, "Nodes that have had the cluster's present secret", "Change it")
    };

    if nodes.is_empty() {
        return Ok(Some(
            check.good("Each node has its own credential, and none has the cluster's secret without need"),
        ));
    }
    let mut names: Vec<_> = nodes.iter().take(NAMED_MAX).map(|id| statuses.name_and_id(id)).collect();
    if nodes.len() > NAMED_MAX {
        names.push(format!("and {} more", nodes.len() - NAMED_MAX));
    }
    Ok(Some(check.not_set_up(
        format!("{summary}: {}", names.join(", ")),
        &format!("{remedy}: see events/secret.md in the manual."),
    )))
}
