//! Spaces: keys, overwriting, preconditions, quotas and listing.

use crate::{
    answers::duplicates::{DedupQuery, find_duplicate},
    data::{
        commands::{command::Command, materials::NewUpload, outcome::Outcome, spaces::SpaceCommand},
        records::{space_files::SpaceTotals, spaces::Spaces},
        state::{pagination::PresentError, reader::TableReader as _},
    },
    people::access::{Scope, Subject},
    tests::support::*,
};
use microtome_proto::{
    Code, Generation, MaterialId, NodeId,
    material::{Condition, Owner, ReplicaState, StorageOptions},
    page::PageQuery,
    space::{FilesQuery, PatchSpace, SpaceFiles, Visibility},
};

const SPACE: &str = "lab";

pub(crate) fn configure(patch: PatchSpace) -> Command {
    Command::Space(SpaceCommand::Configure { space: SPACE.to_owned(), patch, replace: true })
}

fn quota(bytes: u64, per_owner: Option<u64>) -> Command {
    let per_owner = per_owner.map(Some);
    configure(PatchSpace { quota_bytes: Some(Some(bytes)), quota_bytes_per_owner: per_owner, ..PatchSpace::default() })
}

impl TestCluster {
    fn start_upload(&mut self, command: Command) -> (MaterialId, Generation) {
        match self.accept(command) {
            Outcome::Material { material, generation, .. } => (material, generation),
            outcome => panic!("{outcome:?}"),
        }
    }

    /// Completes an upload under a key.
    fn file(&mut self, key: &str, node: &NodeId) -> MaterialId {
        let (id, generation) = self.start_upload(under(SPACE, key, None, create(5, 1, node)));
        self.verify(&id, node, generation);
        id
    }

    fn material_at(&self, key: &str) -> Option<MaterialId> {
        self.snapshot().under_key(SPACE, key).unwrap().map(|(id, _)| id)
    }

    fn files(&self, prefix: &str, delimiter: &str, limit: u32, cursor: Option<String>) -> SpaceFiles {
        let (prefix, delimiter) = (Some(prefix.to_owned()), Some(delimiter.to_owned()));
        self.snapshot()
            .files(SPACE, &FilesQuery { prefix, whole_names: false, delimiter, limit: Some(limit), cursor })
            .unwrap()
    }
}

#[test]
fn a_key_switches_with_the_first_replica_and_the_old_file_stays_for_a_minute() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    assert_eq!(world.material_at("a"), None);
    let old = world.file("a", &n[0]);
    let (new, generation) = world.start_upload(under(SPACE, "a", None, create(7, 2, &n[1])));
    assert_eq!(world.material_at("a"), Some(old.clone()), "the old file is served during the upload");
    world.verify(&new, &n[1], generation);
    assert_eq!(world.material_at("a"), Some(new.clone()));
    let is_read_after = |ms| !world.material(&old).for_readers(world.at().plus_millis(ms)).is_deleted();
    assert_eq!([59_000, 60_000].map(is_read_after), [true, false]);
    // Neither a second replica nor deleting the old file changes the key.
    world.add_replica(&new, &n[0]);
    world.accept(delete(&old));
    assert_eq!((world.material_at("a"), world.material(&new).spec.terms.expires_at), (Some(new.clone()), None));
    world.accept(delete(&new));
    assert_eq!(world.material_at("a"), None);
}

/// The node's report is lost for lack of a leader. After a restart, its inventory lists the replica.
#[test]
fn an_upload_completed_by_an_inventory_gets_its_key() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let old = world.file("a", &n[0]);
    let (new, generation) = world.start_upload(under(SPACE, "a", None, create(5, 1, &n[0])));
    let report_replica = |world: &mut TestCluster, id: &MaterialId, generation| {
        let held = vec![inventory_entry(id, generation, 5)];
        world.accept(Command::ReconcileInventory { node: n[0].clone(), lost: Vec::new(), held });
    };
    let (late, later) =
        world.start_upload(under(SPACE, "a", Some(Condition::AnyOf(vec![hash(&old)])), create(5, 1, &n[0])));
    report_replica(&mut world, &new, generation);
    report_replica(&mut world, &late, later);
    assert_eq!(world.material_at("a"), Some(new.clone()));
    assert!(world.material(&late).is_deleted(), "its precondition no longer holds");
    let (newest, generation_newest) = world.start_upload(under(SPACE, "a", None, create(5, 1, &n[0])));
    report_replica(&mut world, &newest, generation_newest);
    assert_eq!(world.material_at("a"), Some(newest));
    assert!(world.material(&new).removal().is_some());
}

#[test]
fn only_one_of_two_conditional_writes_wins() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    let old = world.file("a", &n[0]);
    let on = |hash: &str| Some(Condition::AnyOf(vec![hash.to_owned()]));
    let upload =
        |world: &mut TestCluster, node| world.start_upload(under(SPACE, "a", on(&hash(&old)), create(5, 1, node)));
    let ((one, first), (other, second)) = (upload(&mut world, &n[0]), upload(&mut world, &n[1]));
    world.verify(&other, &n[1], second);
    assert_eq!(world.material_at("a"), Some(other.clone()));
    let late = verified(&one, &n[0], first, 5);
    assert_eq!(world.rejected(late.clone()), Code::PreconditionFailed);
    assert_eq!((world.material_at("a"), world.material(&one).is_deleted()), (Some(other.clone()), true));
    assert_eq!(world.replica(&one, &n[0]).unwrap().0, ReplicaState::Dropping);
    assert_eq!(world.rejected(late), Code::Gone, "a repeated report finds it deleted");
    // A precondition that already fails is rejected at creation.
    assert_eq!(world.rejected(under(SPACE, "a", on(&hash(&old)), create(5, 1, &n[0]))), Code::PreconditionFailed);
    let nothing = under(SPACE, "a", Some(Condition::Nothing), create(5, 1, &n[0]));
    assert_eq!(world.rejected(nothing.clone()), Code::PreconditionFailed);
    let something = under(SPACE, "b", Some(Condition::Something), create(5, 1, &n[0]));
    assert_eq!(world.rejected(something), Code::PreconditionFailed);
    world.accept(delete(&other));
    world.accept(nothing);
}

/// An upload-only caller can overwrite a file by naming its hash, so the rejection must not reveal it.
#[test]
fn a_failed_precondition_does_not_reveal_the_hash() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let old = world.file("a", &n[0]);
    let guess = Some(Condition::AnyOf(vec!["ab".repeat(32)]));
    let guessed = world.apply(under(SPACE, "a", guess, create(5, 1, &n[0])));
    let Outcome::Rejected { code: Code::PreconditionFailed, detail } = guessed else { panic!("{guessed:?}") };
    assert!(!detail.contains(&hash(&old)), "{detail}");
}

#[test]
fn a_concatenation_gets_its_key_or_is_deleted_with_its_parts() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let (one, other) = (world.part(2, &n[0]), world.part(3, &n[0]));
    let first = world.start_upload(under(SPACE, "a", Some(Condition::Nothing), concatenate(&[one], &n[0])));
    let second = world.start_upload(under(
        SPACE,
        "a",
        Some(Condition::Nothing),
        concatenate(std::slice::from_ref(&other), &n[0]),
    ));
    assert_eq!(world.material_at("a"), None);
    world.verify(&first.0, &n[0], first.1);
    assert_eq!(world.material_at("a"), Some(first.0));
    assert_eq!(world.rejected(verified(&second.0, &n[0], second.1, 3)), Code::PreconditionFailed);
    assert!(world.material(&second.0).is_deleted() && world.material(&other).is_deleted());
    // Parts are in no space, but their concatenation counts towards the quota.
    world.accept(quota(3, None));
    let third = world.part(2, &n[0]);
    assert_eq!(world.rejected(under(SPACE, "b", None, concatenate(&[third], &n[0]))), Code::QuotaExceeded);
}

#[test]
fn deleting_by_key_fails_if_the_file_was_replaced() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let remove = |material: &MaterialId| {
        let (space, key) = (SPACE.to_owned(), "a".to_owned());
        Command::Space(SpaceCommand::RemoveFile { space, key, material: material.clone() })
    };
    let old = world.file("a", &n[0]);
    let new = world.file("a", &n[0]);
    assert_eq!(world.rejected(remove(&old)), Code::PreconditionFailed);
    world.accept(remove(&new));
    assert_eq!((world.material_at("a"), world.material(&new).is_deleted()), (None, true));
    assert_eq!(world.rejected(remove(&new)), Code::NotFound);
}

#[test]
fn a_quota_counts_uploads_from_creation_and_is_never_exceeded() {
    let mut world = TestCluster::new();
    let n = world.nodes(2);
    world.accept(quota(10, None));
    let here = |size| under(SPACE, "", None, create(size, 1, &NodeId::from_counter(1)));
    let (first, _) = world.start_upload(here(6));
    assert_eq!(world.rejected(here(5)), Code::QuotaExceeded);
    let (second, generation) = world.start_upload(here(4));
    world.verify(&second, &n[0], generation);
    assert_eq!(world.rejected(here(1)), Code::QuotaExceeded);
    world.accept(here(0));
    // Further replicas and other spaces do not count, and deleting releases quota.
    world.add_replica(&second, &n[1]);
    world.accept(under("other", "", None, create(100, 1, &n[0])));
    world.accept(delete(&first));
    world.start_upload(here(6));
    assert_eq!(world.view.get_record::<SpaceTotals>(&SPACE.to_owned()).unwrap().unwrap().bytes, 10);
}

#[test]
fn a_deferred_size_is_checked_against_the_quota_on_completion() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    world.accept(quota(10, None));
    let mut deferred = under(SPACE, "a", None, create(0, 1, &n[0]));
    if let Command::CreateMaterial(NewUpload { size_deferred, .. }) = &mut deferred {
        *size_deferred = true;
    }
    let (long, first) = world.start_upload(deferred.clone());
    let (short, second) = world.start_upload(deferred);
    world.accept(verified(&short, &n[0], second, 7));
    assert_eq!(world.rejected(verified(&long, &n[0], first, 4)), Code::QuotaExceeded);
    assert_eq!((world.material_at("a"), world.material(&long).is_deleted()), (Some(short), true));
}

#[test]
fn each_owner_has_a_quota() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    world.accept(quota(10, Some(6)));
    let of = |owner: &Owner, size| owned(owner, under(SPACE, "", None, create(size, 1, &n[0])));
    let other = Owner { space: "lab".to_owned(), name: "bob".to_owned() };
    world.accept(of(&lab(), 6));
    assert_eq!(world.rejected(of(&lab(), 1)), Code::QuotaExceeded);
    assert_eq!(world.rejected(of(&other, 5)), Code::QuotaExceeded, "the space's own quota comes first");
    world.accept(of(&other, 4));
}

#[test]
fn only_an_empty_space_can_be_deleted() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let forget = Command::Space(SpaceCommand::Delete { space: SPACE.to_owned() });
    assert_eq!(world.rejected(forget.clone()), Code::NotFound);
    world.accept(configure(PatchSpace { visibility: Some(Visibility::Anonymous), ..PatchSpace::default() }));
    let id = world.file("a", &n[0]);
    assert_eq!(world.rejected(forget.clone()), Code::Conflict);
    world.accept(delete(&id));
    world.accept(forget);
    assert!(world.view.get_record::<Spaces>(&SPACE.to_owned()).unwrap().is_none());
    let patch = SpaceCommand::Configure { space: SPACE.to_owned(), patch: PatchSpace::default(), replace: false };
    assert_eq!(world.rejected(Command::Space(patch)), Code::NotFound);
}

#[test]
fn files_are_listed_by_key_a_page_at_a_time_and_folded_at_slashes() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    for key in ["b/2", "a", "b/1", "b/1/x", "b", "b.txt", "c/9", "ä/1"] {
        world.file(key, &n[0]);
    }
    world.accept(under("lab2", "a", None, create(5, 1, &n[0])));
    let keys = |files: &SpaceFiles| files.items.iter().map(|file| file.key.clone()).collect::<Vec<_>>();
    assert_eq!(keys(&world.files("", "", 100, None)), ["a", "b", "b.txt", "b/1", "b/1/x", "b/2", "c/9", "ä/1"]);
    let folded = world.files("", "/", 100, None);
    assert_eq!(
        (keys(&folded), folded.prefixes.join(" ")),
        (vec!["a".into(), "b".into(), "b.txt".into()], "b/ c/ ä/".into())
    );
    let below = world.files("b/", "/", 100, None);
    assert_eq!((keys(&below), below.prefixes), (vec!["b/1".to_owned(), "b/2".to_owned()], vec!["b/1/".to_owned()]));
    for delimiter in ["", "/"] {
        let whole = world.files("", delimiter, 100, None);
        let (mut cursor, mut all) = (None, SpaceFiles::default());
        loop {
            let page = world.files("", delimiter, 1, cursor);
            assert_eq!(page.items.len() + page.prefixes.len(), 1);
            all.items.extend(page.items);
            all.prefixes.extend(page.prefixes);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        assert_eq!(all, whole);
    }
    let wrong = FilesQuery { delimiter: Some("x".to_owned()), ..FilesQuery::default() };
    assert!(matches!(world.snapshot().files(SPACE, &wrong), Err(PresentError::Query(_))));
    let file = &world.files("a", "", 1, None).items[0];
    assert_eq!((file.size, &file.etag), (5, &hash(&file.material)));
}

#[test]
fn lists_show_only_what_the_caller_may_read() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let member = |space: &str| token_of(&Owner { space: space.to_owned(), name: "ada".to_owned() });
    let own = world.start_upload(under("lab", "", None, create(5, 1, &n[0]))).0;
    let shared = world.start_upload(under("public", "", None, create(5, 1, &n[0]))).0;
    world.start_upload(under("other", "", None, create(5, 1, &n[0])));
    world.start_upload(create(5, 1, &n[0]));
    let ids = |subject: &Subject| {
        let page = world.snapshot().materials_for(subject, &PageQuery::default()).unwrap();
        page.items.into_iter().map(|material| material.id).collect::<Vec<_>>()
    };
    assert_eq!(ids(&member("lab")), [shared, own.clone()]);
    assert_eq!(ids(&Subject::administrator()).len(), 4);
    assert_eq!(ids(&Subject::anonymous()).len(), 0);
    let names = |subject: &Subject| {
        let page = world.snapshot().spaces_for(subject, &PageQuery::default()).unwrap();
        page.items.into_iter().map(|space| space.name).collect::<Vec<_>>()
    };
    assert_eq!(names(&member("lab")), ["lab", "public"]);
    assert_eq!(names(&Subject::administrator()), ["lab", "other", "public"]);
    assert!(names(&token_of(&lab()).within(Scope::Uploads)).is_empty());
    let page = world.snapshot().materials_in(&Subject::administrator(), "lab", &PageQuery::default()).unwrap();
    assert_eq!(page.items.into_iter().map(|material| material.id).collect::<Vec<_>>(), [own]);
}

#[test]
fn a_duplicate_is_found_by_hash_in_the_same_location() {
    let mut world = TestCluster::new();
    let n = world.nodes(1);
    let file = world.file("a", &n[0]);
    let (hashed, lab_terms) = (hash(&file), world.material(&file).spec.terms);
    let find = |world: &TestCluster, subject: &Subject, terms: &StorageOptions, size, blake3: &str| {
        find_duplicate(&world.view, subject, &DedupQuery { terms, size, blake3, population: 1 }).unwrap()
    };
    let administrator = Subject::administrator();
    assert_eq!(find(&world, &administrator, &lab_terms, 5, &hashed), Some(file.clone()));
    assert_eq!(find(&world, &administrator, &lab_terms, 6, &hashed), None);
    assert_eq!(find(&world, &administrator, &lab_terms, 5, "other"), None);
    let keyless = StorageOptions { key: None, ..lab_terms.clone() };
    assert_eq!(find(&world, &administrator, &keyless, 5, &hashed), None, "it may be overwritten under its key");
    let elsewhere = StorageOptions { space: Some("other".to_owned()), ..lab_terms.clone() };
    assert_eq!(find(&world, &administrator, &elsewhere, 5, &hashed), None);
    assert_eq!(find(&world, &token_of(&lab()).within(Scope::Uploads), &lab_terms, 5, &hashed), None, "not the owner");
    assert_eq!(find(&world, &token_of(&lab()), &lab_terms, 5, &hashed), Some(file));
    world.file("a", &n[0]);
    assert_eq!(find(&world, &administrator, &lab_terms, 5, &hashed), None, "it was overwritten");
}
