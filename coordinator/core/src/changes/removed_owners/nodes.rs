//! Removes a node, and with it its credentials.

use crate::{
    data::{
        commands::{apply_error::ApplyResult, outcome::Outcome},
        records::{admission::NodeCredentials, nodes::Nodes},
        state::{reader::TableReader as _, transaction::StateTransaction},
    },
    people::accounts::revoked_tokens,
    storage::nodes::apply::{check_no_sole_replica, require_node},
};
use microtome_proto::{NodeId, Timestamp, node::Lifecycle};

pub(crate) fn remove(txn: &mut StateTransaction<'_>, at: Timestamp, node: &NodeId, force: bool) -> ApplyResult {
    let mut record = require_node(txn, node)?;
    if record.lifecycle != Lifecycle::Removed {
        if !force {
            check_no_sole_replica(txn, node)?;
        }
        if txn.get_record::<NodeCredentials>(node)?.is_some() {
            revoked_tokens::revoke_node(txn, at, node)?;
        }
        record.lifecycle = Lifecycle::Removed;
        txn.put::<Nodes>(node, &record)?;
    }
    Ok(Outcome::Done)
}
