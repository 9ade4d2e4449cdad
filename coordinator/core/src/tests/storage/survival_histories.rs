//! Really stops what [`crate::storage::survival`] calls safe, in random histories on random hardware. The checks look at the
//! virtual disks and machines, and share no code with the answer.

use super::survival::danger_of;
use crate::{
    data::commands::command::Command,
    storage::survival::votes::{Attendance, Attendee},
    tests::{simulated_cluster::Simulation, support::histories, virtual_node::Hardware},
};
use microtome_proto::{
    MaterialId,
    node::{Availability, Scheduling},
    placement::FailureDomain,
};
use proptest::{collection::vec, prelude::*, sample::Index};
use std::collections::BTreeSet;

const MACHINES: usize = 5;
const ZONES: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    Pass(usize),
    Upload(u64, u32),
    Drain(Index),
    KillNode(Index),
    SwitchOff(usize),
    /// Starts all that has stopped, and ends all maintenances.
    Recover,
    FailOver,
    ForceMaintenance(Index),
    /// Begins a maintenance and switches the machine off, if that is called safe.
    Patch(Index),
    /// Switches off the zone, the machine or the node of this node, if any such loss is said to be survived.
    Lose(usize, Index),
}

fn steps() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (1..10usize).prop_map(Step::Pass),
        4 => (0..40u64, prop_oneof![1 => Just(1), 20 => Just(2), 4 => Just(3)])
            .prop_map(|(size, population)| Step::Upload(size, population)),
        1 => any::<Index>().prop_map(Step::Drain),
        1 => any::<Index>().prop_map(Step::KillNode),
        1 => (0..MACHINES).prop_map(Step::SwitchOff),
        4 => Just(Step::Recover),
        1 => Just(Step::FailOver),
        1 => any::<Index>().prop_map(Step::ForceMaintenance),
        6 => any::<Index>().prop_map(Step::Patch),
        4 => (0..FailureDomain::ALL.len(), any::<Index>()).prop_map(|(of, node)| Step::Lose(of, node)),
    ]
}

struct Site {
    cluster: Simulation,
    /// By machine.
    zones: Vec<usize>,
    /// The machine of each coordinator.
    coordinators: Vec<usize>,
    machines_off: BTreeSet<usize>,
}

impl Site {
    /// What the leader learns by asking all servers.
    fn attendance(&self) -> Attendance {
        let attendee = |(id, machine): (_, &usize)| Attendee {
            id,
            url: format!("http://coordinator-{id}:7400"),
            machine: Some(machine.to_string()),
            runs: !self.machines_off.contains(machine),
        };
        let coordinators: Vec<_> = (1..).zip(&self.coordinators).map(attendee).collect();
        let silent = self.cluster.nodes.iter().filter(|node| !node.is_alive);
        Attendance {
            voters: vec![coordinators.iter().map(|one| one.id).collect()],
            coordinators,
            silent_nodes: silent.map(|node| node.id.clone()).collect(),
        }
    }

    fn has_majority_without(&self, machines: &BTreeSet<usize>) -> bool {
        let runs = |machine: &&usize| !self.machines_off.contains(machine) && !machines.contains(machine);
        2 * self.coordinators.iter().filter(runs).count() > self.coordinators.len()
    }

    /// The acknowledged files that a running node on another machine has, and to which readers are sent.
    fn readable_without(&self, machines: &BTreeSet<usize>) -> BTreeSet<MaterialId> {
        let mut readable = BTreeSet::new();
        for node in self.cluster.nodes.iter().filter(|node| node.is_alive && !machines.contains(&node.hardware.machine))
        {
            // One that has only just started may still count as down.
            if self.cluster.world.availability(&node.id) == Availability::Down {
                continue;
            }
            for file in node.intact().filter(|file| self.cluster.acknowledged.contains(*file)) {
                if self.cluster.world.material(file).verified().any(|replica| replica.node == node.id) {
                    readable.insert(file.clone());
                }
            }
        }
        readable
    }

    fn machines_in_maintenance(&self) -> BTreeSet<usize> {
        let nodes = self.cluster.nodes.iter();
        let in_maintenance = nodes.filter(|node| self.cluster.node_record(&node.id).maintenance_until.is_some());
        in_maintenance.map(|node| node.hardware.machine).collect()
    }

    fn switch_off(&mut self, machines: &BTreeSet<usize>) {
        self.machines_off.extend(machines);
        for node in self.cluster.nodes.iter_mut().filter(|node| machines.contains(&node.hardware.machine)) {
            node.kill();
        }
    }

    fn set_maintenance(&mut self, nth: usize, for_ms: Option<u64>) {
        let node = self.cluster.nodes[nth].id.clone();
        self.cluster.world.accept(Command::MaintainNode { node, for_ms });
    }

    fn recover(&mut self) {
        self.machines_off.clear();
        for nth in 0..self.cluster.nodes.len() {
            self.cluster.nodes[nth].start();
            self.set_maintenance(nth, None);
        }
    }

    /// The machines that are in maintenance stop too, as they may at any moment.
    fn patch(&mut self, nth: usize) {
        let node = &self.cluster.nodes[nth];
        if danger_of(&self.cluster.world, &self.attendance(), &node.id).is_some() {
            return;
        }
        let mut others = self.machines_in_maintenance();
        others.remove(&node.hardware.machine);
        let before = self.readable_without(&others);
        self.set_maintenance(nth, Some(86_400_000));
        self.switch_off(&self.machines_in_maintenance());
        assert!(self.has_majority_without(&BTreeSet::new()), "the cluster has stopped");
        assert_eq!(self.readable_without(&BTreeSet::new()), before);
    }

    fn lose(&mut self, of: FailureDomain, nth: usize) {
        let status = self.cluster.world.placement_with(&self.attendance());
        if !status.losses.iter().any(|loss| loss.of == of && loss.is_survived) {
            return;
        }
        let machine = self.cluster.nodes[nth].hardware.machine;
        match of {
            FailureDomain::Zone => {
                self.switch_off(&(0..MACHINES).filter(|other| self.zones[*other] == self.zones[machine]).collect());
            }
            FailureDomain::Machine => self.switch_off(&[machine].into()),
            FailureDomain::Node => self.cluster.nodes[nth].kill(),
        }
        assert!(self.has_majority_without(&BTreeSet::new()), "the cluster has stopped: {status:?}");
        assert_eq!(self.readable_without(&BTreeSet::new()), self.cluster.acknowledged, "{status:?}");
    }

    fn take(&mut self, step: Step) {
        let count = self.cluster.nodes.len();
        // Nobody answers without a majority.
        if !self.has_majority_without(&BTreeSet::new()) {
            self.recover();
        }
        match step {
            Step::Pass(seconds) => (0..seconds).for_each(|_| self.cluster.tick()),
            Step::Upload(size, population) => self.cluster.upload(size, population),
            Step::Drain(node) => self.cluster.schedule(node.index(count), Scheduling::Draining),
            Step::KillNode(node) => self.cluster.nodes[node.index(count)].kill(),
            Step::SwitchOff(machine) => self.switch_off(&[machine].into()),
            Step::Recover => self.recover(),
            Step::FailOver => self.cluster.fail_over(),
            Step::ForceMaintenance(node) => self.set_maintenance(node.index(count), Some(86_400_000)),
            Step::Patch(node) => self.patch(node.index(count)),
            Step::Lose(of, node) => self.lose(FailureDomain::ALL[of], node.index(count)),
        }
    }

    /// An answer that always refuses would pass all other checks.
    fn assert_no_needless_refusal(&self) {
        for node in &self.cluster.nodes {
            let machine = [node.hardware.machine].into();
            let is_safe =
                self.has_majority_without(&machine) && self.readable_without(&machine) == self.cluster.acknowledged;
            let danger = danger_of(&self.cluster.world, &self.attendance(), &node.id);
            assert_eq!(danger.is_none(), is_safe, "{danger:?}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 100, ..histories(8, 24) })]

    #[test]
    fn what_is_called_safe_can_be_stopped(
        zones in vec(0..ZONES, MACHINES),
        further_nodes in vec(0..MACHINES, 0..4),
        coordinators in prop_oneof![3 => Just(vec![0, 1, 2]), 1 => vec(0..MACHINES, 1..6)],
        steps in vec(steps(), 20..60),
    ) {
        let mut cluster = Simulation::new(0);
        let timing = &mut cluster.world.timing;
        (timing.unreachable_after_ms, timing.down_after_ms, timing.repair_after_ms) = (2_000, 3_000, 15_000);
        for machine in (0..3).chain(further_nodes) {
            cluster.add_node_on(Hardware { zone: Some(zones[machine]), machine, disk: 10_000, runs_max: None });
        }
        let mut site = Site { cluster, zones, coordinators, machines_off: BTreeSet::new() };
        let first_files = [Step::Pass(1), Step::Upload(20, 2), Step::Upload(20, 2), Step::Upload(20, 2), Step::Pass(8)];
        for step in first_files.into_iter().chain(steps) {
            site.take(step);
        }
        site.recover();
        site.take(Step::Pass(40));
        site.assert_no_needless_refusal();
    }
}
