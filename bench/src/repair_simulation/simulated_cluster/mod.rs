//! A simulated cluster: the coordinator's real state, observations, planner and orders, on virtual nodes and a virtual
//! clock.

mod invariants;
mod operator;

use super::{
    metrics::{DiskUtilisation, Tally},
    simulated_nodes::{BANDWIDTH, CompletedClone, Pull, VirtualNode, advance},
};
use crate::large_state_generator::{self, ClusterSize, url};
use microtome_coordinator::core::{
    answers::orders::orders,
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            outcome::Outcome,
        },
        encoding::{key_encoding, stored_records::StateError},
        records::materials::{MaterialRecord, Materials, replicas::ReplicasByNode},
        state::reader::{MemoryState, TableReader as _},
    },
    plan::plan,
    storage::{
        nodes::{
            observations::{HeartbeatTimeouts, Observations},
            plan_context::PlannerLimits,
            snapshot::ClusterSnapshot,
        },
        placement::room::assigned_bytes,
        replicas::{planner_cache::PlannerCache, survey::ChangedMaterials},
    },
};
use microtome_proto::{
    Generation, MaterialId, NodeId, Timestamp, internal::Order, limits::ORDERS_MAX, material::ReplicaState,
};
use rand::rngs::StdRng;
use rustix::time::{ClockId, clock_gettime};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Planning interval, as in production.
const ROUND_MS: u64 = 500;
const HEARTBEAT_MS: u64 = 1_000;

pub(crate) struct SimulatedCluster {
    view: MemoryState,
    planner_cache: PlannerCache,
    touched: ChangedMaterials,
    observed: Observations,
    pub(crate) now_ms: u64,
    timing: HeartbeatTimeouts,
    limits: PlannerLimits,
    pub(crate) nodes: Vec<VirtualNode>,
    /// Node index by id and by URL.
    node_index: BTreeMap<String, usize>,
    pub(crate) tally: Tally,
    /// Nodes that were unreachable in the last planning round.
    unreachable: BTreeSet<NodeId>,
    /// Replica count of the material that last got a clone. Reset when `unreachable` changes.
    population: usize,
    draining: BTreeSet<NodeId>,
}

impl SimulatedCluster {
    /// Creates a cluster with all nodes up and all materials fully replicated.
    pub(crate) fn new(size: ClusterSize, rng: &mut StdRng) -> Result<Self, StateError> {
        let (view, ids) = large_state_generator::generate(size, rng)?;
        let mut node_index = BTreeMap::new();
        let mut nodes = Vec::new();
        for (nth, id) in ids.into_iter().enumerate() {
            node_index.insert(id.to_string(), nth);
            node_index.insert(url(nth), nth);
            let (mut stored, mut materials) = (0, 0);
            for entry in view.scan_keys::<ReplicasByNode>(&key_encoding::node(&id), None) {
                stored += view.get_record::<Materials>(&entry?.1)?.map_or(0, |record| record.size);
                materials += 1;
            }
            let (disk_total, pulls) = (size.disk_total(), BTreeMap::new());
            let (is_up, bandwidth, needs_orders) = (true, BANDWIDTH, false);
            nodes.push(VirtualNode { id, is_up, bandwidth, disk_total, stored, materials, pulls, needs_orders });
        }
        let mut cluster = Self {
            view,
            planner_cache: PlannerCache::default(),
            touched: ChangedMaterials::default(),
            observed: Observations::new(0),
            now_ms: 0,
            // Measure the cloning time, not the delay before it.
            timing: HeartbeatTimeouts { repair_after_ms: 0, ..HeartbeatTimeouts::default() },
            limits: PlannerLimits::default(),
            nodes,
            node_index,
            tally: Tally::default(),
            unreachable: BTreeSet::new(),
            population: 0,
            draining: BTreeSet::new(),
        };
        cluster.beat()?;
        Ok(cluster)
    }

    pub(crate) fn disk_utilisation(&self) -> DiskUtilisation {
        DiskUtilisation::of(self.nodes.iter().filter(|node| node.is_up).map(VirtualNode::used))
    }

    /// Fails nodes permanently, including their disks.
    pub(crate) fn lose(&mut self, nodes: &[usize]) -> Result<(), StateError> {
        self.disconnect(nodes);
        let mut materials = BTreeSet::new();
        for &nth in nodes {
            for entry in self.view.scan_keys::<ReplicasByNode>(&key_encoding::node(&self.nodes[nth].id), None) {
                materials.insert(entry?.1);
            }
        }
        for material in materials {
            if let Some(record) = self.view.get_record::<Materials>(&material)? {
                let left = self.reachable_replicas(&record);
                let lost = (record.spec.population as usize).saturating_sub(left);
                self.tally.lost(material, record.size, lost, left);
            }
        }
        Ok(())
    }

    pub(crate) fn disconnect(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|&nth| self.nodes[nth].is_up = false);
    }

    pub(crate) fn reconnect(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|&nth| self.nodes[nth].is_up = true);
        // Stalled clones may have a source again.
        self.nodes.iter_mut().for_each(|node| node.needs_orders = true);
    }

    /// Advances clones, heartbeats and planning by one round. Returns whether anything happened.
    pub(crate) fn step(&mut self) -> Result<bool, StateError> {
        self.now_ms += ROUND_MS;
        let (arrived, moved) = advance(&mut self.nodes, ROUND_MS);
        self.tally.copied += moved;
        for arrived in arrived {
            self.verified(arrived)?;
        }
        if self.now_ms.is_multiple_of(HEARTBEAT_MS) {
            self.beat()?;
        }
        self.observed.tick(self.now_ms, &self.timing, self.limits.failure_pause_ms);
        let start = cpu_time();
        self.planner_cache.note(std::mem::take(&mut self.touched));
        let (now_ms, at) = (self.now_ms, self.at());
        let commands =
            plan(&self.view, &mut self.planner_cache, &self.observed, now_ms, at, &self.timing, &self.limits)?;
        self.tally.round(cpu_time().saturating_sub(start), commands.len());
        self.update_unreachable();
        let is_busy = moved > 0 || !commands.is_empty() || !self.planner_cache.has_surveyed_all();
        let are_added =
            commands.iter().any(|command| matches!(command, Command::AddReplica { .. } | Command::MoveReplica { .. }));
        for command in commands {
            self.check_and_apply(command)?;
        }
        if are_added {
            self.check_limits()?;
        }
        Ok(is_busy)
    }

    /// Core CPU time to process one heartbeat from each node and compute its orders.
    pub(crate) fn second_of_heartbeats(&self) -> Result<Duration, StateError> {
        let mut observed = self.observed.clone();
        let beats: Vec<_> = self.nodes.iter().filter(|node| node.is_up).map(|it| (&it.id, it.heartbeat())).collect();
        let start = cpu_time();
        for (node, beat) in &beats {
            observed.heartbeat(
                node,
                self.now_ms,
                self.at(),
                beat,
                assigned_bytes(&self.view, node, beat)?,
                &self.timing,
            );
            orders(&self.snapshot(&observed), node)?;
        }
        Ok(cpu_time().saturating_sub(start))
    }

    fn snapshot<'a>(&'a self, observed: &'a Observations) -> ClusterSnapshot<'a> {
        ClusterSnapshot {
            view: &self.view,
            observations: observed,
            now_ms: self.now_ms,
            timing: &self.timing,
            limits: &self.limits,
        }
    }

    fn at(&self) -> Timestamp {
        Timestamp::from_millis(i64::try_from(self.now_ms).unwrap_or(i64::MAX))
    }

    fn apply(&mut self, command: Command) -> Result<Outcome, StateError> {
        let (changes, outcome) = apply(&self.view, &Proposal { at: self.at(), by: None, command })?;
        self.touched.note(&self.view, &changes);
        for (key, record) in changes {
            match record {
                Some(record) => self.view.insert(key, record),
                None => self.view.remove(&key),
            };
        }
        Ok(outcome)
    }

    fn verified(
        &mut self,
        CompletedClone { nth, material, generation, size }: CompletedClone,
    ) -> Result<(), StateError> {
        let blake3 = self.view.get_record::<Materials>(&material)?.and_then(|record| record.blake3);
        let (node, blake3) = (self.nodes[nth].id.clone(), blake3.unwrap_or_default());
        let report = Command::ReplicaVerified { material: material.clone(), node, generation, size, blake3 };
        // Rejected if the clone was abandoned in the meantime. A delete order follows.
        if self.apply(report)? == Outcome::Done {
            self.tally.arrived(&material, self.now_ms);
        }
        Ok(())
    }

    fn beat(&mut self) -> Result<(), StateError> {
        for nth in 0..self.nodes.len() {
            if self.nodes[nth].is_up {
                let (id, beat) = (self.nodes[nth].id.clone(), self.nodes[nth].heartbeat());
                self.observed.heartbeat(
                    &id,
                    self.now_ms,
                    self.at(),
                    &beat,
                    assigned_bytes(&self.view, &id, &beat)?,
                    &self.timing,
                );
                // Orders repeat until they are executed, so only fetch them after a change.
                if std::mem::take(&mut self.nodes[nth].needs_orders) {
                    let orders = orders(&self.snapshot(&self.observed), &id)?.orders;
                    self.nodes[nth].needs_orders = orders.len() >= ORDERS_MAX;
                    for order in orders {
                        self.execute_order(nth, order)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn execute_order(&mut self, nth: usize, order: Order) -> Result<(), StateError> {
        match order {
            Order::Copy { material, generation, size, sources, .. } => {
                let sources = sources.iter().filter_map(|url| self.node_index.get(url).copied()).collect();
                let pulls = &mut self.nodes[nth].pulls;
                let offset = pulls.get(&material).filter(|it| it.generation == generation).map_or(0, |it| it.offset);
                pulls.insert(material, Pull { generation, size, offset, sources });
            }
            Order::Drop { material, half: true, .. } => drop(self.nodes[nth].pulls.remove(&material)),
            Order::Drop { material, generation, half: false, .. } => self.delete_replica(nth, material, generation)?,
            Order::Follow { .. } | Order::Join { .. } | Order::Run { .. } | Order::Hold { .. } | Order::Stop { .. } => {
            }
        }
        Ok(())
    }

    fn delete_replica(&mut self, nth: usize, material: MaterialId, generation: Generation) -> Result<(), StateError> {
        let size = self.view.get_record::<Materials>(&material)?.map_or(0, |record| record.size);
        let node = &mut self.nodes[nth];
        if node.pulls.remove(&material).is_none() {
            node.stored -= size;
            node.materials -= 1;
        }
        let node = node.id.clone();
        self.apply(Command::ReplicaGone { material, node, generation })?;
        Ok(())
    }

    /// Checks a planned command against the invariants and applies it.
    fn check_and_apply(&mut self, command: Command) -> Result<(), StateError> {
        match &command {
            Command::AddReplica { material, node } | Command::MoveReplica { material, node, .. } => {
                let Some(record) = self.view.get_record::<Materials>(material)? else { return Ok(()) };
                self.check_placement(&record, node, matches!(command, Command::AddReplica { .. }))?;
                self.mark_needs_orders(node);
            }
            Command::DropReplica { material, node, .. } => {
                let Some(record) = self.view.get_record::<Materials>(material)? else { return Ok(()) };
                let state = record.replica(node).map(|replica| replica.state);
                let is_verified = state == Some(ReplicaState::Verified);
                let left = self.reachable_replicas(&record) - usize::from(is_verified);
                let holds = !is_verified || left >= record.spec.population as usize;
                self.tally.check_invariant(holds, || format!("a required replica was deleted: {record:?}"));
                let is_moved = record.verified().any(|replica| replica.replaces.as_ref() == Some(node));
                self.tally.in_vain += u64::from(!is_moved && !self.draining.contains(node));
                self.mark_needs_orders(node);
            }
            _ => {}
        }
        let description = format!("{command:?}");
        let outcome = self.apply(command)?;
        let rejected = matches!(outcome, Outcome::Rejected { .. });
        self.tally.check_invariant(!rejected, || format!("{description} was rejected: {outcome:?}"));
        Ok(())
    }

    fn mark_needs_orders(&mut self, node: &NodeId) {
        if let Some(&nth) = self.node_index.get(node.as_str()) {
            self.nodes[nth].needs_orders = true;
        }
    }

    /// Number of verified replicas on reachable nodes.
    fn reachable_replicas(&self, record: &MaterialRecord) -> usize {
        let is_up = |node: &NodeId| self.node_index.get(node.as_str()).is_some_and(|&nth| self.nodes[nth].is_up);
        record.verified().filter(|replica| is_up(&replica.node)).count()
    }
}

/// CPU time used by this thread.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), u32::try_from(time.tv_nsec).unwrap_or(0))
}
