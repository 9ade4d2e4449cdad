//! The trash is free room, but is not given up lightly.

use crate::{
    answers::alerts::delays::AlertDelays,
    data::{
        commands::{command::Command, outcome::Outcome},
        records::materials::Materials,
        state::reader::TableReader as _,
    },
    storage::{
        nodes::observations::Observations,
        placement::{node_preference::NodePreference, upload_target::best_candidates},
        trash::room::{Demand, for_upload},
    },
    tests::{answers::alerts, support::*},
};
use microtome_proto::{
    MaterialId, NodeId,
    alert::AlertKind,
    internal::node_credentials::NodeNews,
    limits::TRASH_KEPT_S,
    material::{CreateMaterial, ReplicaState},
};

/// Nodes with disks of 100 GiB, which report what they hold.
struct Disks {
    world: TestCluster,
    n: Vec<NodeId>,
    absent: Option<NodeId>,
}

impl Disks {
    fn new(nodes: usize) -> Self {
        let mut world = TestCluster::new();
        world.limits.keep_deleted_s = TRASH_KEPT_S;
        let n = world.nodes(nodes);
        let mut disks = Self { world, n, absent: None };
        disks.run(1);
        disks
    }

    fn beat(&mut self) {
        for node in self.n.clone() {
            if self.absent.as_ref() != Some(&node) {
                let files = self.world.view.scan_records::<Materials>(&[], None).map(|entry| entry.unwrap().1);
                let used: u64 = files.filter(|file| file.replica(&node).is_some()).map(|file| file.size).sum();
                self.world.beat_as(&node, report((100 * GIB).checked_sub(used).expect("a disk is overfilled")));
            }
        }
    }

    /// Lets the leader plan, and the nodes that are there obey.
    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.advance(1, &[]);
            self.beat();
            self.world.plan_and_execute();
            let files: Vec<_> = self.world.view.scan_records::<Materials>(&[], None).map(Result::unwrap).collect();
            for (id, file) in files {
                for replica in file.replicas.iter().filter(|replica| replica.state == ReplicaState::Dropping) {
                    if self.absent.as_ref() != Some(&replica.node) {
                        self.world.accept(replica_gone(&id, &replica.node, replica.generation));
                    }
                }
            }
        }
        self.beat();
    }

    fn store(&mut self, mut command: Command, nodes: &[usize]) -> MaterialId {
        self.world.now_ms += 1;
        let Command::CreateMaterial(new) = &mut command else { panic!() };
        new.node = self.n[nodes[0]].clone();
        let Outcome::Material { material, generation, .. } = self.world.accept(command) else { panic!() };
        self.world.verify(&material, &self.n[nodes[0]], generation);
        for other in &nodes[1..] {
            self.world.add_replica(&material, &self.n[*other]);
        }
        self.beat();
        material
    }

    fn file(&self, gib: u64, population: usize) -> Command {
        create(gib * GIB, u32::try_from(population).unwrap(), &self.n[0])
    }

    fn live(&mut self, gib: u64, nodes: &[usize]) -> MaterialId {
        self.store(self.file(gib, nodes.len()), nodes)
    }

    fn deleted(&mut self, gib: u64, nodes: &[usize]) -> MaterialId {
        let id = self.live(gib, nodes);
        self.world.accept(delete(&id));
        id
    }

    fn overwritten(&mut self, gib: u64, node: usize) -> MaterialId {
        let id = self.store(under("lab", "a", None, self.file(gib, 1)), &[node]);
        self.store(under("lab", "a", None, self.file(0, 1)), &[node]);
        id
    }

    fn expired(&mut self, gib: u64, node: usize) -> MaterialId {
        let mut command = self.file(gib, 1);
        let Command::CreateMaterial(new) = &mut command else { panic!() };
        new.spec.terms.expires_at = Some(self.world.at().plus_millis(1_000));
        let id = self.store(command, &[node]);
        self.run(15);
        assert!(self.is_in_trash(&id));
        id
    }

    fn is_in_trash(&self, id: &MaterialId) -> bool {
        self.world.exists(id) && self.world.material(id).removal().is_some()
    }

    /// Applies what makes room for an upload, and returns whether there will be some.
    fn ask(&mut self, gib: u64, preference: &NodePreference, ahead: &[u64]) -> bool {
        let demand = Demand { size: gib * GIB, preference, parts: &[], has_second_copy: false };
        let Some(relief) = for_upload(&self.world.snapshot(), demand, ahead).unwrap() else { return false };
        for command in relief.commands {
            self.world.accept(command);
        }
        true
    }

    /// Uploads as the leader does, and waits for all copies.
    fn upload(&mut self, gib: u64, population: usize) -> MaterialId {
        let anywhere = NodePreference::default();
        assert!(self.ask(gib, &anywhere, &[]));
        self.run(1);
        let best = best_candidates(&self.world.snapshot(), gib * GIB, None, &anywhere, 1).unwrap().unwrap();
        let node = self.n.iter().position(|node| *node == best[0].node).unwrap();
        let id = self.store(self.file(gib, population), &[node]);
        self.run(5);
        assert_eq!(self.copies(&id), population);
        id
    }

    fn copies(&self, id: &MaterialId) -> usize {
        self.world.material(id).verified().count()
    }

    fn alerts(&mut self) -> Vec<AlertKind> {
        let all = alerts::check(&mut self.world, &mut AlertDelays::default());
        let of_room = |kind: &AlertKind| matches!(kind, AlertKind::DiskUsage | AlertKind::TrashGaveWay);
        all.into_iter().map(|alert| alert.kind).filter(of_room).collect()
    }
}

#[test]
fn expired_files_give_way_first_then_overwritten_ones_and_only_the_last_turn_is_an_alert() {
    let mut disks = Disks::new(3);
    let files = [disks.deleted(20, &[0]), disks.overwritten(20, 1), disks.expired(20, 2)];
    for node in 0..3 {
        disks.live(80, &[node]);
    }
    let placement = disks.world.placement();
    assert_eq!((placement.room, placement.trash_bytes), (60 * GIB, 60 * GIB));
    assert_eq!(disks.alerts(), []);
    assert!(!disks.ask(21, &NodePreference::default(), &[]));
    for left in [[true, true, false], [true, false, false]] {
        disks.upload(15, 1);
        assert_eq!(files.each_ref().map(|id| disks.is_in_trash(id)), left);
        assert!(!disks.alerts().contains(&AlertKind::TrashGaveWay));
    }
    disks.upload(15, 1);
    assert!(disks.alerts().contains(&AlertKind::TrashGaveWay));
    disks.world.now_ms += 86_400_000;
    disks.run(1);
    assert!(!disks.alerts().contains(&AlertKind::TrashGaveWay));
    assert!(disks.world.placement().trash.unwrap().reaches_back_to.is_some());
}

#[test]
fn room_that_is_coming_serves_one_upload_and_is_not_freed_twice() {
    let mut disks = Disks::new(1);
    disks.live(70, &[0]);
    let files = [(); 3].map(|()| disks.deleted(10, &[0]));
    let anywhere = NodePreference::default();
    for _ in 0..3 {
        assert!(disks.ask(10, &anywhere, &[]));
        disks.beat();
    }
    assert_eq!(files.each_ref().map(|id| disks.is_in_trash(id)), [false, true, true]);
    assert!(disks.ask(10, &anywhere, &[10 * GIB]));
    assert_eq!(files.each_ref().map(|id| disks.is_in_trash(id)), [false, false, true]);
}

#[test]
fn the_trash_gives_way_on_the_node_that_the_sender_demands() {
    let mut disks = Disks::new(2);
    let file = disks.deleted(100, &[1]);
    let request = CreateMaterial { node: Some("node-2!".to_owned()), ..CreateMaterial::default() };
    assert!(disks.ask(10, &NodePreference::default(), &[]) && disks.is_in_trash(&file));
    assert!(disks.ask(10, &NodePreference::from_request(&request).unwrap(), &[]) && !disks.is_in_trash(&file));
}

#[test]
fn the_trash_gives_way_to_work_that_waits_on_a_node() {
    let mut disks = Disks::new(1);
    let files = [(); 2].map(|()| disks.deleted(50, &[0]));
    disks.world.observations.set_news(&disks.n[0], NodeNews { room_lacking: GIB, ..NodeNews::default() });
    disks.world.plan_and_apply();
    assert_eq!(files.each_ref().map(|id| disks.is_in_trash(id)), [false, true]);
}

#[test]
fn a_second_copy_finds_room_while_another_node_is_away() {
    let mut disks = Disks::new(3);
    let file = disks.deleted(100, &[1]);
    disks.absent = Some(disks.n[2].clone());
    disks.run(15);
    disks.upload(10, 2);
    assert!(!disks.is_in_trash(&file));
}

/// The third node is away. The second has a deleted file, and room for one of the two copies that are missing.
fn with_absent_node() -> (Disks, MaterialId, [MaterialId; 2]) {
    let mut disks = Disks::new(3);
    let deleted = disks.deleted(60, &[1]);
    let files = [(); 2].map(|()| disks.live(30, &[0, 2]));
    disks.absent = Some(disks.n[2].clone());
    disks.run(30);
    assert_eq!(files.each_ref().map(|id| disks.copies(id)), [3, 2]);
    (disks, deleted, files)
}

#[test]
fn repairs_ask_the_trash_only_after_an_hour_that_one_leader_has_seen() {
    let (mut disks, deleted, files) = with_absent_node();
    disks.run(1_800);
    disks.world.observations = Observations::new(disks.world.now_ms);
    disks.run(3_590);
    assert!(disks.is_in_trash(&deleted));
    disks.run(20);
    assert!(!disks.is_in_trash(&deleted));
    assert_eq!(files.each_ref().map(|id| disks.copies(id)), [3, 3]);
}

#[test]
fn stand_ins_give_their_room_to_an_upload_and_to_its_second_copy() {
    let (mut disks, deleted, files) = with_absent_node();
    disks.upload(35, 2);
    assert!(disks.is_in_trash(&deleted));
    assert_eq!(files.each_ref().map(|id| disks.copies(id)), [2, 2]);

    let (mut disks, deleted, _) = with_absent_node();
    disks.live(40, &[0]);
    disks.upload(35, 1);
    assert!(disks.is_in_trash(&deleted));
}

#[test]
fn stand_ins_for_a_node_that_has_just_returned_go_before_the_trash() {
    let (mut disks, deleted, _) = with_absent_node();
    disks.live(40, &[0]);
    disks.live(40, &[2]);
    disks.absent = None;
    disks.beat();
    assert!(disks.ask(35, &NodePreference::default(), &[]) && disks.is_in_trash(&deleted));
}

#[test]
fn the_only_copy_that_can_be_read_is_no_stand_in() {
    let (mut disks, _, files) = with_absent_node();
    let second = disks.n[1].clone();
    disks.n.retain(|node| *node == second);
    disks.run(15);
    assert!(disks.ask(35, &NodePreference::default(), &[]));
    assert_eq!(disks.copies(&files[0]), 3);
}

#[test]
fn an_upload_that_cannot_be_resumed_ends_when_its_node_is_down() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let [resumable, cut, complete] = [false, true, true].map(|is_single_request| {
        let mut command = create(5, 1, &n[0]);
        let Command::CreateMaterial(new) = &mut command else { panic!() };
        new.is_single_request = is_single_request;
        let Outcome::Material { material, .. } = world.accept(command) else { panic!() };
        material
    });
    world.complete_transfer(&complete, &n[0]);
    let is_there = |world: &TestCluster, id| world.exists(id) && !world.material(id).is_deleted();
    world.run_for(5, &[&n[1]]);
    assert!(is_there(&world, &cut));
    world.run_for(10, &[&n[1]]);
    assert_eq!([&resumable, &cut, &complete].map(|id| is_there(&world, id)), [true, false, true]);
}
