//! The one way to delete.

use super::*;
use crate::{
    audit::records::Audit,
    deletions::room::{Relief, for_upload},
    spaces::records::{SpaceTotals, Spaces},
    tests::{
        accounts::create_case,
        support::{GIB, delete, report},
    },
};
use microtome_proto::{Code, deletion::DeletionKind};

#[test]
fn a_file_is_gone_for_programs_and_returns_with_its_notes_attributes_and_results() {
    let mut lab = Lab::new();
    let metadata = [("pid".to_owned(), "00123".to_owned())].into();
    let slide = lab.upload(StorageOptions { metadata, ..in_space("study", "a.svs") });
    let result = lab.result(&slide, None);
    let topic = Topic::Material(slide.clone());
    lab.add_note(topic.clone());
    let before = lab.world.material(&slide).spec;

    lab.world.accept(delete(&slide));
    lab.wait(13 * DAY_MS);
    assert!(lab.is_kept(&slide) && lab.is_kept(&result) && !lab.reads(&lab.ada, &slide));
    assert_eq!(lab.world.snapshot().material(&slide).unwrap(), None);
    assert_eq!(lab.under_key("a.svs"), None);
    assert_eq!(lab.world.view.get_record::<SpaceTotals>(&"study".to_owned()).unwrap(), None);
    let seen_by = |user| lab.deletions(&lab.world.as_user(user)).len();
    assert_eq!([&lab.ada, &lab.bob, &lab.eve].map(seen_by), [1, 0, 0]);

    assert_eq!(lab.undo(&lab.newest_deletion()).done, 1);
    assert_eq!(lab.world.material(&slide).spec, before);
    assert_eq!((lab.under_key("a.svs"), lab.notes(&topic).len()), (Some(slide), 1));
    assert!(lab.is_live(&result) && lab.deletions(&Subject::administrator()).is_empty());
}

#[test]
fn an_overwritten_file_returns_beside_the_newer_one() {
    let mut lab = Lab::new();
    let first = lab.upload(in_space("study", "1.svs"));
    let second = lab.upload(in_space("study", "1.svs"));
    let [deletion] = lab.deletions(&lab.world.as_user(&lab.bob)).try_into().unwrap();
    assert_eq!(deletion.kind, DeletionKind::Overwritten);
    lab.wait(DAY_MS);
    assert_eq!(lab.undo(&deletion.id).remarks.len(), 1);
    assert_eq!(lab.under_key("1.svs"), Some(second));
    let other_key = lab.world.material(&first).spec.terms.key.unwrap();
    assert_eq!(lab.under_key(&other_key), Some(first));
}

#[test]
fn a_case_returns_with_its_slides_and_notes_but_not_with_what_was_deleted_before() {
    let mut lab = Lab::new();
    let [earlier, slide] = [(); 2].map(|()| lab.upload_to_case());
    let topic = Topic::Case(lab.case.clone());
    lab.add_note(topic.clone());
    let number = lab.world.snapshot().case(&lab.case).unwrap().unwrap().name;
    lab.world.accept(delete(&earlier));
    lab.world.accept(delete_case(&lab.case));
    lab.wait(DAY_MS);
    assert!(lab.is_kept(&slide) && lab.notes(&topic).is_empty());
    lab.world.accept(create_case(&lab.team, &number, ""));

    let step = lab.undo(&lab.newest_deletion());
    assert_eq!((step.done, step.remarks.len()), (1, 1));
    assert_ne!(lab.world.snapshot().case(&lab.case).unwrap().unwrap().name, number);
    assert!(lab.reads(&lab.ada, &slide) && lab.is_kept(&earlier) && lab.notes(&topic).len() == 1);
}

#[test]
fn nothing_returns_to_more_readers() {
    let mut lab = Lab::new();
    let [opened, removed] = ["a", "b"].map(|space| lab.upload(in_space(space, "1.svs")));
    lab.world.accept(delete(&opened));
    lab.world.accept(delete(&removed));
    lab.world.accept(configure("a", json!({ "visibility": "public" })));
    lab.world.accept(remove_space("b"));
    assert_eq!(lab.world.view.get_record::<Spaces>(&"b".to_owned()).unwrap(), None);
    lab.world.accept(configure("b", json!({ "members": { format!("user:{}", lab.eve): "reader" } })));

    let step = lab.undo(&lab.newest_deletion());
    assert_eq!((step.done, step.refused.len()), (1, 1));
    assert!(lab.is_kept(&opened) && lab.is_live(&removed) && !lab.reads(&lab.eve, &removed));
}

#[test]
fn these_deletions_are_final() {
    let mut lab = Lab::new();
    let [meant, trashed, aged] = ["1", "2", "3"].map(|key| lab.upload(in_space("study", key)));
    let expiring = lab.upload(StorageOptions { expires_at: Some(lab.world.at()), ..in_space("study", "4") });
    let scratch = lab.upload(in_space("scratch", "1"));
    lab.world.accept(Command::Space(SpaceCommand::SkipTrash { space: "scratch".to_owned(), skips: true }));
    lab.world.accept(delete_file(&meant, Way::ForGood));
    lab.world.accept(Command::TrashMaterial { material: trashed.clone() });
    for id in [&trashed, &scratch, &aged, &aged] {
        lab.world.accept(delete(id));
    }
    lab.wait(60_000);
    for id in [&meant, &trashed, &expiring, &scratch] {
        assert!(!lab.is_live(id) && !lab.is_kept(id), "{id}");
    }
    assert!(lab.is_kept(&aged));
    lab.wait(14 * DAY_MS);
    assert!(!lab.is_kept(&aged) && lab.deletions(&Subject::administrator()).is_empty());

    lab.world.limits.keep_deleted_s = None;
    lab.wait(0);
    let without_setting = lab.upload_to_case();
    lab.world.accept(delete(&without_setting));
    assert_eq!(lab.world.rejected(Command::RestoreMaterial { material: without_setting }), Code::Gone);
}

#[test]
fn the_oldest_deleted_files_give_way_to_an_upload_that_they_make_room_for() {
    let mut lab = Lab::new();
    let files = ["1", "2", "3"].map(|key| lab.store(create(10 * GIB, 1, &lab.node), in_space("study", key)));
    for id in &files {
        lab.world.accept(delete(id));
        lab.wait(0);
    }
    lab.world.beat_as(&lab.node, report(10 * GIB));
    assert_eq!(for_upload(&lab.world.snapshot(), 50 * GIB).unwrap(), Relief::None);
    let Relief::By(command) = for_upload(&lab.world.snapshot(), 15 * GIB).unwrap() else { panic!() };
    lab.world.accept(*command);
    assert_eq!(files.map(|id| lab.is_kept(&id)), [false, true, true]);
    assert_eq!(for_upload(&lab.world.snapshot(), 15 * GIB).unwrap(), Relief::Coming);
}

#[test]
fn the_oldest_deleted_files_give_way_to_a_repair() {
    let mut lab = Lab::new();
    let full = lab.world.node("two", None);
    let deleted = lab.world.stored(20 * GIB, 1, &[&full]);
    lab.world.accept(delete(&deleted));
    lab.world.stored(10 * GIB, 2, &[&lab.node]);
    lab.world.beat_as(&full, report(5 * GIB));
    lab.world.plan_and_execute();
    assert!(!lab.is_kept(&deleted));
}

#[test]
fn the_audit_log_names_a_case_that_is_purged() {
    let mut lab = Lab::new();
    let materials = vec![lab.upload_to_case()];
    let number = lab.world.snapshot().case(&lab.case).unwrap().unwrap().name;
    lab.world.accept(delete_case(&lab.case));
    lab.wait(0);
    lab.world.accept(Command::Deletion(DeletionCommand::Purge { case: Some(lab.case.clone()), materials }));
    let newest = lab.world.view.scan_records::<Audit>(&[], None).take(2).map(|entry| entry.unwrap().1.case_name);
    assert_eq!(newest.collect::<Vec<_>>(), [number.as_str(); 2]);
}

#[test]
fn the_trash_promises_no_time_beyond_an_expiry() {
    let mut lab = Lab::new();
    let tomorrow = lab.world.at().plus_millis(DAY_MS);
    let file = lab.upload(StorageOptions { expires_at: Some(tomorrow), ..in_space("study", "1") });
    lab.world.accept(delete(&file));
    assert_eq!(lab.world.material(&file).trashed_until, Some(tomorrow));
    assert_eq!(lab.deletions(&Subject::administrator())[0].until, tomorrow);
}

#[test]
fn overwrites_in_two_spaces_are_two_deletions() {
    let mut lab = Lab::new();
    for space in ["a", "a", "a", "b", "b"] {
        lab.upload(in_space(space, "1"));
    }
    assert_eq!(lab.deletions(&Subject::administrator()).iter().map(|it| it.files).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn the_24_hour_trash_leads_into_the_longer_one() {
    let mut lab = Lab::new();
    let slide = lab.upload(in_space("study", "1.svs"));
    let result = lab.result(&slide, None);
    lab.world.accept(Command::TrashMaterial { material: slide.clone() });
    lab.wait(3 * DAY_MS);
    assert!(lab.is_kept(&slide) && lab.is_kept(&result));
    lab.wait(DAY_MS);
    lab.undo(&lab.newest_deletion());
    assert_eq!(lab.under_key("1.svs"), Some(slide));
    assert!(lab.is_live(&result) && lab.world.material(&result).trashed_until.is_none());
}

#[test]
fn purging_a_case_takes_the_files_that_were_deleted_before_it() {
    let mut lab = Lab::new();
    let slide = lab.upload_to_case();
    lab.world.accept(delete_file(&slide, Way::Apart));
    lab.world.accept(delete_case(&lab.case));
    let purge = DeletionCommand::Purge { case: Some(lab.case.clone()), materials: Vec::new() };
    crate::tests::audit::by(&mut lab.world, "admin", Command::Deletion(purge));
    assert!(!lab.is_kept(&slide));
}
