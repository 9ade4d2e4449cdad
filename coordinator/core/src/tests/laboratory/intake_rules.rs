//! The cases of intake's rules about names and barcodes.

use super::intake_laboratory::Laboratory;
use crate::{
    compute::selection::{Selected, Selector},
    data::commands::{command::Command, intake::IntakeCommand},
    people::access::Subject,
};
use microtome_proto::selection::Selection;
use serde_json::{from_value, json};

fn laboratory() -> Laboratory {
    Laboratory::new(&json!({
        "text": "S26-01234_A1_HE.svs", "accession": "S26-01234", "part": "A", "block": "1", "stain": "HE",
    }))
}

fn select(laboratory: &Laboratory, filter: &str) -> Selected {
    let selector = Selector::new(&Selection::new(None, None, Some(filter.to_owned()))).unwrap();
    laboratory.world.select(&Subject::administrator(), &selector).unwrap()
}

#[test]
fn a_filter_finds_any_stain_that_the_rule_reads() {
    let mut laboratory = laboratory();
    for stain in ["AT8", "TDP-43", "LFB-HE", "HE"] {
        let slide = laboratory.take_in(&format!("S26-00040_A1_{stain}.svs"), None).unwrap();
        let selected = select(&laboratory, &format!("stain = '{stain}'"));
        assert_eq!(selected.files.iter().map(|file| &file.id).collect::<Vec<_>>(), [&slide], "{stain}");
    }
}

#[test]
fn a_rescan_is_told_from_another_stain() {
    let mut laboratory = laboratory();
    let first = laboratory.take_in("S26-00040_A1_HE.svs", Some("S26-00040-A1")).unwrap();
    for (name, barcode, rescan_of) in [
        ("S26-00040_A1_PAS.svs", Some("S26-00040-A1"), None),
        ("S26-00040_01-01-01_HE.svs", None, None),
        ("S26-00040_01-02-01_HE.svs", None, None),
        ("S26-00040_A1_HE - 2026-12-01 10.15.30.svs", None, Some(&first)),
        ("S26-00040_A1_HE_Scan2.svs", None, Some(&first)),
    ] {
        let slide = laboratory.take_in(name, barcode).unwrap();
        assert_eq!(laboratory.world.material(&slide).relation().unwrap().rescan_of.as_ref(), rescan_of, "{name}");
    }
}

#[test]
fn a_name_stands_for_a_barcode_unless_the_slide_has_another() {
    let mut laboratory = laboratory();
    laboratory.world.accept(Command::Intake(IntakeCommand::Announce {
        team: laboratory.team.clone(),
        announcement: from_value(json!({ "accession": "S26-00065", "slides": [{ "barcode": "70000003" }] })).unwrap(),
        created_by: "leader".to_owned(),
    }));
    assert_eq!(laboratory.take_in("70000003.svs", Some("70008888")), None);
    let slide = laboratory.take_in("70000003 - 2026-12-01 10.15.30.svs", None).unwrap();
    assert_eq!(laboratory.case_of(&slide), "S26-00065");
}

#[test]
fn a_short_number_or_two_numbers_need_a_person() {
    let mut laboratory = laboratory();
    assert!(laboratory.take_in("S26-00012_A2.svs", None).is_some());
    for (name, barcode) in
        [("S26-120_A1.svs", None), ("S26-00002 S26-00003.svs", None), ("S26-00012_A1.svs", Some("SLDS26-00013_A"))]
    {
        assert_eq!(laboratory.take_in(name, barcode), None, "{name}");
    }
}

#[test]
fn the_cases_of_a_team_are_one_place() {
    let mut laboratory = laboratory();
    for name in ["S26-00040_A1_HE.svs", "S26-00041_A1_HE.svs"] {
        laboratory.take_in(name, None).unwrap();
    }
    let mut selection = Selection::new(None, None, Some("stain = HE".to_owned()));
    selection.to_change = Some(true);
    let selected = laboratory.world.select(&Subject::administrator(), &Selector::new(&selection).unwrap());
    assert_eq!(selected.unwrap().files.len(), 2);
}

#[test]
fn a_selection_marks_and_counts_the_earlier_scans_of_a_glass() {
    let mut laboratory = laboratory();
    let names = ["A1_HE", "A1_HE (1)", "A1_HE (2)", "A2_HE"];
    let slides = names.map(|name| laboratory.take_in(&format!("S26-00040_{name}.svs"), None).unwrap());
    let all = select(&laboratory, "case = S26-00040");
    assert_eq!(all.files.len(), 4);
    assert!(all.notes[0].contains("scanned again: 2"), "{:?}", all.notes);

    let mut newest = select(&laboratory, "file.rescanned is empty");
    newest.files.sort_by_key(|file| file.sequence);
    assert_eq!(newest.files.iter().map(|file| file.id.clone()).collect::<Vec<_>>(), slides[2..]);
    assert!(newest.notes.is_empty(), "{:?}", newest.notes);
}
