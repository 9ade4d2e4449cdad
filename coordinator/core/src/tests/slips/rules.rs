//! A place's expiry for its stored files, changes that depend on a version, and the keys of results.

use super::*;
use crate::{retention::place_rule::next_step, versions::Edited};
use microtome_proto::{
    Code,
    expiry::{ApplyExpiry, ExpiryChanges},
};

fn apply_expiry(lab: &mut Lab, user: &UserId) -> ExpiryChanges {
    let place = CaseOrSpace::Space("study".to_owned());
    let caller = lab.world.as_user(user);
    let (changes, commands) =
        next_step(&lab.world.view, &caller, lab.world.at(), &place, &ApplyExpiry::default()).unwrap();
    lab.world.accept(Command::Together { commands });
    changes
}

fn set_period(lab: &mut Lab, days: Option<u64>) {
    let patch = serde_json::from_value(json!({ "expires_in_s": days.map(|days| days * DAY_MS / 1_000) })).unwrap();
    lab.world.accept(Command::Space(SpaceCommand::Configure { space: "study".to_owned(), patch, replace: false }));
}

#[test]
fn a_corrected_period_is_applied_from_each_arrival_and_deletes_nothing_at_once() {
    let mut lab = Lab::new();
    let ada = lab.ada.clone();
    let tomorrow = lab.world.at().plus_millis(DAY_MS);
    let file = lab.upload(StorageOptions { expires_at: Some(tomorrow), ..in_space("study", "a") });
    let arrival = lab.world.at();
    set_period(&mut lab, Some(3_660));
    let changes = apply_expiry(&mut lab, &ada);
    assert_eq!((changes.extended, changes.shortened, changes.first_old_end), (1, 0, Some(tomorrow)));
    assert_eq!(lab.world.material(&file).spec.terms.expires_at, Some(arrival.plus_millis(3_660 * DAY_MS)));

    lab.wait(100 * DAY_MS);
    set_period(&mut lab, Some(30));
    let eve = lab.eve.clone();
    assert_eq!(apply_expiry(&mut lab, &eve).refused, 1);
    let changes = apply_expiry(&mut lab, &ada);
    assert_eq!((changes.shortened, changes.first_new_end), (1, Some(lab.world.at().plus_millis(7 * DAY_MS))));
    lab.wait(DAY_MS);
    assert_eq!(apply_expiry(&mut lab, &ada), ExpiryChanges::default());

    set_period(&mut lab, None);
    apply_expiry(&mut lab, &ada);
    lab.wait(100 * DAY_MS);
    assert!(lab.is_live(&file));
}

#[test]
fn a_change_to_a_version_that_is_gone_is_rejected() {
    let mut lab = Lab::new();
    let file = lab.upload(in_space("study", "a"));
    let rename = Command::UpdateMaterial { material: file.clone(), name: Some("b".to_owned()), population: None };
    let assign = WorklistCommand::Assign { case: lab.case.clone(), assignee: Some(lab.ada.clone()) };
    for (of, change) in [
        (Edited::Space("study".to_owned()), configure("study", json!({ "quota_bytes": 50 }))),
        (Edited::Case(lab.case.clone()), Command::Worklist(assign)),
        (Edited::Material(file.clone()), rename),
        (Edited::Material(file.clone()), move_to(&file, Some(&lab.case))),
    ] {
        let seen = vec![of.version(&lab.world.view).unwrap()];
        lab.upload_to_case();
        let edit = Command::Together { commands: vec![Command::RequireVersion { of, seen }, change] };
        lab.world.accept(edit.clone());
        assert_eq!(lab.world.rejected(edit), Code::PreconditionFailed);
    }
}

#[test]
fn a_result_replaces_only_that_of_its_own_input() {
    let mut lab = Lab::new();
    let to = Some(("{name}/{output}", "HE/mask.png"));
    let [first, second] = ["p1/HE.tif", "p2/HE.tif"].map(|key| lab.upload(in_space("study", key)));
    let of_first = lab.result(&first, to);
    lab.world.accept(delete_file(&first, Way::ForGood));
    let [replaced, of_second] = [(); 2].map(|()| lab.result(&second, to));
    assert_eq!(lab.under_key("HE/mask.png"), Some(of_first));
    assert_eq!(lab.under_key(&lab.world.material(&replaced).spec.terms.key.unwrap()), Some(of_second));

    let rescan = lab.upload(in_space("study", "p1/HE.tif"));
    let of_rescan = lab.result(&rescan, to);
    assert_eq!(lab.under_key("HE/mask.png"), Some(of_rescan));
}
