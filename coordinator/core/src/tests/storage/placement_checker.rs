//! The invariants of placement. They look at the virtual hardware, and share no code with the planner.

use crate::{
    data::{
        commands::command::Command,
        encoding::key_encoding,
        records::materials::{MaterialRecord, Materials, replicas::IncomingReplicas, state::FileState},
        state::reader::TableReader as _,
    },
    people::access::Subject,
    tests::{simulated_cluster::Simulation, virtual_node::VirtualNode},
};
use microtome_proto::{
    NodeId,
    node::{Availability, Scheduling},
    page::PageQuery,
    placement::{FailureDomain, PlacementWork},
};
use std::collections::BTreeSet;

/// The numbers of replicas, zones and machines, as far as the population can use them.
fn survival<'n>(record: &MaterialRecord, nodes: impl IntoIterator<Item = &'n &'n VirtualNode>) -> [usize; 3] {
    let all: Vec<_> = nodes.into_iter().map(|node| node.hardware).collect();
    let zones: BTreeSet<_> = all.iter().map(|it| it.zone.ok_or(it.machine)).collect();
    let machines: BTreeSet<_> = all.iter().map(|it| it.machine).collect();
    [all.len(), zones.len(), machines.len()].map(|count| count.min(record.spec.population as usize))
}

impl Simulation {
    fn is_draining(&self, node: &VirtualNode) -> bool {
        self.node_record(&node.id).scheduling == Scheduling::Draining
    }

    fn is_in_maintenance(&self, node: &VirtualNode) -> bool {
        self.node_record(&node.id).maintenance_until.is_some() && !self.is_draining(node)
    }

    fn is_running(&self, node: &VirtualNode) -> bool {
        self.world.availability(&node.id) == Availability::Up
            && self.world.observations.observation(&node.id).is_some_and(|it| it.inventory_reported)
    }

    fn is_in_service(&self, node: &VirtualNode) -> bool {
        self.is_running(node)
            && !self.is_in_maintenance(node)
            && self.node_record(&node.id).scheduling == Scheduling::Active
    }

    fn holders_of(&self, record: &MaterialRecord) -> Vec<&VirtualNode> {
        self.nodes.iter().filter(|node| record.verified().any(|replica| replica.node == node.id)).collect()
    }

    /// Finds a node in service that has room for a replica, with which the material would survive more.
    fn better_node(&self, record: &MaterialRecord, holders: &[&VirtualNode]) -> Option<&NodeId> {
        let is_better = |node: &&VirtualNode| {
            let prefix = key_encoding::node(&node.id);
            let incoming = self.world.view.scan_records::<IncomingReplicas>(&prefix, None);
            let promised: u64 = incoming.map(|entry| entry.unwrap().1.size).sum();
            let report = self.world.observations.observation(&node.id).map(|it| &it.report);
            self.is_in_service(node)
                && record.replica(&node.id).is_none()
                && report.is_some_and(|report| report.available_bytes() >= promised + record.size)
                && survival(record, holders.iter().chain([node])) > survival(record, holders)
        };
        self.nodes.iter().find(is_better).map(|node| &node.id)
    }

    fn stored(&self) -> impl Iterator<Item = MaterialRecord> {
        self.acknowledged.iter().map(|id| self.world.material(id))
    }
}

/// No deletion makes a material survive less than another choice would have.
pub(crate) fn check_deletion(cluster: &Simulation, command: &Command) {
    let Command::DropReplica { material, node, .. } = command else { return };
    let record = &cluster.world.material(material);
    let mut rest = cluster.holders_of(record);
    let Some(deleted) = rest.extract_if(.., |holder| holder.id == *node).next() else { return };
    rest.retain(|holder| cluster.is_running(holder) && !cluster.is_draining(holder));
    assert!(rest.len() >= record.spec.population as usize, "{command:?} leaves too few of {record:?}");
    if survival(record, &rest) < survival(record, rest.iter().chain([&deleted])) {
        assert!(cluster.is_draining(deleted), "{command:?} is the wrong replica of {record:?}");
        assert_eq!(cluster.better_node(record, &rest), None, "{command:?} should have waited: {record:?}");
    }
}

/// In a quiet cluster, no single clone or move would let a material survive more.
pub(super) fn check_best_placement(cluster: &Simulation) {
    let drains_may_wait = cluster.nodes.iter().any(|node| cluster.is_in_maintenance(node));
    for record in cluster.stored() {
        let mut holders = cluster.holders_of(&record);
        if holders.iter().any(|node| node.is_alive) {
            holders.retain(|node| {
                (node.is_alive || cluster.is_in_maintenance(node)) && (drains_may_wait || !cluster.is_draining(node))
            });
            assert_eq!(cluster.better_node(&record, &holders), None, "{record:?}");
        }
    }
}

/// In a quiet cluster, the status is true, and every drain and run has ended or gives a true reason.
pub(super) fn check_reasons(cluster: &Simulation) {
    let status = cluster.world.placement();
    let in_maintenance = cluster.nodes.iter().filter(|node| cluster.node_record(&node.id).maintenance_until.is_some());
    let stopping: BTreeSet<_> = in_maintenance.map(|node| node.hardware.machine).collect();
    let machines = |record| {
        cluster
            .holders_of(&record)
            .iter()
            .filter(|it| it.is_alive && !stopping.contains(&it.hardware.machine))
            .map(|it| it.hardware.machine)
            .collect::<BTreeSet<_>>()
    };
    let all = || {
        cluster
            .world
            .view
            .scan_records::<Materials>(&[], None)
            .map(|entry| entry.unwrap().1)
            .filter(|it| it.blake3.is_some() && !it.is_deleted())
    };
    let at_risk = status.losses.iter().find(|loss| loss.of == FailureDomain::Machine).unwrap().at_risk;
    let live = all().filter(|it| it.state == FileState::Live);
    assert_eq!(at_risk, live.map(machines).filter(|machines| machines.len() < 2).count() as u64);
    for node in &cluster.nodes {
        let is_unfinished =
            cluster.world.snapshot().node(&node.id).unwrap().unwrap().drain.is_some_and(|it| !it.is_done());
        assert_eq!(
            is_unfinished,
            status.waits.iter().any(|wait| wait.work == PlacementWork::Drain(node.id.clone())),
            "{status:?}"
        );
    }
    let runs = cluster.world.snapshot().runs(&Subject::administrator(), &PageQuery::default()).unwrap().items;
    let of_runs = runs.into_iter().filter(|run| !run.state.is_final()).map(|run| run.reason.unwrap());
    let (largest, population_max) = (all().map(|it| it.size).max(), all().map(|it| it.spec.population as usize).max());
    let is_full = |node: &VirtualNode| Some(node.report().available_bytes()) < largest;
    let run_nodes =
        || cluster.nodes.iter().filter(|node| node.hardware.runs_max != Some(0) && cluster.is_in_service(node));
    for text in status.waits.into_iter().map(|wait| wait.text).chain(of_runs) {
        let is_true_of = |node: &VirtualNode| {
            let claims = [
                (") is down", !node.is_alive),
                (", which does not respond", !node.is_alive),
                (") is waiting for the upload", !node.is_alive),
                (") is in maintenance", cluster.is_in_maintenance(node)),
                (") is cordoned", cluster.node_record(&node.id).scheduling == Scheduling::Cordoned),
                (") has no room", is_full(node)),
            ];
            claims.iter().any(|(claim, holds)| *holds && text.contains(&format!("{}{claim}", node.id)))
        };
        let claims = [
            (
                "already has a replica",
                Some(cluster.nodes.iter().filter(|it| !cluster.is_draining(it)).count()) < population_max,
            ),
            ("a node that takes runs", run_nodes().count() == 0),
            ("a node with room", run_nodes().all(is_full)),
        ];
        assert!(
            cluster.nodes.iter().any(is_true_of) || claims.iter().any(|(claim, holds)| *holds && text.contains(claim)),
            "{text}"
        );
    }
}
