//! Verifies that a registering node is reachable at its address and that no other process has its identity.
//!
//! A copied data folder, e.g. in a cloned virtual machine, has the same identity as the original. Each process
//! generates a random id at startup to distinguish them. The coordinator probes both the stored and the new address of
//! the node. After a normal restart, the old address is either vacant or served by the new process.

use crate::{
    core::data::{
        encoding::key_encoding,
        records::{
            materials::replicas::ReplicasByNode,
            nodes::{Instances, Nodes},
        },
        state::reader::TableReader as _,
    },
    http::App,
};
use microtome_incoming_http::tls::Peer;
use microtome_outgoing_http::diagnose;
use microtome_proto::{
    Code, NodeId, Problem,
    internal::{
        NodeIdentity, Register,
        calls::CallFailure,
        node_credentials::{CredentialRequest, key_hash},
    },
    node::{Availability, Lifecycle},
};
use std::time::Duration;

/// Probe timeout. The node abandons its registration after 5 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const RESPONSE_LEN_MAX: usize = 4 << 10;

/// Result of probing an address.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ProbeResult {
    /// A node of this version.
    Node(NodeIdentity),
    Failed(CallFailure),
    /// The probe was inconclusive, for the given reason.
    Unclear(&'static str),
}

/// Whether a process may take over a node's identity.
#[derive(Debug, PartialEq, Eq)]
enum IdentityClaim {
    Accepted,
    /// Another process is running with the same identity.
    Taken,
    /// The previous process may only be temporarily unreachable.
    Undecided,
}

impl App {
    /// Rejects a node that is unreachable at its address or whose identity is in use. One that names no start of its
    /// process cannot be probed.
    pub(super) async fn check_identity(
        &self,
        node: &Register,
        keys: Option<&CredentialRequest>,
    ) -> Result<(), Problem> {
        let peer =
            if keys.is_some_and(|keys| keys.certificate_key.is_some()) { Peer::Unverified } else { Peer::Server };
        let has_key = |found: &NodeIdentity| keys.is_none_or(|keys| found.key_hash == Some(key_hash(&keys.node_key.0)));
        let Some(start) = &node.start else { return Ok(()) };
        let before = self.previous_address(node)?;
        let old_probe = async {
            match &before {
                Some((_, url)) => Some(self.probe_identity(peer, url).await),
                None => None,
            }
        };
        let (now, at_old_address) = tokio::join!(self.probe_identity(peer, &node.url), old_probe);
        match &now {
            ProbeResult::Node(probe) if probe.start == *start && has_key(probe) => {}
            ProbeResult::Node(probe) if probe.instance == node.instance => return Err(identity_taken(&node.url)),
            other => return Err(self.wrong_address(&node.url, other)),
        }
        let (Some((id, url)), Some(probe)) = (before, at_old_address) else { return Ok(()) };
        let (now_ms, timing) = (self.control.now_ms(), *self.control.timing());
        let (is_known, is_down) = self.control.observe(|observed| {
            (observed.observation(&id).is_some(), observed.heartbeats(&id, now_ms, &timing) == Availability::Down)
        });
        match claim(&node.instance, start, &probe, is_known, is_down) {
            IdentityClaim::Accepted => Ok(()),
            IdentityClaim::Taken => Err(identity_taken(&url)),
            IdentityClaim::Undecided => {
                let detail = format!(
                    "{id} was at {url} until now and may come back there; this node replaces it once it has been \
                     unreachable for {} s",
                    timing.down_after_ms.div_ceil(1000)
                );
                Err(Problem::new(Code::NotReady, detail))
            }
        }
    }

    /// Returns the node's id and stored address if that differs from the new one.
    fn previous_address(&self, node: &Register) -> Result<Option<(NodeId, String)>, Problem> {
        self.read_state(|view| {
            let Some(id) = view.get_record::<Instances>(&node.instance)? else { return Ok(None) };
            let record = view.get_record::<Nodes>(&id)?;
            let other = record.filter(|record| record.lifecycle == Lifecycle::Member && record.url != node.url);
            Ok(other.map(|record| (id, record.url)))
        })
    }

    /// Returns a warning for a new node if an unreachable node with the same name or address holds files. Its disk may
    /// not be mounted. This is not an error, because a replaced disk looks the same.
    pub(super) fn unmounted_disk_warning(&self, node: &Register) -> Result<Option<String>, Problem> {
        let (now_ms, timing) = (self.control.now_ms(), *self.control.timing());
        let is_up =
            |id: &NodeId| self.control.observe(|observed| observed.heartbeats(id, now_ms, &timing)) == Availability::Up;
        let found = self.read_state(|view| {
            let mut found = Vec::new();
            if view.get_record::<Instances>(&node.instance)?.is_some() {
                return Ok(found);
            }
            for entry in view.scan_records::<Nodes>(&[], None) {
                let (id, other) = entry?;
                let is_namesake = other.name == node.name || other.url == node.url;
                if other.lifecycle == Lifecycle::Member
                    && is_namesake
                    && view.scan_keys::<ReplicasByNode>(&key_encoding::node(&id), None).next().transpose()?.is_some()
                {
                    found.push((id, other));
                }
            }
            Ok(found)
        })?;
        Ok(found.into_iter().find(|(id, _)| !is_up(id)).map(|(id, other)| {
            format!(
                "this data folder is new, and the node {id} ({} at {}) holds files and is unreachable: if its disk \
                 is just not mounted, stop this node, mount the disk and restart; if it is lost, run 'microtome \
                 nodes rm {id}'",
                other.name, other.url
            )
        }))
    }

    fn wrong_address(&self, url: &str, probe: &ProbeResult) -> Problem {
        let what = match probe {
            ProbeResult::Node(NodeIdentity { node: Some(id), .. }) => {
                format!("the node {id} responded")
            }
            ProbeResult::Node(_) => "another node responded".to_owned(),
            ProbeResult::Unclear(what) => (*what).to_owned(),
            ProbeResult::Failed(failure) => {
                return Problem::new(Code::WrongAddress, self.group.describe_failure(url, failure));
            }
        };
        Problem::new(Code::WrongAddress, format!("the coordinator called {url}, and {what}"))
    }

    /// Whether the node with this key answers at `url`.
    pub(super) async fn finds_node_at(&self, url: &str, key_hash: &str) -> bool {
        let probe = self.probe_identity(Peer::Unverified, url).await;
        matches!(probe, ProbeResult::Node(found) if found.key_hash.as_deref() == Some(key_hash))
    }

    /// Requests the identity at an address. Sends no token, since the server is not trusted yet.
    async fn probe_identity(&self, peer: Peer, url: &str) -> ProbeResult {
        let request =
            self.group.peers().plain_request(peer, reqwest::Method::GET, &format!("{url}/internal/v1/identity"));
        let fetch = async {
            let mut response = request.timeout(RESPONSE_TIMEOUT).send().await?;
            let mut body = Vec::new();
            while let Some(part) = response.chunk().await? {
                body.extend_from_slice(&part);
                if body.len() > RESPONSE_LEN_MAX {
                    break;
                }
            }
            Ok::<_, reqwest::Error>((response.status(), body))
        };
        match fetch.await {
            Err(error) => ProbeResult::Failed(diagnose(&error)),
            Ok((status, _)) if status.is_redirection() => {
                ProbeResult::Unclear("a server responded with a redirect, which is not followed")
            }
            Ok((_, body)) => serde_json::from_slice(&body).map_or(
                ProbeResult::Unclear("the server there is not a storage node of this version"),
                ProbeResult::Node,
            ),
        }
    }
}

/// Another process has a node's identity.
pub(super) fn identity_taken(url: &str) -> Problem {
    let detail = format!(
        "its identity is taken: another node runs on a copy of the same data folder (a cloned machine, for example), at {url}"
    );
    let way_out = "Stop one of the two. If both are to stay, start the copy with 'microtome nodes serve --new-identity': it keeps its \
                   files and joins as another node.";
    Problem { way_out: way_out.to_owned(), ..Problem::new(Code::WrongCluster, detail) }
}

/// Decides a claim from the probe of the node's old address. `is_known` means that the node has contacted the current
/// leader, and `is_down` that its heartbeats have timed out.
fn claim(instance: &str, start: &str, probe: &ProbeResult, is_known: bool, is_down: bool) -> IdentityClaim {
    match probe {
        ProbeResult::Node(other) if other.instance == instance && other.start != start => IdentityClaim::Taken,
        // The same process under another name.
        ProbeResult::Node(other) if other.start == start => IdentityClaim::Accepted,
        // After a power failure all servers start at once, so give the one at the old address time to start.
        ProbeResult::Node(_) | ProbeResult::Failed(CallFailure::Refused) if is_known || is_down => {
            IdentityClaim::Accepted
        }
        ProbeResult::Unclear(_) | ProbeResult::Failed(_) if is_down => IdentityClaim::Accepted,
        _ => IdentityClaim::Undecided,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_taken_over_only_if_its_process_is_gone() {
        let node = |instance: &str, start: &str| {
            ProbeResult::Node(NodeIdentity {
                instance: instance.to_owned(),
                start: start.to_owned(),
                ..NodeIdentity::default()
            })
        };
        let unclear = ProbeResult::Failed(CallFailure::NoAnswer);
        for (probe, is_known, is_down, expected) in [
            (node("a", "1"), true, true, IdentityClaim::Taken),
            (node("a", "2"), false, false, IdentityClaim::Accepted),
            (node("b", "3"), true, false, IdentityClaim::Accepted),
            (ProbeResult::Failed(CallFailure::Refused), true, false, IdentityClaim::Accepted),
            (ProbeResult::Failed(CallFailure::Refused), false, false, IdentityClaim::Undecided),
            (ProbeResult::Failed(CallFailure::Refused), false, true, IdentityClaim::Accepted),
            (unclear.clone(), true, false, IdentityClaim::Undecided),
            (unclear, true, true, IdentityClaim::Accepted),
        ] {
            assert_eq!(claim("a", "2", &probe, is_known, is_down), expected, "{probe:?} {is_known} {is_down}");
        }
    }
}
