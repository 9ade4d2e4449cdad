//! A column that was hidden in Excel, such as the patients' names, was attached like any other.

use super::{attach, shown};
use std::io::{Cursor, Write as _};
use zip::{ZipWriter, write::SimpleFileOptions};

const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const ROWS: &str = "name,Patient,Born,Grade\nx,Ada,1815,2";

/// The rows are in the second sheet, whose part comes first. `columns` are its `col` elements.
fn workbook(rows: &str, columns: &str) -> Vec<u8> {
    let cell = |text| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row =
        |line: &str| format!("<row>{}</row>", line.split(',').map(|text| cell(text.to_owned())).collect::<String>());
    let rows: String = rows.lines().map(row).collect();
    let relation = |id, kind, to| format!(r#"<Relationship Id="{id}" Type="{RELATIONS}/{kind}" Target="{to}"/>"#);
    let sheets = r#"<sheet name="Old" state="hidden" r:id="b"/><sheet name="R&amp;D" r:id="a"/>"#;
    let parts = [
        (
            "_rels/.rels",
            format!("<Relationships>{}</Relationships>", relation("a", "officeDocument", "xl/workbook.xml")),
        ),
        ("xl/workbook.xml", format!(r#"<workbook xmlns:r="{RELATIONS}"><sheets>{sheets}</sheets></workbook>"#)),
        (
            "xl/_rels/workbook.xml.rels",
            format!(
                "<Relationships>{}{}</Relationships>",
                relation("a", "worksheet", "worksheets/Sheet1.xml"),
                relation("b", "worksheet", "/xl/worksheets/sheet2.xml")
            ),
        ),
        (
            "xl/worksheets/sheet1.xml",
            format!("<worksheet><cols>{columns}</cols><sheetData>{rows}</sheetData></worksheet>"),
        ),
        (
            "xl/worksheets/sheet2.xml",
            r#"<worksheet><cols><col min="1" max="9" hidden="1"/></cols><sheetData/></worksheet>"#.to_owned(),
        ),
    ];
    let mut file = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in parts {
        file.start_file(name, SimpleFileOptions::default()).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }
    file.finish().unwrap().into_inner()
}

#[test]
fn every_way_to_hide_a_column_leaves_it_out() {
    for (columns, expected) in [
        (r#"<col min="2" max="2" width="9" hidden="0"/>"#, "2:Ada|1815|2 "),
        (r#"<col min="2" max="2" width="9" hidden="1"/>"#, "2:1815|2 "),
        (r#"<col min="2" max="3" hidden="true"></col>"#, "2:2 "),
        (r#"<col min="3" max="3" width="0"/>"#, "2:Ada|2 "),
        (r#"<col min="3" max="16384" hidden="1"/>"#, "2:Ada "),
        (r#"<col min="9000" max="16384" hidden="1"/>"#, "2:Ada|1815|2 "),
    ] {
        assert_eq!(shown(attach(workbook(ROWS, columns), |_| {})), expected, "{columns}");
    }
    let unclear = shown(attach(workbook(ROWS, r#"<col hidden="1"/>"#), |_| {}));
    assert!(unclear.contains("which of its columns are hidden"), "{unclear}");
}

#[test]
fn a_hidden_column_is_named_in_a_note_and_attached_on_request() {
    let file = workbook(ROWS, r#"<col min="2" max="3" hidden="1"/>"#);
    assert!(attach(&file, |_| {}).unwrap().report.notes[0].contains("left out: Patient, Born."));
    let named = attach(&file, |options| options.only = Some("born\nGrade".into())).unwrap();
    assert!(named.report.notes.is_empty(), "{:?}", named.report.notes);
    assert_eq!(shown(Ok(named)), "2:1815|2 ");
    let nothing_else = shown(attach(&file, |options| options.omit = Some("Grade".into())));
    assert!(nothing_else.contains("left out: Patient, Born."), "{nothing_else}");
}

#[test]
fn a_hidden_column_finds_the_slides_without_being_stored() {
    let file = workbook("Slide,Grade\nx,2", r#"<col min="1" max="1" hidden="1"/>"#);
    assert_eq!(shown(attach(file, |_| {})), "2:2 ");
}

#[test]
fn a_name_means_the_visible_one_of_two_columns() {
    let file = workbook("name,ID,ID\nx,Ada,P1", r#"<col min="2" max="2" hidden="1"/>"#);
    assert_eq!(shown(attach(file, |options| options.only = Some("ID".into()))), "2:P1 ");
}

#[test]
fn a_hidden_list_is_left_out() {
    let file = workbook("train,test\nx,y", r#"<col min="2" max="2" hidden="1"/>"#);
    let plan = attach(file, |options| options.lists = Some("split".into())).unwrap();
    assert!(plan.report.notes[0].contains("left out: test."));
    assert_eq!(shown(Ok(plan)), "2:train ");
}
