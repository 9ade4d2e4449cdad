//! Expiry of materials by date and by idle timeout.

use crate::{
    data::commands::{command::Command, outcome::Outcome, retention::RetentionCommand},
    safekeeping::{recovery::inventory::reconcile_inventory, retention::idle_expiry::touch_before_removal},
    storage::nodes::observations::Observations,
    tests::support::*,
};
use microtome_proto::{
    Code, MaterialId, NodeId, Timestamp,
    internal::{Heartbeat, Order, Read, ReadsReport},
};

fn set(material: &MaterialId, expires_at: Option<Option<Timestamp>>, idle_s: Option<Option<u64>>) -> Command {
    let material = material.clone();
    Command::Retention(RetentionCommand::Set { material, name: None, population: None, expires_at, idle_s })
}

fn expire(material: &MaterialId, ends_at: Timestamp) -> Command {
    Command::Retention(RetentionCommand::Expire { due: vec![(material.clone(), ends_at)] })
}

/// Two holders of a material with a 60 s idle timeout. With the read resolution it expires after 66 s.
fn idle() -> (TestCluster, Vec<NodeId>, MaterialId) {
    let (mut world, n, m) = TestCluster::replicated(2);
    world.accept(set(&m, None, Some(Some(60))));
    (world, n, m)
}

/// Makes the node report a read that has just happened.
fn read_now(world: &mut TestCluster, node: &NodeId, material: &MaterialId) {
    let read = Read { material: material.clone(), ago_ms: 0 };
    world.uses.insert(node.clone(), ReadsReport { read: vec![read], ..ReadsReport::default() });
}

fn is_live(world: &TestCluster, material: &MaterialId) -> bool {
    world.exists(material) && !world.material(material).is_deleted()
}

#[test]
fn a_material_expires_at_its_date_and_no_sooner() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let expires_at = world.at().plus_millis(30_000);
    world.accept(set(&m, Some(Some(expires_at)), None));
    world.advance(29, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[0], &n[1]]);
    assert_eq!(world.plan_and_apply(), [expire(&m, expires_at)]);
    assert!(!is_live(&world, &m));
    let order = |node| Order::Drop {
        material: m.clone(),
        generation: world.generation(&m, node),
        half: false,
        blake3: Some(hash(&m)),
        keeps_upload: false,
    };
    assert_eq!(world.orders(&n[0]), [order(&n[0])]);
    assert_eq!(world.orders(&n[1]), [order(&n[1])]);
}

#[test]
fn an_extension_after_planning_prevents_expiry() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let expires_at = world.at().plus_millis(1_000);
    world.accept(set(&m, Some(Some(expires_at)), None));
    world.advance(2, &[&n[0], &n[1]]);
    let planned = world.plan();
    world.accept(set(&m, Some(None), None));
    world.accept(planned[0].clone());
    assert!(is_live(&world, &m) && world.plan().is_empty(), "it no longer expires");
    // A clock that is ahead does not expire it either.
    let later = world.at().plus_millis(60_000);
    world.accept(set(&m, Some(Some(later)), None));
    world.accept(expire(&m, later));
    assert!(is_live(&world, &m));
}

#[test]
fn an_unread_material_expires_and_a_read_postpones_that() {
    let (mut world, n, m) = idle();
    world.advance(50, &[&n[0], &n[1]]);
    read_now(&mut world, &n[1], &m);
    world.advance(1, &[&n[0], &n[1]]);
    let read_at = world.at();
    let use_of = |read_at| Command::Retention(RetentionCommand::RecordReads { reads: vec![(m.clone(), read_at)] });
    assert_eq!(world.plan_and_apply(), [use_of(read_at)]);
    world.uses.clear();
    world.advance(65, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[0], &n[1]]);
    let planned = world.plan();
    assert_eq!(planned, [expire(&m, read_at.plus_millis(66_000))]);
    // A read between planning and applying prevents the expiry.
    let now = world.at();
    world.accept(use_of(now));
    world.accept(planned[0].clone());
    assert!(is_live(&world, &m));
}

#[test]
fn reads_are_recorded_once_per_tenth_of_the_idle_timeout() {
    let (mut world, n, m) = idle();
    let mut written = 0;
    for _ in 0..120 {
        read_now(&mut world, &n[0], &m);
        world.advance(1, &[&n[0], &n[1]]);
        written += world.plan_and_apply().len();
    }
    assert!((17..=21).contains(&written), "{written}");
    assert!(is_live(&world, &m));
}

#[test]
fn a_read_is_reported_until_committed_across_leader_changes() {
    let (mut world, n, m) = idle();
    world.advance(30, &[&n[0], &n[1]]);
    let beat = |world: &mut TestCluster, ago_ms| {
        let uses = ReadsReport { read: vec![Read { material: m.clone(), ago_ms }], ..ReadsReport::default() };
        let (report, instance) = (report(100 * GIB), String::new());
        let (incoming, damaged, runs) = Default::default();
        world.receive_heartbeat(
            &n[0],
            &Heartbeat { instance, report, incoming, damaged, runs, uses, ..Heartbeat::default() },
        )
    };
    assert!(beat(&mut world, 0).contains(&m));
    let read_at = world.at();
    // The leader changes before recording the read.
    world.observations = Observations::new(world.now_ms);
    world.now_ms += 1_000;
    assert!(beat(&mut world, 1_000).contains(&m));
    assert_eq!(
        world.plan_and_apply(),
        [Command::Retention(RetentionCommand::RecordReads { reads: vec![(m.clone(), read_at)] })]
    );
    world.now_ms += 1_000;
    assert!(!beat(&mut world, 2_000).contains(&m), "the read is committed");
    // Reads are ignored without an idle timeout.
    world.accept(set(&m, None, Some(None)));
    assert!(!beat(&mut world, 0).contains(&m));
    assert_eq!(world.material(&m).used_at, None);
}

#[test]
fn expiry_waits_for_a_heartbeat_from_each_holder_after_the_deadline() {
    let (mut world, n, _) = idle();
    world.advance(65, &[&n[0], &n[1]]);
    world.now_ms += 1_000;
    world.beat(&n[0]);
    assert_eq!(world.plan(), [], "the other node may have unreported reads");
    world.beat(&n[1]);
    assert_eq!(world.plan().len(), 1);
    // A new leader has no heartbeats yet.
    world.observations = Observations::new(world.now_ms);
    assert_eq!(world.plan(), []);
    world.beat(&n[0]);
    assert_eq!(world.plan(), []);
    world.beat(&n[1]);
    assert_eq!(world.plan().len(), 1);
}

#[test]
fn expiry_waits_while_a_dead_holder_may_have_served_a_read() {
    let (mut world, n, _) = idle();
    world.advance(60, &[&n[0], &n[1]]);
    // It serves a reader, and dies before its next heartbeat.
    let last_heartbeat_ms = world.now_ms;
    world.advance(60, &[&n[0]]);
    assert_eq!(world.plan(), []);
    world.advance(2, &[&n[0]]);
    assert_eq!(world.plan(), []);
    world.advance(1, &[&n[0]]);
    assert_eq!(world.now_ms - last_heartbeat_ms, 63_000);
    assert_eq!(world.plan().len(), 1);
    // A restarted node may have served a read just before the restart.
    let (mut world, n, m) = idle();
    world.advance(60, &[&n[0], &n[1]]);
    world.restart(&n[1]);
    world.observations.inventory_reconciled(&n[1]);
    world.advance(6, &[&n[0]]);
    let mut knows_for = |seconds: u64| {
        world.uses.insert(n[1].clone(), ReadsReport { known_for_ms: seconds * 1_000, ..ReadsReport::default() });
        world.beat(&n[1]);
        world.plan().len()
    };
    assert_eq!([6, 59, 60].map(&mut knows_for), [0, 0, 1]);
    assert!(is_live(&world, &m));
}

#[test]
fn removing_a_replica_records_a_read() {
    let (mut world, n, m) = idle();
    let before = |world: &TestCluster| touch_before_removal(&world.view, world.at(), [&m]).unwrap();
    assert_eq!(before(&world), None, "the recorded read is recent enough");
    world.advance(30, &[&n[0], &n[1]]);
    let read = Command::Retention(RetentionCommand::RecordReads { reads: vec![(m.clone(), world.at())] });
    assert_eq!(before(&world), Some(read.clone()));
    let (commands, _) = reconcile_inventory(&world.snapshot(), world.at(), &n[1], &inventory_page(Vec::new())).unwrap();
    assert!(matches!(&commands[..], [first, Command::ReconcileInventory { .. }] if *first == read), "{commands:?}");
    world.accept(read);
    assert_eq!(before(&world), None);
    // Nothing is recorded without an idle timeout.
    world.advance(30, &[&n[0], &n[1]]);
    world.accept(set(&m, None, Some(None)));
    assert_eq!(before(&world), None);
}

#[test]
fn a_run_prevents_expiry_of_its_inputs_and_outputs() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let run = world.submit(&[&m]);
    let attempt = world.assign_run(&run, &n[0]);
    let (created, generation) = world.output(&run, attempt, &n[0]);
    let expires_at = world.at().plus_millis(1_000);
    world.accept(set(&m, Some(Some(expires_at)), None));
    world.accept(set(&created, Some(Some(expires_at)), None));
    world.now_ms += 5_000;
    for node in &n {
        world.beat_with(node, report(100 * GIB), Vec::new(), vec![run_beat(&run, attempt)]);
    }
    let ends = |world: &TestCluster| world.plan().into_iter().filter(|it| matches!(it, Command::Retention(_))).count();
    assert_eq!(ends(&world), 0);
    // An expiry planned before the run has no effect either.
    world.accept(expire(&m, expires_at));
    assert!(is_live(&world, &m));
    world.accept(verified(&created, &n[0], generation, 10));
    world.accept(Command::CancelRun { run });
    assert_eq!(ends(&world), 1);
    world.plan_and_apply();
    assert!(!is_live(&world, &m) && !is_live(&world, &created));
}

#[test]
fn a_download_in_progress_prevents_expiry() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let expires_at = world.at().plus_millis(1_000);
    world.accept(set(&m, Some(Some(expires_at)), None));
    world.uses.insert(n[1].clone(), ReadsReport { open: vec![m.clone()], ..ReadsReport::default() });
    world.advance(100, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    // The list of open materials is truncated.
    world.uses.insert(n[1].clone(), ReadsReport { more_open: true, ..ReadsReport::default() });
    world.advance(1, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    world.uses.clear();
    world.advance(1, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), [expire(&m, expires_at)]);
}

#[test]
fn a_truncated_read_report_prevents_idle_expiry() {
    let (mut world, n, m) = idle();
    world.uses.insert(n[1].clone(), ReadsReport { more_read: true, ..ReadsReport::default() });
    world.advance(100, &[&n[0], &n[1]]);
    assert_eq!(world.plan(), []);
    // Expiry by date ignores past reads.
    let expires_at = world.at();
    world.accept(set(&m, Some(Some(expires_at)), None));
    assert_eq!(world.plan().len(), 1);
}

#[test]
fn due_materials_beyond_the_round_limit_are_checked_in_rotation() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    world.limits.expiry_checks_max = 3;
    let all: Vec<_> = (0..10).map(|_| world.stored(5, 1, &[&n[0]])).collect();
    let expires_at = world.at().plus_millis(1_000);
    for m in &all {
        world.accept(set(m, Some(Some(expires_at)), None));
    }
    // All but one are being downloaded throughout.
    let open: Vec<_> = all.iter().filter(|m| **m != all[7]).cloned().collect();
    world.uses.insert(n[0].clone(), ReadsReport { open, ..ReadsReport::default() });
    for _ in 0..10 {
        world.advance(1, &[&n[0]]);
        world.plan().into_iter().for_each(|command| drop(world.accept(command)));
    }
    assert_eq!(all.iter().filter(|m| !is_live(&world, m)).collect::<Vec<_>>(), [&all[7]]);
}

#[test]
fn an_upload_in_progress_does_not_expire() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (m, generation) = world.upload(5, 1, &n[0]);
    world.accept(set(&m, None, Some(Some(1))));
    for _ in 0..100 {
        world.now_ms += 1_000;
        world.beat_receiving(&n[0], &m, generation, 1);
    }
    assert_eq!(world.plan(), []);
    world.accept(verified(&m, &n[0], generation, 5));
    let arrived_at = world.at();
    assert_eq!(world.material(&m).used_at, Some(arrived_at), "the idle timer starts now");
    let (other, generation) = world.upload(5, 1, &n[0]);
    let expires_at = world.at();
    world.accept(set(&other, Some(Some(expires_at)), None));
    world.beat_receiving(&n[0], &other, generation, 1);
    assert_eq!(world.plan(), []);
}

#[test]
fn a_returning_node_deletes_materials_that_expired_meanwhile() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let generations = [world.generation(&m, &n[0]), world.generation(&m, &n[1])];
    let expires_at = world.at().plus_millis(20_000);
    world.accept(set(&m, Some(Some(expires_at)), None));
    world.advance(30, &[&n[0]]);
    assert_eq!(world.plan_and_apply(), [expire(&m, expires_at)]);
    world.accept(replica_gone(&m, &n[0], generations[0]));
    assert!(world.exists(&m), "the record stays until the last replica is deleted");
    assert_eq!(
        world.reconcile(&n[1], &inventory_page(vec![inventory_entry(&m, generations[1], 5)])),
        std::slice::from_ref(&m)
    );
    world.accept(replica_gone(&m, &n[1], generations[1]));
    assert!(!world.exists(&m));
}

#[test]
fn an_upload_rejected_by_the_check_is_deleted_with_its_parts() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let refuse = |material: &MaterialId, generation| {
        Command::Retention(RetentionCommand::RejectUpload {
            material: material.clone(),
            node: n[0].clone(),
            generation,
            reason: None,
        })
    };
    let (m, generation) = world.upload(5, 1, &n[0]);
    let again = Command::MoveUpload { material: m.clone(), generation, node: n[0].clone() };
    let Outcome::Assigned { generation: newer } = world.accept(again) else { panic!() };
    assert_eq!(world.rejected(refuse(&m, generation)), Code::StaleGeneration);
    world.accept(refuse(&m, newer));
    assert!(!world.exists(&m));
    let (whole, generation) = world.upload(5, 1, &n[0]);
    world.accept(verified(&whole, &n[0], generation, 5));
    assert_eq!(world.rejected(refuse(&whole, generation)), Code::StaleGeneration, "it counts");

    let parts: Vec<_> = (0..2).map(|_| world.part(5, &n[0])).collect();
    let (joined, generation) = world.concatenate(&[&parts[0], &parts[1]], &n[0]);
    world.accept(refuse(&joined, generation));
    assert!(!world.exists(&joined));
    assert!(parts.iter().all(|part| !is_live(&world, part)));
}
