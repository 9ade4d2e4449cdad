//! A test fixture with a cluster state and a leader's observations, driven by commands and heartbeats.

use super::support::*;
use crate::{
    answers::orders::{NodeOrders, orders},
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            deletions::DeletionCommand,
            materials::{NewConcatenation, NewUpload},
            outcome::Outcome,
        },
        encoding::stored_records::{Table, stored_key, stored_record},
        records::{
            cluster::{Meta, MetaRecord},
            listing::ScopesBuilt,
            materials::{MaterialRecord, Materials},
            runs::{RunRecord, Runs},
        },
        state::{
            node_directory::NodeDirectory,
            reader::{MemoryState, StateChange, StateReader, TableReader},
            since::RECOVERY,
        },
    },
    people::{
        access::{Action, Resource, Subject},
        owners::owner_of,
    },
    plan::plan,
    safekeeping::{recovery::inventory::reconcile_inventory, retention::idle_expiry::pending_reads},
    storage::{
        nodes::{
            observations::{HeartbeatTimeouts, Observations},
            plan_context::PlannerLimits,
            snapshot::ClusterSnapshot,
        },
        placement::{
            room::assigned_bytes,
            upload_target::{NoCandidate, candidates},
        },
        replicas::{planner_cache::PlannerCache, survey::ChangedMaterials},
        survival::votes::Attendance,
    },
};
use microtome_proto::{
    ClusterId, Code, Generation, MaterialId, NodeId, RunId, Timestamp, UserId,
    cluster::Healing,
    internal::{Heartbeat, Incoming, Inventory, InventoryResponse, Order, ReadsReport, RunBeat},
    limits::TRASH_KEPT_S,
    material::ReplicaState,
    node::{Availability, NodeReport},
    placement::PlacementStatus,
    protocol::PROTOCOL,
};
use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

thread_local! {
    /// Deterministic replacement for the random part of ids.
    static ID_COUNTER: Cell<u128> = const { Cell::new(0) };
}

fn next_random() -> u128 {
    ID_COUNTER.with(|counter| counter.replace(counter.get() + 1))
}

pub(super) struct TestCluster {
    pub(super) view: MemoryState,
    /// As the store keeps it. `None` until a test loads it.
    pub(super) directory: Option<Arc<NodeDirectory>>,
    /// The planner's cache and the changes since the last round.
    pub(super) cache: RefCell<(PlannerCache, ChangedMaterials)>,
    pub(super) observations: Observations,
    pub(super) now_ms: u64,
    pub(super) timing: HeartbeatTimeouts,
    pub(super) limits: PlannerLimits,
    /// Damage that nodes report in their next heartbeats.
    pub(super) damaged: BTreeMap<NodeId, Vec<(MaterialId, Generation)>>,
    /// Reads that nodes report in their next heartbeats.
    pub(super) uses: BTreeMap<NodeId, ReadsReport>,
}

impl TestCluster {
    /// Its trash keeps nothing, so that tests of replicas need not empty it.
    pub(super) fn new() -> Self {
        Self::at_protocol(PROTOCOL)
    }

    pub(super) fn at_protocol(protocol: u32) -> Self {
        let mut world = Self {
            view: MemoryState::new(),
            directory: None,
            cache: RefCell::default(),
            observations: Observations::new(0),
            now_ms: 0,
            timing: HeartbeatTimeouts::default(),
            limits: PlannerLimits { keep_deleted_s: 0, ..PlannerLimits::default() },
            damaged: BTreeMap::new(),
            uses: BTreeMap::new(),
        };
        world.accept(Command::FoundCluster { cluster: ClusterId::from_random(7), name: "lab".to_owned() });
        world.accept(Command::RaiseProtocol { protocol });
        world.index_scopes(1);
        let meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
        world.put::<Meta>(&(), &MetaRecord { keep_deleted_s: Some(0), ..meta });
        world
    }

    pub(super) fn turn_trash_on(&mut self) {
        self.limits.keep_deleted_s = TRASH_KEPT_S;
        self.accept(Command::Deletion(DeletionCommand::SetPeriod { keep_s: Some(TRASH_KEPT_S) }));
    }

    /// Builds the listing index in steps of `records`.
    pub(super) fn index_scopes(&mut self, records: usize) {
        while self.view.get_record::<Meta>(&()).unwrap().unwrap().scopes_built != ScopesBuilt::Everything {
            self.accept(Command::IndexScopes { records });
        }
    }

    /// Creates a cluster with a 5-byte material that is fully replicated on the first two nodes.
    pub(super) fn replicated(nodes: usize) -> (Self, Vec<NodeId>, MaterialId) {
        let mut world = Self::new();
        let n = world.nodes(nodes);
        let material = world.stored(5, 2, &[&n[0], &n[1]]);
        (world, n, material)
    }

    /// Creates a cluster with a 5-byte material that has one of its two replicas, on the first node.
    pub(super) fn under_replicated(nodes: usize) -> (Self, Vec<NodeId>, MaterialId) {
        let mut world = Self::new();
        let n = world.nodes(nodes);
        let material = world.stored(5, 2, &[&n[0]]);
        (world, n, material)
    }

    pub(super) fn at(&self) -> Timestamp {
        Timestamp::from_millis(1_700_000_000_000 + i64::try_from(self.now_ms).unwrap())
    }

    pub(super) fn apply(&mut self, command: Command) -> Outcome {
        let (changes, outcome) = self.decide(command);
        self.write(changes);
        outcome
    }

    /// Computes a command's changes without writing them. Like a proposer, assigns material ids if the protocol allows
    /// it.
    pub(super) fn decide(&self, mut command: Command) -> (Vec<StateChange>, Outcome) {
        if let Command::CreateMaterial(NewUpload { id, .. }) | Command::ConcatenateParts(NewConcatenation { id, .. }) =
            &mut command
            && self.view.get_record::<Meta>(&()).unwrap().unwrap().protocol() >= RECOVERY
        {
            *id = id.take().or_else(|| Some(MaterialId::from_random(self.at(), next_random())));
        }
        apply(&self.view, &Proposal { at: self.at(), by: None, command }).unwrap()
    }

    pub(super) fn write(&mut self, changes: Vec<StateChange>) {
        self.cache.get_mut().1.note(&self.view, &changes);
        for (key, record) in changes {
            NodeDirectory::follow(&mut self.directory, &key, record.as_deref()).unwrap();
            match record {
                Some(record) => self.view.insert(key, record),
                None => self.view.remove(&key),
            };
        }
    }

    /// Writes a record directly, bypassing `apply`.
    pub(super) fn put<T: Table>(&mut self, key: &T::Key, record: &T::Record) {
        let key = stored_key::<T>(key);
        let record = stored_record::<T>(&key, record).unwrap();
        self.view.insert(key, record);
    }

    pub(super) fn accept(&mut self, command: Command) -> Outcome {
        match self.apply(command.clone()) {
            Outcome::Rejected { code, detail } => panic!("{command:?} was rejected: {code}: {detail}"),
            outcome => outcome,
        }
    }

    pub(super) fn rejected(&mut self, command: Command) -> Code {
        match self.apply(command.clone()) {
            Outcome::Rejected { code, .. } => code,
            outcome => panic!("{command:?} was accepted: {outcome:?}"),
        }
    }

    /// Registers a node with an empty inventory.
    pub(super) fn node(&mut self, name: &str, zone: Option<&str>) -> NodeId {
        let Outcome::Node { node } = self.accept(register(name, zone)) else { panic!() };
        self.observations.registered(&node, self.now_ms, self.at(), &report(100 * GIB), &self.timing);
        self.observations.inventory_reconciled(&node);
        node
    }

    pub(super) fn nodes(&mut self, count: usize) -> Vec<NodeId> {
        (1..=count).map(|nth| self.node(&format!("node-{nth}"), None)).collect()
    }

    /// Restarts a node, leaving its inventory pending.
    pub(super) fn restart(&mut self, node: &NodeId) {
        self.observations.registered(node, self.now_ms, self.at(), &report(100 * GIB), &self.timing);
    }

    pub(super) fn beat(&mut self, node: &NodeId) {
        self.beat_as(node, report(100 * GIB));
    }

    /// Sends a heartbeat with this report.
    pub(super) fn beat_as(&mut self, node: &NodeId, report: NodeReport) {
        self.beat_with(node, report, Vec::new(), Vec::new());
    }

    /// Sends a heartbeat with a transfer at `offset`.
    pub(super) fn beat_receiving(&mut self, node: &NodeId, material: &MaterialId, generation: Generation, offset: u64) {
        let incoming = vec![Incoming { material: material.clone(), generation, offset, check: None }];
        self.beat_with(node, report(100 * GIB), incoming, Vec::new());
    }

    pub(super) fn beat_with(&mut self, node: &NodeId, report: NodeReport, incoming: Vec<Incoming>, runs: Vec<RunBeat>) {
        let damaged = self.damaged.get(node).cloned().unwrap_or_default();
        let mut uses = self.uses.get(node).cloned().unwrap_or_default();
        // By default, the node has always tracked reads.
        if uses.known_for_ms == 0 {
            uses.known_for_ms = u64::MAX;
        }
        let beat = Heartbeat { instance: String::new(), report, incoming, damaged, runs, uses, ..Heartbeat::default() };
        self.receive_heartbeat(node, &beat);
    }

    /// Processes a heartbeat. Returns the reads that the node must report again.
    pub(super) fn receive_heartbeat(&mut self, node: &NodeId, beat: &Heartbeat) -> BTreeSet<MaterialId> {
        let due = pending_reads(&self.view, self.at(), &beat.uses).unwrap();
        let again = due.keys().cloned().collect();
        let assigned = assigned_bytes(&self.view, node, beat).unwrap();
        self.observations.heartbeat(node, self.now_ms, self.at(), beat, assigned, &self.timing);
        self.observations.set_pending_reads(node, due);
        again
    }

    /// Advances time while only the given nodes send heartbeats.
    pub(super) fn advance(&mut self, seconds: u64, beating: &[&NodeId]) {
        for _ in 0..seconds {
            self.now_ms += 1_000;
            for node in beating {
                self.beat(node);
            }
            self.observations.tick(self.now_ms, &self.timing, self.limits.failure_pause_ms);
        }
    }

    /// Advances time while the given nodes execute all plans immediately. Returns the planned commands.
    pub(super) fn run_for(&mut self, seconds: u64, nodes: &[&NodeId]) -> Vec<Command> {
        let mut planned = Vec::new();
        for _ in 0..seconds {
            self.advance(1, nodes);
            planned.extend(self.plan_and_execute());
        }
        planned
    }

    /// Plans one round and executes it immediately.
    pub(super) fn plan_and_execute(&mut self) -> Vec<Command> {
        let planned = self.plan();
        for command in &planned {
            self.accept(command.clone());
            match command {
                Command::AddReplica { material, node } | Command::MoveReplica { material, node, .. } => {
                    self.complete_transfer(material, node);
                }
                Command::DropReplica { material, node, generation } => {
                    self.accept(replica_gone(material, node, *generation));
                }
                _ => {}
            }
        }
        planned
    }

    /// Starts an upload to a node.
    pub(super) fn upload(&mut self, size: u64, population: u32, node: &NodeId) -> (MaterialId, Generation) {
        let Outcome::Material { material, generation, .. } = self.accept(create(size, population, node)) else {
            panic!()
        };
        (material, generation)
    }

    /// Creates a material with a verified replica on each node. The first receives the upload.
    pub(super) fn stored(&mut self, size: u64, population: u32, nodes: &[&NodeId]) -> MaterialId {
        let (material, generation) = self.upload(size, population, nodes[0]);
        self.verify(&material, nodes[0], generation);
        for node in &nodes[1..] {
            self.add_replica(&material, node);
        }
        material
    }

    /// Creates a material that [`lab`] may analyse.
    pub(super) fn stored_in_lab(&mut self, node: &NodeId) -> MaterialId {
        let Outcome::Material { material, generation, .. } = self.accept(under("lab", "", None, create(5, 1, node)))
        else {
            panic!()
        };
        self.verify(&material, node, generation);
        material
    }

    /// Creates a complete partial upload.
    pub(super) fn part(&mut self, size: u64, node: &NodeId) -> MaterialId {
        let Outcome::Material { material, generation, .. } = self.accept(create_part(size, node)) else { panic!() };
        self.verify(&material, node, generation);
        material
    }

    /// Creates a pending concatenation on a node.
    pub(super) fn concatenate(&mut self, parts: &[&MaterialId], node: &NodeId) -> (MaterialId, Generation) {
        let parts: Vec<_> = parts.iter().map(|part| (*part).clone()).collect();
        match self.accept(concatenate(&parts, node)) {
            Outcome::Material { material, generation, existed: false } => (material, generation),
            outcome => panic!("{outcome:?}"),
        }
    }

    pub(super) fn assign(&mut self, material: &MaterialId, node: &NodeId) -> Generation {
        match self.accept(add(material, node)) {
            Outcome::Assigned { generation } => generation,
            outcome => panic!("{outcome:?}"),
        }
    }

    /// Adds a verified replica.
    pub(super) fn add_replica(&mut self, material: &MaterialId, node: &NodeId) {
        self.assign(material, node);
        self.complete_transfer(material, node);
    }

    /// Completes and verifies an incoming replica.
    pub(super) fn complete_transfer(&mut self, material: &MaterialId, node: &NodeId) {
        let generation = self.generation(material, node);
        self.verify(material, node, generation);
    }

    pub(super) fn verify(&mut self, material: &MaterialId, node: &NodeId, generation: Generation) {
        let size = self.material(material).size;
        self.accept(verified(material, node, generation, size));
    }

    pub(super) fn material(&self, id: &MaterialId) -> MaterialRecord {
        self.view.get_record::<Materials>(id).unwrap().unwrap()
    }

    pub(super) fn exists(&self, id: &MaterialId) -> bool {
        self.view.get_record::<Materials>(id).unwrap().is_some()
    }

    pub(super) fn run(&self, id: &RunId) -> RunRecord {
        self.view.get_record::<Runs>(id).unwrap().unwrap()
    }

    pub(super) fn replica(&self, material: &MaterialId, node: &NodeId) -> Option<(ReplicaState, Generation)> {
        self.material(material).replica(node).map(|replica| (replica.state, replica.generation))
    }

    pub(super) fn generation(&self, material: &MaterialId, node: &NodeId) -> Generation {
        self.replica(material, node).unwrap().1
    }

    pub(super) fn availability(&self, node: &NodeId) -> Availability {
        self.observations.availability(node, self.now_ms, &self.timing)
    }

    /// Returns the candidates for an upload, best first.
    pub(super) fn candidates(&self, size: u64) -> Result<Vec<NodeId>, NoCandidate> {
        let found = candidates(&self.snapshot(), size, None).unwrap();
        found.map(|found| found.into_iter().map(|candidate| candidate.node).collect())
    }

    /// Reconciles an inventory. Returns the replicas that the node must delete.
    pub(super) fn reconcile(&mut self, node: &NodeId, inventory: &Inventory) -> Vec<MaterialId> {
        self.reconcile_response(node, inventory).drop
    }

    /// Reconciles an inventory. Returns the full response.
    pub(super) fn reconcile_response(&mut self, node: &NodeId, inventory: &Inventory) -> InventoryResponse {
        let (commands, response) = reconcile_inventory(&self.snapshot(), self.at(), node, inventory).unwrap();
        let parts = self.live_parts(inventory);
        for command in commands {
            self.accept(command);
        }
        // A concatenation found complete deletes its parts. Nothing else may differ the second time.
        let ended = &parts - &self.live_parts(inventory);
        let drop = response.drop.iter().cloned().chain(ended).collect::<BTreeSet<_>>().into_iter().collect();
        let (commands, again) = reconcile_inventory(&self.snapshot(), self.at(), node, inventory).unwrap();
        let settled =
            InventoryResponse { outdated_descriptions: again.outdated_descriptions.clone(), drop, ..response.clone() };
        assert_eq!((commands, again), (Vec::new(), settled), "reconciliation is idempotent");
        response
    }

    /// Returns the undeleted partial uploads in an inventory.
    fn live_parts(&self, inventory: &Inventory) -> BTreeSet<MaterialId> {
        let held = inventory.held.iter().map(|held| &held.material);
        let reported = held.chain(inventory.incoming.iter().map(|(material, _)| material));
        let is_live_part = |id: &&MaterialId| {
            let record = self.view.get_record::<Materials>(id).unwrap();
            record.is_some_and(|record| record.is_partial() && !record.is_deleted())
        };
        reported.filter(is_live_part).cloned().collect()
    }

    /// Plans one round and asserts that an empty cache gives the same plan.
    pub(super) fn plan(&self) -> Vec<Command> {
        let (cache, touched) = &mut *self.cache.borrow_mut();
        cache.note(std::mem::take(touched));
        let planned = self.plan_with(&self.view, cache);
        let mut fresh = PlannerCache::default();
        assert_eq!(planned, self.plan_with(&self.view, &mut fresh), "the cache changed the plan");
        assert_eq!(cache.healing(), fresh.healing(), "the cache has wrong repair totals");
        assert_eq!(cache.totals(), fresh.totals(), "the cache has wrong counts");
        planned
    }

    /// Returns the planner's repair progress.
    pub(super) fn healing(&self) -> Healing {
        self.plan();
        self.cache.borrow().0.healing()
    }

    pub(super) fn placement(&self) -> PlacementStatus {
        self.placement_with(&Attendance::default())
    }

    pub(super) fn placement_with(&self, attendance: &Attendance) -> PlacementStatus {
        self.plan();
        self.snapshot().placement_status(&self.cache.borrow().0.totals(), attendance, 2).unwrap()
    }

    pub(super) fn plan_with(&self, view: &dyn StateReader, cache: &mut PlannerCache) -> Vec<Command> {
        plan(view, cache, &self.observations, self.now_ms, self.at(), &self.timing, &self.limits).unwrap()
    }

    /// Plans, applies, and asserts that nothing is planned twice.
    pub(super) fn plan_and_apply(&mut self) -> Vec<Command> {
        let commands = self.plan();
        for command in &commands {
            self.accept(command.clone());
        }
        assert_eq!(self.plan(), [], "a second round planned again what the first did");
        commands
    }

    pub(super) fn node_orders(&self, node: &NodeId) -> NodeOrders {
        orders(&self.snapshot(), node).unwrap()
    }

    pub(super) fn orders(&self, node: &NodeId) -> Vec<Order> {
        self.node_orders(node).orders
    }

    pub(super) fn snapshot(&self) -> ClusterSnapshot<'_> {
        ClusterSnapshot {
            view: &self.view,
            observations: &self.observations,
            now_ms: self.now_ms,
            timing: &self.timing,
            limits: &self.limits,
        }
    }

    pub(super) fn submit(&mut self, inputs: &[&MaterialId]) -> RunId {
        let inputs = inputs.iter().map(|input| (*input).clone()).collect();
        match self.accept(create_run(None, inputs)) {
            Outcome::Run { run } => run,
            outcome => panic!("{outcome:?}"),
        }
    }

    pub(super) fn assign_run(&mut self, run: &RunId, node: &NodeId) -> Generation {
        match self.accept(Command::AssignRun { run: run.clone(), node: node.clone() }) {
            Outcome::Assigned { generation } => generation,
            outcome => panic!("{outcome:?}"),
        }
    }

    /// Starts the upload of a run output.
    pub(super) fn output(&mut self, run: &RunId, attempt: Generation, node: &NodeId) -> (MaterialId, Generation) {
        match self.accept(create_output(run, attempt, node)) {
            Outcome::Material { material, generation, .. } => (material, generation),
            outcome => panic!("{outcome:?}"),
        }
    }

    pub(super) fn as_user(&self, id: &UserId) -> Subject {
        Subject::of_owner(&self.view, Some(&owner_of(id))).unwrap()
    }

    pub(super) fn may(&self, subject: &Subject, action: Action, resource: Resource<'_>) -> bool {
        subject.may(&self.view, action, resource).unwrap()
    }

    /// Whether the subject may read, change and delete a material.
    pub(super) fn rights(&self, subject: &Subject, id: &MaterialId) -> (bool, bool, bool) {
        let record = self.view.get_record::<Materials>(id).unwrap().unwrap();
        [Action::Read, Action::Change, Action::Delete]
            .map(|action| self.may(subject, action, Resource::Material(id, &record)))
            .into()
    }
}
