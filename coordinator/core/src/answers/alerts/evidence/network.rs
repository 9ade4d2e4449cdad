//! Evidence that each server runs, and that the others can call it.

use super::server::CheckedServer;
use crate::{
    answers::alerts::{check::Check, conditions::AlertInputs},
    storage::{
        calls::wording::{self, describe, list, remedy},
        nodes::{
            observations::call_verdicts::{BrokenLink, CoordinatorReach},
            status::{NodeStatus, NodeStatuses},
        },
    },
};
use microtome_proto::{
    NodeId,
    cluster::Coordinator,
    evidence::Evidence,
    internal::{
        ConnectionLimit,
        calls::{CallFailure, FailedCall, address_of, host_of},
    },
    node::Availability,
};
use std::collections::BTreeSet;

const CHECK_NETWORK: &str = "See its log, and check the network between it and the leader in both directions.";

impl AlertInputs<'_> {
    pub(super) fn of_coordinator(&self, server: &CheckedServer<'_>, coordinator: &Coordinator) -> Evidence {
        let check = server.check("coordinator");
        let name = format!("Coordinator {} ({})", coordinator.id, coordinator.url);
        let nothing_known = CoordinatorReach::default();
        let reach = self.snapshot.observations.calls.coordinators.get(&coordinator.id).unwrap_or(&nothing_known);
        if !reach.broken.is_empty() {
            if server.health().is_some_and(|health| health.report.connection_limit.is_some()) {
                return check.awaited(format!("{name} runs, but calls to it wait for a connection"));
            }
            return runs_but(check, &name, &reach.broken);
        }
        match (coordinator.live, server.health().is_some()) {
            (true, true) => check.good(format!("{name} responds")),
            (false, true) => check.unknown(format!("{name} runs, but does not follow the leader"), CHECK_NETWORK),
            (true, false) => check.unknown(format!("{name} does not respond"), CHECK_NETWORK),
            (false, false) => {
                let way_out = "If it will not return, replace it with 'microtome coordinators'. More than half of the \
                               coordinators must run.";
                silent(check, &name, reach.last_failure.as_ref(), way_out)
            }
        }
    }

    pub(super) fn of_node(&self, server: &CheckedServer<'_>, id: &NodeId, status: &NodeStatus<'_>) -> Evidence {
        let check = server.check("node");
        let name = format!("Node {} ({id})", status.record.name);
        let is_heard = status.heartbeats == Availability::Up;
        if connection_limit(status).is_some() && (server.health().is_none() || !status.reach.broken.is_empty()) {
            return check.awaited(format!("{name} runs, but calls to it wait for a connection"));
        }
        if is_heard && status.news.has_lost_its_disks {
            let way_out = format!("Mount the disk again. If it is lost, run 'microtome nodes rm {id}'.");
            return check.failed(format!("{name} runs, but counts as down, because its disk is gone"), &way_out);
        }
        if is_heard && !status.reach.broken.is_empty() {
            return runs_but(check, &name, &status.reach.broken);
        }
        if is_heard && server.health().is_some() {
            return check.good(format!("{name} responds"));
        }
        if status.is_in_maintenance() {
            return check.awaited(format!("{name} is away for maintenance"));
        }
        // What has answered at its address may be a new node that replaces it.
        if is_heard || (server.health().is_some() && !status.runs()) {
            return check.unknown(format!("{name} does not respond"), CHECK_NETWORK);
        }
        let Some(health) = server.health() else {
            let way_out = format!("If it will not return, run 'microtome nodes rm {id}'.");
            return silent(check, &name, status.reach.last_failure.as_ref(), &way_out);
        };
        let summary = format!("{name} runs, but its heartbeats do not arrive");
        let links = self.links_to_coordinators(id, status, &health.report.failed_calls);
        if !links.is_empty() && status.heartbeats == Availability::Down {
            return check.failed(format!("{summary}: {}", describe(&links)), &remedy(&links));
        }
        if status.counts() { check.unknown(summary, CHECK_NETWORK) } else { check.failed(summary, CHECK_NETWORK) }
    }

    fn links_to_coordinators(&self, id: &NodeId, status: &NodeStatus<'_>, failed: &[FailedCall]) -> Vec<BrokenLink> {
        let mut links = Vec::new();
        for call in failed {
            if self.coordinators.iter().any(|coordinator| address_of(&coordinator.url) == call.address) {
                let caller = wording::node(id, &status.record.url);
                links.push(BrokenLink { caller, address: call.address.clone(), failure: call.failure.clone() });
            }
        }
        links
    }

    /// One item for all servers, because they usually share their name servers. There is none while lookups work.
    pub(super) fn of_lookups(&self, statuses: &NodeStatuses<'_>) -> Option<Evidence> {
        let coordinators = self.coordinators.iter().map(|one| (format!("coordinator {}", one.id), host_of(&one.url)));
        let nodes = statuses.iter().filter(|(_, status)| status.is_member());
        let nodes = nodes.map(|(id, status)| (format!("node {id}"), host_of(&status.record.url)));
        let servers: Vec<_> = coordinators.chain(nodes).collect();
        let hosts: BTreeSet<_> = servers.iter().map(|(_, host)| host.as_str()).collect();
        let mut machines = BTreeSet::new();
        let mut names = BTreeSet::new();
        let mut is_only_slow = true;
        for (server, host) in &servers {
            let Some(health) = self.health.get(server).filter(|health| health.is_current) else { continue };
            for troubled in &health.report.troubled_names {
                if hosts.contains(troubled.name.as_str()) {
                    machines.insert(host.as_str());
                    names.insert(troubled.name.as_str());
                    is_only_slow &= troubled.is_only_slow;
                }
            }
        }
        if names.is_empty() {
            return None;
        }
        let summary = format!(
            "On {}, the lookup of {} {}",
            list(&Vec::from_iter(machines)),
            list(&Vec::from_iter(names)),
            if is_only_slow { "is slow" } else { "fails" }
        );
        let remedy = "Check the name servers in /etc/resolv.conf there. A server keeps the last good address of a name, \
                      but only until its restart.";
        Some(Check::new("lookups", "", self.at).failed(summary, remedy))
    }
}

/// Returns the limit that a node's heartbeats say it has reached.
pub(super) fn connection_limit(status: &NodeStatus<'_>) -> Option<ConnectionLimit> {
    if status.heartbeats == Availability::Up { status.news.connection_limit } else { None }
}

/// There is none unless the server has `reached` its limit.
pub(super) fn of_connections(server: &CheckedServer<'_>, reached: Option<ConnectionLimit>) -> Option<Evidence> {
    let limit = reached?;
    let remedy = if limit.open_files.is_some() {
        "Raise its hard limit to 65536, with LimitNOFILE in its systemd unit or '--ulimit nofile' for a container, and restart it."
    } else {
        "Find the client that opens so many, with 'ss -tn' on that machine."
    };
    Some(server.check("connections").failed(format!("Callers wait, because {} has {limit}", server.name), remedy))
}

fn runs_but(check: Check<'_>, name: &str, links: &[BrokenLink]) -> Evidence {
    check.failed(format!("{name} runs, but {}", describe(links)), &remedy(links))
}

/// About a server of which nobody has heard.
fn silent(check: Check<'_>, name: &str, last_call: Option<&FailedCall>, way_out: &str) -> Evidence {
    let Some(FailedCall { address, failure, .. }) = last_call else {
        return check.failed(format!("{name} does not respond"), &format!("Start it. {way_out}"));
    };
    let summary = format!("{name} does not respond to the leader at {address}: {failure}");
    let remedy = match failure {
        CallFailure::Refused => format!("Start it. {way_out}"),
        CallFailure::Lookup | CallFailure::NoAnswer => {
            format!("Check that it runs. {} {way_out}", failure.remedy(address))
        }
        CallFailure::Certificate(_) | CallFailure::WrongAnswer(_) => failure.remedy(address),
    };
    check.failed(summary, &remedy)
}
