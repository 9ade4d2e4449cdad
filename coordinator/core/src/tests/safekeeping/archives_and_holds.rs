//! Archiving, restoring, and protection against deletion.

use crate::{
    data::{
        commands::{
            accounts::AccountCommand, archive::ArchiveCommand, command::Command,
            registration_and_removal::UserLifecycleCommand,
        },
        records::{archives::ArchiveTasks, audit::Audit, materials::Materials},
        state::reader::TableReader as _,
    },
    safekeeping::archive::policy::{ArchivePolicy, find_unused},
    tests::{invariants, support::*},
};
use microtome_proto::{
    MaterialId,
    hold::PatchHold,
    internal::{AccessKind, DetailedAccess, MaterialAccess, Order},
    material::{MaterialState, ReplicaState},
};
use proptest::prelude::*;
use std::time::Duration;

fn start(material: &MaterialId) -> Command {
    Command::Archive(ArchiveCommand::Start { material: material.clone(), archive: "cold".to_owned() })
}

fn copy_verified(material: &MaterialId) -> Command {
    Command::Archive(ArchiveCommand::Verified { material: material.clone(), archive: "cold".to_owned() })
}

fn restore(material: &MaterialId) -> Command {
    Command::Archive(ArchiveCommand::Restore { material: material.clone() })
}

fn view(world: &TestCluster, material: &MaterialId) -> Command {
    let access = MaterialAccess {
        material: material.clone(),
        kind: AccessKind::View,
        by: "ada".to_owned(),
        user: None,
        address: String::new(),
        at: world.at(),
    };
    Command::RecordAccesses { accesses: vec![DetailedAccess { access, part: None }] }
}

fn legal_hold(material: &MaterialId, reason: Option<&str>) -> Command {
    let patch = PatchHold { legal_hold: Some(reason.map(str::to_owned)), keep_until: None };
    Command::SetHold { material: material.clone(), patch }
}

fn confirm_deletions(world: &mut TestCluster, material: &MaterialId) {
    let replicas = world.view.get_record::<Materials>(material).unwrap().into_iter().flat_map(|record| record.replicas);
    for replica in replicas.filter(|replica| replica.state == ReplicaState::Dropping) {
        world.accept(replica_gone(material, &replica.node, replica.generation));
    }
}

#[test]
fn replicas_are_deleted_only_after_verification_and_one_node_restores() {
    let (mut world, n, m) = TestCluster::replicated(3);
    let all = [&n[0], &n[1], &n[2]];
    world.accept(start(&m));
    assert_eq!(world.run_for(5, &all), []);
    assert_eq!(world.material(&m).verified().count(), 2);
    world.accept(copy_verified(&m));
    assert!(matches!(world.orders(&n[0])[..], [Order::Drop { .. }]));
    confirm_deletions(&mut world, &m);
    assert_eq!((world.run_for(5, &all), world.healing().materials), (vec![], 0));
    assert_eq!(world.snapshot().material(&m).unwrap().unwrap().state, MaterialState::Archived);

    world.accept(restore(&m));
    let planned = world.plan_and_apply();
    let [Command::AddReplica { node, .. }] = &planned[..] else { panic!("{planned:?}") };
    assert!(matches!(&world.orders(node)[..], [Order::Copy { sources, .. }] if sources == &["archive:cold"]));
    world.complete_transfer(&m, node);
    assert_eq!(count_clones(&world.run_for(5, &all)), 1);
    assert_eq!(world.snapshot().material(&m).unwrap().unwrap().state, MaterialState::Ready);
}

#[test]
fn a_viewing_or_a_run_during_the_copy_keeps_the_replicas() {
    for is_run in [false, true] {
        let (mut world, n, m) = TestCluster::replicated(2);
        world.accept(start(&m));
        world.advance(1, &[&n[0], &n[1]]);
        world.accept(if is_run { create_run(None, vec![m.clone()]) } else { view(&world, &m) });
        world.accept(copy_verified(&m));
        assert_eq!(world.material(&m).verified().count(), 2);
    }
}

#[test]
fn only_unused_materials_of_the_configured_spaces_are_archived() {
    let (mut world, n, unused) = TestCluster::replicated(2);
    let viewed = world.stored(5, 1, &[&n[0]]);
    world.upload(5, 1, &n[0]);
    let tracking = UserLifecycleCommand::TrackActivity;
    world.accept(Command::Account(AccountCommand::Lifecycle(tracking)));
    world.advance(50, &[&n[0], &n[1]]);
    world.accept(view(&world, &viewed));
    world.advance(20, &[&n[0], &n[1]]);
    let due = |spaces: &[&str]| {
        let spaces = spaces.iter().map(|space| (*space).to_owned()).collect();
        let policy = ArchivePolicy {
            name: "cold".to_owned(),
            after: Some(Duration::from_secs(60)),
            spaces,
            layout: Default::default(),
        };
        find_unused(&world.view, &[policy], world.at(), None)
            .unwrap()
            .0
            .into_iter()
            .map(Command::Archive)
            .collect::<Vec<_>>()
    };
    assert_eq!(due(&[]), [start(&unused)]);
    assert_eq!(due(&["lab"]), []);
}

#[test]
fn a_hold_keeps_a_file_in_the_trash_and_its_end_is_reported() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let nodes = [&n[0], &n[1]];
    world.turn_trash_on();
    world.accept(Command::TrashMaterial { material: m.clone() });
    let keep_until = Some(Some(world.at().plus_millis(20 * 86_400_000)));
    world.accept(Command::SetHold { material: m.clone(), patch: PatchHold { keep_until, legal_hold: None } });
    world.accept(legal_hold(&m, Some("claim 17")));
    world.now_ms += 30 * 86_400_000;
    assert_eq!(world.run_for(60, &nodes), []);
    world.accept(legal_hold(&m, None));
    world.run_for(60, &nodes);
    assert!(world.material(&m).is_deleted_for_good());
    let (_, entry) = world.view.scan_records::<Audit>(&[], None).next().unwrap().unwrap();
    assert_eq!((entry.act.as_str(), entry.object.as_str()), ("delete_material", m.as_str()));
}

proptest! {
    #![proptest_config(histories(32, 64))]

    #[test]
    fn no_order_of_steps_loses_a_material_or_deletes_a_held_one(steps in prop::collection::vec(0..12_u8, 1..40)) {
        let (mut world, n, m) = TestCluster::replicated(3);
        let (mut is_in_archive, mut is_held, mut is_deleted) = (false, false, false);
        for step in steps {
            world.advance(1, &[&n[0], &n[1], &n[2]]);
            match step {
                0 | 1 => drop(world.apply(start(&m))),
                2 | 3 => is_in_archive |= world.apply(copy_verified(&m)).into_result().is_ok(),
                4 => drop(world.apply(restore(&m))),
                5 => drop(world.apply(view(&world, &m))),
                6 => drop(world.plan_and_apply()),
                7 => drop(world.plan_and_execute()),
                8 => confirm_deletions(&mut world, &m),
                9 => is_held = world.apply(legal_hold(&m, Some("claim"))).into_result().is_ok(),
                10 => is_held &= world.apply(legal_hold(&m, None)).into_result().is_err(),
                _ => is_deleted |= world.apply(delete(&m)).into_result().is_ok(),
            }
            invariants::check(&world.view);
            prop_assert!(!(is_held && is_deleted));
            if is_deleted {
                let task = world.view.get_record::<ArchiveTasks>(&m).unwrap();
                prop_assert!(!is_in_archive || task.is_some_and(|task| task.delete_at.is_some()));
            } else {
                prop_assert!(is_in_archive || world.material(&m).verified().count() == 2);
            }
        }
    }
}
