//! The cost of planning and listing depends on the pending work, not on the amount stored.

use crate::{
    answers::{
        alerts::check::COUNT_MAX,
        orders::orders,
        statistics::{PendingWork, pending_work},
    },
    data::{
        commands::{command::Command, outcome::Outcome, retention::RetentionCommand, spaces::SpaceCommand},
        encoding::stored_records::{StateError, Table as _},
        records::{materials::PendingInspections, runs::WaitingRuns},
        state::{
            node_directory::NodeDirectory,
            reader::{MemoryState, ScanEntry, StateReader},
        },
    },
    people::access::Subject,
    storage::{
        nodes::snapshot::ClusterSnapshot,
        replicas::{planner_cache::PlannerCache, survey::ChangedMaterials},
    },
    tests::{
        people::accounts::{case, team, user, with_terms},
        support::*,
    },
};
use microtome_proto::{
    material::{Owner, StorageOptions},
    node::Scheduling,
    page::PageQuery,
    space::{FilesQuery, PatchSpace},
};
use std::{cell::Cell, sync::Arc};

/// A state reader that counts reads.
struct CountingReader<'a> {
    view: &'a MemoryState,
    reads: Cell<usize>,
}

impl<'a> CountingReader<'a> {
    fn of(world: &'a TestCluster) -> Self {
        Self { view: &world.view, reads: Cell::new(0) }
    }

    /// Returns the number of reads since the last call.
    fn take(&self) -> usize {
        self.reads.take()
    }
}

impl StateReader for CountingReader<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StateError> {
        self.reads.set(self.reads.get() + 1);
        StateReader::get(self.view, key)
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = ScanEntry> + 'a> {
        Box::new(self.view.scan(prefix, after).inspect(|_| self.reads.set(self.reads.get() + 1)))
    }

    /// The store keeps them decoded.
    fn nodes(&self) -> Result<Arc<NodeDirectory>, StateError> {
        StateReader::nodes(self.view)
    }
}

/// Four nodes, one of them down. It has a replica of each of 300 materials, whose other replicas are spread evenly.
fn cluster_with_dead_node() -> TestCluster {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(5, 2, &[&n[0], &n[1 + i % 3]]);
    }
    world.advance(10, &[&n[1], &n[2], &n[3]]);
    world
}

#[test]
fn progress_cost_depends_on_transfers_in_progress() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(GIB / 10, 2, &[&n[i % 2], &n[(i + 1) % 2]]);
    }
    world.accept(Command::Rebalance { wanted: true });
    let in_progress = world.plan_and_apply().len();
    assert_eq!(in_progress, 4);
    let view = CountingReader::of(&world);
    world.plan_with(&view, &mut world.cache.borrow_mut().0);
    let planned = view.take();
    assert!(planned <= 20 * in_progress, "{planned} records read to see that all slots are taken");
    ClusterSnapshot { view: &view, ..world.snapshot() }.rebalance_progress().unwrap();
    let api_reads = view.take();
    assert!(api_reads <= 20 * in_progress, "{api_reads} records read for what is being moved");
    world.accept(Command::Rebalance { wanted: false });
    schedule(&mut world, &n[0], Scheduling::Draining);
    world.plan_and_apply();
    let view = CountingReader::of(&world);
    ClusterSnapshot { view: &view, ..world.snapshot() }.node(&n[0]).unwrap();
    let (api_reads, in_progress) = (view.take(), 2 * world.limits.copies_per_node_max);
    assert!(api_reads <= 3 * in_progress, "{api_reads} records read for a node with 300 copies");
}

#[test]
fn rebalancing_scans_only_a_sample_while_moves_are_in_progress() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    (0..2_000).for_each(|_| drop(world.stored(GIB / 100, 2, &[&n[0], &n[1]])));
    world.stored(8 * GIB, 1, &[&n[0]]);
    world.stored(GIB, 1, &[&n[0]]);
    world.accept(Command::Rebalance { wanted: true });
    world.limits.moves_per_node_max = 1;
    assert_eq!(world.plan_and_apply().len(), 1);
    world.limits.moves_per_node_max = 8;
    let view = CountingReader::of(&world);
    world.plan_with(&view, &mut world.cache.borrow_mut().0);
    let planned = view.take();
    assert!(planned <= 2 * 1_000 + 50, "{planned} records read of the 2,000 copies on the node");
}

#[test]
fn planning_a_healthy_cluster_reads_only_its_nodes() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(5, 2, &[&n[i % 4], &n[(i + 1) % 4]]);
    }
    let mut cache = PlannerCache::default();
    world.plan_with(&world.view, &mut cache);
    let mut reads = |world: &TestCluster| {
        let view = CountingReader::of(world);
        world.plan_with(&view, &mut cache);
        let planned = view.take();
        orders(&ClusterSnapshot { view: &view, ..world.snapshot() }, &n[0]).unwrap();
        (planned, view.take())
    };
    let (planned, ordered) = reads(&world);
    assert!(planned <= 4 * 4 && ordered == 0, "{planned} and {ordered} records read");
    world.advance(10, &[&n[1], &n[2], &n[3]]);
    let (planned, _) = reads(&world);
    let placed = 3 * world.limits.copies_per_node_max;
    assert!(planned <= 2 * 150 + placed + 4 * 4, "{planned} records read for the 150 materials of the dead node");
}

#[test]
fn queued_materials_are_not_examined_again() {
    let mut world = cluster_with_dead_node();
    let mut cache = PlannerCache::default();
    let view = CountingReader::of(&world);
    let planned = world.plan_with(&view, &mut cache).len();
    assert_eq!((planned, view.take() > 300), (3 * world.limits.copies_per_node_max, true));
    for command in world.plan() {
        let (changes, _) = world.decide(command);
        let mut touched = ChangedMaterials::default();
        touched.note(&world.view, &changes);
        cache.note(touched);
        world.write(changes);
    }
    let view = CountingReader::of(&world);
    assert_eq!(world.plan_with(&view, &mut cache), []);
    let reads = view.take();
    assert!(reads <= 3 * planned + 4 * 4, "{reads} records read while 276 materials wait for their turn");
}

/// Regression test: each status request scanned all replicas of a lost node, and the console polls constantly.
#[test]
fn cluster_status_reads_only_the_nodes() {
    let world = cluster_with_dead_node();
    let mut cache = PlannerCache::default();
    world.plan_with(&world.view, &mut cache);
    assert_eq!((cache.healing().materials, cache.healing().bytes_left), (300, 1_500));
    let view = CountingReader::of(&world);
    ClusterSnapshot { view: &view, ..world.snapshot() }.overview().unwrap();
    ClusterSnapshot { view: &view, ..world.snapshot() }.rebalance_progress().unwrap();
    let reads = view.take();
    assert!(reads <= 2 * 4, "{reads} records read");
    // The planner's totals are also cheap while nothing changes.
    view.take();
    world.plan_with(&view, &mut cache);
    assert_eq!((cache.healing().materials, cache.healing().bytes_left), (300, 1_500));
    let placed = 3 * world.limits.copies_per_node_max;
    assert!(view.take() <= 2 * placed + 4 * 4, "{} records read", view.take());
}

#[test]
fn page_cost_depends_only_on_page_size() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    for i in 0..2_500 {
        let space = if i == 0 { "first" } else { "lab" };
        world.accept(under(space, &format!("{}/{i:04}", i % 3), None, create(5, 1, &n[0])));
    }
    for i in 0..30 {
        let command = under("lab", &format!("a/{i:04}"), None, create(5, 1, &n[0]));
        let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
        world.verify(&material, &n[0], generation);
    }
    let view = CountingReader::of(&world);
    let snapshot = ClusterSnapshot { view: &view, ..world.snapshot() };
    let page = PageQuery { limit: Some(10), cursor: None };
    assert_eq!(snapshot.materials_in(&Subject::administrator(), "lab", &page).unwrap().items.len(), 10);
    let files = FilesQuery { limit: Some(10), ..FilesQuery::default() };
    assert_eq!(snapshot.files("lab", &files).unwrap().items.len(), 10);
    let folded = FilesQuery { delimiter: Some("/".to_owned()), ..files };
    assert_eq!(snapshot.files("lab", &folded).unwrap().prefixes, ["a/"]);
    snapshot.spaces_for(&Subject::administrator(), &page).unwrap();
    let api_reads = view.take();
    assert!(api_reads <= 110, "{api_reads} records read for three pages of ten and two spaces");
    // A caller who may read few of many materials needs no scan.
    let member = token_of(&Owner { space: "first".to_owned(), name: "ada".to_owned() });
    let first = snapshot.materials_for(&member, &page).unwrap();
    let member_reads = view.take();
    assert_eq!((first.items.len(), first.next_cursor), (1, None));
    assert!(member_reads <= 30, "{member_reads} records read for a page of one");
}

#[test]
fn a_page_costs_the_same_in_a_team_with_many_cases_and_beside_many_spaces() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let ada = user(&mut world, "ada");
    let team = team(&mut world, &ada);
    for _ in 0..300 {
        let terms = StorageOptions { case: Some(case(&mut world, &team)), ..StorageOptions::default() };
        let created = world.accept(with_terms(terms, create(5, 1, &node)));
        let Outcome::Material { material, .. } = created else { panic!() };
        world.complete_transfer(&material, &node);
        world.submit(&[&material]);
    }
    for nth in 0..300 {
        let (space, patch) = (format!("space {nth}"), PatchSpace::default());
        world.accept(Command::Space(SpaceCommand::Configure { space, patch, replace: true }));
    }
    let view = CountingReader::of(&world);
    let snapshot = ClusterSnapshot { view: &view, ..world.snapshot() };
    let (caller, page) = (world.as_user(&ada), PageQuery { limit: Some(10), cursor: None });
    assert_eq!(snapshot.materials_for(&caller, &page).unwrap().items.len(), 10);
    let materials = view.take();
    assert_eq!(snapshot.runs(&caller, &page).unwrap().items.len(), 10);
    let runs = view.take();
    assert!(materials <= 150 && runs <= 150, "{materials} and {runs} records read for pages of ten");
}

#[test]
fn future_expiry_adds_no_planning_cost() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let all: Vec<_> = (0..300).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
    let (counting, mut cache) = (CountingReader::of(&world), PlannerCache::default());
    world.plan_with(&counting, &mut cache);
    counting.take();
    world.plan_with(&counting, &mut cache);
    let before = counting.take();
    for (nth, material) in all.iter().enumerate() {
        let expires_at = Some(Some(world.at().plus_millis(60_000 + nth as u64)));
        let material = material.clone();
        world.accept(Command::Retention(RetentionCommand::Set {
            material,
            name: None,
            population: None,
            expires_at,
            idle_s: None,
        }));
    }
    let (counting, mut cache) = (CountingReader::of(&world), PlannerCache::default());
    world.plan_with(&counting, &mut cache);
    counting.take();
    world.plan_with(&counting, &mut cache);
    let after = counting.take();
    assert!(after <= before + 1, "{before} reads, then {after}");
}

#[test]
fn the_cost_of_metrics_does_not_depend_on_the_stored_materials() {
    let mut world = cluster_with_dead_node();
    let clones = world.plan_and_apply().len() as u64;
    // Nodes inspect new materials within seconds.
    world.view.retain(|key, _| key[0] != PendingInspections::TAG);
    let view = CountingReader::of(&world);
    let nodes = ClusterSnapshot { view: &view, ..world.snapshot() }.node_statistics().unwrap();
    let replicas: Vec<_> = nodes.iter().map(|node| (node.is_up, node.replicas)).collect();
    assert_eq!(replicas, [(false, 300), (true, 100), (true, 100), (true, 100)]);
    assert_eq!(pending_work(&view).unwrap(), PendingWork { replicas_copying: clones, ..PendingWork::default() });
    let reads = view.take() as u64;
    assert!(clones > 0 && reads <= 2 * clones + 4 * 4, "{reads} records read with {clones} clones");

    // A backlog is counted only up to the limit.
    let queued = |number: usize| ([&[WaitingRuns::TAG], &number.to_be_bytes()[..]].concat(), Vec::new());
    world.view.extend((0..2 * COUNT_MAX).map(queued));
    let view = CountingReader::of(&world);
    assert_eq!(pending_work(&view).unwrap().runs_waiting, COUNT_MAX as u64);
    assert_eq!(view.take() as u64, COUNT_MAX as u64 + clones);
}

#[test]
fn materials_are_surveyed_in_parts_and_waiting_moves_cost_no_reads() {
    let mut world = TestCluster::new();
    world.limits.surveyed_max = 100;
    let [a1, a2] = ["a1", "a2"].map(|name| world.node(name, Some("a")));
    let all: Vec<_> = (0..300).map(|_| world.stored(5, 2, &[&a1, &a2])).collect();
    let round = |world: &TestCluster| {
        let (view, (cache, touched)) = (CountingReader::of(world), &mut *world.cache.borrow_mut());
        cache.note(std::mem::take(touched));
        world.plan_with(&view, cache);
        (view.take() / 100, cache.has_surveyed_all())
    };
    assert_eq!(round(&world), (1, false));
    // One has been counted by now, and one has not.
    for material in [all.iter().min(), all.iter().max()] {
        world.accept(set_population(material.unwrap(), 1));
    }
    assert_eq!([(); 3].map(|()| round(&world)), [(1, false), (1, true), (0, true)]);
    assert_eq!(world.cache.borrow().0.totals().by_population.iter().collect::<Vec<_>>(), [(&1, 2), (&2, 298)]);
    world.node("a3", Some("a"));
    assert_eq!(round(&world), (0, true), "this node lets nothing survive more");
    let full = world.node("b1", Some("b"));
    world.beat_as(&full, report(0));
    assert!(!round(&world).1 && !round(&world).1 && round(&world).1);
    assert_eq!(round(&world), (0, true));
    assert_eq!(world.cache.borrow().0.totals().waits.sum(|_| true), 298);
}

/// Returns the commands of a round that may leave a backlog, and its reads.
fn bounded_round(world: &TestCluster) -> (Vec<Command>, usize) {
    let (view, (cache, touched)) = (CountingReader::of(world), &mut *world.cache.borrow_mut());
    cache.note(std::mem::take(touched));
    (world.plan_with(&view, cache), view.take())
}

#[test]
fn a_large_loss_is_examined_in_parts_and_single_replicas_go_first() {
    let mut world = TestCluster::new();
    let n = world.nodes(5);
    (0..400).for_each(|_| drop(world.stored(5, 3, &[&n[0], &n[2], &n[3]])));
    let single = world.stored(5, 2, &[&n[1], &n[2]]);
    world.plan();
    world.limits.examined_max = 30;
    world.advance(10, &[&n[2], &n[3], &n[4]]);
    let rounds: Vec<_> = (0..14).map(|_| bounded_round(&world)).collect();
    assert!(rounds.iter().all(|(_, reads)| *reads < 100), "{rounds:?}");
    let first = rounds.iter().flat_map(|(commands, _)| commands).next();
    assert!(matches!(first, Some(Command::AddReplica { material, .. }) if *material == single), "{first:?}");
    world.limits.examined_max = 10_000;
    assert_eq!(world.healing().materials, 401);
}

#[test]
fn nothing_is_cloned_for_a_node_that_is_back_while_its_replicas_are_examined() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    (0..300).for_each(|_| drop(world.stored(5, 2, &[&n[0], &n[1]])));
    world.advance(10, &[&n[1], &n[2]]);
    assert_ne!(world.plan(), []);
    world.limits.examined_max = 30;
    world.advance(1, &[&n[0], &n[1], &n[2]]);
    (0..11).for_each(|_| assert_eq!(bounded_round(&world).0, []));
    assert_eq!(world.healing().materials, 0);
}
