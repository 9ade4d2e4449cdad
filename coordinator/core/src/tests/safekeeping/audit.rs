//! The audit log: who gets an entry, a file's history, the hash chain, and files of old entries.

use crate::{
    answers::audit::AuditPager,
    apply::apply,
    changes::{audit::files::next_file, old_data::audit_entries::older_entries},
    data::{
        commands::{
            accounts::{AccountCommand, CaseChanges},
            audit::AuditCommand,
            command::{Command, Proposal},
            outcome::Outcome,
            s3::S3Command,
            spaces::SpaceCommand,
        },
        encoding::stored_records::stored_key,
        records::{
            actor::Actor,
            audit::{Audit, AuditChain, AuditFile, AuditRecord},
            cases::Cases,
            cluster::{FoundingRecord, Meta},
            runs::RunOptions,
        },
        state::{reader::TableReader as _, since},
    },
    safekeeping::audit::{filters::AuditFilters, run_inputs::FOLDER_FILES_PER_COMMAND},
    storage::cluster::create_or_restore::found_from,
    tests::{
        people::accounts::{case, team, user},
        support::*,
    },
};
use microtome_proto::{
    ClusterId, Code, MaterialId, NodeId,
    audit::{AuditFilter, ChainVerifier, ChainedEntry, Verification},
    internal::{AccessKind, DetailedAccess, InputFolder, MaterialAccess, SlidePart},
    limits::AUDIT_MAX,
    material::Owner,
    page::PageQuery,
    run::{Destination, Tails},
};
use serde_json::{Value, from_value, json};
use std::sync::Arc;

pub(crate) fn by(world: &mut TestCluster, name: &str, command: Command) -> Outcome {
    let by = Some(Actor { name: name.to_owned(), user: None, address: "10.0.0.7".to_owned() });
    let (changes, outcome) = apply(&world.view, &Proposal { at: world.at(), by, command }).unwrap();
    world.write(changes);
    outcome
}

/// Returns the matching entries, newest first, from pages of two.
pub(crate) fn entries(world: &TestCluster, search: Value) -> Vec<ChainedEntry> {
    let search: AuditFilter = from_value(search).unwrap();
    let filters = Arc::new(filters(world, &search));
    let (mut entries, mut cursor) = (Vec::new(), None);
    loop {
        let page = AuditPager::start(&world.view, &search, Arc::clone(&filters), &PageQuery { limit: Some(2), cursor })
            .unwrap()
            .finish();
        entries.extend(page.items);
        cursor = page.next_cursor;
        if cursor.is_none() {
            return entries;
        }
    }
}

pub(crate) fn filters(world: &TestCluster, search: &AuditFilter) -> AuditFilters {
    let mut filters = AuditFilters::new(search);
    filters.look_up(&world.snapshot()).unwrap();
    if filters.has_names() {
        entries(world, json!({})).iter().for_each(|entry| filters.learn(&world.view, entry).unwrap());
    }
    filters
}

pub(crate) fn actions(world: &TestCluster, search: Value) -> Vec<String> {
    entries(world, search).into_iter().rev().map(|entry| entry.act).collect()
}

fn verify(world: &TestCluster) -> Verification {
    let mut verifier = ChainVerifier::new(vec![world.view.get_record::<AuditChain>(&()).unwrap().unwrap().head.hash]);
    entries(world, json!({})).iter().for_each(|entry| verifier.add(entry));
    verifier.finish()
}

fn before_grants() -> TestCluster {
    let mut world = TestCluster::new();
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.raised_to = since::RECOVERY;
    world.put::<Meta>(&(), &meta);
    world
}

fn rename(material: &MaterialId, name: &str) -> Command {
    Command::UpdateMaterial { material: material.clone(), name: Some(name.to_owned()), population: None }
}

fn view_label(world: &mut TestCluster, material: &MaterialId, by: &str) {
    let (material, by, address) = (material.clone(), by.to_owned(), String::new());
    let access = MaterialAccess { material, kind: AccessKind::View, by, user: None, address, at: world.at() };
    world.accept(Command::RecordAccesses { accesses: vec![DetailedAccess { access, part: Some(SlidePart::Label) }] });
}

fn delete_for_good(world: &mut TestCluster, material: &MaterialId, node: &NodeId) {
    world.accept(delete(material));
    world.accept(replica_gone(material, node, world.generation(material, node)));
}

fn mark_folder() -> Command {
    Command::S3(S3Command::MarkFolder {
        existed: Default::default(),
        space: "lab".to_owned(),
        key: "a/".to_owned(),
        exists: true,
    })
}

#[test]
fn changes_get_entries_even_without_an_actor_but_housekeeping_and_rejections_do_not() {
    let (mut world, _, material) = TestCluster::replicated(2);
    let ada = user(&mut world, "ada");
    by(&mut world, ada.as_str(), rename(&material, ""));
    world.accept(mark_folder());
    let patch = from_value(json!({ "members": { format!("user:{ada}"): "reader" }, "hide": "label" })).unwrap();
    by(
        &mut world,
        ada.as_str(),
        Command::Space(SpaceCommand::Configure { space: "lab".to_owned(), patch, replace: true }),
    );
    assert_eq!(
        actions(&world, json!({ "user": "(automatic)" })),
        ["register_node", "register_node", "create_material", "create_user", "create_folder"]
    );
    let [entry] = &entries(&world, json!({ "user": "Ada" }))[..] else { panic!() };
    assert_eq!(entry.address, "10.0.0.7");
    assert!(["reader", r#""hide":"label""#, "u-1 is ada"].iter().all(|part| entry.detail.contains(part)), "{entry:?}");
}

#[test]
fn until_all_coordinators_are_upgraded_the_stored_bytes_are_those_of_the_former_version() {
    let mut world = before_grants();
    let node = world.node("a", None);
    let material = world.stored(5, 1, &[&node]);
    by(&mut world, "ada", mark_folder());
    by(&mut world, "ada", rename(&material, "b"));
    let expected = format!(
        r#"{{"at":"{}","by":"ada","address":"10.0.0.7","act":"update_material","object":"{material}"}}"#,
        world.at()
    );
    assert_eq!(str::from_utf8(&world.view[&stored_key::<Audit>(&1)][1..]).unwrap(), expected);

    by(&mut world, "ada", rename(&material, "c"));
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    meta.audit_last = AUDIT_MAX;
    world.put::<Meta>(&(), &meta);
    by(&mut world, "ada", rename(&material, "d"));
    world.accept(Command::RaiseProtocol { protocol: since::GRANTS });
    delete_for_good(&mut world, &material, &node);
    let kept: Vec<_> = entries(&world, json!({ "object": "d" })).iter().map(|entry| entry.sequence).collect();
    assert_eq!(kept, [AUDIT_MAX + 2, AUDIT_MAX + 1, 2], "only the former version drops an entry");
}

#[test]
fn every_name_and_case_that_a_deleted_file_had_finds_its_whole_history() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (ada, bob) = (user(&mut world, "ada"), user(&mut world, "bob"));
    let team = team(&mut world, &ada);
    let case = case(&mut world, &team);
    let first_name = world.view.get_record::<Cases>(&case).unwrap().unwrap().name;
    let [slide, _other] = [(); 2].map(|()| world.stored(5, 1, &[&node]));
    world.accept(rename(&slide, "Mu\u{308}ller.svs"));
    world.accept(Command::MoveToCase { material: slide.clone(), case: Some(case.clone()) });
    view_label(&mut world, &slide, ada.as_str());
    assert_eq!(world.material(&slide).accessed_at, None, "a label in a list keeps no slide out of the archive");
    world.accept(Command::MoveToCase { material: slide.clone(), case: None });
    world.accept(rename(&slide, "last.svs"));
    let changes: CaseChanges = from_value(json!({ "case": case, "name": "B-17" })).unwrap();
    world.accept(Command::Account(AccountCommand::UpdateCase(changes)));
    world.accept(Command::Account(AccountCommand::DeleteCase { case: case.clone() }));
    world.accept(Command::Account(AccountCommand::DeleteUser { user: bob.clone() }));
    delete_for_good(&mut world, &slide, &node);
    // A node reports late.
    view_label(&mut world, &slide, bob.as_str());

    let history = entries(&world, json!({ "object": slide }));
    assert_eq!((history.len(), &*history[0].by_name, &*history[0].object_name), (8, "bob", "last.svs"));
    for name in ["MÜLLER.svs", "last.svs"] {
        assert_eq!(entries(&world, json!({ "object": name })), history, "{name}");
    }
    for name in ["b-17", &first_name, case.as_str()] {
        let (own, of_files): (Vec<_>, Vec<_>) =
            entries(&world, json!({ "case": name })).into_iter().partition(|entry| entry.object == case.as_str());
        assert_eq!((own.len(), &of_files), (3, &history), "{name}");
    }
}

/// Submits a run as "root", and assigns and ends it. Servers send these commands twice.
fn run(world: &mut TestCluster, node: &NodeId, inputs: &[MaterialId], owner: Option<Owner>, options: RunOptions) {
    let Command::CreateRun(mut new) = create_run(None, inputs.to_vec()) else { panic!() };
    (new.owner, new.options) = (owner, options);
    let Outcome::Run { run } = by(world, "root", Command::CreateRun(new)) else { panic!() };
    let [attempt, _] = [(); 2].map(|()| world.assign_run(&run, node));
    world.accept(Command::RunStarted { run: run.clone(), attempt });
    let done =
        Command::RunDone { run, attempt, outputs: vec![], result: json!({}), bytes_moved: 0, logs: Tails::default() };
    world.accept(done.clone());
    world.accept(done);
}

#[test]
fn a_run_and_its_publication_are_in_the_history_of_each_input() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let owner = Owner { space: String::new(), name: user(&mut world, "ada").to_string() };
    let inputs = [(); 12].map(|()| world.stored(5, 1, &[&node]));
    let to = Some(Destination { space: "public".to_owned(), key: "{output}".to_owned() });
    run(&mut world, &node, &inputs, Some(owner), RunOptions { to, ..RunOptions::default() });
    run(&mut world, &node, &inputs, None, RunOptions::default());
    for input in inputs {
        assert_eq!(actions(&world, json!({ "object": input, "user": "ada" })), ["analyse_material", "publish_result"]);
        assert_eq!(actions(&world, json!({ "object": input, "user": "root" })), ["analyse_material"]);
    }
    assert!(entries(&world, json!({ "action": "publish_result" }))[0].detail.ends_with("to space public"));
}

#[test]
fn every_file_of_a_large_input_folder_gets_one_entry() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let mut files = Vec::new();
    for key in (0..=FOLDER_FILES_PER_COMMAND).map(|number| format!("in/{number:04}")).chain(["other".to_owned()]) {
        let created = by(&mut world, "ada", under("lab", &key, None, create(5, 1, &node)));
        let Outcome::Material { material, generation, .. } = created else { panic!() };
        by(&mut world, "", verified(&material, &node, generation, 5));
        files.push(material);
    }
    let folder = InputFolder { space: "lab".to_owned(), prefix: "in/".to_owned(), ..InputFolder::default() };
    run(
        &mut world,
        &node,
        &files[..1],
        None,
        RunOptions { input_folder: Some(Box::new(folder)), ..RunOptions::default() },
    );
    for _ in 0..3 {
        by(&mut world, "", Command::Audit(AuditCommand::ContinueFolder));
    }
    let read = entries(&world, json!({ "action": "analyse_material" })).into_iter().rev().map(|entry| entry.object);
    assert!(read.eq(files[..=FOLDER_FILES_PER_COMMAND].iter().map(ToString::to_string)));
}

#[test]
fn an_upgraded_and_restored_log_verifies_until_any_entry_is_changed_removed_or_moved() {
    let mut world = before_grants();
    let node = world.node("a", None);
    let add_entries = |world: &mut TestCluster| drop([5, 6].map(|size| by(world, "ada", create(size, 1, &node))));
    add_entries(&mut world);
    world.accept(Command::RaiseProtocol { protocol: since::GRANTS });
    add_entries(&mut world);
    for _ in 0..2 {
        world.accept(Command::Audit(AuditCommand::ChainOlderEntries { older: older_entries(&world.view).unwrap() }));
    }
    world.write(found_from(&world.view, &ClusterId::from_random(7), "lab", FoundingRecord::default()).unwrap());
    add_entries(&mut world);
    let result = verify(&world);
    assert_eq!((result.faults, result.entries, result.older_entries, result.restored_before.len()), (vec![], 7, 2, 1));

    let stored: Vec<_> = world.view.scan_records::<Audit>(&[], None).map(Result::unwrap).collect();
    for ((sequence, record), (next_sequence, next)) in stored.iter().zip(stored.iter().cycle().skip(1)) {
        let changed = AuditRecord { by: "eve".to_owned(), ..record.clone() };
        let rehashed = AuditRecord { hash: changed.clone().into_entry(*sequence).compute_hash(), ..changed.clone() };
        let unchained = AuditRecord { hash: String::new(), previous: String::new(), ..changed.clone() };
        for forged in [changed, rehashed, unchained] {
            world.put::<Audit>(sequence, &forged);
            assert!(!verify(&world).faults.is_empty(), "{forged:?}");
        }
        world.view.remove(&stored_key::<Audit>(sequence));
        assert!(!verify(&world).faults.is_empty(), "{sequence} is removed");
        world.put::<Audit>(sequence, next);
        world.put::<Audit>(next_sequence, record);
        assert!(!verify(&world).faults.is_empty(), "{sequence} is moved");
        stored.iter().for_each(|(sequence, record)| world.put::<Audit>(sequence, record));
    }
}

#[test]
fn entries_leave_the_state_only_for_a_complete_file_which_is_then_held() {
    let mut world = TestCluster::new();
    let node = world.nodes(3).remove(0);
    let (span, text) = next_file(&world.view, 4).unwrap().unwrap();
    assert_eq!((span.first, span.last, text.lines().count()), (1, 2, 2));
    let (material, generation) = world.upload(5, 1, &node);
    let store = |blake3| {
        Command::Audit(AuditCommand::MoveToFile { file: AuditFile { material: material.clone(), blake3, span } })
    };
    assert_eq!(world.rejected(store(hash(&material))), Code::Conflict, "it is incomplete");
    world.verify(&material, &node, generation);
    assert_eq!(world.rejected(store("another hash".to_owned())), Code::Conflict);
    world.accept(store(hash(&material)));
    assert_eq!(world.rejected(store(hash(&material))), Code::Conflict, "they are already moved");
    assert_eq!(actions(&world, json!({})), ["register_node", "create_material", "store_audit_file"]);
    assert_eq!(world.rejected(delete(&material)), Code::OnHold);
}
