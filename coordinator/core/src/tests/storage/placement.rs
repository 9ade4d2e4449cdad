//! The rule of placement, the account of room, and what the status says about them.

use crate::{
    answers::{
        alerts::delays::AlertDelays,
        node_operations::removal_preview::{RemovalMode, preview_removal},
    },
    data::commands::command::Command,
    storage::{
        placement::upload_target::{NoCandidate, candidates},
        replicas::{classification::nodes_of, population::next_page},
    },
    tests::{
        answers::alerts,
        support::{GIB, TestCluster, add, count_clones, register, register_labelled, report, schedule},
    },
};
use microtome_proto::{
    MaterialId, NodeId,
    hold::PatchHold,
    internal::Incoming,
    node::{NodeReport, Scheduling},
    placement::SetPopulation,
};

/// The first letter of a name is the node's zone.
fn in_zones<const N: usize>(names: [&str; N]) -> (TestCluster, [NodeId; N]) {
    let mut world = TestCluster::new();
    world.limits.trim_after_ms = 0;
    let nodes = names.map(|name| world.node(name, Some(&name[..1])));
    (world, nodes)
}

fn holders(world: &TestCluster, material: &MaterialId) -> Vec<NodeId> {
    nodes_of(world.material(material).verified())
}

fn maintain(world: &mut TestCluster, node: &NodeId, begins: bool) {
    world.accept(Command::MaintainNode { node: node.clone(), for_ms: begins.then_some(3_600_000) });
}

#[track_caller]
fn assert_waits(world: &TestCluster, text: &str) {
    let waits = world.placement().waits;
    assert!(waits.iter().any(|wait| wait.text.contains(text)), "{waits:?}");
}

#[test]
fn a_busy_node_is_waited_for_and_short_materials_go_before_drains_and_moves() {
    let (mut world, [a1, a2, b1, b2]) = in_zones(["a1", "a2", "b1", "b2"]);
    world.limits.copies_per_node_max = 1;
    let [close, drained, short] = [&[&a1, &a2][..], &[&a1, &b1], &[&a1]].map(|nodes| world.stored(5, 2, nodes));
    schedule(&mut world, &b1, Scheduling::Draining);
    assert_eq!(world.plan_and_apply(), [add(&short, &b2)]);
    assert_waits(&world, "The drain of b1 (n-3) waits with 1 material: b2 (n-4) is the best place, and busy");
    world.complete_transfer(&short, &b2);
    assert_eq!(world.plan_and_execute(), [add(&drained, &b2)]);
    world.plan_and_execute();
    assert_eq!(holders(&world, &close).len(), 3, "a move adds before it deletes");
    world.plan_and_execute();
    assert_eq!((holders(&world, &close), world.plan()), (vec![a1, b2], vec![]));
}

#[test]
fn a_drain_waits_for_its_zone_but_a_short_material_does_not() {
    let (mut world, n) = in_zones(["a1", "a2", "b1", "b2"]);
    let [a1, a2, b1, b2] = n.each_ref();
    let all = [&[a1, b1][..], &[a1, a2, b1], &[a1]].map(|nodes| world.stored(5, 2, nodes));
    maintain(&mut world, b2, true);
    assert!(preview_removal(&world.snapshot(), b1, RemovalMode::Drained).unwrap().1[0].contains("maintenance"));
    schedule(&mut world, b1, Scheduling::Draining);
    assert_eq!(world.run_for(5, &n.each_ref()), [add(&all[2], a2)]);
    assert_waits(&world, "The drain of b1 (n-3) waits with 2 materials: b2 (n-4) is in maintenance");
    maintain(&mut world, b2, false);
    world.run_for(5, &n.each_ref());
    assert!(all.iter().all(|material| holders(&world, material)[1] == *b2));
    assert_eq!(world.placement().summary, "the loss of any one zone or any one machine");
}

#[test]
fn a_drain_out_of_a_full_zone_warns_and_ends_and_the_status_names_the_disk() {
    let (mut world, [a1, a2, b1, b2]) = in_zones(["a1", "a2", "b1", "b2"]);
    let [large, small] = [7, 5].map(|gib| world.stored(gib * GIB, 2, &[&a1, &b1]));
    world.beat_as(&b2, report(6 * GIB));
    let warnings = preview_removal(&world.snapshot(), &b1, RemovalMode::Drained).unwrap().1;
    assert!(warnings[0].starts_with("1 material will be in fewer zones"), "{warnings:?}");
    schedule(&mut world, &b1, Scheduling::Draining);
    (0..3).for_each(|_| drop(world.plan_and_execute()));
    assert_eq!([&large, &small].map(|material| holders(&world, material)[1].clone()), [a2, b2.clone()]);
    let status = world.placement();
    assert_eq!(
        (status.misplaced, &*status.summary),
        (1, "the loss of any one machine (1 material without a second zone)")
    );
    let alerts = alerts::check(&mut world, &mut AlertDelays::default());
    assert!(
        alerts[0].summary.contains("fewer zones") && alerts[0].remedy.contains("b2 (n-4) has no room"),
        "{alerts:?}"
    );
    let explanation = world.snapshot().explain_placement(&large).unwrap().unwrap();
    let reasons: Vec<_> = explanation.nodes.iter().map(|node| node.reason.as_str()).collect();
    assert_eq!(reasons[1..], ["shares its zone with the replica on a1", "is being drained", "has no room for it"]);
    world.beat(&b2);
    world.plan_and_execute();
    assert_eq!(alerts::check(&mut world, &mut AlertDelays::default()), []);
}

#[test]
fn a_drain_relies_on_a_node_in_maintenance_only_while_it_runs() {
    let (mut world, n, m) = TestCluster::replicated(3);
    maintain(&mut world, &n[1], true);
    schedule(&mut world, &n[0], Scheduling::Draining);
    assert_eq!(count_clones(&world.run_for(20, &[&n[0], &n[2]])), 1);
    assert_waits(&world, "(n-1) waits with 1 material: node-2 (n-2) is in maintenance");
    world.run_for(10, &[&n[0], &n[1], &n[2]]);
    assert_eq!(holders(&world, &m), n[1..]);
}

#[test]
fn a_zone_keeps_its_replica_on_a_cordoned_node() {
    let (mut world, [a1, a2, b1]) = in_zones(["a1", "a2", "b1"]);
    let material = world.stored(5, 2, &[&a1, &a2, &b1]);
    schedule(&mut world, &b1, Scheduling::Cordoned);
    world.plan_and_execute();
    assert_eq!(holders(&world, &material), [a1, b1]);
}

#[test]
fn a_changed_zone_moves_replicas_but_another_spelling_or_a_forgotten_zone_does_not() {
    let (mut world, [a1, a2, a3]) = in_zones(["a1", "a2", "a3"]);
    let material = world.stored(5, 2, &[&a1, &a2]);
    world.accept(register_labelled("a1", Some("a"), &[("machine", "host")]));
    for same_zone in [register("a3", Some(" A")), register_labelled("a3", None, &[("machine", "HOST")])] {
        world.accept(same_zone);
        assert_eq!(world.plan(), []);
    }
    world.accept(register("a3", Some("b")));
    world.beat_as(&a1, report(50 * GIB));
    assert_eq!(world.plan(), [Command::MoveReplica { material, from: a1, node: a3 }], "the fuller disk gives it up");
}

#[test]
fn a_shared_disk_counts_once_and_one_machine_is_no_alarm() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    for name in ["node-1", "node-2"] {
        world.accept(register_labelled(name, None, &[("machine", "host"), ("file_system", "pool")]));
    }
    n.iter().for_each(|node| world.beat(node));
    world.stored(10 * GIB, 2, &[&n[0], &n[1]]);
    world.upload(30 * GIB, 1, &n[0]);
    let status = world.placement();
    assert_eq!((status.room / GIB, status.disk_total / GIB, status.misplaced), (50, 100, 0));
    assert_eq!(world.candidates(51 * GIB), Err(NoCandidate::Full));
    assert_eq!((&*status.summary, status.hints.len()), ("the loss of any one node", 1));
    assert_eq!(alerts::check(&mut world, &mut AlertDelays::default()), []);
}

#[test]
fn an_upload_counts_once_whether_reserved_or_preallocated_and_is_no_load_when_idle() {
    for (disk_free, disk_promised) in [(99 * GIB, 39 * GIB), (60 * GIB, 0)] {
        let (mut world, [node]) = in_zones(["a1"]);
        let (material, generation) = world.upload(40 * GIB, 1, &node);
        for arriving in [1, 0] {
            let incoming = vec![Incoming { material: material.clone(), generation, offset: GIB, check: None }];
            world.beat_with(&node, NodeReport { disk_promised, ..report(disk_free) }, incoming, Vec::new());
            let candidate = &candidates(&world.snapshot(), 1, None).unwrap().unwrap()[0];
            let used = world.snapshot().rebalance_preview().unwrap().nodes[0].used;
            assert_eq!(
                (candidate.room / GIB, world.placement().room / GIB, used, candidate.arriving),
                (60, 60, 0.4, arriving)
            );
            world.now_ms += 10_000;
        }
    }
}

#[test]
fn a_change_of_the_population_is_previewed_across_pages_and_lowers_only_on_request() {
    let (mut world, [a1, b1]) = in_zones(["a1", "b1"]);
    (0..1_010).for_each(|_| drop(world.stored(10, 1, &[&a1])));
    world.stored_in_lab(&a1);
    let [free, held] = [(); 2].map(|()| world.stored(10, 3, &[&a1]));
    world.accept(Command::SetHold {
        material: held.clone(),
        patch: PatchHold { keep_until: None, legal_hold: Some(Some("dispute".to_owned())) },
    });
    world.beat_as(&b1, report(10_055));
    assert_eq!(world.placement().below_default_population, 1_011);
    let page = |request| next_page(&world.snapshot(), &SetPopulation { population: 2, ..request }, world.at()).unwrap();
    let first = page(SetPopulation { all: true, ..SetPopulation::default() }).0;
    let last = page(SetPopulation { all: true, so_far: Some(first), ..SetPopulation::default() }).0;
    assert_eq!(
        (last.raised, last.kept_higher, last.added.bytes, last.unplaced.copies, last.next),
        (1_011, 2, 10_105, 5, None)
    );
    assert_eq!(page(SetPopulation { space: Some("lab".to_owned()), ..SetPopulation::default() }).1.len(), 1);
    assert_eq!(
        page(SetPopulation { materials: vec![free.clone(), held], lower: true, ..SetPopulation::default() }).1,
        [free]
    );
}
