//! Concatenation of partial uploads: acknowledgement, placement and cleanup.

use crate::{
    data::{
        commands::{command::Command, materials::NewConcatenation, outcome::Outcome},
        records::materials::PendingConcatenations,
        state::reader::TableReader as _,
    },
    people::access::Subject,
    safekeeping::recovery::inventory::reconcile_inventory,
    storage::{concatenation::node_choice, placement},
    tests::support::*,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    internal::Order,
    material::{MaterialState, Owner},
    node::Scheduling,
    page::PageQuery,
    protocol::TWO_COPIES,
};

fn ids(parts: &[&MaterialId]) -> Vec<MaterialId> {
    parts.iter().map(|part| (*part).clone()).collect()
}

/// Creates a cluster with three 5-byte parts and their pending concatenation on the first node.
fn pending_concatenation(nodes: usize) -> (TestCluster, Vec<NodeId>, [MaterialId; 3], MaterialId, Generation) {
    pending_in(TestCluster::new(), nodes)
}

/// Like [`pending_concatenation`], after version 0.9.0 has acknowledged it.
fn acknowledged_concatenation(nodes: usize) -> (TestCluster, Vec<NodeId>, [MaterialId; 3], MaterialId, Generation) {
    pending_in(TestCluster::at_protocol(TWO_COPIES - 1), nodes)
}

fn pending_in(
    mut world: TestCluster,
    nodes: usize,
) -> (TestCluster, Vec<NodeId>, [MaterialId; 3], MaterialId, Generation) {
    let n = world.nodes(nodes);
    let parts = [0; 3].map(|_| world.part(5, &n[0]));
    let (whole, generation) = world.concatenate(&parts.each_ref(), &n[0]);
    (world, n, parts, whole, generation)
}

/// Returns a node's concatenation orders.
fn concat_orders(world: &TestCluster, node: &NodeId) -> Vec<(MaterialId, Vec<MaterialId>)> {
    let joins = world.orders(node).into_iter().filter_map(|order| match order {
        Order::Join { wanted: request, parts } => Some((request.material, parts)),
        _ => None,
    });
    joins.collect()
}

fn state(world: &TestCluster, material: &MaterialId) -> MaterialState {
    world.snapshot().material(material).unwrap().unwrap().state
}

#[test]
fn parts_are_hidden_and_the_concatenation_is_listed() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(1);
    let listed = |world: &TestCluster| {
        let page = world.snapshot().materials_for(&Subject::administrator(), &PageQuery::default()).unwrap();
        page.items.into_iter().map(|material| material.id).collect::<Vec<_>>()
    };
    let counted = |world: &TestCluster| {
        let overview = world.snapshot().overview().unwrap();
        (overview.materials, overview.bytes)
    };
    assert_eq!((listed(&world), counted(&world)), (vec![whole.clone()], (1, 15)));
    assert!(world.snapshot().is_hidden(&parts[0]).unwrap() && !world.snapshot().is_hidden(&whole).unwrap());
    assert_eq!(world.rejected(set_population(&parts[0], 2)), Code::NotFound);
    assert_eq!(world.rejected(create_run(None, ids(&[&parts[0]]))), Code::NotFound);

    let response = world.snapshot().material(&whole).unwrap().unwrap();
    assert_eq!((response.state, response.size, response.upload_url), (MaterialState::Receiving, 15, None));
    assert_eq!(concat_orders(&world, &n[0]), [(whole.clone(), parts.to_vec())]);
    world.beat_receiving(&n[0], &whole, generation, 7);
    assert_eq!(concat_orders(&world, &n[0]).len(), 1, "the order repeats until it is fulfilled");

    world.verify(&whole, &n[0], generation);
    assert!(concat_orders(&world, &n[0]).is_empty());
    let drops = world.orders(&n[0]).into_iter().filter(|order| matches!(order, Order::Drop { .. })).count();
    assert_eq!(drops, 3, "the parts are deleted");
    for part in &parts {
        let generation = world.generation(part, &n[0]);
        world.accept(replica_gone(part, &n[0], generation));
        assert!(!world.exists(part));
    }
    assert_eq!((listed(&world), counted(&world)), (vec![whole.clone()], (1, 15)));
    assert_eq!(world.material(&whole).concat_header().as_deref(), Some(CONCAT_HEADER), "the header is kept");
}

#[test]
fn an_invalid_concatenation_is_rejected_and_names_the_part() {
    let (mut world, n, parts, whole, _) = pending_concatenation(1);
    let (free, other) = (world.part(5, &n[0]), world.stored(5, 1, &[&n[0]]));
    let Outcome::Material { material: started, .. } = world.accept(create_part(5, &n[0])) else { panic!() };
    let mut rejected = |parts: &[&MaterialId]| {
        let (code, detail) = match world.apply(concatenate(&ids(parts), &n[0])) {
            Outcome::Rejected { code, detail } => (code, detail),
            outcome => panic!("{outcome:?}"),
        };
        assert!(parts.last().is_none_or(|last| code == Code::BadRequest || detail.contains(last.as_str())), "{detail}");
        code
    };
    assert_eq!(rejected(&[]), Code::BadRequest);
    assert_eq!(rejected(&[&free, &free]), Code::BadRequest);
    assert_eq!(rejected(&[&free, &other]), Code::BadRequest, "not a partial upload");
    assert_eq!(rejected(&[&free, &"m-none".parse().unwrap()]), Code::NotFound);
    assert_eq!(rejected(&[&free, &started]), Code::Conflict, "incomplete");
    assert_eq!(rejected(&[&free, &parts[0]]), Code::Conflict, "already claimed");
    let large = [0; 2].map(|_| world.part(1 << 40, &n[0]));
    assert_eq!(world.rejected(concatenate(&large, &n[0])), Code::TooLarge);
    assert_eq!(world.material(&free).taken_by(), None, "a rejection claims no part");
    assert_eq!(world.material(&parts[0]).taken_by(), Some(&whole));
}

#[test]
fn a_repeated_request_returns_the_same_material() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(2);
    let again = Outcome::Material { material: whole, generation, existed: true };
    assert_eq!(world.accept(concatenate(&parts, &n[1])), again, "even without a key, while it is pending");
    let reversed: Vec<_> = parts.iter().rev().cloned().collect();
    assert_eq!(world.rejected(concatenate(&reversed, &n[0])), Code::Conflict);

    let parts = [world.part(5, &n[0])];
    let keyed = with_key("key", concatenate(&parts, &n[0]));
    let Outcome::Material { material, generation, existed: false } = world.accept(keyed.clone()) else { panic!() };
    world.verify(&material, &n[0], generation);
    let again = Outcome::Material { material, generation, existed: true };
    assert_eq!(world.accept(keyed), again, "with a key also when its parts are gone");
    assert_eq!(world.rejected(with_key("key", create(5, 1, &n[0]))), Code::Conflict, "the key is used");
}

/// After the 201 response, a part is only deleted together with its concatenation.
#[test]
fn a_claimed_part_is_only_deleted_with_its_concatenation() {
    let (mut world, n, parts, whole, _) = pending_concatenation(2);
    assert_eq!(world.rejected(delete(&parts[1])), Code::Conflict);
    world.run_for(300, &[&n[0], &n[1]]);
    assert!(parts.iter().all(|part| world.material(part).taken_by() == Some(&whole)));
    world.accept(delete(&whole));
    assert!(parts.iter().chain([&whole]).all(|it| world.material(it).is_deleted()));
    assert_eq!(world.orders(&n[0]).len(), 4, "the parts and the result are deleted");
    let alone = world.part(5, &n[0]);
    world.accept(delete(&alone));
}

#[test]
fn a_hash_mismatch_deletes_the_concatenation_and_its_parts() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let parts = [world.part(5, &n[0])];
    let mut command = concatenate(&parts, &n[0]);
    let Command::ConcatenateParts(NewConcatenation { expected_blake3: blake3, .. }) = &mut command else { panic!() };
    *blake3 = Some("another".to_owned());
    let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
    assert_eq!(world.rejected(verified(&material, &n[0], generation, 5)), Code::HashMismatch);
    assert!(world.material(&material).is_deleted() && world.material(&parts[0]).is_deleted());
}

#[test]
fn remote_parts_are_cloned_to_the_concatenating_node() {
    let mut world = TestCluster::new();
    let n = world.nodes(3);
    let parts = [world.part(50, &n[0]), world.part(5, &n[1]), world.part(5, &n[2])];
    let candidates =
        node_choice::candidates(&world.view, &world.observations, &parts, world.now_ms, &world.timing).unwrap();
    assert_eq!(candidates.unwrap().unwrap()[0].node, n[0], "where the most bytes are");
    let (whole, generation) = world.concatenate(&parts.each_ref(), &n[0]);
    assert_eq!(concat_orders(&world, &n[0]), []);
    let mut planned = world.plan_and_apply();
    planned.sort_by_key(|command| format!("{command:?}"));
    let mut expected = vec![add(&parts[1], &n[0]), add(&parts[2], &n[0])];
    expected.sort_by_key(|command| format!("{command:?}"));
    assert_eq!(planned, expected);
    world.complete_transfer(&parts[1], &n[0]);
    assert_eq!(concat_orders(&world, &n[0]), [], "one is still on its way");
    world.complete_transfer(&parts[2], &n[0]);
    assert_eq!(concat_orders(&world, &n[0]), [(whole.clone(), parts.to_vec())]);
    assert_eq!(world.run_for(60, &[&n[0], &n[1], &n[2]]), [], "replicas of claimed parts are not surplus");
    world.verify(&whole, &n[0], generation);
    assert!(n.iter().all(|node| !world.orders(node).is_empty()), "all replicas of parts are deleted");
}

#[test]
fn a_failed_concatenation_moves_to_another_node() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(2);
    // For example, the node runs out of space.
    world.observations.replica_failed(&whole, &n[0], world.now_ms);
    world.accept(replica_gone(&whole, &n[0], generation));
    assert_eq!((state(&world, &whole), world.material(&whole).replicas.len()), (MaterialState::Unavailable, 0));
    assert_eq!(world.plan(), [add(&whole, &n[1])]);
    world.accept(add(&whole, &n[1]));
    assert_eq!(state(&world, &whole), MaterialState::Receiving);
    assert_eq!(count_clones(&world.plan_and_apply()), 3);
    for part in &parts {
        world.complete_transfer(part, &n[1]);
    }
    assert_eq!(concat_orders(&world, &n[1]).len(), 1);
}

#[test]
fn an_acknowledged_concatenation_moves_only_if_its_parts_are_available_elsewhere() {
    let (mut world, n, parts, whole, generation) = acknowledged_concatenation(2);
    world.advance(60, &[&n[1]]);
    assert_eq!((world.plan(), state(&world, &whole)), (vec![], MaterialState::Unavailable), "it may come back");
    world.advance(1, &[&n[0], &n[1]]);
    world.observations.inventory_reconciled(&n[0]);
    assert_eq!((concat_orders(&world, &n[0]).len(), state(&world, &whole)), (1, MaterialState::Receiving));

    for part in &parts {
        world.add_replica(part, &n[1]);
    }
    world.advance(60, &[&n[1]]);
    let planned = world.plan_and_apply();
    assert_eq!(planned, [Command::MoveUpload { material: whole.clone(), generation, node: n[1].clone() }]);
    assert_eq!(concat_orders(&world, &n[1]).len(), 1);
    // The first node's result does not count.
    world.restart(&n[0]);
    let held = parts.iter().map(|part| inventory_entry(part, world.generation(part, &n[0]), 5));
    let mut held: Vec<_> = held.chain([inventory_entry(&whole, generation, 15)]).collect();
    held.sort_by(|a, b| a.material.cmp(&b.material));
    assert_eq!(world.reconcile(&n[0], &inventory_page(held)), [whole]);
}

#[test]
fn losing_a_part_makes_an_acknowledged_material_unavailable_until_it_is_deleted() {
    let (mut world, n, parts, whole, _) = acknowledged_concatenation(2);
    world.accept(remove(&n[0], true));
    world.run_for(5, &[&n[1]]);
    assert_eq!(state(&world, &whole), MaterialState::Unavailable);
    assert!(parts.iter().all(|part| world.material(part).taken_by() == Some(&whole)));
    world.accept(delete(&whole));
    world.run_for(5, &[&n[1]]);
    assert!(parts.iter().chain([&whole]).all(|it| !world.exists(it)));
}

fn assert_ended(world: &TestCluster, whole: &MaterialId, parts: &[MaterialId]) {
    for material in parts.iter().chain([whole]) {
        assert!(!world.exists(material) || world.material(material).is_deleted_for_good(), "{material}");
    }
}

/// Its sender waited without end, and the file appeared after the sender had given up.
#[test]
fn a_concatenation_ends_once_its_node_is_down() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(2);
    world.advance(5, &[&n[1]]);
    assert_eq!(world.plan(), [], "the node may only be restarting");
    world.advance(60, &[&n[1]]);
    world.plan_and_apply();
    assert_ended(&world, &whole, &parts);
    assert_eq!(world.rejected(verified(&whole, &n[0], generation, 15)), Code::Gone);
}

#[test]
fn a_concatenation_ends_if_a_part_on_another_node_is_lost() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let parts = [world.part(5, &n[0]), world.part(5, &n[1])];
    let (whole, _) = world.concatenate(&parts.each_ref(), &n[0]);
    world.advance(60, &[&n[0]]);
    world.plan_and_apply();
    assert_ended(&world, &whole, &parts);
}

#[test]
fn a_concatenation_ends_if_a_part_is_damaged() {
    let (mut world, n, parts, whole, _) = pending_concatenation(2);
    let generation = world.generation(&parts[1], &n[0]);
    world.accept(Command::ReplicaDamaged { material: parts[1].clone(), node: n[0].clone(), generation });
    world.plan_and_apply();
    assert_ended(&world, &whole, &parts);
}

#[test]
fn a_concatenation_ends_if_no_node_can_take_it_over() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(1);
    world.observations.replica_failed(&whole, &n[0], world.now_ms);
    world.accept(replica_gone(&whole, &n[0], generation));
    world.plan_and_apply();
    assert_ended(&world, &whole, &parts);
}

#[test]
fn a_concatenation_that_is_finished_in_the_last_moment_stays() {
    let (mut world, n, _, whole, generation) = pending_concatenation(2);
    world.advance(60, &[&n[1]]);
    let planned = world.plan();
    world.verify(&whole, &n[0], generation);
    assert_eq!(planned.len(), 1);
    world.accept(planned[0].clone());
    assert!(!world.material(&whole).is_deleted());
}

/// A concatenation that has not started is missing from a restarted node's inventory, but is not lost.
#[test]
fn an_inventory_does_not_cancel_a_pending_concatenation() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(1);
    world.restart(&n[0]);
    let mut held: Vec<_> = parts.iter().map(|part| inventory_entry(part, world.generation(part, &n[0]), 5)).collect();
    held.sort_by(|a, b| a.material.cmp(&b.material));
    assert_eq!(world.reconcile(&n[0], &inventory_page(held.clone())), []);
    assert_eq!(world.generation(&whole, &n[0]), generation);
    // It completed without being reported.
    held.push(inventory_entry(&whole, generation, 15));
    held.sort_by(|a, b| a.material.cmp(&b.material));
    let (commands, _) = reconcile_inventory(&world.snapshot(), world.at(), &n[0], &inventory_page(held)).unwrap();
    commands.into_iter().for_each(|command| drop(world.accept(command)));
    assert_eq!(state(&world, &whole), MaterialState::Ready);
    assert!(parts.iter().all(|part| world.material(part).is_deleted()));
}

#[test]
fn a_draining_node_finishes_a_concatenation_and_then_moves_it() {
    let (mut world, n, _, whole, generation) = pending_concatenation(2);
    schedule(&mut world, &n[0], Scheduling::Draining);
    world.run_for(5, &[&n[0], &n[1]]);
    assert_eq!(concat_orders(&world, &n[0]).len(), 1, "it has all parts");
    world.verify(&whole, &n[0], generation);
    world.run_for(20, &[&n[0], &n[1]]);
    assert_eq!(world.material(&whole).replicas.iter().map(|it| &it.node).collect::<Vec<_>>(), [&n[1]]);
}

#[test]
fn parts_are_released_if_no_node_has_space() {
    let (mut world, n, parts, whole, generation) = pending_concatenation(1);
    let release = |generation| Command::ReleaseParts { material: whole.clone(), generation };
    assert_eq!(world.rejected(release(Generation(generation.0 + 1))), Code::StaleGeneration);
    world.accept(release(generation));
    assert!(!world.exists(&whole) && parts.iter().all(|part| world.material(part).taken_by().is_none()));
    assert!(world.view.scan_keys::<PendingConcatenations>(&[], None).next().is_none());
    let (again, generation) = world.concatenate(&parts.each_ref(), &n[0]);
    world.verify(&again, &n[0], generation);
    let late = Command::ReleaseParts { material: again.clone(), generation };
    assert_eq!(world.rejected(late), Code::StaleGeneration, "it is complete");
}

#[test]
fn a_senders_parts_go_to_one_node_while_it_has_space() {
    let mut world = TestCluster::new();
    let n = world.nodes(4);
    let of = |world: &TestCluster, size, sender: &str| {
        let found = placement::upload_target::candidates(&world.snapshot(), size, Some(sender));
        found.unwrap().map(|found| found.into_iter().map(|it| it.node).collect::<Vec<_>>())
    };
    let first = of(&world, 5, "lab|10.0.0.7").unwrap();
    assert_eq!(first.len(), 4);
    // Other uploads do not change the order.
    for nth in 0..20 {
        world.upload(GIB, 1, &n[nth % 4]);
        assert_eq!(of(&world, 5 + nth as u64, "lab|10.0.0.7").unwrap(), first);
    }
    world.beat_as(&first[0], report(GIB));
    assert_eq!(of(&world, 2 * GIB, "lab|10.0.0.7").unwrap(), first[1..]);
    world.beat(&first[0]);
    let others: std::collections::BTreeSet<_> =
        (0..50).map(|nth| of(&world, 5, &format!("lab|10.0.1.{nth}")).unwrap()[0].clone()).collect();
    assert_eq!(others.len(), 4, "senders are spread");
}

#[test]
fn other_users_parts_and_idempotency_keys_cannot_be_used() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let other = Owner { name: "eve".to_owned(), ..lab() };
    let Outcome::Material { material: part, generation, .. } = world.accept(owned(&lab(), create_part(5, &n[0])))
    else {
        panic!()
    };
    world.accept(verified(&part, &n[0], generation, 5));
    let request = with_key("key", concatenate(&[part], &n[0]));
    assert_eq!(world.rejected(owned(&other, request.clone())), Code::NotFound);
    let Outcome::Material { material, .. } = world.accept(owned(&lab(), request.clone())) else { panic!() };
    assert_eq!(world.material(&material).spec.owner, Some(lab()));
    assert_eq!(world.rejected(owned(&other, request)), Code::Conflict, "the key is another's");

    let created = with_key("another", create(7, 1, &n[0]));
    world.accept(owned(&lab(), created.clone()));
    assert_eq!(world.rejected(owned(&other, created)), Code::Conflict, "the key is another's");
    let ownerless = world.part(5, &n[0]);
    assert_eq!(world.rejected(owned(&lab(), concatenate(std::slice::from_ref(&ownerless), &n[0]))), Code::NotFound);
    world.accept(concatenate(&[ownerless], &n[0]));
}
