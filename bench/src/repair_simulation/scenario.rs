//! Failure scenarios and the simulation loop.

use super::{
    metrics::{DiskUtilisation, Tally},
    simulated_cluster::SimulatedCluster,
    simulated_nodes::SLOWDOWN,
};
use crate::large_state_generator::{ClusterSize, ZONES};
use clap::ValueEnum;
use microtome_coordinator::core::data::encoding::stored_records::StateError;
use rand::{SeedableRng as _, rngs::StdRng, seq::IteratorRandom as _};
use serde::Serialize;
use std::{fmt, time::Duration};

/// Time of the first fault.
const FAULT_MS: u64 = 10_000;
/// Delay after the fault at which heartbeat cost is measured, while repair is in progress.
const HEARTBEATS_MS: u64 = 20_000;
/// Idle time after which a scenario ends. Longer than the node timeout and all planner delays.
const IDLE_MS: u64 = 30_000;
/// Time limit of a scenario.
const END_MS: u64 = 24 * 3_600_000;
/// Downtime of a flapping node: long enough to be marked as down.
const AWAY_MS: u64 = 15_000;
/// Uptime of a flapping node between outages.
const BACK_MS: u64 = 30_000;
/// Number of outages per flapping node.
const FLAPS: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FailureScenario {
    /// A node dies
    Node,
    /// All nodes of a zone die
    Zone,
    /// Ten nodes die at once
    Ten,
    /// Ten nodes flap for several minutes
    Flap,
    /// A node dies, and every tenth disk is ten times slower than the others
    Slow,
    /// A node is drained
    Drain,
    /// A cluster in one zone, with a tenth of the materials, gets a second zone
    NewZone,
    /// Nothing happens
    Quiet,
}

impl FailureScenario {
    pub(crate) const ALL: [FailureScenario; 8] = [
        FailureScenario::Node,
        FailureScenario::Zone,
        FailureScenario::Ten,
        FailureScenario::Flap,
        FailureScenario::Slow,
        FailureScenario::Drain,
        FailureScenario::NewZone,
        FailureScenario::Quiet,
    ];
}

impl fmt::Display for FailureScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FailureScenario::Node => "a node dies",
            FailureScenario::Zone => "a zone dies",
            FailureScenario::Ten => "ten nodes die",
            FailureScenario::Flap => "ten nodes flap",
            FailureScenario::Slow => "a node dies, slow disks",
            FailureScenario::Drain => "a node is drained",
            FailureScenario::NewZone => "a second zone",
            FailureScenario::Quiet => "nothing",
        })
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct ScenarioResult {
    pub(crate) kind: FailureScenario,
    pub(crate) tally: Tally,
    pub(crate) before: DiskUtilisation,
    pub(crate) after: DiskUtilisation,
    /// Time from the fault until every repairable material is fully replicated.
    pub(crate) healed_s: Option<f64>,
    /// Time from the fault until the cluster is idle.
    pub(crate) calm_s: f64,
    /// CPU time that the core spends on one heartbeat from every node.
    pub(crate) heartbeats: Duration,
}

struct Event {
    at_ms: u64,
    nodes: Vec<usize>,
    kind: NodeEventKind,
}

#[derive(Clone, Copy, PartialEq)]
enum NodeEventKind {
    /// Permanent failure.
    Death,
    /// Temporary outage.
    Silence,
    /// End of an outage.
    Return,
    Drain,
    NewZone,
}

/// Runs a scenario to completion.
pub(crate) fn simulate(kind: FailureScenario, size: ClusterSize, seed: u64) -> Result<ScenarioResult, StateError> {
    let mut rng = StdRng::seed_from_u64(seed);
    let materials = if kind == FailureScenario::NewZone { size.materials / 10 } else { size.materials };
    let mut cluster = SimulatedCluster::new(ClusterSize { materials, ..size }, &mut rng)?;
    if kind == FailureScenario::Slow {
        let nodes = &mut cluster.nodes;
        nodes.iter_mut().skip(3).step_by(10).for_each(|node| node.bandwidth /= SLOWDOWN);
    }
    let mut events = events(kind, cluster.nodes.len(), &mut rng).into_iter().peekable();
    let before = cluster.disk_utilisation();
    let (mut busy_ms, mut heartbeats) = (FAULT_MS, Duration::ZERO);
    while cluster.now_ms < END_MS && (events.peek().is_some() || cluster.now_ms < busy_ms + IDLE_MS) {
        while let Some(event) = events.next_if(|event| event.at_ms <= cluster.now_ms) {
            match event.kind {
                NodeEventKind::Death => cluster.lose(&event.nodes)?,
                NodeEventKind::Silence => cluster.disconnect(&event.nodes),
                NodeEventKind::Return => cluster.reconnect(&event.nodes),
                NodeEventKind::Drain => event.nodes.iter().try_for_each(|nth| cluster.drain(*nth))?,
                NodeEventKind::NewZone => cluster.add_second_zone()?,
            }
        }
        if cluster.step()? {
            busy_ms = busy_ms.max(cluster.now_ms);
        }
        if cluster.now_ms == FAULT_MS + HEARTBEATS_MS {
            heartbeats = cluster.second_of_heartbeats()?;
        }
    }
    let after_s = |now_ms: u64| (now_ms - FAULT_MS) as f64 / 1e3;
    Ok(ScenarioResult {
        kind,
        before,
        after: cluster.disk_utilisation(),
        healed_s: cluster.tally.healed_ms.map(after_s),
        calm_s: after_s(busy_ms),
        heartbeats,
        tally: cluster.tally,
    })
}

fn events(kind: FailureScenario, nodes: usize, rng: &mut StdRng) -> Vec<Event> {
    let mut pick = |count| (0..nodes).choose_multiple(rng, count);
    let death = |nodes| vec![Event { at_ms: FAULT_MS, nodes, kind: NodeEventKind::Death }];
    match kind {
        FailureScenario::Node | FailureScenario::Slow => death(pick(1)),
        FailureScenario::Zone => death((0..nodes).step_by(ZONES).collect()),
        FailureScenario::Ten => death(pick(10)),
        FailureScenario::Drain => vec![Event { at_ms: FAULT_MS, nodes: pick(1), kind: NodeEventKind::Drain }],
        FailureScenario::NewZone => vec![Event { at_ms: FAULT_MS, nodes: Vec::new(), kind: NodeEventKind::NewZone }],
        FailureScenario::Quiet => Vec::new(),
        FailureScenario::Flap => {
            let mut events = Vec::new();
            for (nth, node) in pick(10).into_iter().enumerate() {
                for flap in 0..FLAPS {
                    let at_ms = FAULT_MS + 3_000 * nth as u64 + flap * (AWAY_MS + BACK_MS);
                    events.push(Event { at_ms, nodes: vec![node], kind: NodeEventKind::Silence });
                    events.push(Event { at_ms: at_ms + AWAY_MS, nodes: vec![node], kind: NodeEventKind::Return });
                }
            }
            events.sort_by_key(|event| event.at_ms);
            events
        }
    }
}
