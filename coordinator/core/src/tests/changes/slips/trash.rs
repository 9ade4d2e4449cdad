//! The one way to delete.

use super::*;
use crate::{
    answers::deletions,
    data::{
        commands::accounts::AccountCommand,
        records::{audit::Audit, space_files::SpaceTotals, spaces::Spaces},
    },
    tests::{people::accounts::create_case, safekeeping::audit, support::delete},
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
fn overwrites_in_two_spaces_are_two_deletions() {
    let mut lab = Lab::new();
    for space in ["a", "a", "a", "b", "b"] {
        lab.upload(in_space(space, "1"));
    }
    assert_eq!(lab.deletions(&Subject::administrator()).iter().map(|it| it.files).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn purging_a_case_takes_the_files_that_were_deleted_before_it() {
    let mut lab = Lab::new();
    let slide = lab.upload_to_case();
    lab.world.accept(delete_file(&slide, Way::Apart));
    lab.world.accept(delete_case(&lab.case));
    let purge = DeletionCommand::Purge { case: Some(lab.case.clone()), materials: Vec::new() };
    audit::by(&mut lab.world, "admin", Command::Deletion(purge));
    assert!(!lab.is_kept(&slide));
}

#[test]
fn only_these_removals_are_final() {
    let mut lab = Lab::new();
    let [meant, twice] = ["1", "2"].map(|key| lab.upload(in_space("study", key)));
    let scratch = lab.upload(in_space("scratch", "1"));
    lab.world.accept(Command::Space(SpaceCommand::SkipTrash { space: "scratch".to_owned(), skips: true }));
    lab.world.accept(delete_file(&meant, Way::ForGood));
    lab.world.accept(delete(&scratch));
    let trash = Command::TrashMaterial { material: twice.clone() };
    for command in [trash.clone(), delete(&twice), trash] {
        lab.world.accept(command);
    }
    lab.wait(13 * DAY_MS);
    for id in [&meant, &scratch] {
        assert!(!lab.is_live(id) && !lab.is_kept(id), "{id}");
    }
    assert!(lab.is_kept(&twice));
    lab.wait(DAY_MS);
    assert!(!lab.is_kept(&twice) && lab.deletions(&Subject::administrator()).is_empty());
}

#[test]
fn the_trash_is_on_before_any_setting_is_recorded() {
    let mut lab = Lab::new();
    let file = lab.upload_to_case();
    lab.world.accept(Command::Deletion(DeletionCommand::SetPeriod { keep_s: None }));
    lab.world.accept(delete(&file));
    assert_eq!(lab.world.material(&file).trashed_until(), Some(lab.world.at().plus_millis(14 * DAY_MS)));
}

#[test]
fn links_return_unless_their_makers_rights_have_ended() {
    let mut lab = Lab::new();
    let file = lab.upload(in_space("study", "1"));
    lab.add_link(ShareTarget::Material(file.clone()));
    lab.add_link(ShareTarget::Case(lab.case.clone()));
    assert_eq!(lab.working_links(), 2);
    for (command, working_after) in [(delete_case(&lab.case), 2), (delete(&file), 2)] {
        lab.world.accept(command);
        assert_eq!(lab.working_links(), 1);
        lab.undo(&lab.newest_deletion());
        assert_eq!(lab.working_links(), working_after);
    }
    lab.world.accept(delete(&file));
    lab.world.accept(configure("study", json!({})));
    lab.undo(&lab.newest_deletion());
    assert!(lab.is_live(&file));
    assert_eq!(lab.working_links(), 1);
}

#[test]
fn a_team_stays_while_the_trash_has_its_case() {
    let mut lab = Lab::new();
    lab.world.accept(delete_case(&lab.case));
    let delete_team = Command::Account(AccountCommand::DeleteTeam { team: lab.team.clone() });
    assert_eq!(lab.world.rejected(delete_team.clone()), Code::Conflict);
    lab.wait(14 * DAY_MS);
    lab.world.accept(delete_team);
}

#[test]
fn chosen_files_return_inputs_first() {
    let mut lab = Lab::new();
    let slide = lab.upload_to_case();
    let result = lab.result(&slide, None);
    let foreign = lab.upload(in_space("other", "1"));
    for id in [&result, &slide, &foreign] {
        lab.world.accept(delete_file(id, Way::Apart));
    }
    let wanted = vec![result.clone(), foreign, slide.clone()];
    let chosen = deletions::choose(&lab.world.view, &lab.world.as_user(&lab.ada), wanted).unwrap();
    assert_eq!(chosen.refused.len(), 1);
    lab.world.accept(Command::Deletion(DeletionCommand::Undo { case: None, materials: chosen.removed }));
    assert!(lab.is_live(&slide) && lab.is_live(&result));
}

#[test]
fn an_undo_says_what_gave_way() {
    let mut lab = Lab::new();
    let files = ["1", "2", "3"].map(|key| lab.upload(in_space("study", key)));
    for id in &files {
        lab.world.accept(delete(id));
    }
    lab.world.accept(Command::Deletion(DeletionCommand::GiveWay { materials: files[..2].to_vec() }));
    let id = lab.newest_deletion();
    let portion = |lab: &Lab| {
        deletions::portion(&lab.world.view, &Subject::administrator(), lab.world.at(), &id, PageQuery::default(), false)
    };
    assert!(portion(&lab).unwrap().loss.unwrap().starts_with("2 of the files of deletion-1 cannot return"));
    lab.world.accept(Command::Deletion(DeletionCommand::GiveWay { materials: files.to_vec() }));
    assert!(format!("{:?}", portion(&lab).unwrap_err()).contains("For lack of room, it has given up files"));
}

#[test]
fn of_several_chosen_versions_the_last_gets_the_path() {
    let mut lab = Lab::new();
    let versions = [(); 3].map(|()| lab.upload(in_space("study", "1")));
    lab.wait(0);
    lab.world.accept(delete(&versions[2]));
    let chosen = deletions::choose(&lab.world.view, &Subject::administrator(), versions.to_vec()).unwrap();
    lab.world.accept(Command::Deletion(DeletionCommand::Undo { case: None, materials: chosen.removed }));
    assert_eq!(lab.under_key("1").as_ref(), versions.last());
}

#[test]
fn a_file_gets_its_path_back_from_beside_it_and_under_a_hold() {
    let mut lab = Lab::new();
    let take_back = |id: &MaterialId| Command::Deletion(DeletionCommand::TakeKeysBack { materials: vec![id.clone()] });
    let [good, bad] = [(); 2].map(|()| lab.upload(in_space("study", "a.svs")));
    lab.undo(&lab.newest_deletion());
    lab.world.accept(take_back(&good));
    assert_eq!(lab.under_key("a.svs").as_ref(), Some(&good));
    assert!(lab.is_kept(&bad));

    let place = CaseOrSpace::Space("study".to_owned());
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "Claim" })));
    let worse = lab.upload(in_space("study", "a.svs"));
    lab.world.accept(take_back(&good));
    lab.world.accept(change_hold(&place, json!({ "release": "Claim" })));
    lab.wait(DAY_MS);
    assert_eq!(lab.under_key("a.svs"), Some(good));
    assert!(lab.is_kept(&worse));
}
