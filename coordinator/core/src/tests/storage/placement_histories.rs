//! Random operators on random hardware, held to the invariants of [`placement_checker`].

use super::placement_checker;
use crate::{
    data::commands::command::Command,
    tests::{
        invariants,
        simulated_cluster::Simulation,
        support::{histories, set_population},
        virtual_node::Hardware,
    },
};
use microtome_proto::node::Scheduling;
use proptest::{
    collection::vec,
    option,
    prelude::*,
    sample::{Index, select},
};

const MACHINES: usize = 6;
/// Longer than a transfer and each of the timers that are set below.
const QUIET_S: usize = 26;

/// Machine, disk size and run slots.
type NodeSpec = (usize, u64, u32);

#[derive(Debug, Clone)]
enum Step {
    Pass(usize),
    Burst(Vec<u64>, u32),
    Runs(Vec<usize>),
    Add(NodeSpec),
    Schedule(Index, Scheduling),
    Maintain(Index, bool),
    SetPopulation(Vec<Index>, u32),
    /// Restarts a machine in another zone.
    Relabel(usize, Option<usize>),
    StopOrStart(Index),
    Rebalance(bool),
    FailOver,
}

fn node_specs() -> impl Strategy<Value = NodeSpec> {
    (0..MACHINES, select(&[200, 600, 3_000, 10_000][..]), 0..3u32)
}

fn zones() -> impl Strategy<Value = Option<usize>> {
    option::weighted(0.9, select(&[0, 0, 0, 1, 1, 2][..]))
}

fn steps() -> impl Strategy<Value = Step> {
    let scheduling = select(&[Scheduling::Active, Scheduling::Cordoned, Scheduling::Draining][..]);
    prop_oneof![
        8 => (1..12usize).prop_map(Step::Pass),
        3 => (vec(0..60u64, 1..12), 1..4u32).prop_map(|(sizes, population)| Step::Burst(sizes, population)),
        1 => vec(any::<usize>(), 1..5).prop_map(Step::Runs),
        2 => node_specs().prop_map(Step::Add),
        4 => (any::<Index>(), scheduling).prop_map(|(node, scheduling)| Step::Schedule(node, scheduling)),
        2 => (any::<Index>(), any::<bool>()).prop_map(|(node, begins)| Step::Maintain(node, begins)),
        2 => (vec(any::<Index>(), 1..8), 1..5u32).prop_map(|(some, population)| Step::SetPopulation(some, population)),
        1 => (0..MACHINES, zones()).prop_map(|(machine, zone)| Step::Relabel(machine, zone)),
        2 => any::<Index>().prop_map(Step::StopOrStart),
        1 => any::<bool>().prop_map(Step::Rebalance),
        1 => Just(Step::FailOver),
    ]
}

fn take(cluster: &mut Simulation, zones: &mut [Option<usize>], step: Step) {
    match step {
        Step::Pass(seconds) => (0..seconds).for_each(|_| cluster.tick()),
        Step::Burst(sizes, population) => sizes.into_iter().for_each(|size| cluster.upload(size, population)),
        Step::Runs(inputs) => inputs.into_iter().for_each(|nth| cluster.submit(nth)),
        Step::Add((machine, disk, slots)) => {
            cluster.add_node_on(Hardware { zone: zones[machine], machine, disk, runs_max: Some(slots) });
        }
        Step::Schedule(node, scheduling) => cluster.schedule(node.index(cluster.nodes.len()), scheduling),
        Step::Maintain(node, begins) => {
            let (node, for_ms) = (node.get(&cluster.nodes).id.clone(), begins.then_some(86_400_000));
            cluster.world.accept(Command::MaintainNode { node, for_ms });
        }
        Step::SetPopulation(some, population) => {
            let all: Vec<_> = cluster.acknowledged.iter().collect();
            for index in some.iter().filter(|_| !all.is_empty()) {
                cluster.world.accept(set_population(all[index.index(all.len())], population));
            }
        }
        Step::Relabel(machine, zone) => {
            zones[machine] = zone;
            for node in cluster.nodes.iter_mut().filter(|node| node.hardware.machine == machine) {
                node.kill();
                node.hardware.zone = zone;
                node.start();
            }
            cluster.tick();
        }
        Step::StopOrStart(node) => match node.get_mut(&mut cluster.nodes) {
            node if node.is_alive => node.kill(),
            node => node.start(),
        },
        Step::Rebalance(wanted) => drop(cluster.world.accept(Command::Rebalance { wanted })),
        Step::FailOver => cluster.fail_over(),
    }
}

/// Returns whether the state stays the same for a while.
fn stays_quiet(cluster: &mut Simulation) -> bool {
    let before = cluster.world.view.clone();
    (0..QUIET_S).all(|_| {
        cluster.tick();
        cluster.world.view == before
    })
}

fn settle_and_check(cluster: &mut Simulation) {
    assert!((0..1_000).any(|_| stays_quiet(cluster)), "replicas keep moving");
    placement_checker::check_best_placement(cluster);
    placement_checker::check_reasons(cluster);
    invariants::check(&cluster.world.view);
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 100, ..histories(3, 8) })]

    #[test]
    fn replicas_stay_apart_whatever_the_operator_does(
        mut zones in vec(zones(), MACHINES),
        nodes in vec(node_specs(), 2..6),
        steps in vec(steps(), 10..50),
    ) {
        let mut cluster = Simulation::new(0);
        let (timing, limits) = (&mut cluster.world.timing, &mut cluster.world.limits);
        (timing.unreachable_after_ms, timing.down_after_ms, timing.repair_after_ms) = (2_000, 3_000, 15_000);
        (limits.copies_per_node_max, limits.copy_inputs_after_ms) = (2, 10_000);
        let first_files = [Step::Pass(1), Step::Burst(vec![20; 8], 2), Step::Pass(10)];
        for step in nodes.into_iter().map(Step::Add).chain(first_files).chain(steps) {
            take(&mut cluster, &mut zones, step);
        }
        settle_and_check(&mut cluster);

        for node in &mut cluster.nodes {
            node.start();
            cluster.world.accept(Command::MaintainNode { node: node.id.clone(), for_ms: None });
        }
        settle_and_check(&mut cluster);
        cluster.fail_over();
        assert!(stays_quiet(&mut cluster), "a new leader moves replicas");
    }
}
