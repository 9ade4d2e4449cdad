//! A simulated cluster converges after faults and loses no data.

use crate::{
    data::commands::command::Command,
    tests::{invariants, simulated_cluster::Simulation, support::histories, virtual_node::VirtualNode},
};
use microtome_proto::{material::ReplicaState, node::Scheduling};
use proptest::prelude::*;

#[test]
fn a_healthy_cluster_accepts_uploads_and_converges() {
    let mut simulation = Simulation::new(3);
    simulation.tick();
    for _ in 0..20 {
        simulation.upload(30, 2);
    }
    let seconds = simulation.converge(20);
    assert_eq!(simulation.acknowledged.len(), 20);
    assert!(simulation.accepted_alone.is_empty());
    assert!(seconds <= 5, "{seconds} s for an upload of 3 s, whose second copy grows meanwhile");
}

#[test]
fn a_dead_nodes_replicas_are_recreated_and_the_surplus_is_deleted_on_its_return() {
    let mut simulation = Simulation::new(4);
    simulation.tick();
    for _ in 0..20 {
        simulation.upload(30, 2);
    }
    simulation.converge(20);
    simulation.nodes[1].kill();
    for _ in 0..20 {
        simulation.tick();
    }
    let gone = simulation.nodes[1].id.clone();
    let live = |simulation: &Simulation| {
        let snapshot = simulation.world.snapshot();
        simulation.acknowledged.iter().all(|id| snapshot.material(id).unwrap().unwrap().population_live == 2)
    };
    assert!(live(&simulation), "10 s of silence, 3 s of copying, and some to spare");
    simulation.nodes[1].start();
    simulation.converge(30);
    assert!(!simulation.node_record(&gone).instance.is_empty() && live(&simulation));
}

#[test]
fn parts_on_different_nodes_are_concatenated() {
    let mut simulation = Simulation::new(4);
    simulation.tick();
    for nth in 0..12 {
        simulation.upload_part(30, nth);
    }
    simulation.converge(20);
    simulation.concatenate_parts();
    // The concatenating node restarts.
    (0..3).for_each(|_| simulation.tick());
    simulation.nodes[0].kill();
    (0..5).for_each(|_| simulation.tick());
    simulation.nodes[0].start();
    simulation.converge(120);
    assert_eq!(simulation.acknowledged.len(), 1);
}

#[test]
fn idle_materials_expire_on_all_disks_and_read_ones_stay() {
    let mut simulation = Simulation::new(4);
    simulation.tick();
    for _ in 0..6 {
        simulation.upload(30, 2);
    }
    simulation.converge(20);
    (0..6).for_each(|nth| simulation.set_expiry(nth, 20, true));
    for second in 0..100 {
        simulation.read(0);
        // The leader and a node fail meanwhile.
        if second == 30 {
            simulation.fail_over();
            simulation.nodes[1].kill();
        }
        simulation.tick();
    }
    simulation.nodes[1].start();
    simulation.read(0);
    simulation.converge(15);
    assert_eq!((simulation.expired, simulation.acknowledged.len()), (5, 1));
    (0..60).for_each(|_| simulation.tick());
    assert_eq!(simulation.expired, 6);
    assert!(simulation.nodes.iter().all(|node| node.disk.is_empty()));
}

/// A surplus replica is marked for deletion, and then the other replica is lost.
#[test]
fn a_replica_marked_for_deletion_is_kept_if_it_is_the_last() {
    for dies in [false, true] {
        let mut simulation = Simulation::new(2);
        simulation.tick();
        simulation.upload(30, 1);
        simulation.converge(20);
        let m = simulation.acknowledged.first().unwrap().clone();
        let from = simulation.nodes.iter().position(|node| node.disk.contains_key(&m)).unwrap();
        let id = simulation.nodes[from].id.clone();
        simulation.schedule(from, Scheduling::Draining);
        while simulation.world.replica(&m, &id).unwrap().0 != ReplicaState::Dropping {
            simulation.tick();
        }
        if dies {
            simulation.nodes[from].kill();
            (0..15).for_each(|_| simulation.tick());
        }
        simulation.wipe(1 - from);
        simulation.nodes.iter_mut().for_each(VirtualNode::start);
        simulation.converge(30);
        assert_eq!(simulation.acknowledged.len(), 1);
    }
}

/// A clone completes unreported and is abandoned. Then its source disk is lost.
#[test]
fn an_abandoned_clone_counts_if_it_is_complete() {
    let mut simulation = Simulation::new(2);
    simulation.tick();
    simulation.upload(60, 1);
    let m = loop {
        simulation.tick();
        if let Some(m) = simulation.acknowledged.first() {
            break m.clone();
        }
    };
    simulation.world.accept(Command::UpdateMaterial { material: m.clone(), name: None, population: Some(2) });
    let first = simulation.nodes.iter().position(|node| node.disk.contains_key(&m)).unwrap();
    (0..4).for_each(|_| simulation.tick());
    simulation.nodes[first].is_cut_off = true;
    (0..9).for_each(|_| simulation.tick());
    simulation.nodes[1 - first].is_cut_off = true;
    (0..3).for_each(|_| simulation.tick());
    assert!(simulation.nodes[1 - first].disk.contains_key(&m));
    simulation.wipe(first);
    simulation.nodes.iter_mut().for_each(|node| node.is_cut_off = false);
    simulation.converge(30);
    assert_eq!(simulation.acknowledged.len(), 1);
}

#[derive(Debug, Clone)]
enum Fault {
    Pass(usize),
    Upload(u64, u32),
    Delete(usize),
    Submit(usize),
    Part(u64, usize),
    Join,
    Kill(usize),
    Start(usize),
    CutOff(usize),
    Rejoin(usize),
    Wipe(usize),
    Drain(usize),
    Uncordon(usize),
    Remove(usize),
    Rebalance(bool),
    Maintain(usize, bool),
    FailOver,
    Limit(usize, u64, bool),
    Read(usize),
    Rot(usize),
}

fn faults() -> impl Strategy<Value = Fault> {
    prop_oneof![
        6 => (1..15usize).prop_map(Fault::Pass),
        6 => (0..100u64, 1..4u32).prop_map(|(size, population)| Fault::Upload(size, population)),
        1 => any::<usize>().prop_map(Fault::Delete),
        2 => any::<usize>().prop_map(Fault::Submit),
        4 => (0..100u64, any::<usize>()).prop_map(|(size, nth)| Fault::Part(size, nth)),
        2 => Just(Fault::Join),
        2 => any::<usize>().prop_map(Fault::Kill),
        2 => any::<usize>().prop_map(Fault::Start),
        2 => any::<usize>().prop_map(Fault::CutOff),
        2 => any::<usize>().prop_map(Fault::Rejoin),
        1 => any::<usize>().prop_map(Fault::Wipe),
        2 => any::<usize>().prop_map(Fault::Drain),
        1 => any::<usize>().prop_map(Fault::Uncordon),
        1 => any::<usize>().prop_map(Fault::Remove),
        2 => any::<bool>().prop_map(Fault::Rebalance),
        2 => (any::<usize>(), any::<bool>()).prop_map(|(nth, begins)| Fault::Maintain(nth, begins)),
        1 => Just(Fault::FailOver),
        2 => (any::<usize>(), 1..60u64, any::<bool>()).prop_map(|(nth, seconds, idle)| Fault::Limit(nth, seconds, idle)),
        4 => any::<usize>().prop_map(Fault::Read),
        2 => any::<usize>().prop_map(Fault::Rot),
    ]
}

proptest! {
    #![proptest_config(histories(8, 12))]

    /// Uploads go on while one node is destroyed at any second, and the leader may change at another.
    #[test]
    fn the_loss_of_any_node_at_any_moment_costs_no_acknowledged_upload(
        sizes in proptest::collection::vec(0..100u64, 12),
        victim in 0..3usize,
        destroyed_at in 0..12usize,
        fail_over_at in 0..24usize,
    ) {
        let mut simulation = Simulation::new(3);
        simulation.tick();
        for (second, size) in sizes.into_iter().enumerate() {
            simulation.upload(size, 2);
            if second == fail_over_at {
                simulation.fail_over();
            }
            if second == destroyed_at {
                simulation.nodes[victim].kill();
                simulation.nodes[victim].disk.clear();
            }
            // It asserts that every acknowledged file is on a disk.
            simulation.tick();
        }
        (0..60).for_each(|_| simulation.tick());
        prop_assert!(simulation.accepted_alone.is_empty());
        for id in &simulation.acknowledged {
            prop_assert_eq!(simulation.world.snapshot().material(id).unwrap().unwrap().population_live, 2);
        }
        // Only a sender whose own node is gone still waits.
        for id in &simulation.sent {
            let record = simulation.world.material(id);
            prop_assert_eq!(&record.uploaded_to().unwrap().node, &simulation.nodes[victim].id);
        }
    }

    #[test]
    fn the_cluster_converges_once_faults_stop(faults in proptest::collection::vec(faults(), 0..60)) {
        let mut simulation = Simulation::new(5);
        simulation.tick();
        let count = simulation.nodes.len();
        for fault in faults {
            match fault {
                Fault::Pass(seconds) => (0..seconds).for_each(|_| simulation.tick()),
                Fault::Upload(size, population) => simulation.upload(size, population),
                Fault::Delete(nth) => simulation.delete(nth),
                Fault::Submit(nth) => simulation.submit(nth),
                Fault::Part(size, nth) => simulation.upload_part(size, nth),
                Fault::Join => simulation.concatenate_parts(),
                Fault::Kill(nth) => simulation.nodes[nth % count].kill(),
                Fault::Start(nth) => simulation.nodes[nth % count].start(),
                Fault::CutOff(nth) => simulation.nodes[nth % count].is_cut_off = true,
                Fault::Rejoin(nth) => simulation.nodes[nth % count].is_cut_off = false,
                Fault::Wipe(nth) => simulation.wipe(nth % count),
                Fault::Drain(nth) => simulation.schedule(nth % count, Scheduling::Draining),
                Fault::Uncordon(nth) => simulation.schedule(nth % count, Scheduling::Active),
                Fault::Remove(nth) => simulation.remove(nth % count),
                Fault::Rebalance(wanted) => drop(simulation.world.accept(Command::Rebalance { wanted })),
                Fault::Maintain(nth, begins) => {
                    let (node, for_ms) = (simulation.nodes[nth % count].id.clone(), begins.then_some(20_000));
                    simulation.world.accept(Command::MaintainNode { node, for_ms });
                }
                Fault::FailOver => simulation.fail_over(),
                Fault::Limit(nth, seconds, is_idle) => simulation.set_expiry(nth, seconds, is_idle),
                Fault::Read(nth) => simulation.read(nth),
                Fault::Rot(nth) => simulation.corrupt(nth),
            }
        }
        for nth in 0..count {
            simulation.nodes[nth].start();
            simulation.nodes[nth].is_cut_off = false;
            simulation.schedule(nth, Scheduling::Active);
        }
        simulation.converge(150);
        invariants::check(&simulation.world.view);
    }
}
