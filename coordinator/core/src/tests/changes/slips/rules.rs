//! Changes that depend on a version, and the keys of results.

use super::*;
use crate::data::commands::edited::Edited;
use microtome_proto::Code;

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
