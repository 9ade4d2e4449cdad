//! Who has seen a patient's data, and whether it is gone.

use super::*;
use crate::{
    data::{
        commands::{
            accounts::AccountCommand,
            audit::{AuditCommand, Read},
        },
        encoding::stored_records::Table as _,
        records::{actor::Actor, audit::Audit},
        state::reader::StateReader as _,
    },
    safekeeping::erasure::{receipt, scope::Scope},
    tests::{
        invariants,
        safekeeping::audit::{actions, by, entries, filters},
    },
};
use microtome_proto::erasure::{Erase, Erasure};

impl Lab {
    fn read_table(&mut self, reader: &str, places: &str) {
        self.world.now_ms += 1;
        let by = Actor { name: reader.to_owned(), user: None, address: String::new() };
        let action = "read_table".to_owned();
        let read = Read { at: self.world.at(), by, action, object: places.to_owned(), detail: String::new() };
        self.world.accept(Command::Audit(AuditCommand::RecordReads { reads: vec![read] }));
    }

    fn readers_of_tables(&self, mut search: Value) -> Vec<String> {
        search["action"] = "read_table".into();
        entries(&self.world, search).into_iter().rev().map(|entry| entry.by).collect()
    }

    fn unknown(&self, search: Value) -> Vec<String> {
        filters(&self.world, &serde_json::from_value(search).unwrap()).unknown()
    }

    fn preview(&self, wanted: Value) -> Erasure {
        let wanted: Erase = serde_json::from_value(wanted).unwrap();
        receipt::preview(&self.world.view, &Scope::of(&self.world.view, &wanted, self.world.at()).unwrap()).unwrap()
    }

    fn erase_case(&mut self) {
        let materials = self.preview(json!({ "cases": [self.case] })).materials;
        self.world.accept(Command::Deletion(DeletionCommand::Erase { cases: vec![self.case.clone()], materials }));
        invariants::check(&self.world.view);
    }

    /// Returns the tags of the tables that have a text.
    fn tables_with(&self, text: &str) -> Vec<u8> {
        let records = self.world.view.scan(&[], None).map(Result::unwrap);
        let found =
            records.filter(|(key, record)| String::from_utf8_lossy(&[&key[..], record].concat()).contains(text));
        let mut tags: Vec<_> = found.map(|(key, _)| key[0]).collect();
        tags.dedup();
        tags
    }
}

#[test]
fn a_slide_has_the_tables_of_the_places_where_it_was_at_the_time() {
    let mut lab = Lab::new();
    let case = lab.case.to_string();
    lab.read_table("too early", "space:study");
    let slide = lab.upload(in_space("study", "1.svs"));
    lab.read_table("in the space", "space:other, space:study");
    lab.read_table("not yet in the case", &case);
    lab.world.accept(move_to(&slide, Some(&lab.case)));
    lab.read_table("no longer in the space", "space:study");
    lab.read_table("in the case", &format!("{case}, space:other"));
    lab.world.accept(delete_file(&slide, Way::ForGood));
    lab.read_table("too late", &case);
    lab.wait(0);
    for name in [slide.as_str(), "study/1.svs"] {
        assert_eq!(lab.readers_of_tables(json!({ "object": name })), ["in the space", "in the case"]);
    }
    let of_case = ["in the space", "not yet in the case", "in the case", "too late"];
    assert_eq!(lab.readers_of_tables(json!({ "case": case })), of_case);
}

#[test]
fn each_name_of_a_removed_user_finds_all_and_a_wrong_one_is_told_apart() {
    let mut lab = Lab::new();
    let eve = lab.eve.clone();
    lab.read_table(eve.as_str(), "space:study");
    let name = Some("consultant".to_owned());
    let rename =
        AccountCommand::UpdateUser { user: eve.clone(), name, password: None, administrator: None, disabled: None };
    by(&mut lab.world, "admin", Command::Account(rename));
    lab.read_table(eve.as_str(), "space:study");
    by(&mut lab.world, "admin", Command::Account(AccountCommand::DeleteUser { user: eve }));
    for name in ["Eve", "consultant"] {
        assert_eq!(actions(&lab.world, json!({ "user": name })), ["read_table"; 2]);
    }
    assert_eq!(lab.unknown(json!({ "user": "bob", "object": "study", "case": lab.case })), [""; 0]);
    assert_eq!(lab.unknown(json!({ "user": "bobb", "object": "stud", "case": "S26-404" })).len(), 3);
}

#[test]
fn an_action_is_unknown_only_if_neither_this_version_nor_the_log_has_it() {
    let mut lab = Lab::new();
    let earlier = AccountCommand::Audit { act: "former_action".to_owned(), object: String::new() };
    by(&mut lab.world, "admin", Command::Account(earlier));
    for action in ["former_action", " Erase_Case"] {
        assert_eq!(lab.unknown(json!({ "action": action })), [""; 0]);
    }
    let expected = "the audit log knows no action 'erase' (it has erase_case, erase_material)";
    assert_eq!(lab.unknown(json!({ "action": "erase" })), [expected]);
}

#[test]
fn a_list_of_several_places_has_the_numbers_of_its_cases() {
    let mut lab = Lab::new();
    let case = lab.case.to_string();
    lab.read_table("ada", &case);
    lab.read_table("ada", &format!("{case}, space:study"));
    lab.read_table("ada", "space:other, space:study");
    let names: Vec<_> =
        entries(&lab.world, json!({ "action": "read_table" })).into_iter().map(|entry| entry.object_name).collect();
    assert!(!names[2].is_empty() && names[2] != case);
    assert_eq!(names[..2], [String::new(), format!("{}, space:study", names[2])]);
}

#[test]
fn an_erasure_leaves_names_only_in_the_audit_log_also_while_the_node_is_away() {
    for is_in_trash in [false, true] {
        let mut lab = Lab::new();
        let mut terms = in_case(&lab.case);
        terms.metadata.insert("diagnosis".to_owned(), "ATTRIBUTE".to_owned());
        let slides = [lab.upload(terms), lab.upload_to_case()];
        for (slide, name) in slides.iter().zip(["NAME.svs", "EARLIER.svs"]) {
            let rename =
                Command::UpdateMaterial { material: slide.clone(), name: Some(name.to_owned()), population: None };
            lab.world.accept(rename);
            lab.result(slide, None);
        }
        lab.add_note(Topic::Case(lab.case.clone()));
        lab.world.accept(delete_file(&slides[1], Way::ForGood));
        lab.wait(0);
        if is_in_trash {
            lab.world.accept(delete_case(&lab.case));
            lab.wait(0);
        }
        lab.erase_case();
        for name in ["NAME.svs", "EARLIER.svs"] {
            assert_eq!(lab.tables_with(name), [Audit::TAG], "{name}");
        }
        for text in ["ATTRIBUTE", "Recut"] {
            assert_eq!(lab.tables_with(text), [0; 0], "{text}");
        }
        assert_eq!(lab.deletions(&Subject::administrator()), []);
        lab.erase_case();
    }
}

#[test]
fn the_preview_names_holds_published_results_and_earlier_versions() {
    let mut lab = Lab::new();
    let slide = lab.upload_to_case();
    let published = lab.result(&slide, Some(("{name}/{output}", "a/mask.png")));
    lab.world.accept(change_hold(&CaseOrSpace::Case(lab.case.clone()), json!({ "legal_hold": "Claim" })));
    lab.wait(0);
    let preview = lab.preview(json!({ "cases": [lab.case] }));
    assert_eq!((preview.materials, preview.held.len()), (vec![slide.clone()], 2));
    assert!(
        preview
            .remains
            .iter()
            .any(|left| left.what.starts_with("published") && left.what.ends_with(published.as_str()))
    );
    let erase = Command::Deletion(DeletionCommand::Erase { cases: Vec::new(), materials: vec![slide] });
    assert!(matches!(by(&mut lab.world, "admin", erase), Outcome::Rejected { .. }));

    let earlier = lab.upload(in_space("study", "1.svs"));
    lab.world.accept(delete_file(&earlier, Way::Apart));
    let later = lab.upload(in_space("study", "1.svs"));
    let remains = lab.preview(json!({ "materials": [later] })).remains;
    assert!(remains.iter().any(|left| left.place == "the trash" && left.what.ends_with(earlier.as_str())));
}
