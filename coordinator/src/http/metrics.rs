//! Coordinator metrics, collected at scrape time. Only the leader reports on the cluster, because only it receives
//! heartbeats. docs/reference/metrics.md lists every metric.

use super::App;
use crate::core::{
    answers::statistics::{NodeStatistics, PendingWork, pending_work},
    data::{encoding::stored_records::StateError, records::background::JobRecord},
    storage::nodes::snapshot::ClusterSnapshot,
};
use microtome_incoming_http::{Gauges, Metrics};
use microtome_proto::{
    Problem, Timestamp,
    cluster::Healing,
    evidence::{Evidence, is_all_well},
    placement::PlacementStatus,
};
use std::sync::Arc;

pub(super) fn register(metrics: &Metrics, app: &Arc<App>) {
    let commits = app.group.commit_seconds().clone();
    metrics.register(|registry| registry.register("raft_commit_seconds", "Time to commit a change", commits));
    metrics.describe_server("coordinator");
    // A strong reference would keep the server alive.
    let app = Arc::downgrade(app);
    metrics.collect(move |gauges| {
        let Some(app) = app.upgrade() else { return };
        add_own(gauges, &app);
        if app.group.leads_in_term().is_some() {
            // An unreadable state is logged where it is read.
            let _ = add_cluster(gauges, &app);
        }
    });
}

fn add_own(gauges: &mut Gauges<'_>, app: &App) {
    let (term, applied) = app.group.position();
    gauges.add("raft_term", "Raft's term", term);
    gauges.add("raft_is_leader", "1 if this coordinator is the leader", app.group.leads_in_term().is_some());
    gauges.add("raft_last_applied", "Index of the last log entry applied", applied);
    gauges.add("passwords_hashed", "Passwords hashed since the start", app.passwords.computed());
    let offset_ms = app.control.coordinator_clock_offset(app.group.id()).unwrap_or(0);
    gauges.add("clock_offset_ms", "Milliseconds that this clock is ahead of most servers'", offset_ms);
}

fn add_cluster(gauges: &mut Gauges<'_>, app: &App) -> Result<(), Problem> {
    let (overview, nodes, clocks_ms) = app.read_local(|snapshot: ClusterSnapshot<'_>| {
        let clocks_ms = snapshot.observations.clock_offset_max_ms();
        Ok::<_, StateError>((snapshot.overview()?, snapshot.node_statistics()?, clocks_ms))
    })?;
    // Read separately, so that counting does not hold up heartbeats.
    let pending = app.read_state(pending_work)?;
    let coordinators = app.group.coordinators();
    gauges.add("coordinators", "Coordinators that belong to the cluster", coordinators.len());
    let live = coordinators.iter().filter(|coordinator| coordinator.live).count();
    gauges.add("coordinators_up", "Coordinators that respond to the leader", live);
    gauges.add("nodes", "Nodes that belong to the cluster", overview.nodes);
    gauges.add("nodes_up", "Nodes that are up", overview.nodes_up);
    gauges.add("nodes_clock_offset_max_ms", "Largest clock offset of any node, in milliseconds", clocks_ms);
    gauges.add("materials", "Materials", overview.materials);
    gauges.add("materials_bytes", "Bytes of materials, each counted once", overview.bytes);
    add_nodes(gauges, &nodes);
    add_replicas(gauges, &nodes, &pending);
    gauges.add("alerts", "Active alerts", pending.alerts);
    add_evidence(gauges, &app.alerts.last_evidence());
    add_jobs(gauges, &app.control.jobs.all());
    gauges.add("runs_assigned", "Runs that are assigned to a node", pending.runs_assigned);
    gauges.add_queues([
        ("runs", pending.runs_waiting),
        ("inspections", pending.inspections),
        ("notifications", pending.notifications),
    ]);
    if let Some(planned) = app.control.last_planner_status() {
        add_repair(gauges, &planned.healing);
        let attendance = app.alerts.attendance();
        let placement = app
            .read_local(|snapshot| snapshot.placement_status(&planned.placement, &attendance, app.config.population))?;
        add_placement(gauges, &placement);
        let work = app.control.pending_work(&planned, &placement)?.into_iter().map(|(kind, count)| ([kind], count));
        gauges.add_labelled("pending_work", ["kind"], "Background work that can go on now", work);
    }
    Ok(())
}

fn add_nodes(gauges: &mut Gauges<'_>, nodes: &[NodeStatistics]) {
    let mut add = |name, help, value: fn(&NodeStatistics) -> bool| {
        let rows = nodes.iter().map(|node| ([node.id.as_str(), node.name.as_str()], value(node)));
        gauges.add_labelled(name, ["node", "name"], help, rows);
    };
    add("node_up", "1 if the node's heartbeats arrive", |node| node.is_up);
    add("node_in_maintenance", "1 if the node is in maintenance", |node| node.is_in_maintenance);
    let filling = nodes.iter().filter_map(|node| Some(([node.id.as_str(), &node.name], node.disk_full_in?.as_secs())));
    gauges.add_labelled("node_disk_full_in_seconds", ["node", "name"], "Forecast of a filling disk", filling);
}

fn add_replicas(gauges: &mut Gauges<'_>, nodes: &[NodeStatistics], pending: &PendingWork) {
    let verified = |is_up| nodes.iter().filter(|node| node.is_up == is_up).map(|node| node.replicas).sum::<u64>();
    let states = [
        (["verified"], verified(true)),
        (["offline"], verified(false)),
        (["receiving"], pending.replicas_receiving),
        (["copying"], pending.replicas_copying),
        (["damaged"], pending.replicas_damaged),
        (["dropping"], pending.replicas_dropping),
    ];
    gauges.add_labelled("replicas", ["state"], "Replicas by state", states);
}

fn add_repair(gauges: &mut Gauges<'_>, healing: &Healing) {
    gauges.add("under_replicated_materials", "Under-replicated materials", healing.materials);
    gauges.add("single_replica_materials", "Under-replicated materials with one replica left", healing.single_copy);
    gauges.add("repair_waiting_materials", "Materials whose repair waits for a node to return", healing.waiting);
    gauges.add("repair_clones", "Clones in progress", healing.copies);
    gauges.add("repair_left_bytes", "Bytes still to copy", healing.bytes_left);
}

fn add_placement(gauges: &mut Gauges<'_>, placement: &PlacementStatus) {
    gauges.add("room_bytes", "Bytes that the nodes that take new data have room for, with the trash", placement.room);
    gauges.add("trash_bytes", "Bytes that the replicas of the trash's files take", placement.trash_bytes);
    // Counts that are too low would end an alert.
    if !placement.is_complete {
        return;
    }
    let survived = placement.losses.iter().map(|loss| ([loss.of.as_str()], loss.is_survived));
    gauges.add_labelled(
        "survives_loss",
        ["of"],
        "1 if the cluster goes on with all materials after the loss of any one zone, machine or node",
        survived,
    );
    let at_risk = placement.losses.iter().map(|loss| ([loss.of.as_str()], loss.at_risk));
    gauges.add_labelled("materials_at_risk", ["of"], "Materials without a second zone, machine or node", at_risk);
    gauges.add("materials_unreadable", "Materials that no running node can read", placement.unreadable);
    let lacking = placement.losses.iter().map(|loss| ([loss.of.as_str()], loss.repair_lacks));
    gauges.add_labelled(
        "repair_lacks_bytes",
        ["of"],
        "Room that a repair would lack after the worst such loss",
        lacking,
    );
    gauges.add("materials_misplaced", "Materials whose replicas are closer than the nodes allow", placement.misplaced);
    gauges.add(
        "materials_below_default_population",
        "Materials with a lower population than new ones",
        placement.below_default_population,
    );
}

fn add_evidence(gauges: &mut Gauges<'_>, evidence: &[Evidence]) {
    gauges.add("all_is_well", "1 if recent evidence has nothing failed or unknown", is_all_well(evidence));
    let subject = |item: &Evidence| label(&item.subject);
    let states = evidence.iter().map(|item| ([item.topic.clone(), subject(item), item.state.as_str().to_owned()], 1));
    gauges.add_labelled(
        "evidence",
        ["topic", "subject", "state"],
        "1 for the state of each item that is checked",
        states,
    );
    let now = Timestamp::now();
    let ages = evidence
        .iter()
        .filter_map(|item| Some(([item.topic.clone(), subject(item)], now.millis_since(item.seen_at?) / 1_000)));
    gauges.add_labelled("evidence_age_seconds", ["topic", "subject"], "Time since the item was seen", ages);
}

fn add_jobs(gauges: &mut Gauges<'_>, jobs: &[JobRecord]) {
    let mut add = |name, help, time: fn(&JobRecord) -> Option<Timestamp>| {
        let rows = jobs.iter().map(|record| {
            (
                [record.job.kind.topic().to_owned(), label(&record.job.subject)],
                time(record).unwrap_or_default().as_millis() / 1_000,
            )
        });
        gauges.add_labelled(name, ["topic", "subject"], help, rows);
    };
    add("job_last_success_seconds", "Unix time of a background job's last success, or 0", |record| record.succeeded_at);
    add("job_last_failure_seconds", "Unix time of a background job's last failure, or 0", JobRecord::failed_at);
}

/// The encoder writes label values as they are.
fn label(text: &str) -> String {
    text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n")
}
