//! An upload is acknowledged when two nodes have it.

use crate::{
    answers::{alerts::delays::AlertDelays, standing::Standing},
    data::{
        commands::{
            command::Command, deletions::DeletionCommand, materials::NewUpload, outcome::Outcome, spaces::SpaceCommand,
        },
        records::{materials::state::FileState, space_files::FilesByKey},
        state::reader::TableReader as _,
    },
    storage::second_copies::choice::{SecondNode, Wanted},
    tests::{answers::alerts, invariants, support::*},
};
use microtome_proto::{
    Code, MaterialId, NodeId,
    alert::AlertKind,
    deletion::DeletionKind,
    internal::Order,
    material::{Condition, MaterialState, ReplicaState},
    node::{NodeReport, Scheduling},
    protocol::OLDEST_SUPPORTED,
    space::PatchSpace,
};

const TWO_COPIES: Standing = Standing::Stored { has_two_copies: true };

fn cluster(nodes: usize) -> (TestCluster, Vec<NodeId>) {
    let mut world = TestCluster::new();
    let nodes = world.nodes(nodes);
    (world, nodes)
}

fn begin(world: &mut TestCluster, command: Command) -> MaterialId {
    let Outcome::Material { material, .. } = world.accept(command) else { panic!() };
    material
}

/// An upload to the path `a` of the space `lab`.
fn upload(first: &NodeId, second: Option<&NodeId>) -> Command {
    with_second(second, under("lab", "a", None, create(5, 2, first)))
}

fn standing(world: &TestCluster, id: &MaterialId) -> Result<Standing, Code> {
    invariants::check(&world.view);
    world.snapshot().standing(id).unwrap().map_err(|problem| problem.code)
}

fn at_path(world: &TestCluster) -> Option<MaterialId> {
    world.view.get_record::<FilesByKey>(&("lab".to_owned(), "a".to_owned())).unwrap()
}

fn apply_plan(world: &mut TestCluster) {
    for command in world.plan() {
        world.apply(command);
    }
}

fn second_node(world: &TestCluster, id: &MaterialId) -> Option<NodeId> {
    world.material(id).second_copy().map(|replica| replica.node.clone())
}

fn report_bytes(world: &mut TestCluster, id: &MaterialId, node: &NodeId, blake3: &str) -> Outcome {
    let generation = world.generation(id, node);
    let (material, node, blake3) = (id.clone(), node.clone(), blake3.to_owned());
    world.apply(Command::ReplicaVerified { material, node, generation, size: 5, blake3 })
}

fn has_alert(world: &mut TestCluster) -> bool {
    alerts::check(world, &mut AlertDelays::default()).iter().any(|alert| alert.kind == AlertKind::AcceptedWithOneCopy)
}

#[test]
fn an_overwrite_is_viewable_with_one_copy_and_takes_its_path_with_two_in_either_order() {
    for order in [[0, 1], [1, 0]] {
        let (mut world, n) = cluster(2);
        let old = begin(&mut world, under("lab", "a", None, create(5, 1, &n[0])));
        world.complete_transfer(&old, &n[0]);
        let id = begin(&mut world, upload(&n[0], Some(&n[1])));
        world.complete_transfer(&id, &n[order[0]]);
        let shown = world.snapshot().material(&id).unwrap().unwrap();
        assert!(shown.has_arrived && shown.state == MaterialState::Receiving && shown.upload_url.is_some());
        assert_eq!(world.snapshot().locate(&id).unwrap().unwrap().holders.len(), 1);
        assert_eq!((standing(&world, &id), at_path(&world)), (Ok(Standing::Waiting), Some(old)));
        world.complete_transfer(&id, &n[order[1]]);
        assert_eq!((standing(&world, &id), at_path(&world)), (Ok(TWO_COPIES), Some(id)));
    }
}

#[test]
fn neither_a_repeated_report_nor_an_inventory_stands_for_the_second_copy() {
    let (mut world, n) = cluster(2);
    let id = begin(&mut world, upload(&n[0], Some(&n[1])));
    for _ in 0..2 {
        let held = vec![inventory_entry(&id, world.generation(&id, &n[0]), 5)];
        world.accept(Command::ReconcileInventory { node: n[0].clone(), lost: Vec::new(), held });
        world.complete_transfer(&id, &n[0]);
        assert_eq!(standing(&world, &id), Ok(Standing::Waiting));
    }
    let page = inventory_page(vec![inventory_entry(&id, world.generation(&id, &n[1]), 5)]);
    world.reconcile(&n[1], &page);
    assert_eq!(standing(&world, &id), Ok(TWO_COPIES));
}

#[test]
fn a_second_copy_with_other_bytes_never_counts() {
    for is_reported_first in [false, true] {
        let (mut world, n) = cluster(3);
        let id = begin(&mut world, upload(&n[0], Some(&n[1])));
        if is_reported_first {
            report_bytes(&mut world, &id, &n[1], "other");
        }
        report_bytes(&mut world, &id, &n[0], "sent");
        report_bytes(&mut world, &id, &n[1], "other");
        assert_eq!(world.replica(&id, &n[1]).unwrap().0, ReplicaState::Dropping);
        assert_eq!(standing(&world, &id), Ok(Standing::Waiting));
        apply_plan(&mut world);
        report_bytes(&mut world, &id, &n[2], "sent");
        assert_eq!(world.material(&id).blake3.as_deref(), Some("sent"));
    }
}

#[test]
fn another_node_takes_over_from_a_second_that_is_down_or_stands_still() {
    for (has_arrived, is_down) in [(false, true), (true, true), (true, false)] {
        let (mut world, n) = cluster(3);
        let id = begin(&mut world, upload(&n[0], Some(&n[1])));
        if has_arrived {
            world.complete_transfer(&id, &n[0]);
        }
        let generation = world.generation(&id, &n[1]);
        for second in 0..35 {
            world.advance(1, &[&n[0], &n[2]]);
            if !is_down {
                world.beat_receiving(&n[1], &id, generation, 1);
            }
            apply_plan(&mut world);
            assert!(second > 5 || second_node(&world, &id).as_ref() == Some(&n[1]));
        }
        assert_eq!(second_node(&world, &id).as_ref(), Some(&n[2]));
        let orders = world.node_orders(&n[2]).orders;
        assert!(
            matches!(&orders[..], [Order::Follow { wanted }] if wanted.follows == Some(url("node-1"))),
            "{orders:?}"
        );
    }
}

#[test]
fn the_second_node_completes_an_upload_whose_first_has_died_before_its_report() {
    let (mut world, n) = cluster(3);
    let id = begin(&mut world, upload(&n[0], Some(&n[1])));
    world.complete_transfer(&id, &n[1]);
    world.advance(15, &[&n[1], &n[2]]);
    apply_plan(&mut world);
    world.complete_transfer(&id, &n[2]);
    assert_eq!(standing(&world, &id), Ok(TWO_COPIES));
}

#[test]
fn a_sender_whose_node_dies_with_the_only_copy_is_told_and_can_begin_again_on_the_second() {
    let (mut world, n) = cluster(2);
    let id = begin(&mut world, upload(&n[0], Some(&n[1])));
    world.complete_transfer(&id, &n[0]);
    world.advance(15, &[&n[1]]);
    apply_plan(&mut world);
    assert_eq!(standing(&world, &id), Err(Code::Unavailable));
    let generation = world.generation(&id, &n[0]);
    world.accept(Command::MoveUpload { material: id.clone(), generation, node: n[1].clone() });
    assert_eq!(world.material(&id).state, FileState::Receiving);
    world.complete_transfer(&id, &n[1]);
    apply_plan(&mut world);
    assert_eq!(standing(&world, &id), Ok(Standing::StoredAlone));
}

#[test]
fn a_put_whose_node_dies_with_the_only_copy_does_not_appear_later() {
    let (mut world, n) = cluster(2);
    let Command::CreateMaterial(new) = upload(&n[0], Some(&n[1])) else { panic!() };
    let id = begin(&mut world, Command::CreateMaterial(NewUpload { is_single_request: true, ..new }));
    world.complete_transfer(&id, &n[0]);
    world.advance(15, &[&n[1]]);
    assert!(matches!(&world.plan()[..], [Command::Deletion(DeletionCommand::EndCutUpload { .. })]));
    apply_plan(&mut world);
    assert_eq!(standing(&world, &id), Err(Code::Gone));
}

#[test]
fn without_another_node_an_upload_is_accepted_alone_with_an_alert_until_it_is_copied() {
    let ways: [fn(&mut TestCluster, &[NodeId]); 5] = [
        |world, n| world.advance(15, &[&n[0]]),
        |world, n| drop(world.accept(Command::MaintainNode { node: n[1].clone(), for_ms: Some(60_000) })),
        |world, n| schedule(world, &n[1], Scheduling::Cordoned),
        |world, n| schedule(world, &n[1], Scheduling::Draining),
        |world, n| world.beat_as(&n[1], NodeReport { protocol: OLDEST_SUPPORTED, ..report(100 * GIB) }),
    ];
    for take_away in ways {
        let (mut world, n) = cluster(2);
        take_away(&mut world, &n);
        assert_eq!(world.snapshot().second_node(&n[0], 5, true, &[]).unwrap(), SecondNode::Nobody);
        let id = begin(&mut world, upload(&n[0], None));
        world.complete_transfer(&id, &n[0]);
        apply_plan(&mut world);
        assert_eq!((standing(&world, &id), at_path(&world)), (Ok(Standing::StoredAlone), Some(id.clone())));
        assert!(world.snapshot().material(&id).unwrap().unwrap().accepted_with_one_copy && has_alert(&mut world));

        schedule(&mut world, &n[1], Scheduling::Active);
        world.accept(Command::MaintainNode { node: n[1].clone(), for_ms: None });
        world.advance(1, &[&n[0], &n[1]]);
        world.observations.inventory_reconciled(&n[1]);
        assert_eq!(standing(&world, &id), Ok(Standing::Waiting), "a repeat now waits for the clone");
        world.run_for(2, &[&n[0], &n[1]]);
        assert_eq!(standing(&world, &id), Ok(TWO_COPIES));
        assert!(!world.material(&id).accepted_with_one_copy && !has_alert(&mut world));
    }
}

#[test]
fn a_node_that_has_just_restarted_is_waited_for_but_not_for_ever() {
    let (mut world, n) = cluster(2);
    world.restart(&n[1]);
    let id = begin(&mut world, upload(&n[0], None));
    world.complete_transfer(&id, &n[0]);
    for expected in [Standing::Waiting, Standing::StoredAlone] {
        world.advance(20, &[&n[0], &n[1]]);
        apply_plan(&mut world);
        assert_eq!(standing(&world, &id), Ok(expected));
    }
}

#[test]
fn a_working_node_without_room_refuses_an_upload_and_does_not_excuse_it() {
    let (mut world, n) = cluster(2);
    world.beat_as(&n[1], report(GIB));
    let second = |size| world.snapshot().second_node(&n[0], size, true, &[]).unwrap();
    assert_eq!(second(2 * GIB), SecondNode::LacksRoom(vec![n[1].clone()]));
    assert_eq!(second(5), SecondNode::Found(n[1].clone()));
}

#[test]
fn uploads_and_repairs_do_not_wait_for_each_other() {
    let (mut world, n) = cluster(2);
    world.limits.copies_per_node_max = 1;
    let early = begin(&mut world, upload(&n[0], Some(&n[1])));
    let repaired = world.stored(5, 2, &[&n[0]]);
    apply_plan(&mut world);
    assert_eq!(world.replica(&repaired, &n[1]).unwrap().0, ReplicaState::Copying);
    let late = begin(&mut world, upload(&n[0], None));
    apply_plan(&mut world);
    assert_eq!([second_node(&world, &early), second_node(&world, &late)], [Some(n[1].clone()), Some(n[1].clone())]);
}

#[test]
fn an_abandoned_upload_gets_no_orders_until_it_goes_on() {
    let (mut world, n) = cluster(2);
    let id = begin(&mut world, upload(&n[0], Some(&n[1])));
    for (seconds, offset, orders) in [(1, 1, 1), (20, 1, 0), (1, 2, 1)] {
        world.now_ms += seconds * 1_000;
        for node in &n {
            let generation = world.generation(&id, node);
            world.beat_receiving(node, &id, generation, offset);
        }
        assert_eq!(world.node_orders(&n[1]).orders.len(), orders);
    }
}

#[test]
fn an_upload_that_loses_its_precondition_while_it_is_viewable_goes_to_the_trash() {
    let (mut world, n) = cluster(2);
    world.turn_trash_on();
    let conditional = with_second(Some(&n[1]), under("lab", "a", Some(Condition::Nothing), create(5, 2, &n[0])));
    let id = begin(&mut world, conditional);
    world.complete_transfer(&id, &n[0]);
    let quicker = begin(&mut world, under("lab", "a", None, create(5, 1, &n[0])));
    world.complete_transfer(&quicker, &n[0]);
    let outcome = report_bytes(&mut world, &id, &n[1], &hash(&id));
    assert!(matches!(outcome, Outcome::Rejected { code: Code::PreconditionFailed, .. }), "{outcome:?}");
    assert_eq!((standing(&world, &id), at_path(&world)), (Err(Code::PreconditionFailed), Some(quicker.clone())));
    assert_eq!(world.material(&id).removal().unwrap().kind, DeletionKind::Refused);
    world.accept(Command::RestoreMaterial { material: id.clone() });
    assert_eq!(
        (standing(&world, &id), at_path(&world)),
        (Ok(TWO_COPIES), Some(quicker)),
        "it returns beside the other"
    );
}

#[test]
fn a_repeat_of_a_file_with_one_copy_waits_for_the_second_copy_of_that_file() {
    let (mut world, n) = cluster(2);
    let original = begin(&mut world, under("lab", "a", None, create(5, 2, &n[0])));
    report_bytes(&mut world, &original, &n[0], "same");
    let repeat = begin(&mut world, upload(&n[0], Some(&n[1])));
    for node in &n {
        report_bytes(&mut world, &repeat, node, "same");
    }
    assert_eq!((standing(&world, &repeat), at_path(&world)), (Ok(Standing::Waiting), Some(original.clone())));
    world.assign(&original, &n[1]);
    report_bytes(&mut world, &original, &n[1], "same");
    assert_eq!(standing(&world, &repeat), Ok(TWO_COPIES));
}

fn with_damaged_second_copy() -> (TestCluster, Vec<NodeId>, MaterialId) {
    let (mut world, n) = cluster(2);
    let id = begin(&mut world, upload(&n[0], Some(&n[1])));
    for node in &n {
        report_bytes(&mut world, &id, node, "same");
    }
    let generation = world.generation(&id, &n[1]);
    world.accept(Command::ReplicaDamaged { material: id.clone(), node: n[1].clone(), generation });
    (world, n, id)
}

/// Regression test: no node was free for a clone, so the sender of a repeat was told that none could take the file.
#[test]
fn a_sender_waits_while_a_damaged_copy_is_mended() {
    let (mut world, n, id) = with_damaged_second_copy();
    assert_eq!(standing(&world, &id), Ok(Standing::Waiting));
    report_bytes(&mut world, &id, &n[1], "same");
    assert_eq!(standing(&world, &id), Ok(TWO_COPIES));
}

#[test]
fn a_damaged_copy_is_offered_to_repairs_but_not_to_readers() {
    let (world, _, id) = with_damaged_second_copy();
    let located = world.snapshot().locate(&id).unwrap().unwrap();
    assert_eq!((located.holders, located.damaged_holders), (vec![url("node-1")], vec![url("node-2")]));
}

#[test]
fn one_copy_is_enough_for_a_population_of_one_a_single_node_and_a_space_that_says_so() {
    let (mut world, n) = cluster(1);
    let wanted = |world: &TestCluster, population| {
        let Command::CreateMaterial(new) = under("lab", "a", None, create(5, population, &n[0])) else { panic!() };
        Wanted::of(&world.view, &new.spec).unwrap()
    };
    assert_eq!(wanted(&world, 2), Wanted::OneCopy);
    world.node("node-2", None);
    assert_eq!([1, 2, 3].map(|it| wanted(&world, it)), [Wanted::OneCopy, Wanted::TwoCopies, Wanted::TwoCopies]);
    let patch = PatchSpace { acknowledges_first_copy: Some(true), ..PatchSpace::default() };
    world.accept(Command::Space(SpaceCommand::Configure { space: "lab".to_owned(), patch, replace: true }));
    assert_eq!(wanted(&world, 2), Wanted::SecondCopyLater);
    let id = begin(&mut world, under("lab", "a", None, create(5, 2, &n[0])));
    world.complete_transfer(&id, &n[0]);
    assert_eq!(standing(&world, &id), Ok(Standing::Stored { has_two_copies: false }));
}
