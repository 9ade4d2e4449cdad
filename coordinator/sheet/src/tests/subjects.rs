//! Sheets with a row for each patient or animal.

use super::{Stored, shown};
use crate::{Plan, Target, plan};
use microtome_proto::sheet::{AttachOptions, MatchKind};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use std::{collections::BTreeSet, fmt::Write as _, io::Cursor};

type Columns<'a> = &'a [(&'a str, &'a [&'a str])];

const PATIENTS: [&str; 4] = ["demo/P1_HE.svs", "demo/p1 ki67.svs", "demo/P10_HE.svs", "demo/P1-2_HE.svs"];
const SCANS: [&str; 3] = ["a.svs", "b.svs", "c.svs"];
const ANIMALS: Columns<'_> =
    &[("Animal ID", &["M-17", "m-17", "M-18"]), ("sex", &["f", "f", "m"]), ("block", &["1", "2", "3"])];

fn targets<'a>(paths: &[&'a str]) -> Vec<Target<'a>> {
    let target = |&path: &&'a str| {
        let name = path.rsplit('/').next().unwrap();
        Target { path, name, is_slide: true, stain: "H&E", ..Target::default() }
    };
    paths.iter().map(target).collect()
}

fn attach(paths: &[&str], stored: Columns<'_>, text: &str, choose: fn(&mut AttachOptions)) -> Result<Plan, String> {
    let mut options = AttachOptions::default();
    options.any_key = Some(true);
    choose(&mut options);
    plan(Cursor::new(text), &targets(paths), &Stored(paths.len(), stored), &options)
}

#[track_caller]
fn check(paths: &[&str], stored: Columns<'_>, text: &str, expected: &str) {
    let found = shown(attach(paths, stored, text, |_| {}));
    let is_error = !expected.ends_with(' ');
    assert!(found == expected || (is_error && found.contains(expected)), "{text:?} gives {found:?}");
}

#[test]
fn a_row_reaches_the_slides_whose_names_start_with_it() {
    check(&PATIENTS, &[], "patient,age\nP1,61\nP1-2,70\nP2,5", "0:P1|61 1:P1|61 3:P1-2|70 ");
    check(&PATIENTS, &[], "project_id,Fall,age\ndemo,P10,61\ndemo,P1-2,70", "2:demo|P10|61 3:demo|P1-2|70 ");
    check(&["P1.svs", "P1_2.svs"], &[], "patient,age\nP1,61", "0:P1|61 1:P1|61 ");
    check(&["P1.svs", "P1_2.svs"], &[], "slide,age\nP1,61", "0:P1|61 ");
    check(&["mouse_1_HE.svs"], &[], "Mouse,diet\nmouse_1,fat", "0:mouse_1|fat ");
    check(&["17_HE.svs", "18_HE.svs"], &[], "age,animal\n18,17.0\n17,18.0", "0:18|17.0 1:17|18.0 ");
    check(&["P1_A_HE.svs", "P1_B_HE.svs"], &[], "patient,sample\nP1,P1_A", "0:P1|P1_A ");
    check(&PATIENTS, &[], "P1,old\nP10,young", "cell A1 names a slide");
    let older_program = attach(&PATIENTS, &[], "patient,age\nP1,61", |options| options.any_key = None);
    assert!(shown(older_program).starts_with("no row names a slide"));
}

#[test]
fn a_row_reaches_the_slides_that_have_its_value() {
    check(&SCANS, ANIMALS, "animal id,sex,diet\nM-17,f,fat\nM-18,m,lean", "0:f|fat 1:f|fat 2:m|lean ");
    check(&SCANS, ANIMALS, "mouse,diet\nM-18,lean", "2:M-18|lean ");
    check(&SCANS, &[("USUBJID", &["S-1", "S-1", "S-2"])], "USUBJID,dose\nS-2,5", "2:5 ");
    let by_sex = attach(&SCANS, ANIMALS, "sex,dose\nm,5", |options| options.by = Some("sex".into())).unwrap();
    assert_eq!((by_sex.report.match_kind, by_sex.report.attribute.as_deref()), (MatchKind::Attribute, Some("sex")));
    assert_eq!(
        shown(attach(&SCANS, ANIMALS, "Tier,v\nM-18,x", |it| it.attribute = Some("animal id".into()))),
        "2:M-18|x "
    );
}

#[test]
fn a_slide_that_arrives_later_gets_its_row_too() {
    let stored: Columns<'_> = &[("patient", &["P1", ""]), ("case_id", &["u-1", ""])];
    check(&PATIENTS[..2], stored, "case_id,patient\nu-1,P1", "0:u-1|P1 1:u-1|P1 ");
}

#[test]
fn a_match_that_may_be_chance_is_a_question() {
    check(&SCANS, ANIMALS, "animal,sex\nM17,f\nM18,m", "'sex' matches their attribute 'sex', perhaps by chance");
    check(&SCANS, ANIMALS, "mouse,diet\n1,fat\n2,lean", "give --by 'mouse' --attribute 'block'");
    check(&SCANS, ANIMALS, "slide,Animal ID,score\nd,M-17,3", "no cell of 'slide' names a slide");
    check(&["17_HE.svs"], &[], "who,age\nx,17", "'age' matches the start of their names, perhaps by chance");
    let folders = ["P1/P1-tumour.5f.svs", "P1/P1-normal.6a.svs"];
    check(&folders, &[], "case_id,slide_id\nP1,P1-tumour", "than with --by 'slide_id' --match start");
    let twins = attach(&["a/P1_HE.svs", "b/P1_HE.svs"], &[], "patient,age\nP1,61", |_| {}).unwrap();
    assert_eq!((twins.report.ambiguous.count, twins.assignments.len()), (1, 0));
}

#[test]
fn rows_of_one_patient_give_the_values_on_which_they_agree() {
    let text = "patient,age,drug\nP10,61,a\nP1-2,70,a\np10,,b\n";
    let plan = attach(&PATIENTS, &[], text, |_| {}).unwrap();
    assert_eq!(
        plan.report.notes,
        [
            "where rows with the same 'patient' differ, their slides get no value: drug for 'P10'. Keep one row for each, or choose with --rows"
        ]
    );
    assert_eq!(plan.report.matched.count, 3);
    assert_eq!(shown(Ok(plan)), "2:P10|61| 3:P1-2|70|a ");
    let chosen = attach(&PATIENTS, &[], text, |options| options.rows = Some("Drug = A".into()));
    assert_eq!(shown(chosen), "2:P10|61|a 3:P1-2|70|a ");
    assert!(shown(attach(&PATIENTS, &[], text, |it| it.rows = Some("drug=c".into()))).starts_with("no row has 'c'"));
    // These rows are about something else than the folder.
    let by_folder = attach(&PATIENTS, &[], "study,who\ndemo,x\ndemo,y", |_| {}).unwrap();
    assert_eq!((by_folder.report.ambiguous.count, by_folder.assignments.len()), (2, 0));
}

#[test]
fn published_layouts_need_no_option() {
    let portal =
        "#Patient Identifier\tAge\n#Identifier\tAt diagnosis\n#STRING\tNUMBER\n#1\t1\nPATIENT_ID\tAGE\nP10\t61\n";
    assert_eq!(attach(&PATIENTS, &[], portal, |_| {}).unwrap().report.columns, ["PATIENT_ID", "AGE"]);
    let biotab = "bcr_patient_barcode\tage\nbcr_patient_barcode\tage_at_diagnosis\nCDE_ID:1\tCDE_ID:\nP10\t61\n";
    check(&PATIENTS, &[], biotab, "2:P10|61 ");
}

#[test]
fn columns_of_a_wide_sheet_are_chosen() {
    let mut text = "patient".to_owned();
    (1..2_000).for_each(|number| write!(text, ",gene{number}").unwrap());
    text += "\nP10";
    (1..2_000).for_each(|number| write!(text, ",{number}").unwrap());
    check(&PATIENTS, &[], &text, "choose columns with --only");
    assert_eq!(shown(attach(&PATIENTS, &[], &text, |it| it.only = Some("GENE1999\ngene7".into()))), "2:P10|7|1999 ");
    let sparse = text.replace("\nP10", "\nP10,'--,5,[Not Available],NA\nP7");
    check(&PATIENTS, &[], &sparse, "2:P10|5 ");
}

#[test]
fn old_and_new_values_are_shown_by_column() {
    let plan = attach(&SCANS, ANIMALS, "name,sex,block,new\na,m,1,x\nb,m,2,x\nc,,3,x", |_| {}).unwrap();
    let found = plan.overwritten(&plan.assignments, &targets(&SCANS), &Stored(3, ANIMALS));
    let [column] = found.as_slice() else { panic!("{found:?}") };
    assert_eq!((column.name.as_str(), column.replaced, column.removed), ("sex", 2, 1));
    assert_eq!(column.examples, ["a.svs: 'f' becomes 'm'", "c.svs: 'm' is removed"]);
}

#[test]
fn a_returned_table_makes_no_data_of_a_guessed_stain() {
    let text = "path,name,case,stain,region_class,input\na.svs,a.svs,,H&E,Tumour,m-1\nb.svs,b.svs,,PAS,,m-2";
    check(&SCANS, &[], text, "0: 1:PAS ");
}

#[test]
fn random_sheets_give_each_slide_what_its_own_patient_has() {
    for seed in 0..200 {
        let mut rng = StdRng::seed_from_u64(seed);
        let owners: Vec<u32> = (0..12).map(|_| rng.random_range(1..25)).collect();
        let mut paths = Vec::new();
        for (number, owner) in owners.iter().enumerate() {
            paths.push(format!("P{owner}{}s{number}.svs", ["_", "-", " ", "."][rng.random_range(0..4)]));
        }
        let mut rows = vec![(owners[0], 1)];
        rows.extend((0..30).map(|_| (rng.random_range(1..25), rng.random_range(1..3))));
        let mut text = "patient,grade".to_owned();
        let mut expected = String::new();
        for (patient, grade) in &rows {
            write!(text, "\nP{patient},{grade}").unwrap();
        }
        for (number, owner) in owners.iter().enumerate() {
            let grades: BTreeSet<_> = rows.iter().filter(|row| row.0 == *owner).map(|row| row.1).collect();
            match Vec::from_iter(grades)[..] {
                [] => {}
                [grade] => write!(expected, "{number}:P{owner}|{grade} ").unwrap(),
                _ => write!(expected, "{number}:P{owner}| ").unwrap(),
            }
        }
        check(&paths.iter().map(String::as_str).collect::<Vec<_>>(), &[], &text, &expected);
    }
}

#[test]
fn columns_that_list_slides_become_one_attribute() {
    let slides = ["a.svs", "b.svs", "c.svs", "d.svs"];
    let splits = ",train,val\n0,a,d\n1,b,\n2,c,";
    check(&slides, &[], splits, "give --lists");
    check(&slides, &[], ",train,val\n0,a,c\n1,b,d", "give --lists");
    check(&slides, &[], "first,second\na,x\nb,d\ny,z\nc,", "give --lists");
    check(&slides, &[], "train,test\na,x\nb,y", "give --lists");
    check(&slides, &[], "path,name,age\na.svs,a,61", "0:a|61 ");
    let unfolded = attach(&slides, &[], splits, |options| options.lists = Some("split".into()));
    assert_eq!(shown(unfolded), "0:train 1:train 2:train 3:val ");
    check(&slides, &[], "slide,control\na,b\nb,\nc,", "0:a|b 1:b| 2:c| ");
}

#[test]
fn a_row_without_a_value_contradicts_no_other_row_of_its_patient() {
    check(&PATIENTS, &[], "patient,age,drug\nP10,'--,'--\nP10,61,'--", "2:P10|61|-- ");
    check(&PATIENTS, &[], "patient,age,score\nP10,61,--\nP10,61,++", "2:P10|61| ");
}
