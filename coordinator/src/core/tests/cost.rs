//! The cost of planning and listing depends on the pending work, not on the amount stored.

use super::{
    stories_accounts::{case, team, user, with_terms},
    support::*,
};
use crate::core::{
    access::Principal,
    command::{Command, Life, Outcome, SpaceCommand},
    orders::orders,
    plan::{Agenda, Touched},
    present::Scene,
    view::{Entry, Memory, View, ViewError},
};
use microtome_proto::{
    material::{Owner, Terms},
    node::Scheduling,
    page::PageQuery,
    space::{FilesQuery, PatchSpace},
};
use std::cell::Cell;

/// A state reader that counts reads.
struct Counting<'a> {
    view: &'a Memory,
    reads: Cell<usize>,
}

impl<'a> Counting<'a> {
    fn of(world: &'a World) -> Self {
        Self { view: &world.view, reads: Cell::new(0) }
    }

    /// Returns the number of reads since the last call.
    fn take(&self) -> usize {
        self.reads.take()
    }
}

impl View for Counting<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ViewError> {
        self.reads.set(self.reads.get() + 1);
        View::get(self.view, key)
    }

    fn scan<'a>(&'a self, prefix: &[u8], after: Option<&[u8]>) -> Box<dyn Iterator<Item = Entry> + 'a> {
        Box::new(self.view.scan(prefix, after).inspect(|_| self.reads.set(self.reads.get() + 1)))
    }
}

/// Four nodes, one of them down. It has a replica of each of 300 materials, whose other replicas are spread evenly.
fn after_a_death() -> World {
    let mut world = World::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(5, 2, &[&n[0], &n[1 + i % 3]]);
    }
    world.pass(10, &[&n[1], &n[2], &n[3]]);
    world
}

#[test]
fn progress_cost_depends_on_transfers_in_progress() {
    let mut world = World::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(GIB / 10, 2, &[&n[i % 2], &n[(i + 1) % 2]]);
    }
    world.accept(Command::Rebalance { wanted: true });
    let under_way = world.plan_and_apply().len();
    assert_eq!(under_way, 4);
    let view = Counting::of(&world);
    world.plan_with(&view, &mut Agenda::default());
    let planned = view.take();
    assert!(planned <= 20 * under_way, "{planned} records read to see that all slots are taken");
    Scene { view: &view, ..world.scene() }.rebalance().unwrap();
    let shown = view.take();
    assert!(shown <= 20 * under_way, "{shown} records read for what is being moved");
    world.accept(Command::Rebalance { wanted: false });
    schedule(&mut world, &n[0], Scheduling::Draining);
    world.plan_and_apply();
    let view = Counting::of(&world);
    Scene { view: &view, ..world.scene() }.node(&n[0]).unwrap();
    let (shown, under_way) = (view.take(), 2 * world.knobs.copies_per_node_max);
    assert!(shown <= 3 * under_way, "{shown} records read for a node with 300 copies");
}

#[test]
fn rebalancing_scans_only_a_sample_while_moves_are_in_progress() {
    let mut world = World::new();
    let n = world.nodes(2);
    (0..2_000).for_each(|_| drop(world.stored(GIB / 100, 2, &[&n[0], &n[1]])));
    world.stored(8 * GIB, 1, &[&n[0]]);
    world.stored(GIB, 1, &[&n[0]]);
    world.accept(Command::Rebalance { wanted: true });
    world.knobs.moves_per_node_max = 1;
    assert_eq!(world.plan_and_apply().len(), 1);
    world.knobs.moves_per_node_max = 8;
    let view = Counting::of(&world);
    world.plan_with(&view, &mut Agenda::default());
    let planned = view.take();
    assert!(planned <= 2 * 1_000 + 50, "{planned} records read of the 2,000 copies on the node");
}

#[test]
fn planning_a_healthy_cluster_reads_only_its_nodes() {
    let mut world = World::new();
    let n = world.nodes(4);
    for i in 0..300 {
        world.stored(5, 2, &[&n[i % 4], &n[(i + 1) % 4]]);
    }
    let reads = |world: &World| {
        let view = Counting::of(world);
        world.plan_with(&view, &mut Agenda::default());
        let planned = view.take();
        orders(&Scene { view: &view, ..world.scene() }, &n[0]).unwrap();
        (planned, view.take())
    };
    let (planned, ordered) = reads(&world);
    assert!(planned <= 4 * 4 && ordered == 0, "{planned} and {ordered} records read");
    world.pass(10, &[&n[1], &n[2], &n[3]]);
    let (planned, _) = reads(&world);
    let placed = 3 * world.knobs.copies_per_node_max;
    assert!(planned <= 2 * 150 + placed + 4 * 4, "{planned} records read for the 150 materials of the dead node");
}

#[test]
fn queued_materials_are_not_examined_again() {
    let mut world = after_a_death();
    let mut agenda = Agenda::default();
    let view = Counting::of(&world);
    let planned = world.plan_with(&view, &mut agenda).len();
    assert_eq!((planned, view.take() > 300), (3 * world.knobs.copies_per_node_max, true));
    for command in world.plan() {
        let (changes, _) = world.decide(command);
        let mut touched = Touched::default();
        touched.note(&changes);
        agenda.note(touched);
        world.write(changes);
    }
    let view = Counting::of(&world);
    assert_eq!(world.plan_with(&view, &mut agenda), []);
    let reads = view.take();
    assert!(reads <= 3 * planned + 4 * 4, "{reads} records read while 276 materials wait for their turn");
}

/// Regression test: each status request scanned all replicas of a lost node, and the console polls constantly.
#[test]
fn cluster_status_reads_only_the_nodes() {
    let world = after_a_death();
    let mut agenda = Agenda::default();
    world.plan_with(&world.view, &mut agenda);
    assert_eq!((agenda.healing().materials, agenda.healing().bytes_left), (300, 1_500));
    let view = Counting::of(&world);
    Scene { view: &view, ..world.scene() }.overview().unwrap();
    Scene { view: &view, ..world.scene() }.rebalance().unwrap();
    assert!(view.take() <= 2 * 4, "{} records read", view.take());
    // The planner's totals are also cheap while nothing changes.
    view.take();
    world.plan_with(&view, &mut agenda);
    assert_eq!((agenda.healing().materials, agenda.healing().bytes_left), (300, 1_500));
    let placed = 3 * world.knobs.copies_per_node_max;
    assert!(view.take() <= 2 * placed + 4 * 4, "{} records read", view.take());
}

#[test]
fn page_cost_depends_only_on_page_size() {
    let mut world = World::new();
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
    let view = Counting::of(&world);
    let scene = Scene { view: &view, ..world.scene() };
    let page = PageQuery { limit: Some(10), cursor: None };
    assert_eq!(scene.materials_in("lab", &page).unwrap().items.len(), 10);
    let files = FilesQuery { limit: Some(10), ..FilesQuery::default() };
    assert_eq!(scene.files("lab", &files).unwrap().items.len(), 10);
    let folded = FilesQuery { delimiter: Some("/".to_owned()), ..files };
    assert_eq!(scene.files("lab", &folded).unwrap().prefixes, ["a/"]);
    scene.spaces_for(&Principal::Administrator, &page).unwrap();
    let shown = view.take();
    assert!(shown <= 110, "{shown} records read for three pages of ten and two spaces");
    // A caller who may read few of many materials needs no scan.
    let member = Principal::Member(Owner { space: "first".to_owned(), name: "ada".to_owned() });
    let first = scene.materials_for(&member, &page).unwrap();
    let looked = view.take();
    assert_eq!((first.items.len(), first.next_cursor), (1, None));
    assert!(looked <= 30, "{looked} records read for a page of one");
}

#[test]
fn a_page_costs_the_same_in_a_team_with_many_cases_and_beside_many_spaces() {
    let mut world = World::new();
    let node = world.node("a", None);
    let ada = user(&mut world, "ada");
    let team = team(&mut world, &ada);
    for _ in 0..300 {
        let terms = Terms { case: Some(case(&mut world, &team)), ..Terms::default() };
        let made = world.accept(with_terms(terms, create(5, 1, &node)));
        let Outcome::Material { material, .. } = made else { panic!() };
        world.submit(&[&material]);
    }
    for nth in 0..300 {
        let (space, patch) = (format!("space {nth}"), PatchSpace::default());
        world.accept(Command::Space(SpaceCommand::Describe { space, patch, anew: true }));
    }
    let view = Counting::of(&world);
    let scene = Scene { view: &view, ..world.scene() };
    let (asker, page) = (Principal::User(ada), PageQuery { limit: Some(10), cursor: None });
    assert_eq!(scene.materials_for(&asker, &page).unwrap().items.len(), 10);
    let materials = view.take();
    assert_eq!(scene.runs(&asker, &page).unwrap().items.len(), 10);
    let runs = view.take();
    assert!(materials <= 150 && runs <= 150, "{materials} and {runs} records read for pages of ten");
}

#[test]
fn future_expiry_adds_no_planning_cost() {
    let mut world = World::new();
    let n = world.nodes(2);
    let all: Vec<_> = (0..300).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
    let (counting, mut agenda) = (Counting::of(&world), Agenda::default());
    world.plan_with(&counting, &mut agenda);
    counting.take();
    world.plan_with(&counting, &mut agenda);
    let before = counting.take();
    for (nth, material) in all.iter().enumerate() {
        let expires_at = Some(Some(world.at().plus_millis(60_000 + nth as u64)));
        let material = material.clone();
        world.accept(Command::Life(Life::Set { material, name: None, population: None, expires_at, idle_s: None }));
    }
    let (counting, mut agenda) = (Counting::of(&world), Agenda::default());
    world.plan_with(&counting, &mut agenda);
    counting.take();
    world.plan_with(&counting, &mut agenda);
    let after = counting.take();
    assert!(after <= before + 1, "{before} reads, then {after}");
}
