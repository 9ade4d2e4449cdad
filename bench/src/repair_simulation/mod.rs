//! Runs the coordinator's real planner on a large simulated cluster with a virtual clock. Bytes are only counted, so
//! hours pass in seconds. The simulation is deterministic for a given seed.

mod metrics;
mod scenario;
mod simulated_cluster;
mod simulated_nodes;

use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;

use crate::large_state_generator::ClusterSize;
use crate::report;
use scenario::{FailureScenario, ScenarioResult};

#[derive(Debug, Args)]
pub(crate) struct Healing {
    /// Nodes, a tenth of them in each zone
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(40..=10_000))]
    nodes: u32,
    /// Materials; a tenth have three replicas, the rest two
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    materials: u32,
    /// Random seed; the same seed gives the same simulation
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// Failure scenario [default: all]
    #[arg(long)]
    scenario: Vec<FailureScenario>,
    /// Results as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
struct Results {
    nodes: u32,
    materials: u32,
    seed: u64,
    outcomes: Vec<ScenarioResult>,
}

/// Runs the scenarios. Fails if an invariant is violated.
pub(crate) fn run(options: &Healing) -> anyhow::Result<()> {
    let Healing { nodes, materials, seed, .. } = *options;
    let kinds = if options.scenario.is_empty() { FailureScenario::ALL.to_vec() } else { options.scenario.clone() };
    let mut outcomes = Vec::new();
    for kind in kinds {
        report::note(&format!("{kind}: {nodes} nodes, {materials} materials, seed {seed}"));
        outcomes.push(
            scenario::simulate(kind, ClusterSize { nodes, materials }, seed)
                .context("cannot read the cluster state")?,
        );
    }
    let violations: Vec<_> = outcomes.iter().flat_map(|outcome| outcome.tally.broken.clone()).collect();
    if options.json {
        report::json(&Results { nodes, materials, seed, outcomes })?;
    } else {
        report::table(HEADER, outcomes.iter().map(row).collect())?;
    }
    ensure!(violations.is_empty(), "invariants violated: {}", violations.join("; "));
    Ok(())
}

const HEADER: &[&str] = &[
    "scenario",
    "healed after s",
    "idle after s",
    "copied GiB",
    "minimum GiB",
    "ratio",
    "wasted replicas",
    "unavailable",
    "disks used before %",
    "after %",
    "rounds",
    "CPU of a round ms",
    "worst",
    "last",
    "commands",
    "heartbeats ms/s",
];

fn row(outcome: &ScenarioResult) -> Vec<String> {
    let ScenarioResult { kind, tally, before, after, healed_s, calm_s, heartbeats } = outcome;
    let or_none =
        |value: Option<f64>, digits: usize| value.map_or("–".to_owned(), |value| format!("{value:.digits$}"));
    let ms = |time: Duration| format!("{:.2}", time.as_secs_f64() * 1e3);
    vec![
        kind.to_string(),
        or_none(*healed_s, 0),
        format!("{calm_s:.0}"),
        format!("{:.0}", gib(tally.copied)),
        format!("{:.0}", gib(tally.least)),
        or_none(tally.ratio(), 3),
        tally.in_vain.to_string(),
        tally.out_of_reach.to_string(),
        before.to_string(),
        after.to_string(),
        tally.rounds.to_string(),
        ms(tally.planning / tally.rounds.max(1)),
        ms(tally.planning_worst),
        ms(tally.planning_last),
        tally.commands.to_string(),
        ms(*heartbeats),
    ]
}

fn gib(bytes: u64) -> f64 {
    bytes as f64 / (1u64 << 30) as f64
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Runs a scenario and asserts that no invariant is violated.
    fn simulate(kind: FailureScenario, size: ClusterSize, seed: u64) -> ScenarioResult {
        let outcome = scenario::simulate(kind, size, seed).unwrap();
        assert_eq!(outcome.tally.broken, [""; 0], "{kind} from seed {seed}");
        outcome
    }

    /// Asserts that repair finishes in time, copies little more than necessary and deletes no replica.
    fn assert_efficient_repair(kind: FailureScenario, size: ClusterSize, seed: u64, within_s: f64) {
        let outcome = simulate(kind, size, seed);
        let tally = &outcome.tally;
        assert!(tally.least > 0 && tally.copied as f64 <= 1.1 * tally.least as f64, "{kind}, {seed}: {tally:?}");
        assert!(outcome.healed_s.is_some_and(|after| after <= within_s), "{kind}, {seed}: {:?}", outcome.healed_s);
        assert_eq!(tally.in_vain, 0, "{kind}, {seed}: {tally:?}");
    }

    #[test]
    fn a_lost_node_is_repaired_with_minimal_copying() {
        let size = ClusterSize { nodes: 60, materials: test_requirements::quick_or_long(5_000, 20_000) };
        assert_efficient_repair(FailureScenario::Node, size, 1, 90.0);
        assert_efficient_repair(FailureScenario::Node, size, 2, 90.0);
    }

    #[test]
    fn a_lost_zone_is_repaired_with_minimal_copying() {
        assert_efficient_repair(FailureScenario::Zone, ClusterSize { nodes: 60, materials: 3_000 }, 1, 120.0);
    }

    #[test]
    fn a_drain_and_a_new_zone_move_the_fewest_bytes() {
        for kind in [FailureScenario::Drain, FailureScenario::NewZone] {
            assert_efficient_repair(kind, ClusterSize { nodes: 40, materials: 3_000 }, 1, 120.0);
        }
    }

    #[test]
    fn replicas_of_flapping_nodes_are_cloned_at_most_once() {
        let size = ClusterSize { nodes: 60, materials: 3_000 };
        let outcome = simulate(FailureScenario::Flap, size, 1);
        let copies_of_ten = 10 * u64::from(size.materials) * 21 / 10 / u64::from(size.nodes);
        assert!(outcome.tally.in_vain <= copies_of_ten, "{:?}", outcome.tally);
    }

    #[test]
    fn simulation_is_deterministic() {
        let size = ClusterSize { nodes: 40, materials: 1_000 };
        let simulate = |seed| {
            let outcome = simulate(FailureScenario::Node, size, seed);
            (outcome.tally.copied, outcome.tally.commands, outcome.tally.rounds, outcome.healed_s)
        };
        assert_eq!(simulate(3), simulate(3));
        assert_ne!(simulate(3), simulate(4));
    }
}
