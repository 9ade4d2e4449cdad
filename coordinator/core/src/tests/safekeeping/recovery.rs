//! Recovery when the cluster state was restored or lost and nodes hold unknown data.

use crate::{
    data::{
        commands::{
            accounts::AccountCommand,
            command::Command,
            materials::NewUpload,
            outcome::Outcome,
            pipelines::PipelineCommand,
            recovery::{Adoption, RecoveryCommand},
            retention::RetentionCommand,
        },
        records::{
            accounts::StoredPasswordHash,
            cluster::Meta,
            space_files::FilesByKey,
            tombstones::{DeletedByAge, DeletedMaterials},
        },
        state::reader::TableReader as _,
    },
    storage::{
        cluster::create_or_restore::had_users, materials::tombstones::DELETED_KEPT_MS,
        nodes::observations::Observations,
    },
    tests::{invariants, simulated_cluster::Simulation, support::*},
};
use microtome_proto::{
    CaseId, Code, Generation, MaterialId, RunId, UserId,
    material::{Origin, Owner, ReplicaState::*, StorageOptions},
    recovery::FoundMaterial,
};

pub(crate) fn adopt(world: &mut TestCluster, found: &FoundMaterial) -> Adoption {
    let generation = Generation(200);
    world.accept(Command::Recovery(RecoveryCommand::RaiseCounters { generation }));
    let materials = vec![found.clone()];
    match world.accept(Command::Recovery(RecoveryCommand::Adopt { materials })) {
        Outcome::Adopted { mut materials } => materials.remove(0),
        outcome => panic!("{outcome:?}"),
    }
}

/// Returns a material that is on a node but not in the state.
fn unknown(world: &TestCluster, name: &str, node: &microtome_proto::NodeId) -> FoundMaterial {
    let id = MaterialId::from_random(world.at(), name.bytes().fold(0, |sum, byte| sum << 8 | u128::from(byte)));
    let generation = Generation(name.as_bytes()[0].into());
    let mut found = found_material(&inventory_entry(&id, generation, 5));
    found.description.created_at = world.at();
    name.clone_into(&mut found.description.name);
    found.copies.push((node.clone(), generation));
    found
}

#[test]
fn a_used_id_is_rejected() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let again = |id: &MaterialId| {
        let mut command = create(5, 1, &n[0]);
        let Command::CreateMaterial(NewUpload { id: proposed, .. }) = &mut command else { panic!() };
        *proposed = Some(id.clone());
        command
    };
    assert_eq!(world.rejected(again(&m)), Code::Conflict);
    world.accept(delete(&m));
    for node in &n {
        let generation = world.generation(&m, node);
        assert_eq!(world.rejected(again(&m)), Code::Conflict);
        world.accept(replica_gone(&m, node, generation));
    }
    assert!(!world.exists(&m));
    assert_eq!(world.rejected(again(&m)), Code::Conflict, "it has a tombstone");
}

#[test]
fn tombstones_are_kept_for_half_a_year() {
    let (mut world, n, m) = TestCluster::replicated(2);
    let first = world.generation(&m, &n[0]);
    world.accept(delete(&m));
    for node in &n {
        let generation = world.generation(&m, node);
        world.accept(replica_gone(&m, node, generation));
    }
    let copy = inventory_page(vec![inventory_entry(&m, first, 5)]);
    assert_eq!(world.reconcile(&n[0], &copy), std::slice::from_ref(&m), "a replica that reappears is deleted");
    let mut other = inventory_entry(&m, first, 5);
    other.blake3 = "other".to_owned();
    let response = world.reconcile_response(&n[0], &inventory_page(vec![other]));
    assert_eq!((response.drop, response.misnamed), (vec![], vec![m.clone()]), "but not one of another file");
    world.now_ms += DELETED_KEPT_MS + 1;
    let next = world.stored(5, 1, &[&n[0]]);
    world.accept(delete(&next));
    assert_eq!(world.view.get_record::<DeletedMaterials>(&m).unwrap(), None);
    assert_eq!(world.view.scan_keys::<DeletedByAge>(&[], None).count(), 1);
    assert_eq!(world.reconcile_response(&n[0], &copy).unknown, [m], "from then on it is kept");
}

#[test]
fn an_upload_reassigned_after_the_backup_counts() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let (m, first) = world.upload(5, 1, &n[0]);
    let backup = world.view.clone();
    world.accept(Command::MoveUpload { material: m.clone(), generation: first, node: n[1].clone() });
    let second = world.generation(&m, &n[1]);
    world.complete_transfer(&m, &n[1]);
    world.view = backup;
    world.reconcile(&n[1], &inventory_page(vec![inventory_entry(&m, second, 5)]));
    assert_eq!(world.replica(&m, &n[1]), Some((Verified, second)));
}

/// The state predates the upload's reassignment, and the first node no longer has it.
#[test]
fn a_file_is_kept_although_the_restored_state_considers_its_upload_lost() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let id = MaterialId::from_random(world.at(), 7);
    let mut command = create(5, 1, &n[0]);
    if let Command::CreateMaterial(NewUpload { id: proposed, expected_blake3: blake3, .. }) = &mut command {
        (*proposed, *blake3) = (Some(id.clone()), Some(hash(&id)));
    }
    let Outcome::Material { generation: first, .. } = world.accept(command) else { panic!() };
    let backup = world.view.clone();
    world.accept(Command::MoveUpload { material: id.clone(), generation: first, node: n[1].clone() });
    let second = world.generation(&id, &n[1]);
    world.complete_transfer(&id, &n[1]);
    world.view = backup;
    world.reconcile(&n[0], &inventory_page(Vec::new()));
    assert!(!world.exists(&id));
    let copy = inventory_entry(&id, second, 5);
    let response = world.reconcile_response(&n[1], &inventory_page(vec![copy.clone()]));
    assert_eq!((response.drop, response.misnamed, response.unknown), (vec![], vec![], vec![id.clone()]));
    let mut found = found_material(&copy);
    found.copies.push((n[1].clone(), second));
    assert!(adopt(&mut world, &found).adopted);
    assert_eq!(world.replica(&id, &n[1]), Some((Verified, second)));
}

/// The id was reissued to another upload after a restore.
#[test]
fn a_replica_with_a_reissued_id_does_not_complete_another_upload() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let id: MaterialId = "m-7".parse().unwrap();
    let mut command = create(5, 1, &n[0]);
    if let Command::CreateMaterial(NewUpload { id: given, .. }) = &mut command {
        *given = Some(id.clone());
    }
    world.accept(command);
    world.reconcile(&n[1], &inventory_page(vec![inventory_entry(&id, Generation(400), 5)]));
    assert_eq!(world.replica(&id, &n[1]), None);
}

#[test]
fn the_first_user_can_be_created_after_counters_were_raised() {
    let mut world = TestCluster::new();
    let generation = Generation(900);
    world.accept(Command::Recovery(RecoveryCommand::RaiseCounters { generation }));
    assert!(!had_users(&world.view).unwrap());
    let password = StoredPasswordHash("hash".to_owned());
    world.accept(Command::Account(AccountCommand::FirstUser { name: "ada".to_owned(), password }));
    world.accept(Command::Recovery(RecoveryCommand::RaiseCounters { generation: Generation(9_000) }));
    assert!(had_users(&world.view).unwrap());
}

#[test]
fn no_id_is_reissued_after_a_restore() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let backup = world.view.clone();
    let m = world.stored(5, 1, &[&n[0]]);
    let runs: Vec<_> = (0..9).map(|_| world.submit(&[&m])).collect();
    let generation = world.generation(&m, &n[0]);
    world.view = backup;
    world.reconcile(&n[0], &inventory_page(vec![inventory_entry(&m, generation, 5)]));
    let other = world.stored(5, 1, &[&n[0]]);
    assert!(!runs.contains(&world.submit(&[&other])));
    let before = world.view.get_record::<Meta>(&()).unwrap();
    world.accept(Command::Recovery(RecoveryCommand::RaiseCounters { generation }));
    assert_eq!(world.view.get_record::<Meta>(&()).unwrap(), before, "once is enough");
    let absurd = RecoveryCommand::RaiseCounters { generation: Generation(u64::MAX) };
    assert_eq!(world.rejected(Command::Recovery(absurd)), Code::BadRequest);
}

#[test]
fn an_unknown_file_is_recovered_with_its_id_name_and_key() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let mut found = unknown(&world, "a.svs", &n[0]);
    found.description.terms =
        StorageOptions { space: Some("lab".to_owned()), key: Some("a".to_owned()), ..StorageOptions::default() };
    let id = found.material.clone();
    assert_eq!(adopt(&mut world, &found), Adoption { material: id.clone(), adopted: true, notes: vec![] });
    let record = world.material(&id);
    assert_eq!((record.spec.name.as_str(), record.versioned_description()), ("a.svs", found.description.clone()));
    assert_eq!(world.view.get_record::<FilesByKey>(&("lab".to_owned(), "a".to_owned())).unwrap(), Some(id.clone()));
    assert!(!adopt(&mut world, &found).adopted, "once");
    invariants::check(&world.view);
    world.advance(10, &[&n[0], &n[1]]);
    assert!(
        world.plan().iter().any(|command| matches!(command, Command::AddReplica { .. })),
        "its second copy is made"
    );
    world.accept(delete(&id));
    assert!(!adopt(&mut world, &found).adopted, "what was deleted since stays deleted");
}

#[test]
fn the_newest_file_gets_the_key() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let location =
        StorageOptions { space: Some("lab".to_owned()), key: Some("a".to_owned()), ..StorageOptions::default() };
    let at = |world: &mut TestCluster, name: &str, seconds: u64| {
        let mut found = unknown(world, name, &n[0]);
        found.description.terms = location.clone();
        found.description.created_at = world.at().plus_millis(seconds * 1_000);
        let adoption = adopt(world, &found);
        assert_eq!((adoption.adopted, adoption.notes.len()), (true, usize::from(name != "first")), "{adoption:?}");
        found.material
    };
    let (first, newer) = (at(&mut world, "first", 10), at(&mut world, "newer", 20));
    let older = at(&mut world, "older", 5);
    let key = ("lab".to_owned(), "a".to_owned());
    assert_eq!(world.view.get_record::<FilesByKey>(&key).unwrap(), Some(newer));
    assert_eq!([first, older].map(|id| world.material(&id).spec.terms.key), [None, None]);
}

/// User and case ids may have been reissued, and a file must not go to the wrong owner.
#[test]
fn dangling_references_are_removed_and_reported() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let mut found = unknown(&world, "a.svs", &n[0]);
    world.now_ms += 1_000;
    let password = StoredPasswordHash("hash".to_owned());
    let created = world.accept(Command::Account(AccountCommand::FirstUser { name: "ada".to_owned(), password }));
    let Outcome::User { user } = created else { panic!("{created:?}") };
    assert_eq!(user, UserId::from_counter(1));
    found.description.owner = Some(Owner { space: String::new(), name: user.to_string() });
    found.description.terms.case = Some(CaseId::from_counter(1));
    found.description.terms.expires_at = Some(world.at());
    found.description.origin = Some(Origin { run: RunId::from_counter(1), attempt: Generation(1) });
    let adoption = adopt(&mut world, &found);
    assert_eq!((adoption.adopted, adoption.notes.len()), (true, 4), "{adoption:?}");
    let record = world.material(&found.material);
    assert_eq!((record.spec.owner, record.spec.terms.case), (None, None));
    assert_eq!(record.origin, found.description.origin, "it stays a result, which protects it");
    assert!(record.spec.terms.expires_at > Some(world.at()), "it gets a grace period");
    // An owner named by a token is not a reissued id.
    let mut of_token = unknown(&world, "b.svs", &n[0]);
    of_token.description.owner = Some(lab());
    assert_eq!(adopt(&mut world, &of_token).notes, Vec::<String>::new());
    assert_eq!(world.material(&of_token.material).spec.owner, Some(lab()));
    invariants::check(&world.view);
}

#[test]
fn an_unknown_file_can_be_deleted() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let found = unknown(&world, "a.svs", &n[0]);
    let copy = inventory_page(vec![inventory_entry(&found.material, Generation(1), 5)]);
    assert_eq!(world.reconcile_response(&n[0], &copy).unknown, std::slice::from_ref(&found.material));
    let materials = vec![(found.material.clone(), found.blake3.clone())];
    world.accept(Command::Recovery(RecoveryCommand::Delete { materials }));
    assert_eq!(world.reconcile(&n[0], &copy), std::slice::from_ref(&found.material));
    let known = world.stored(5, 1, &[&n[0]]);
    let materials = vec![(known, String::new())];
    assert_eq!(world.rejected(Command::Recovery(RecoveryCommand::Delete { materials })), Code::Conflict);
}

#[test]
fn no_file_is_lost_when_the_state_is_restored() {
    for seed in 0..8 {
        let mut simulation = Simulation::new(4);
        let step = |simulation: &mut Simulation, nth: usize| {
            simulation.upload(10 + nth as u64 % 30, 1 + nth as u32 % 3);
            if nth % 3 == seed % 3 {
                simulation.delete(nth * 7 + seed);
            }
            (0..=nth % 3).for_each(|_| simulation.tick());
        };
        simulation.tick();
        (0..8 + seed).for_each(|nth| step(&mut simulation, nth));
        let backup = simulation.world.view.clone();
        if seed % 2 == 0 {
            simulation.add_node();
        }
        (0..12).for_each(|nth| step(&mut simulation, nth + seed));
        // A restored coordinator may accept uploads before all nodes have reported.
        simulation.restore(backup);
        simulation.tick();
        simulation.upload(10, 2);
        (0..30).for_each(|_| simulation.tick());
        assert!(simulation.recover() > 0, "seed {seed}");
        simulation.converge(150);
        for material in &simulation.acknowledged {
            let record = simulation.world.material(material);
            assert!(record.verified().next().is_some(), "seed {seed}: {material} is lost: {record:?}");
        }
    }
}

/// That node could reveal that the state is outdated.
#[test]
fn expiry_waits_for_a_node_that_was_never_seen() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let m = world.stored(5, 1, &[&n[0]]);
    let expires_at = Some(Some(world.at().plus_millis(1_000)));
    let retention = RetentionCommand::Set { material: m, name: None, population: None, expires_at, idle_s: None };
    world.accept(Command::Retention(retention));
    world.observations = Observations::new(world.now_ms);
    let expires = |world: &TestCluster| {
        world.plan().iter().any(|command| matches!(command, Command::Retention(RetentionCommand::Expire { .. })))
    };
    for (seconds, is_ended) in [(60, false), (530, false), (20, true)] {
        world.advance(seconds, &[&n[1]]);
        assert_eq!(expires(&world), is_ended, "{seconds}");
    }
}

/// The state lacks the extensions and reads since the backup.
#[test]
fn nothing_expires_after_a_restore_until_its_review_ends() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let command = create(5, 1, &n[0]);
    let Outcome::Material { material, generation, .. } = world.accept(command) else { panic!() };
    world.verify(&material, &n[0], generation);
    let expires_at = Some(Some(world.at().plus_millis(1_000)));
    let retention =
        RetentionCommand::Set { material: material.clone(), name: None, population: None, expires_at, idle_s: None };
    world.accept(Command::Retention(retention));
    world.advance(20, &[&n[0]]);
    let expires = |world: &TestCluster| {
        world.plan().iter().any(|command| matches!(command, Command::Retention(RetentionCommand::Expire { .. })))
    };
    assert!(expires(&world));
    let planned = world.plan();
    let newer = Generation(generation.0 + 9);
    world.accept(Command::Recovery(RecoveryCommand::RaiseCounters { generation: newer }));
    assert!(!expires(&world));
    planned.into_iter().for_each(|command| drop(world.apply(command)));
    assert!(!world.material(&material).is_deleted(), "an expiry planned just before has no effect");
    world.now_ms += 30 * 86_400_000;
    world.advance(20, &[&n[0]]);
    assert!(!expires(&world));
    world.accept(Command::Recovery(RecoveryCommand::EndReview { revoke: false }));
    assert!(expires(&world));
}

#[test]
fn a_recovered_package_is_linked_to_its_pipeline() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (package, generation) = world.upload(5, 1, &n[0]);
    let install = Command::Pipeline(PipelineCommand::Install {
        request: None,
        package: package.clone(),
        options: Default::default(),
    });
    let Outcome::Pipeline { pipeline } = world.accept(install) else { panic!() };
    world.accept(replica_gone(&package, &n[0], generation));
    // The replica's description predates the installation.
    let mut found = found_material(&inventory_entry(&package, Generation(100), 5));
    found.copies.push((n[0].clone(), Generation(100)));
    assert!(adopt(&mut world, &found).adopted);
    assert_eq!(world.material(&package).package_of, Some(pipeline));
    invariants::check(&world.view);
}

#[test]
fn the_newest_version_of_each_part_of_a_description_wins() {
    let (mut world, _, m) = TestCluster::replicated(2);
    let set = |world: &mut TestCluster, name: &str, expires_at| {
        world.now_ms += 1_000;
        let (material, name) = (m.clone(), Some(name.to_owned()));
        world.accept(Command::Retention(RetentionCommand::Set {
            material,
            name,
            population: None,
            expires_at,
            idle_s: None,
        }));
        world.material(&m).versioned_description()
    };
    let tomorrow = world.at().plus_millis(86_400_000);
    let oldest = set(&mut world, "first", Some(Some(tomorrow)));
    let backup = world.view.clone();
    let on_node = set(&mut world, "second", Some(None));
    world.view = backup;
    set(&mut world, "third", None);
    for found in [on_node, oldest] {
        let descriptions = vec![(m.clone(), hash(&m), found)];
        world.accept(Command::Recovery(RecoveryCommand::MergeDescriptions { descriptions }));
        let spec = world.material(&m).spec;
        assert_eq!((spec.name.as_str(), spec.terms.expires_at), ("third", None));
    }
    invariants::check(&world.view);
}
