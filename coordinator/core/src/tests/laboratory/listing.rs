//! Listing for callers who may see only a few of many records.

use crate::{
    data::{
        commands::{command::Command, outcome::Outcome, runs::NewRun},
        records::{
            cluster::{FoundingRecord, Meta},
            listing::{InScope, ScopesBuilt},
        },
        state::{reader::TableReader as _, since::CLUSTERED_IDS},
    },
    people::access::Subject,
    storage::cluster::create_or_restore::found_from,
    tests::{
        invariants,
        people::accounts::{case, team, user, with_terms},
        safekeeping::recovery::adopt,
        support::*,
    },
};
use microtome_proto::{
    ClusterId, Generation, MaterialId, RunId,
    material::{Owner, StorageOptions},
    page::PageQuery,
    protocol::PROTOCOL,
};

fn owner_named(name: &str) -> Owner {
    Owner { space: name.to_owned(), name: name.to_owned() }
}

fn add_material(world: &mut TestCluster, command: Command) -> MaterialId {
    let Outcome::Material { material, .. } = world.accept(command) else { panic!() };
    material
}

/// Collects all pages and asserts that each except the last is full.
fn all<T, I>(
    page_len: u32,
    page: impl Fn(&PageQuery) -> microtome_proto::page::Page<T>,
    id: impl Fn(&T) -> I,
) -> Vec<I> {
    let (mut found, mut cursor) = (Vec::new(), None);
    loop {
        let page = page(&PageQuery { limit: Some(page_len), cursor: cursor.take() });
        found.extend(page.items.iter().map(&id));
        let Some(next) = page.next_cursor else { return found };
        assert_eq!(page.items.len(), page_len as usize, "a page that is not the last is full");
        cursor = Some(next);
    }
}

#[test]
fn a_users_files_are_listed_among_thousands_of_others() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (ada, bob) = (owner_named("ada"), owner_named("bob"));
    let in_space = |owner: &Owner, space: &str| owned(owner, under(space, "", None, create(5, 1, &node)));
    let mut readable = Vec::new();
    for nth in 0..2_600 {
        match nth % 500 {
            // Ada's files in her space and in the public one, and Bob's public files.
            1 => readable.push(add_material(&mut world, in_space(&ada, "ada"))),
            2 => readable.push(add_material(&mut world, in_space(&ada, "public"))),
            3 => readable.push(add_material(&mut world, in_space(&bob, "public"))),
            _ => drop(add_material(&mut world, in_space(&bob, "bob"))),
        }
    }
    (0..2_100).for_each(|_| drop(add_material(&mut world, in_space(&bob, "bob"))));
    readable.reverse();
    let (snapshot, caller) = (world.snapshot(), token_of(&ada));
    for page_len in [1, 4, 100] {
        let listed =
            all(page_len, |query| snapshot.materials_for(&caller, query).unwrap(), |material| material.id.clone());
        assert_eq!(listed, readable, "each once, the newest first");
    }
}

#[test]
fn a_users_runs_are_listed_among_thousands_of_others() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (ada, bob) = (owner_named("ada"), owner_named("bob"));
    let hers = add_material(&mut world, owned(&ada, under("ada", "", None, create(5, 1, &node))));
    let his = add_material(&mut world, owned(&bob, under("bob", "", None, create(5, 1, &node))));
    let mut submit = |by: Option<&Owner>, input: &MaterialId| -> RunId {
        let mut command = create_run(None, vec![input.clone()]);
        if let Command::CreateRun(NewRun { owner, .. }) = &mut command {
            *owner = by.cloned();
        }
        let Outcome::Run { run } = world.accept(command) else { panic!() };
        run
    };
    // Ada's run, and an administrator's run on her file.
    let readable = [submit(Some(&ada), &hers), submit(None, &hers)];
    (0..2_100).for_each(|_| drop(submit(Some(&bob), &his)));
    let (snapshot, caller) = (world.snapshot(), token_of(&ada));
    let listed = all(1, |query| snapshot.runs(&caller, query).unwrap(), |run| run.id.clone());
    assert_eq!(listed, [readable[1].clone(), readable[0].clone()]);
}

/// Runs are kept longer than their inputs.
#[test]
fn runs_on_deleted_files_do_not_crowd_out_others() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (ada, bob) = (owner_named("ada"), owner_named("bob"));
    let [hers, gone_soon] = [&ada, &bob]
        .map(|owner| add_material(&mut world, owned(owner, under("public", "", None, create(5, 1, &node)))));
    let run = world.submit(&[&hers]);
    (0..2_100).for_each(|_| drop(world.submit(&[&gone_soon])));
    let (caller, page) = (token_of(&ada), PageQuery { limit: Some(1), cursor: None });
    assert_ne!(world.snapshot().runs(&caller, &page).unwrap().items[0].id, run, "the other runs are public");
    world.accept(Command::DeleteMaterial { material: gone_soon.clone() });
    let generation = world.generation(&gone_soon, &node);
    world.accept(replica_gone(&gone_soon, &node, generation));
    assert_eq!(world.snapshot().runs(&caller, &page).unwrap().items[0].id, run);
}

#[test]
fn runs_on_a_recovered_file_are_listed_again() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (m, generation) = world.upload(5, 1, &node);
    let run = world.submit(&[&m]);
    world.accept(replica_gone(&m, &node, generation));
    let listed = |world: &TestCluster| {
        let page = world.snapshot().runs(&token_of(&owner_named("ada")), &PageQuery::default()).unwrap();
        page.items.into_iter().map(|run| run.id).collect::<Vec<_>>()
    };
    assert_eq!(listed(&world), []);
    let mut found = found_material(&inventory_entry(&m, Generation(100), 5));
    found.copies.push((node, Generation(100)));
    found.description.terms.space = Some("public".to_owned());
    assert!(adopt(&mut world, &found).adopted);
    assert_eq!(listed(&world), [run]);
    invariants::check(&world.view);
}

/// Someone who has left a team sees none of its cases, not even those that they created.
#[test]
fn uploads_to_a_former_team_do_not_crowd_out_others() {
    let mut world = TestCluster::new();
    let node = world.node("a", None);
    let (ada, bob) = (user(&mut world, "ada"), user(&mut world, "bob"));
    let team = team(&mut world, &bob);
    let case = case(&mut world, &team);
    let caller = world.as_user(&ada);
    let own = caller.owner().unwrap();
    let left = add_material(&mut world, owned(&own, create(5, 1, &node)));
    let terms = StorageOptions { case: Some(case), ..StorageOptions::default() };
    let in_case = owned(&own, with_terms(terms, create(5, 1, &node)));
    (0..2_100).for_each(|_| drop(add_material(&mut world, in_case.clone())));
    let page = |caller: &Subject| {
        let page = world.snapshot().materials_for(caller, &PageQuery { limit: Some(2), cursor: None }).unwrap();
        (page.items.into_iter().map(|material| material.id).collect::<Vec<_>>(), page.next_cursor.is_some())
    };
    assert_eq!(page(&caller), (vec![left], false));
    assert_eq!(page(&world.as_user(&bob)).0.len(), 2);
}

/// Downgrades the state to a version without the listing index.
fn downgrade(world: &mut TestCluster) {
    let mut meta = world.view.get_record::<Meta>(&()).unwrap().unwrap();
    (meta.raised_to, meta.scopes_built) = (CLUSTERED_IDS, ScopesBuilt::default());
    world.put::<Meta>(&(), &meta);
}

fn raise(world: &mut TestCluster) {
    world.accept(Command::RaiseProtocol { protocol: PROTOCOL });
}

/// Restores the state like a backup from before the upgrade.
fn restore(world: &mut TestCluster) {
    let cluster = ClusterId::from_random(7);
    let changes = found_from(&world.view, &cluster, "lab", FoundingRecord::default()).unwrap();
    world.write(changes);
    raise(world);
}

/// Regression test: lists were empty after a restore, and building the index in one command blocked all coordinators.
#[test]
fn existing_records_are_listed_before_and_after_the_backfill() {
    for begin in [raise, restore] {
        let mut world = TestCluster::new();
        let node = world.node("a", None);
        downgrade(&mut world);
        let ada = owner_named("ada");
        let upload = owned(&ada, create(5, 1, &node));
        let mut expected: Vec<_> = (0..7).map(|_| add_material(&mut world, upload.clone())).collect();
        let mut run = create_run(None, vec![expected[0].clone()]);
        if let Command::CreateRun(NewRun { owner, .. }) = &mut run {
            *owner = Some(ada.clone());
        }
        world.accept(run);
        assert_eq!(world.view.scan_keys::<InScope>(&[], None).count(), 0);
        let caller = token_of(&ada);
        let are_listed = |world: &TestCluster, expected: &[MaterialId]| {
            let snapshot = world.snapshot();
            let mut listed =
                all(5, |query| snapshot.materials_for(&caller, query).unwrap(), |material| material.id.clone());
            listed.reverse();
            assert_eq!(listed, expected);
            assert_eq!(snapshot.runs(&caller, &PageQuery::default()).unwrap().items.len(), 1);
        };
        are_listed(&world, &expected);
        begin(&mut world);
        // Files come and go between the steps.
        for nth in [3, 0, 1, 2] {
            are_listed(&world, &expected);
            world.accept(Command::IndexScopes { records: 2 });
            expected.push(add_material(&mut world, upload.clone()));
            let generation = world.generation(&expected[nth], &node);
            world.accept(Command::DeleteMaterial { material: expected[nth].clone() });
            world.accept(replica_gone(&expected.remove(nth), &node, generation));
        }
        let planned = world.plan();
        assert!(matches!(planned.last(), Some(Command::IndexScopes { records: 2_000 })), "{planned:?}");
        world.index_scopes(2);
        assert!(!world.plan().iter().any(|command| matches!(command, Command::IndexScopes { .. })));
        are_listed(&world, &expected);
        invariants::check(&world.view);
    }
}
