//! Inventory reconciliation.

use crate::{
    answers::orders::lacks_assigned_upload,
    data::{commands::command::Command, records::materials::Materials, state::reader::TableReader as _},
    safekeeping::recovery::inventory::{reconcile_inventory, split},
    storage::placement::upload_target::NoCandidate,
    tests::support::*,
};
use microtome_proto::{
    Generation, MaterialId,
    internal::{Inventory, InventoryResponse},
    limits::INVENTORY_PAGE_MAX,
    material::ReplicaState::*,
    node::Availability,
};

#[test]
fn a_restart_with_all_replicas_changes_nothing() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let (upload, receiving) = world.upload(5, 2, &n[0]);
    let copying = {
        let other = world.stored(5, 2, &[&n[1]]);
        (other.clone(), world.assign(&other, &n[0]))
    };
    let before = world.view.clone();
    let generation = world.generation(&m, &n[0]);
    let mut inventory = inventory_page(vec![inventory_entry(&m, generation, 5)]);
    inventory.incoming = vec![(upload, receiving), copying];
    assert_eq!(world.reconcile(&n[0], &inventory), []);
    assert!(world.view == before);
}

#[test]
fn replicas_missing_on_disk_are_lost() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let (upload, _) = world.upload(5, 2, &n[0]);
    assert_eq!(world.reconcile(&n[0], &inventory_page(Vec::new())), []);
    assert_eq!(world.replica(&m, &n[0]), None);
    assert!(!world.exists(&upload), "a lost upload must be restarted");
    assert_eq!(world.plan().len(), 1, "the lost replica is recreated");
}

#[test]
fn a_returning_node_does_not_resurrect_deleted_materials() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let [first, second] = [0, 1].map(|i| world.generation(&m, &n[i]));
    world.accept(delete(&m));
    world.accept(replica_gone(&m, &n[1], second));
    assert_eq!(world.reconcile(&n[0], &inventory_page(vec![inventory_entry(&m, first, 5)])), std::slice::from_ref(&m));
    assert_eq!(world.replica(&m, &n[0]), Some((Dropping, first)), "until the node reports the deletion");
    // The node deleted it but restarted before reporting that.
    assert_eq!(world.reconcile(&n[0], &inventory_page(Vec::new())), []);
    assert!(!world.exists(&m));
    assert_eq!(world.reconcile(&n[0], &inventory_page(vec![inventory_entry(&m, first, 5)])), [m]);
}

#[test]
fn a_replica_completed_without_a_report_counts() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, generation) = world.upload(5, 2, &n[0]);
    assert_eq!(world.reconcile(&n[0], &inventory_page(vec![inventory_entry(&m, generation, 5)])), []);
    assert_eq!(world.replica(&m, &n[0]), Some((Verified, generation)));
    let copying = world.assign(&m, &n[1]);
    world.reconcile(&n[1], &inventory_page(vec![inventory_entry(&m, copying, 5)]));
    assert!(world.material(&m).is_fully_replicated());
}

#[test]
fn a_verified_replica_counts_although_its_assignment_was_abandoned() {
    // The node was partitioned while cloning. The leader abandoned the clone, and then the only other disk died.
    // Deleting the replica for its stale generation would lose the material.
    let (mut world, n, m) = TestCluster::under_replicated(2);
    let generation = world.assign(&m, &n[1]);
    world.accept(replica_gone(&m, &n[1], generation));
    let first = world.generation(&m, &n[0]);
    world.accept(replica_gone(&m, &n[0], first));
    assert_eq!(world.reconcile(&n[1], &inventory_page(vec![inventory_entry(&m, generation, 5)])), []);
    assert_eq!(world.replica(&m, &n[1]), Some((Verified, generation)));
}

#[test]
fn a_cluster_that_has_just_come_up_is_not_called_full() {
    let mut world = TestCluster::new();
    let found = |world: &TestCluster, size| world.candidates(size).map(|best| best.len());
    assert_eq!(found(&world, 5), Err(NoCandidate::NoNodeUp));
    let first = world.node("node-1", None);
    assert_eq!(found(&world, 5), Ok(1));
    assert_eq!(found(&world, u64::MAX), Err(NoCandidate::Full));
    world.observations.inventory_started(&first, None);
    assert_eq!(found(&world, 5), Err(NoCandidate::InventoryPending));
    world.observations.inventory_reconciled(&first);
    assert_eq!(found(&world, u64::MAX), Err(NoCandidate::Full));
    world.advance(60, &[]);
    assert_eq!(found(&world, 5), Err(NoCandidate::NoNodeUp));
}

#[test]
fn a_replica_with_different_content_is_kept_as_misnamed() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let generation = world.generation(&m, &n[0]);
    let mut wrong = inventory_entry(&m, generation, 5);
    wrong.blake3 = "other".to_owned();
    let result = world.reconcile_response(&n[0], &inventory_page(vec![wrong]));
    assert_eq!((result.drop, result.misnamed), (vec![], vec![m.clone()]));
    assert_eq!(world.replica(&m, &n[0]), None);
    let shorter = inventory_entry(&m, generation, 4);
    assert_eq!(world.reconcile_response(&n[1], &inventory_page(vec![shorter])).misnamed, [m]);
}

#[test]
fn a_reassigned_upload_does_not_count_on_its_old_node() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, first) = world.upload(5, 2, &n[0]);
    world.accept(Command::MoveUpload { material: m.clone(), generation: first, node: n[1].clone() });
    let mut inventory = inventory_page(Vec::new());
    inventory.incoming = vec![(m.clone(), first)];
    assert_eq!(world.reconcile(&n[0], &inventory), std::slice::from_ref(&m));
    assert_eq!(
        world.reconcile_response(&n[0], &inventory_page(vec![inventory_entry(&m, first, 5)])),
        InventoryResponse::default(),
        "it may be the only one"
    );
    assert_eq!(world.replica(&m, &n[0]), None);
}

/// Regression test: the coordinator crashed between committing an upload and reserving its space, and the upload stayed
/// forever.
#[test]
fn an_unreported_upload_is_detected_after_a_minute() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let misses = |world: &TestCluster, i: usize| {
        lacks_assigned_upload(&world.view, &n[i], &world.observations, world.at()).unwrap()
    };
    let (m, generation) = world.upload(5, 2, &n[0]);
    let other = world.stored(5, 2, &[&n[0]]);
    world.assign(&other, &n[1]);
    world.advance(59, &[&n[0], &n[1]]);
    assert!(!misses(&world, 0), "the node may still receive the assignment");
    world.advance(1, &[&n[0], &n[1]]);
    assert!(misses(&world, 0));
    assert!(!misses(&world, 1), "clone orders repeat anyway");
    for (reported, missed) in [(generation, false), (Generation(generation.0 - 1), true)] {
        world.beat_receiving(&n[0], &m, reported, 0);
        assert_eq!(misses(&world, 0), missed);
    }
    // The inventory deletes the upload, so the client can start again.
    let whole = inventory_entry(&other, world.generation(&other, &n[0]), 5);
    world.reconcile(&n[0], &inventory_page(vec![whole]));
    assert!(!world.exists(&m) && !misses(&world, 0));
}

/// Regression test: the timeout counted from creation, so an old upload was declared lost right after being reassigned.
#[test]
fn a_reassigned_upload_gets_a_new_timeout() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, generation) = world.upload(5, 2, &n[0]);
    world.advance(100, &[&n[0], &n[1]]);
    world.observations.upload_moved(&m, world.now_ms);
    world.accept(Command::MoveUpload { material: m, generation, node: n[1].clone() });
    for (seconds, missed) in [(59, false), (1, true)] {
        world.advance(seconds, &[&n[0], &n[1]]);
        assert_eq!(lacks_assigned_upload(&world.view, &n[1], &world.observations, world.at()).unwrap(), missed);
    }
}

#[test]
fn a_replica_from_a_future_generation_is_kept_as_unknown_and_raises_the_counters() {
    // The coordinators were restored from a backup and must not delete unknown data.
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let m: MaterialId = "m-0000000000".parse().unwrap();
    let mut inventory = inventory_page(vec![inventory_entry(&m, Generation(99), 5)]);
    inventory.incoming = vec![("m-1111111111".parse().unwrap(), Generation(98))];
    let result = world.reconcile_response(&n[0], &inventory);
    assert_eq!((result.drop, result.unknown), (vec![], vec![m]));
    let (_, generation) = world.upload(5, 1, &n[0]);
    assert!(generation > Generation(99), "{generation} may have been assigned before");
}

#[test]
fn each_page_covers_only_its_id_range() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let mut materials: Vec<_> = (0..9).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    materials.sort();
    let held_of =
        |world: &TestCluster, i: usize| inventory_entry(&materials[i], world.generation(&materials[i], &n[0]), 5);
    // Three pages; materials 1, 5 and 8 are not on the disk any more.
    let part = |after: Option<usize>, held: [usize; 2], last| Inventory {
        after: after.map(|i| materials[i].clone()),
        last,
        ..inventory_page(held.map(|i| held_of(&world, i)).to_vec())
    };
    let pages = [part(None, [0, 2], false), part(Some(2), [3, 4], false), part(Some(4), [6, 7], true)];
    for (page, missing) in pages.iter().zip([1, 99, 5]) {
        let (commands, response) = reconcile_inventory(&world.snapshot(), world.at(), &n[0], page).unwrap();
        assert_eq!(response.drop, []);
        match &commands[..] {
            [Command::ReconcileInventory { lost, held, .. }] => {
                assert_eq!((lost[0].0.clone(), held), (materials[missing].clone(), &vec![]));
                assert_eq!(lost.len(), if page.last { 2 } else { 1 });
            }
            other => assert_eq!((other, missing), (&[][..], 99)),
        }
    }
}

/// Regression test: the single page of a wiped disk produced a command with a million replicas. It was too large to
/// replicate and blocked the log.
#[test]
fn a_wiped_disk_is_reconciled_in_several_commands() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let all = INVENTORY_PAGE_MAX + 3;
    (0..all).for_each(|_| drop(world.upload(5, 1, &n[0])));
    let kept = world.stored(5, 1, &[&n[0]]);
    let one = inventory_page(vec![inventory_entry(&kept, world.generation(&kept, &n[0]), 5)]);
    let (commands, _) = reconcile_inventory(&world.snapshot(), world.at(), &n[0], &one).unwrap();
    let parts = commands.iter().map(|command| match command {
        Command::ReconcileInventory { lost, .. } => lost.len(),
        other => panic!("{other:?}"),
    });
    assert_eq!(parts.collect::<Vec<_>>(), [INVENTORY_PAGE_MAX, 3]);
    world.reconcile(&n[0], &one);
    let left = world.view.scan_keys::<Materials>(&[], None).count();
    assert!(world.exists(&kept) && left == 1, "{left} materials are left");
}

#[test]
fn the_parts_of_a_page_find_what_the_whole_page_finds() {
    for part_len in 1..9 {
        let mut world = TestCluster::new();
        let n = world.nodes(2);
        let mut ids: Vec<_> = (0..12).map(|_| world.stored(5, 2, &[&n[0], &n[1]])).collect();
        ids.sort();
        let (upload, generation) = world.upload(5, 2, &n[0]);
        let lost = [0, 4, 5, 11].map(|at| ids[at].clone());
        let held = ids.iter().filter(|id| !lost.contains(id));
        let mut page = inventory_page(held.map(|id| inventory_entry(id, world.generation(id, &n[0]), 5)).collect());
        page.incoming = vec![(upload.clone(), generation)];
        for part in split(page, part_len) {
            assert!(part.held.len() <= part_len);
            assert_eq!(world.reconcile(&n[0], &part), []);
        }
        ids.retain(|id| world.replica(id, &n[0]).is_none());
        assert_eq!(ids, lost);
        assert!(world.exists(&upload));
    }
}

#[test]
fn a_node_stays_up_during_a_long_inventory() {
    let (mut world, n, _) = TestCluster::replicated(2);
    for _ in 0..30 {
        world.advance(1, &[]);
        world.observations.inventory_goes_on(&n[0], world.now_ms, &world.timing);
    }
    assert_eq!([world.availability(&n[0]), world.availability(&n[1])], [Availability::Up, Availability::Down]);
}
