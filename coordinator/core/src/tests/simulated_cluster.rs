//! An in-memory cluster: the real state machine, planner, orders and reconciliation, with virtual nodes.

use super::{
    support::*,
    virtual_node::{DISK, Hardware, Holders, VirtualNode},
};
use crate::{
    answers::{orders::NodeOrders, standing::Standing},
    data::{
        commands::{command::Command, outcome::Outcome, recovery::RecoveryCommand, retention::RetentionCommand},
        records::{
            materials::{MaterialRecord, Materials},
            nodes::{NodeRecord, Nodes},
            tombstones::DeletedMaterials,
        },
        state::reader::{MemoryState, TableReader},
    },
    safekeeping::retention::idle_expiry::touch_before_removal,
    storage::{
        concatenation::node_choice, nodes::observations::Observations, placement::upload_target::candidates,
        second_copies::choice::SecondNode,
    },
    tests::storage::placement_checker,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId, Timestamp,
    internal::InventoryEntry,
    material::ReplicaState,
    node::Scheduling,
    run::{Output, Tails},
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Simulation {
    pub(super) world: TestCluster,
    pub(super) nodes: Vec<VirtualNode>,
    nodes_created: usize,
    /// Uploads whose senders wait for an answer.
    pub(super) sent: BTreeSet<MaterialId>,
    /// Those of all uploads whose senders were told that they have one copy.
    pub(super) accepted_alone: BTreeSet<MaterialId>,
    /// Acknowledged uploads that have not been deleted.
    pub(super) acknowledged: BTreeSet<MaterialId>,
    /// Acknowledged uploads whose last replica was on a wiped disk.
    pub(super) lost_with_disks: BTreeSet<MaterialId>,
    /// Total size of the moves started.
    pub(super) moved_bytes: u64,
    /// Parts that were uploaded.
    parts: Vec<MaterialId>,
    /// Number of expired materials.
    pub(super) expired: usize,
    /// Time and node of each material's last read.
    reads: BTreeMap<MaterialId, (Timestamp, NodeId)>,
    /// Whether the coordinators were restored from an older copy of their state.
    was_restored: bool,
}

impl Simulation {
    pub(super) fn new(nodes: usize) -> Self {
        let mut simulation = Self {
            world: TestCluster::new(),
            nodes: Vec::new(),
            nodes_created: 0,
            sent: BTreeSet::new(),
            accepted_alone: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            lost_with_disks: BTreeSet::new(),
            moved_bytes: 0,
            parts: Vec::new(),
            expired: 0,
            reads: BTreeMap::new(),
            was_restored: false,
        };
        for _ in 0..nodes {
            simulation.add_node();
        }
        simulation
    }

    /// A node with an empty disk joins.
    pub(super) fn add_node(&mut self) {
        self.add_node_on(Hardware { zone: None, machine: self.nodes_created, disk: DISK, runs_max: None });
    }

    pub(super) fn add_node_on(&mut self, hardware: Hardware) {
        self.nodes_created += 1;
        let name = format!("node-{}", self.nodes_created);
        let Outcome::Node { node } = self.world.accept(hardware.registration(&name)) else { panic!() };
        self.nodes.push(VirtualNode::new(name, node, hardware));
    }

    /// Simulates a leader change, which discards all observations.
    pub(super) fn fail_over(&mut self) {
        self.world.observations = Observations::new(self.world.now_ms);
    }

    /// The coordinators are restored from an older copy of their state; nodes register again.
    pub(super) fn restore(&mut self, earlier: MemoryState) {
        self.world.view = earlier;
        self.world.cache = Default::default();
        self.was_restored = true;
        self.fail_over();
        self.nodes.iter_mut().for_each(|node| node.is_new = true);
    }

    /// Recovers unknown materials as an administrator would. Returns their number.
    pub(super) fn recover(&mut self) -> usize {
        let view = &self.world.view;
        let is_known = |held: &InventoryEntry| {
            let (id, deleted) = (&held.material, view.get_record::<DeletedMaterials>(&held.material).unwrap());
            view.get_record::<Materials>(id).unwrap().is_some()
                || deleted.is_some_and(|deleted| deleted.covers(id, &held.blake3, held.generation))
        };
        let mut found = BTreeMap::<MaterialId, _>::new();
        for node in &self.nodes {
            for held in node.disk.values().filter(|held| !is_known(held)) {
                let material = found.entry(held.material.clone()).or_insert_with(|| found_material(held));
                material.copies.push((node.id.clone(), held.generation));
            }
        }
        let count = found.len();
        let materials = found.into_values().collect();
        let adopted = self.world.accept(Command::Recovery(RecoveryCommand::Adopt { materials }));
        let Outcome::Adopted { materials } = adopted else { panic!("{adopted:?}") };
        assert!(materials.iter().all(|adoption| adoption.adopted), "{materials:?}");
        self.world.accept(Command::Recovery(RecoveryCommand::EndReview { revoke: false }));
        count
    }

    /// Destroys a node and its disk, and adds a new node.
    pub(super) fn wipe(&mut self, nth: usize) {
        let dead = self.remove_disk(nth);
        self.world.apply(Command::RemoveNode { node: dead, force: true });
        self.add_node();
    }

    /// Removes a disk. Materials without an intact replica elsewhere are lost.
    fn remove_disk(&mut self, nth: usize) -> NodeId {
        let gone = self.nodes.remove(nth);
        self.reads.retain(|_, (_, node)| *node != gone.id);
        for material in gone.disk.keys() {
            if self.is_on_no_disk(material) || self.has_only_undetected_damage(material) {
                self.lost_with_disks.insert(material.clone());
                self.lose_concatenation(material);
            }
        }
        gone.id
    }

    /// Corrupts one replica of a material that has at least two intact ones.
    pub(super) fn corrupt(&mut self, nth: usize) {
        let Some(material) = self.acknowledged.iter().nth(nth % self.acknowledged.len().max(1)).cloned() else {
            return;
        };
        let record = self.world.material(&material);
        let counts =
            |node: &NodeId| record.replica(node).is_some_and(|replica| replica.state == ReplicaState::Verified);
        let is_sound = |node: &VirtualNode| counts(&node.id) && node.intact().any(|it| *it == material);
        let mut holders: Vec<_> = self.nodes.iter_mut().filter(|node| is_sound(node)).collect();
        if holders.len() >= 2 && record.spec.population >= 2 {
            let nth = nth / 7 % holders.len();
            holders[nth].corrupt(&material);
        }
    }

    /// Returns whether all counted replicas have undetected damage. In this double fault, an intact replica marked for
    /// deletion is still deleted.
    fn has_only_undetected_damage(&self, material: &MaterialId) -> bool {
        let Some(record) = self.world.view.get_record::<Materials>(material).unwrap() else { return false };
        let trusted = self.nodes.iter().filter(|node| record.verified().any(|replica| replica.node == node.id));
        let mut sound = trusted.map(|node| node.intact().any(|sound| sound == material)).peekable();
        sound.peek().is_some() && !sound.any(|is_sound| is_sound)
    }

    fn is_on_no_disk(&self, material: &MaterialId) -> bool {
        !self.nodes.iter().any(|node| node.intact().any(|sound| sound == material))
    }

    /// Marks a pending concatenation and its other parts as lost along with `part`.
    fn lose_concatenation(&mut self, part: &MaterialId) {
        let record = |id: &MaterialId| self.world.view.get_record::<Materials>(id).unwrap();
        let Some(whole) = record(part).and_then(|record| record.taken_by().cloned()) else { return };
        if self.is_on_no_disk(&whole) {
            let parts = record(&whole).and_then(|record| record.pending_parts().map(<[_]>::to_vec));
            self.lost_with_disks.extend(parts.into_iter().flatten().chain([whole]));
        }
    }

    pub(super) fn upload(&mut self, size: u64, population: u32) {
        let world = &mut self.world;
        let Ok(candidates) = world.candidates(size) else { return };
        let best = &candidates[0];
        let mut command = create(size, population, best);
        if population >= 2 && self.nodes_created >= 2 {
            let second = match world.snapshot().second_node(best, size, true, &[]).unwrap() {
                SecondNode::Found(node) => Some(node),
                SecondNode::LacksRoom(_) => return,
                SecondNode::Expected | SecondNode::Nobody => None,
            };
            command = with_second(second.as_ref(), command);
        }
        let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
        self.sent.insert(material.clone());
        self.receive(best, material, generation, size);
    }

    /// Starts a partial upload, not always on the same node as the others.
    pub(super) fn upload_part(&mut self, size: u64, nth: usize) {
        let world = &mut self.world;
        let sender = if nth.is_multiple_of(3) { "another" } else { "sender" };
        let found = candidates(&world.snapshot(), size, Some(sender)).unwrap();
        let Ok(candidates) = found else { return };
        let node = &candidates[0].node;
        let Outcome::Material { material, generation, .. } = world.accept(create_part(size, node)) else { panic!() };
        self.parts.push(material.clone());
        self.receive(node, material, generation, size);
    }

    /// Concatenates all complete parts. The sender waits for the result.
    pub(super) fn concatenate_parts(&mut self) {
        let world = &mut self.world;
        let is_whole = |id: &&MaterialId| {
            let record = world.view.get_record::<Materials>(id).unwrap();
            record.is_some_and(|it| it.blake3.is_some() && !it.is_deleted() && it.taken_by().is_none())
        };
        let parts: Vec<_> = self.parts.iter().filter(is_whole).cloned().collect();
        let found =
            node_choice::candidates(&world.view, &world.observations, &parts, world.now_ms, &world.timing).unwrap();
        let Some(Ok(candidates)) = found.filter(|_| !parts.is_empty()) else { return };
        let created = world.accept(concatenate(&parts, &candidates[0].node));
        let Outcome::Material { material, .. } = created else { panic!() };
        self.sent.insert(material);
    }

    fn receive(&mut self, node: &NodeId, material: MaterialId, generation: Generation, size: u64) {
        if let Some(node) = self.nodes.iter_mut().find(|other| other.id == *node && other.is_alive) {
            node.receive(material, generation, size);
        } else {
            self.world.accept(replica_gone(&material, node, generation));
        }
    }

    pub(super) fn submit(&mut self, nth: usize) {
        if let Some(material) = self.acknowledged.iter().nth(nth % self.acknowledged.len().max(1)).cloned() {
            self.world.submit(&[&material]);
        }
    }

    pub(super) fn delete(&mut self, nth: usize) {
        if let Some(material) = self.acknowledged.iter().nth(nth % self.acknowledged.len().max(1)).cloned() {
            self.acknowledged.remove(&material);
            self.lost_with_disks.remove(&material);
            self.world.accept(Command::DeleteMaterial { material });
        }
    }

    /// Gives a material an expiry date or an idle timeout.
    pub(super) fn set_expiry(&mut self, nth: usize, seconds: u64, is_idle: bool) {
        let Some(material) = self.acknowledged.iter().nth(nth % self.acknowledged.len().max(1)).cloned() else {
            return;
        };
        let (expires_at, idle_s) = if is_idle {
            (None, Some(Some(seconds)))
        } else {
            (Some(Some(self.world.at().plus_millis(seconds * 1_000))), None)
        };
        self.world.apply(Command::Retention(RetentionCommand::Set {
            material,
            name: None,
            population: None,
            expires_at,
            idle_s,
        }));
    }

    /// Reads a material on a connected node.
    pub(super) fn read(&mut self, nth: usize) {
        let Some(material) = self.acknowledged.iter().nth(nth % self.acknowledged.len().max(1)) else { return };
        let connected = self.nodes.iter_mut().filter(|node| node.is_connected());
        for node in connected {
            if node.read(material) {
                self.reads.insert(material.clone(), (self.world.at(), node.id.clone()));
                return;
            }
        }
    }

    /// Asserts that each expiring material is past its date or was not read recently.
    fn assert_may_expire(&mut self, due: &[(MaterialId, Timestamp)]) {
        for (material, _) in due {
            let record = self.world.view.get_record::<Materials>(material).unwrap();
            let Some(record) = record.filter(|record| !record.is_deleted()) else { continue };
            let is_old = record.spec.terms.expires_at.is_some_and(|expires_at| expires_at <= self.world.at());
            let idle_ms = record.spec.terms.idle_s.unwrap_or(0) * 1_000;
            let is_unread = |(read_at, _): &(Timestamp, NodeId)| self.world.at().millis_since(*read_at) >= idle_ms;
            assert!(is_old || self.reads.get(material).is_none_or(is_unread), "{material} was read: {record:?}");
            self.acknowledged.remove(material);
            self.lost_with_disks.remove(material);
            self.expired += 1;
        }
    }

    /// Advances by a second: nodes work and send heartbeats, and the leader plans.
    pub(super) fn tick(&mut self) {
        self.world.now_ms += 1_000;
        for nth in 0..self.nodes.len() {
            if self.nodes[nth].is_alive {
                let holders = self.holders();
                self.nodes[nth].work(&holders);
            }
            if self.nodes[nth].is_connected() {
                self.communicate(nth);
            }
        }
        let world = &mut self.world;
        world.observations.tick(world.now_ms, &world.timing, world.limits.failure_pause_ms);
        for command in self.world.plan() {
            let moved = self.moves(&command);
            placement_checker::check_deletion(self, &command);
            if let Command::Retention(RetentionCommand::Expire { due }) = &command {
                self.assert_may_expire(due);
            }
            // A rejection is fine: another command may have been applied since planning.
            if let Outcome::Rejected { .. } = self.world.apply(command) {
                continue;
            }
            self.moved_bytes += moved;
        }
        self.answer_senders();
        self.assert_nothing_lost();
    }

    fn holders(&self) -> Holders {
        let alive = self.nodes.iter().filter(|node| node.is_alive);
        alive.map(|node| (url(&node.name), node.intact().cloned().collect())).collect()
    }

    fn moves(&self, command: &Command) -> u64 {
        let Command::MoveReplica { material, .. } = command else { return 0 };
        self.world.material(material).size
    }

    /// Sets a node's scheduling state.
    pub(super) fn schedule(&mut self, nth: usize, scheduling: Scheduling) {
        let node = self.nodes[nth].id.clone();
        self.world.accept(Command::ScheduleNode { node, scheduling });
    }

    /// Removes a node without force and, if that succeeds, adds a new one.
    pub(super) fn remove(&mut self, nth: usize) {
        let command = Command::RemoveNode { node: self.nodes[nth].id.clone(), force: false };
        if self.world.apply(command) == Outcome::Done {
            self.remove_disk(nth);
            self.add_node();
        }
    }

    /// Runs one second of communication between a node and the coordinator.
    fn communicate(&mut self, nth: usize) {
        if self.nodes[nth].is_new {
            self.register(nth);
        }
        for report in self.nodes[nth].reports() {
            self.report(nth, report);
        }
        self.finish_runs(nth);
        let (world, node) = (&mut self.world, &mut self.nodes[nth]);
        let again = world.receive_heartbeat(&node.id, &node.heartbeat());
        node.retain_reads(&again);
        let NodeOrders { orders, holds_last_replica: keeps_last } = world.node_orders(&node.id);
        orders.into_iter().for_each(|order| node.execute(order));
        // The leader requests an inventory.
        node.is_new |= keeps_last
            || world.observations.observation(&node.id).is_some_and(|observation| !observation.inventory_reported);
    }

    fn register(&mut self, nth: usize) {
        let (world, node) = (&mut self.world, &mut self.nodes[nth]);
        node.is_new = false;
        let Outcome::Node { node: id } = world.accept(node.hardware.registration(&node.name)) else { panic!() };
        // It keeps its id unless the state was restored to before it joined.
        assert!(id == node.id || self.was_restored);
        node.id = id;
        world.observations.registered(&node.id, world.now_ms, world.at(), &node.report(), &world.timing);
        let inventory = node.inventory();
        let dropped = world.reconcile(&node.id, &inventory);
        world.observations.inventory_reconciled(&node.id);
        dropped.iter().for_each(|material| node.delete_replica(material));
        for held in inventory.held.iter().filter(|held| !dropped.contains(&held.material)) {
            self.acknowledge(&held.material);
        }
    }

    fn report(&mut self, nth: usize, report: Command) {
        if let Command::ReplicaGone { material, .. } = &report
            && let Some(read) = touch_before_removal(&self.world.view, self.world.at(), [material]).unwrap()
        {
            self.world.accept(read);
        }
        let outcome = self.world.apply(report.clone());
        let Command::ReplicaVerified { material, .. } = &report else { return };
        match outcome {
            Outcome::Done => self.acknowledge(material),
            // A node keeps a replica whose report is rejected. The next inventory decides whether it counts.
            _ => self.nodes[nth].is_new = true,
        }
    }

    /// Records that the upload was acknowledged to the client.
    fn acknowledge(&mut self, material: &MaterialId) {
        let record = self.world.view.get_record::<Materials>(material).unwrap();
        // A part alone has no durability guarantee.
        let is_kept = |record: &MaterialRecord| {
            record.is_complete() && !record.is_deleted() && record.origin.is_none() && !record.is_partial()
        };
        if record.is_some_and(|record| is_kept(&record)) {
            self.acknowledged.insert(material.clone());
        }
    }

    /// Answers the senders as their nodes would. At that moment, any one node may be destroyed.
    fn answer_senders(&mut self) {
        for material in self.sent.clone() {
            let standing = match self.world.snapshot().standing(&material).unwrap() {
                Ok(Standing::Waiting) => continue,
                Ok(standing) => standing,
                // The sender of a node that is down tries again.
                Err(problem) if problem.code == Code::Unavailable => continue,
                Err(_) => {
                    self.sent.remove(&material);
                    continue;
                }
            };
            self.sent.remove(&material);
            let record = self.world.material(&material);
            let on_disks = self.nodes.iter().filter(|node| node.disk.contains_key(&material)).count();
            // A node can be destroyed after its report, and that is the one loss.
            let destroyed = self.nodes.iter().filter(|node| !node.is_alive && node.disk.is_empty());
            let destroyed = destroyed.filter(|node| record.verified().any(|copy| copy.node == node.id)).count();
            if standing == Standing::StoredAlone {
                self.accepted_alone.insert(material.clone());
            } else if record.spec.population >= 2 && self.nodes_created >= 2 && !record.is_deleted() {
                assert!(on_disks + destroyed >= 2, "{material} is acknowledged, and on {on_disks} disks: {record:?}");
            }
            self.acknowledge(&material);
        }
    }

    fn finish_runs(&mut self, nth: usize) {
        let id = self.nodes[nth].id.clone();
        for (run, attempt) in self.nodes[nth].finished_runs() {
            self.world.apply(Command::RunStarted { run: run.clone(), attempt });
            let created = self.world.apply(create_output(&run, attempt, &id));
            let Outcome::Material { material, generation, .. } = created else { continue };
            let held = inventory_entry(&material, generation, 10);
            self.world.accept(verified(&material, &id, generation, 10));
            self.nodes[nth].disk.insert(material.clone(), held);
            self.world.accept(Command::RunDone {
                run,
                attempt,
                outputs: vec![Output { name: "mask".to_owned(), material }],
                result: serde_json::Value::Null,
                bytes_moved: 0,
                logs: Tails::default(),
            });
        }
    }

    /// Asserts that every acknowledged material is on a disk, unless its disks were wiped.
    fn assert_nothing_lost(&self) {
        for material in self.acknowledged.difference(&self.lost_with_disks) {
            assert!(
                !self.is_on_no_disk(material),
                "the bytes of {material} are gone: {:?}",
                self.world.material(material)
            );
        }
    }

    /// Returns `None` if every material is fully replicated and the disks match the state, or else a description of a
    /// difference.
    pub(super) fn pending_work(&self) -> Option<String> {
        let members = self.nodes.len();
        let mut on_disks = BTreeMap::<(NodeId, MaterialId), Generation>::new();
        for node in &self.nodes {
            if let Some(pending_work) = node.pending_work(&self.lost_with_disks) {
                return Some(pending_work);
            }
            on_disks.extend(node.disk.iter().map(|(id, held)| ((node.id.clone(), id.clone()), held.generation)));
        }
        for entry in self.world.view.scan_records::<Materials>(&[], None) {
            let (id, record) = entry.unwrap();
            if self.lost_with_disks.contains(&id) {
                continue;
            }
            if record.pending_parts().is_some() {
                return Some(format!("{id} is not concatenated yet: {record:?}"));
            }
            if record.replicas.is_empty() {
                continue;
            }
            for replica in &record.replicas {
                let key = (replica.node.clone(), id.clone());
                if replica.state != ReplicaState::Verified || on_disks.remove(&key) != Some(replica.generation) {
                    return Some(format!("{id} on {} differs from the state: {record:?}", replica.node));
                }
            }
            if record.replicas.len() != members.min(record.spec.population as usize) {
                return Some(format!("{id} has the wrong number of replicas: {record:?}"));
            }
        }
        on_disks.retain(|(_, material), _| !self.lost_with_disks.contains(material));
        on_disks.into_keys().next().map(|key| format!("{key:?} is an orphan"))
    }

    /// Advances until the cluster has converged. Returns the number of seconds.
    pub(super) fn converge(&mut self, seconds_max: usize) -> usize {
        for seconds in 0..seconds_max {
            self.tick();
            if self.pending_work().is_none() && self.world.plan().is_empty() {
                return seconds;
            }
        }
        panic!("not converged after {seconds_max} s: {:?}; plan {:?}", self.pending_work(), self.world.plan());
    }

    pub(super) fn node_record(&self, id: &NodeId) -> NodeRecord {
        self.world.view.get_record::<Nodes>(id).unwrap().unwrap()
    }
}
