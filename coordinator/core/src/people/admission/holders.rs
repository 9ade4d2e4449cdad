//! What the nodes hold, and what somebody who has one could do with it.

use crate::data::{
    encoding::stored_records::StateError,
    records::{
        accounts::Sessions,
        admission::{AdmissionKeys, CredentialRecord, NodeCredentials, SeenKeyPairs},
        alerts::CurrentSecret,
        cluster::Meta,
        nodes::Nodes,
        shares::Shares,
    },
    state::reader::{StateReader, TableReader as _},
};
use microtome_proto::{
    NodeId, ShareId, Timestamp,
    admission::{AdmissionKey, Admits},
    node::Lifecycle,
};
use std::collections::BTreeSet;

/// Says why an unexpired key admits nobody, if so.
pub fn key_refusal(key: &AdmissionKey) -> Option<String> {
    match &key.last_admitted {
        _ if key.is_ended => Some(format!("an administrator has ended {}", key.id)),
        Some(node) if key.admits == Admits::OneNode => {
            Some(format!("{} was for one node, and {node} has used it", key.id))
        }
        _ => None,
    }
}

/// Lists the keys that still admit somebody.
/// Those that a review suspends are among them.
pub fn usable_keys(
    view: &dyn StateReader,
    secret_ids: &BTreeSet<String>,
    at: Timestamp,
) -> Result<Vec<AdmissionKey>, StateError> {
    let mut keys = unexpired_keys(view, at)?;
    keys.retain(|key| secret_ids.contains(&key.secret_id));
    Ok(keys)
}

/// A key's time has whole seconds.
pub fn is_older(key: &AdmissionKey, than: Option<Timestamp>) -> bool {
    Some(key.created_at.plus_millis(999)) < than
}

pub(crate) fn unexpired_keys(view: &dyn StateReader, at: Timestamp) -> Result<Vec<AdmissionKey>, StateError> {
    let revoked_before = view.get_record::<Meta>(&())?.and_then(|meta| meta.revoked_before);
    let mut keys = Vec::new();
    for entry in view.scan_records::<AdmissionKeys>(&[], None) {
        let (_, key) = entry?;
        if at < key.expires_at && key_refusal(&key).is_none() && !is_older(&key, revoked_before) {
            keys.push(key);
        }
    }
    keys.sort_by_key(|key| key.expires_at);
    Ok(keys)
}

pub(super) fn key_pairs_seen(
    view: &dyn StateReader,
    node: &NodeId,
    at: Timestamp,
) -> Result<BTreeSet<ShareId>, StateError> {
    let mut valid = BTreeSet::new();
    for id in view.get_record::<SeenKeyPairs>(node)?.unwrap_or_default() {
        if view.get_record::<Shares>(&id)?.is_some_and(|share| at < share.expires_at) {
            valid.insert(id);
        }
    }
    Ok(valid)
}

/// The nodes, by what they know of the cluster's present secrets.
#[derive(Debug, Default)]
pub struct SecretHolders {
    /// Members that have not registered since authentication was turned on, or since an older state was opened.
    pub unadmitted: Vec<NodeId>,
    /// Members with a secret in their configuration.
    pub holding: Vec<NodeId>,
    /// Members that have given it up, and removed nodes.
    pub former: Vec<NodeId>,
}

impl SecretHolders {
    pub fn read(view: &dyn StateReader, secret_ids: &BTreeSet<String>) -> Result<Self, StateError> {
        let mut holders = Self::default();
        for entry in view.scan_records::<Nodes>(&[], None) {
            let (id, node) = entry?;
            let is_member = node.lifecycle == Lifecycle::Member;
            let Some(credential) = view.get_record::<NodeCredentials>(&id)? else {
                if is_member {
                    holders.unadmitted.push(id);
                }
                continue;
            };
            let has_shown = !credential.secret_ids.is_disjoint(secret_ids);
            if is_member && has_shown && credential.holds_secret {
                holders.holding.push(id);
            } else if credential.has_had(secret_ids) {
                holders.former.push(id);
            }
        }
        Ok(holders)
    }
}

impl CredentialRecord {
    fn has_had(&self, secret_ids: &BTreeSet<String>) -> bool {
        self.secret_ids.union(&self.reported_secret_ids).any(|id| secret_ids.contains(id))
    }
}

/// Whether the state is that of a cluster with authentication.
pub fn was_protected(view: &dyn StateReader) -> Result<bool, StateError> {
    Ok(view.get_record::<CurrentSecret>(&())?.is_some()
        || view.scan_keys::<Sessions>(&[], None).next().is_some()
        || view.scan_keys::<NodeCredentials>(&[], None).next().is_some())
}

/// Names what a node's removal does not take from it.
pub fn removal_warnings(
    view: &dyn StateReader,
    node: &NodeId,
    secret_ids: &BTreeSet<String>,
    at: Timestamp,
) -> Result<Vec<String>, StateError> {
    let credential = view.get_record::<NodeCredentials>(node)?;
    let mut warnings = Vec::new();
    if credential.as_ref().is_none_or(|credential| credential.has_had(secret_ids)) {
        warnings.push(
            "it has had the cluster's secret, which allows everything. Unless you erase its disks, the secret must be \
             changed: see events/stolen-node.md in the manual"
                .to_owned(),
        );
    }
    let keys = usable_keys(view, secret_ids, at)?;
    let join_tokens: Vec<_> = keys.iter().filter(|key| key.admits == Admits::Servers).map(|key| &*key.id).collect();
    if !join_tokens.is_empty() {
        warnings.push(format!(
            "join tokens still give the secret: {}. If its machine has seen one, end it with 'microtome nodes keys rm'",
            join_tokens.join(", ")
        ));
    }
    if let Some(id) = credential.and_then(|credential| credential.admission_key)
        && keys.iter().any(|key| key.id == id)
    {
        warnings.push(format!(
            "its admission key still admits nodes. If it is in other hands, run 'microtome nodes keys rm {id}'"
        ));
    }
    let seen: Vec<_> = key_pairs_seen(view, node, at)?.iter().map(ToString::to_string).collect();
    if !seen.is_empty() {
        warnings.push(format!("it has seen the secrets of these S3 key pairs: {}. If it was broken into, end them with 'microtome shares rm'", seen.join(", ")));
    }
    Ok(warnings)
}
