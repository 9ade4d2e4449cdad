//! Verifies that a registering node is reachable at its address and that no other process has its identity.
//!
//! A copied data folder, e.g. in a cloned virtual machine, has the same identity as the original. Each process
//! generates a random id at startup to distinguish them. The coordinator probes both the stored and the new address of
//! the node. After a normal restart, the old address is either vacant or served by the new process.

use super::super::App;
use crate::core::{
    keys,
    tables::{Instances, Nodes, OnNode},
    view::Typed as _,
};
use microtome_proto::{
    Code, NodeId, Problem,
    internal::{NodeIdentity, Register},
    node::{Availability, Lifecycle},
};
use std::{error::Error, io, time::Duration};

/// Probe timeout. The node abandons its registration after 5 s.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const ANSWER_LEN_MAX: usize = 4 << 10;

/// Result of probing an address.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Answer {
    /// A node of this version.
    Node(NodeIdentity),
    /// The connection was refused.
    Refused,
    /// The probe was inconclusive, for the given reason.
    Unclear(&'static str),
}

/// Whether a process may take over a node's identity.
#[derive(Debug, PartialEq, Eq)]
enum Claim {
    Accepted,
    /// Another process is running with the same identity.
    Taken,
    /// The previous process may only be temporarily unreachable.
    Undecided,
}

impl App {
    /// Rejects a node that is unreachable at its address or whose identity is in use. Nodes older than
    /// [`microtome_proto::protocol::RECOVERY`] cannot be probed.
    pub(super) async fn check_identity(&self, node: &Register) -> Result<(), Problem> {
        let Some(start) = &node.start else { return Ok(()) };
        let before = self.address_before(node)?;
        let asked_before = async {
            match &before {
                Some((_, url)) => Some(self.who_answers(url).await),
                None => None,
            }
        };
        let (now, at_old_address) = tokio::join!(self.who_answers(&node.url), asked_before);
        match &now {
            Answer::Node(answer) if answer.start == *start => {}
            Answer::Node(answer) if answer.instance == node.instance => return Err(identity_taken(&node.url)),
            other => return Err(wrong_address(&node.url, other)),
        }
        let (Some((id, url)), Some(answer)) = (before, at_old_address) else { return Ok(()) };
        let (now_ms, timing) = (self.control.now_ms(), *self.control.timing());
        let (is_known, is_down) = self.control.hear(|observed| {
            (observed.seen(&id).is_some(), observed.availability(&id, now_ms, &timing) == Availability::Down)
        });
        match claim(&node.instance, start, &answer, is_known, is_down) {
            Claim::Accepted => Ok(()),
            Claim::Taken => Err(identity_taken(&url)),
            Claim::Undecided => {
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
    fn address_before(&self, node: &Register) -> Result<Option<(NodeId, String)>, Problem> {
        self.books(|view| {
            let Some(id) = view.get_record::<Instances>(&node.instance)? else { return Ok(None) };
            let record = view.get_record::<Nodes>(&id)?;
            let other = record.filter(|record| record.lifecycle == Lifecycle::Member && record.url != node.url);
            Ok(other.map(|record| (id, record.url)))
        })
    }

    /// Returns a warning for a new node if an unreachable node with the same name or address holds files. Its disk may
    /// not be mounted. This is not an error, because a replaced disk looks the same.
    pub(super) fn silent_namesake(&self, node: &Register) -> Result<Option<String>, Problem> {
        let (now_ms, timing) = (self.control.now_ms(), *self.control.timing());
        let is_up =
            |id: &NodeId| self.control.hear(|observed| observed.availability(id, now_ms, &timing)) == Availability::Up;
        let found = self.books(|view| {
            let mut found = Vec::new();
            if view.get_record::<Instances>(&node.instance)?.is_some() {
                return Ok(found);
            }
            for entry in view.scan_records::<Nodes>(&[], None) {
                let (id, other) = entry?;
                let is_namesake = other.name == node.name || other.url == node.url;
                if other.lifecycle == Lifecycle::Member
                    && is_namesake
                    && view.scan_keys::<OnNode>(&keys::node(&id), None).next().transpose()?.is_some()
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
                 remove {id}'",
                other.name, other.url
            )
        }))
    }

    /// Requests the identity at an address. Sends no token, since the server is not trusted yet.
    async fn who_answers(&self, url: &str) -> Answer {
        let request = self.group.peers().pass_on(reqwest::Method::GET, &format!("{url}/internal/v1/identity"));
        let asked = async {
            let mut answer = request.send().await?;
            let mut body = Vec::new();
            while let Some(part) = answer.chunk().await? {
                body.extend_from_slice(&part);
                if body.len() > ANSWER_LEN_MAX {
                    break;
                }
            }
            Ok::<_, reqwest::Error>((answer.status(), body))
        };
        match tokio::time::timeout(ANSWER_WITHIN, asked).await {
            Err(_) => Answer::Unclear("there was no response within 2 s"),
            Ok(Err(error)) => why_not(&error),
            Ok(Ok((status, _))) if status.is_redirection() => {
                Answer::Unclear("a server responded with a redirect, which is not followed")
            }
            Ok(Ok((_, body))) => serde_json::from_slice(&body)
                .map_or(Answer::Unclear("the server there is not a storage node of this version"), Answer::Node),
        }
    }
}

/// Another process has a node's identity.
pub(super) fn identity_taken(url: &str) -> Problem {
    let detail = format!(
        "its identity is taken: another node runs on a copy of the same data folder (a cloned machine, for example), at {url}"
    );
    let way_out = "Stop one of the two. If both are to stay, start the copy with 'microtome node --new-identity': it keeps its \
                   files and joins as another node.";
    Problem { way_out: way_out.to_owned(), ..Problem::new(Code::WrongCluster, detail) }
}

fn wrong_address(url: &str, answer: &Answer) -> Problem {
    let what = match answer {
        Answer::Node(NodeIdentity { node: Some(id), .. }) => format!("the node {id} responded"),
        Answer::Node(_) => "another node responded".to_owned(),
        Answer::Refused => "nothing listens there".to_owned(),
        Answer::Unclear(what) => (*what).to_owned(),
    };
    Problem::new(Code::WrongAddress, format!("the coordinator called {url}, and {what}"))
}

/// Decides a claim from the probe of the node's old address. `is_known` means that the node has contacted the current
/// leader, and `is_down` that its heartbeats have timed out.
fn claim(instance: &str, start: &str, answer: &Answer, is_known: bool, is_down: bool) -> Claim {
    match answer {
        Answer::Node(other) if other.instance == instance && other.start != start => Claim::Taken,
        // The same process under another name.
        Answer::Node(other) if other.start == start => Claim::Accepted,
        // After a power failure all servers start at once, so give the one at the old address time to start.
        Answer::Node(_) | Answer::Refused if is_known || is_down => Claim::Accepted,
        Answer::Unclear(_) if is_down => Claim::Accepted,
        _ => Claim::Undecided,
    }
}

fn why_not(error: &reqwest::Error) -> Answer {
    let mut cause: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(error) = cause {
        match error.downcast_ref::<io::Error>().map(io::Error::kind) {
            Some(io::ErrorKind::ConnectionRefused) => return Answer::Refused,
            Some(io::ErrorKind::InvalidData) => {
                return Answer::Unclear("the server there has no certificate of this cluster");
            }
            _ => cause = error.source(),
        }
    }
    match error {
        error if error.is_timeout() => Answer::Unclear("the request timed out"),
        error if error.is_connect() => Answer::Unclear("the connection failed: the host name or the route is wrong"),
        _ => Answer::Unclear("the server there does not speak HTTP"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_taken_over_only_if_its_process_is_gone() {
        let node = |instance: &str, start: &str| {
            Answer::Node(NodeIdentity { instance: instance.to_owned(), start: start.to_owned(), node: None })
        };
        let unclear = Answer::Unclear("nothing answered");
        for (answer, is_known, is_down, expected) in [
            (node("a", "1"), true, true, Claim::Taken),
            (node("a", "2"), false, false, Claim::Accepted),
            (node("b", "3"), true, false, Claim::Accepted),
            (Answer::Refused, true, false, Claim::Accepted),
            (Answer::Refused, false, false, Claim::Undecided),
            (Answer::Refused, false, true, Claim::Accepted),
            (unclear.clone(), true, false, Claim::Undecided),
            (unclear, true, true, Claim::Accepted),
        ] {
            assert_eq!(claim("a", "2", &answer, is_known, is_down), expected, "{answer:?} {is_known} {is_down}");
        }
    }
}
