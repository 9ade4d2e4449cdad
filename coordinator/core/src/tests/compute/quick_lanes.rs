//! Short work starts while a batch fills all slots, and a run can have more memory than its package asks for.

use super::runs_batches_and_schedules::batch_over;
use crate::{
    data::{
        commands::{command::Command, outcome::Outcome},
        records::runs::RunOptions,
    },
    tests::support::{GIB, TestCluster, create_run, report},
};
use microtome_proto::{
    MaterialId, NodeId, RunId, capacity::RunCapacity, internal::Order, node::NodeReport, run::RunState,
};
use serde_json::{Value, json};

fn square(side: u32) -> Value {
    json!({ "region": { "type": "Polygon", "coordinates": [[[0, 0], [side, 0], [side, side], [0, side], [0, 0]]] } })
}

/// The only slot is taken, and another run of the batch waits.
fn busy_node() -> (TestCluster, NodeId, MaterialId) {
    let mut world = TestCluster::new();
    world.limits.runs_per_node_max = 1;
    let node = world.nodes(1).remove(0);
    let slides = [(); 2].map(|()| world.stored(5, 1, &[&node]));
    world.start_batch(batch_over(&[&slides[0], &slides[1]]));
    assert_eq!(world.plan_and_apply().len(), 1);
    (world, node, slides[0].clone())
}

fn submit(world: &mut TestCluster, slide: &MaterialId, pipeline: &str, parameters: Value) -> RunId {
    let Command::CreateRun(mut new) = create_run(None, vec![slide.clone()]) else { panic!() };
    new.pipeline = pipeline.to_owned();
    new.parameters = parameters;
    let Outcome::Run { run } = world.accept(Command::CreateRun(new)) else { panic!() };
    run
}

#[test]
fn one_small_region_and_one_installation_start_beside_a_batch() {
    let (mut world, node, slide) = busy_node();
    let runs = [
        ("ihc", square(20_000)),
        ("ihc", json!({})),
        ("own@1.0.0", square(10)),
        ("ihc", square(4_000)),
        ("nuclei", square(10)),
        ("install", json!({})),
    ]
    .map(|(pipeline, parameters)| submit(&mut world, &slide, pipeline, parameters));
    let started = [3, 5].map(|nth| Command::AssignRun { run: runs[nth].clone(), node: node.clone() });
    assert_eq!(world.plan_and_apply(), started);
    assert_eq!(world.run_for(20, &[&node]), []);
    world.finish(&runs[3]);
    world.plan_and_apply();
    assert_eq!(world.run(&runs[4]).state, RunState::Initializing);
    assert_eq!(world.run(&RunId::from_counter(2)).state, RunState::Waiting, "the batch gets no lane");
}

#[test]
fn a_lane_needs_free_memory() {
    let (mut world, node, slide) = busy_node();
    submit(&mut world, &slide, "ihc", square(10));
    for (memory_mb, started) in [(100, 0), (1_000, 1)] {
        let programs = Some(Box::new(RunCapacity { memory_mb, ..RunCapacity::default() }));
        world.beat_as(&node, NodeReport { programs, ..report(100 * GIB) });
        assert_eq!(world.plan().len(), started);
    }
}

#[test]
fn more_memory_reaches_the_node_and_is_the_same_work() {
    let mut world = TestCluster::new();
    let node = world.nodes(1).remove(0);
    let slide = world.stored(5, 1, &[&node]);
    let mut batch = batch_over(&[&slide]);
    batch.options = RunOptions { memory_mb: Some(9_000), ..RunOptions::default() };
    world.start_batch(batch);
    world.plan_and_apply();
    let orders = world.orders(&node);
    let [Order::Run { run, parameters, .. }] = &orders[..] else { panic!("{orders:?}") };
    assert_eq!(parameters.memory_mb, Some(9_000));
    world.finish(run);
    let repeated = world.start_batch(batch_over(&[&slide]));
    assert_eq!(world.batch(&repeated).runs.earlier, 1);
}
