//! Holds on cases and spaces.

use super::*;
use crate::{
    changes::recovery::newer_descriptions::merge,
    data::{
        records::holds::{PlaceHolds, SpreadingHolds},
        state::transaction::StateTransaction,
    },
    tests::support::delete,
};
use microtome_proto::{Code, hold::PatchHold};

#[test]
fn a_hold_covers_the_case_its_notes_and_all_that_arrives_or_leaves() {
    let mut lab = Lab::new();
    let place = CaseOrSpace::Case(lab.case.clone());
    let [early, deleted] = [(); 2].map(|()| lab.upload_to_case());
    lab.world.accept(delete(&deleted));
    let topics = [Topic::Case(lab.case.clone()), Topic::Material(early.clone())];
    topics.iter().for_each(|topic| lab.add_note(topic.clone()));
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "Claim 17" })));

    let late = lab.upload_to_case();
    let result = lab.result(&late, None);
    let moved_in = lab.upload(in_space("study", "a.svs"));
    lab.world.accept(move_to(&moved_in, Some(&lab.case)));
    let files = [early, late, result, moved_in];
    for id in &files {
        lab.world.accept(move_to(id, None));
        let patch = PatchHold { legal_hold: Some(None), keep_until: None };
        lab.world.accept(Command::SetHold { material: id.clone(), patch });
        assert_eq!(lab.world.rejected(delete(id)), Code::OnHold);
        assert_eq!(lab.world.snapshot().material(id).unwrap().unwrap().hold.legal_hold.as_deref(), Some("Claim 17"));
    }
    for topic in topics {
        let number = lab.notes(&topic)[0];
        assert_eq!(lab.world.rejected(Command::Worklist(WorklistCommand::DeleteNote { topic, number })), Code::OnHold);
    }
    assert_eq!(lab.world.rejected(delete_case(&lab.case)), Code::OnHold);
    lab.wait(20 * DAY_MS);
    assert!(lab.is_kept(&deleted));

    lab.world.accept(change_hold(&place, json!({ "release": "Claim 17" })));
    for id in files.iter().rev() {
        lab.world.accept(delete(id));
    }
    lab.world.accept(delete_case(&lab.case));
    lab.wait(0);
}

#[test]
fn two_claims_are_two_holds_and_a_date_is_only_extended() {
    let mut lab = Lab::new();
    let place = CaseOrSpace::Space("study".to_owned());
    let file =
        lab.upload(StorageOptions { expires_at: Some(lab.world.at().plus_millis(DAY_MS)), ..in_space("study", "a") });
    let until = lab.world.at().plus_millis(10 * DAY_MS);
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "A", "keep_until": until })));
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "B", "keep_until": lab.world.at() })));
    assert_eq!(lab.world.material(&file).whole_hold().legal_hold.as_deref(), Some("A; B"));
    lab.world.accept(change_hold(&place, json!({ "release": "A" })));
    assert_eq!(lab.world.material(&file).whole_hold().legal_hold.as_deref(), Some("B"));
    lab.world.accept(change_hold(&place, json!({ "release": "B" })));
    lab.wait(9 * DAY_MS);
    assert!(lab.is_live(&file));
    lab.wait(DAY_MS);
    assert!(!lab.is_live(&file));

    lab.world.accept(change_hold(&place, json!({ "legal_hold": "C" })));
    assert_eq!(lab.world.rejected(remove_space("study")), Code::OnHold);
    let misspelt = CaseOrSpace::Space("Study".to_owned());
    assert_eq!(lab.world.rejected(change_hold(&misspelt, json!({ "legal_hold": "C" }))), Code::NotFound);
}

#[test]
fn a_hold_reaches_a_large_space_in_steps() {
    let mut lab = Lab::new();
    let place = CaseOrSpace::Space("study".to_owned());
    let files: Vec<_> = (0..520).map(|key| lab.upload(in_space("study", &key.to_string()))).collect();
    for (change, held) in [(json!({ "legal_hold": "A" }), files.len()), (json!({ "release": "A" }), 0)] {
        lab.world.accept(change_hold(&place, change));
        assert!(lab.world.view.get_record::<SpreadingHolds>(&place).unwrap().is_some());
        lab.wait(0);
        assert_eq!(files.iter().filter(|id| lab.world.material(id).whole_hold().legal_hold.is_some()).count(), held);
    }
}

#[test]
fn one_description_brings_back_the_hold_of_its_whole_case() {
    let mut lab = Lab::new();
    let place = CaseOrSpace::Case(lab.case.clone());
    let [described, other] = [(); 2].map(|()| lab.upload_to_case());
    let backup = lab.world.view.clone();
    lab.world.accept(change_hold(&place, json!({ "legal_hold": "Claim 17" })));
    let found = lab.world.material(&described);

    lab.world.view = backup;
    lab.world.cache = Default::default();
    let mut txn = StateTransaction::new(&lab.world.view);
    let hash = found.blake3.as_deref().unwrap();
    assert!(merge(&mut txn, lab.world.at(), &described, hash, &found.versioned_description()).is_ok());
    let changes = txn.into_changes();
    lab.world.write(changes);
    lab.wait(0);
    assert!(lab.world.view.get_record::<PlaceHolds>(&place).unwrap().is_some());
    assert_eq!(lab.world.rejected(delete(&other)), Code::OnHold);
}
