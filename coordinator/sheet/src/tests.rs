//! Text files as people save them. The cluster's tests have workbooks from other programs.

mod hidden_columns;
mod subjects;

use crate::{Attributes, Plan, Target, plan};
use microtome_proto::sheet::{AttachOptions, DateOrder, DecimalSign, MatchKind};
use std::io::Cursor;

const PATHS: [&str; 6] = ["s/a/001.svs", "s/b/001.svs", "s/a/x.ome.tif", "s/a/x.xml", "s/b/y.mrxs.zip", "s/b/7.svs"];

/// The number of targets, and each attribute with its values.
struct Stored<'a>(usize, &'a [(&'a str, &'a [&'a str])]);

impl Attributes for Stored<'_> {
    fn names(&self) -> Vec<String> {
        self.1.iter().map(|(name, _)| (*name).to_owned()).collect()
    }

    fn values(&self, name: &str) -> Vec<&str> {
        let found = self.1.iter().find(|(own, _)| own.eq_ignore_ascii_case(name));
        found.map_or(vec![""; self.0], |(_, values)| values.to_vec())
    }
}

fn attach(bytes: impl AsRef<[u8]>, choose: impl FnOnce(&mut AttachOptions)) -> Result<Plan, String> {
    let codes = ["LAB-77".to_owned()];
    let mut targets =
        PATHS.map(|path| Target { path, name: &path[4..], is_slide: !path.ends_with("xml"), ..Target::default() });
    targets[0].barcodes = &codes;
    targets[4].case = "S26-12";
    targets[5].case = "S26-12";
    let mut options = AttachOptions::default();
    options.any_key = Some(true);
    choose(&mut options);
    plan(Cursor::new(bytes.as_ref()), &targets, &Stored(targets.len(), &[]), &options)
}

fn shown(plan: Result<Plan, String>) -> String {
    match plan {
        Ok(plan) => {
            plan.assignments.iter().map(|it| format!("{}:{} ", it.target, plan.values(*it).join("|"))).collect()
        }
        Err(reason) => reason,
    }
}

#[track_caller]
fn check(text: &str, expected: &str) {
    let found = shown(attach(text, |_| {}));
    assert!(found.starts_with(expected), "{text:?} gives {found:?}");
}

#[test]
fn every_country_gives_the_same_values() {
    let german =
        "Studie, Stand März;;;\r\n\r\nname;Größe;ID;Tag\r\nx;1.234,5;00123;03.04.2026\r\n;;;\r\ny;2,125;8;1.2.2026\r\n";
    let utf16: Vec<_> =
        format!("\u{feff}{}", german.replace(';', "\t")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    let files: [&[u8]; 6] = [
        "name,Größe,ID,Tag\nx,1234.5,00123,2026-04-03\ny,2.125,8,2026-02-01".as_bytes(),
        "\u{feff}name,Größe,ID,Tag\rX,\"1,234.5\",00123,2026/4/3\r y ,2.125,8,2026/2/1\r".as_bytes(),
        "sep=;\nname;Größe;ID;Tag\nx;1 234,5;00123;3. 4. 2026\ny;2,125;8;1. 2. 2026\n".as_bytes(),
        german.as_bytes(),
        &encoding_rs::WINDOWS_1252.encode(german).0,
        &utf16,
    ];
    for file in files {
        let plan = attach(file, |_| {}).unwrap();
        assert_eq!(plan.report.columns, ["Größe", "ID", "Tag"]);
        assert_eq!(shown(Ok(plan)), "2:1234.5|00123|2026-04-03 4:2.125|8|2026-02-01 ");
    }
}

#[test]
fn one_special_letter_is_read_as_excel_saves_it() {
    for word in ["ü", "é", "5 µm", "€"] {
        let text = format!("name;a\r\nx;{word}\r\ny;{word}\r\n");
        let plan = attach(encoding_rs::WINDOWS_1252.encode(&text).0, |_| {}).unwrap();
        assert!(plan.report.notes[0].contains("read as Windows-1252"), "{:?}", plan.report.notes);
        assert_eq!(shown(Ok(plan)), format!("2:{word} 4:{word} "));
    }
}

#[test]
fn utf16_without_a_mark_is_read_only_if_it_is_named() {
    let file: Vec<_> = "name;a\nx;ü\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert!(shown(attach(&file, |_| {})).contains("UTF-16 without a byte-order mark"));
    assert_eq!(shown(attach(&file, |options| options.encoding = Some("utf-16le".into()))), "2:ü ");
}

#[test]
fn a_doubt_names_its_cell_and_an_option_settles_it() {
    let sheet = "name;n;day\n\nx;1,234;03/04/2026\ny;5;05/05/2026\n";
    check(sheet, "cell B3 has 1,234, which can be 1234 or 1.234");
    assert!(shown(attach(sheet, |options| options.text = Some("n".into()))).starts_with("cell C3 has 03/04/2026"));
    let settled = attach(sheet, |options| {
        options.decimal = Some(DecimalSign::Point);
        options.dates = Some(DateOrder::Mdy);
    });
    assert_eq!(shown(settled), "2:1234|2026-03-04 4:5|2026-05-05 ");
    check("name,day\nx,03/04/2026\ny,13/04/2026 1:05 PM", "2:2026-04-03 4:2026-04-13 13:05:00");
    check("name,born\nx,13.04.25", "2:13.04.25 ");
    assert!(attach("name,born\nx,13.04.25", |_| {}).unwrap().report.notes[0].contains("13.04.25 has no century"));
    check("name;size;code\nx;1,5;12.345", "cell C2 has 12.345");
    check("name;blocks\nx;1,2\ny;1,2,3", "2:1,2 4:1,2,3");
}

#[test]
fn a_broken_file_is_refused() {
    check("name,a,b\nx,1,5,yes\ny,2,no", "row 2 has more cells");
    check("name,a\nx,\"5\ny,6\n", "cell B2 begins with a quote");
    check("name,a\nx,\"big\ny,ok\n7,\"z\"\n", "a quote in row 2 is not closed before the row of 'y'");
    check("name\ta\nx\t\"\ny\t\"\n7\tp\na/001\tq\n", "a quote in row 2");
    check("name,a\nx,\"one\ntwo, three\"\n", "2:one\ntwo, three ");
    check("name,a,b\nx,ILC,61\ny,ID", "the file ends in the middle of row 3");
    check("name,age,sex\nx,61,F\n\nname,sex,age\ny,F,55\n", "row 4 is a second header");
    check("name,age\nx,61\nname,age\ny,55\n", "2:61 4:55 ");
    check("x,ILC\ny,IDC\n", "cell A1 names a slide");
    check("name,a,A\nx,1,2", "the cells B1 and C1");
    check("slide,a\n1,z", "no row names a slide");
    check(&format!("name,a\n{}", "x,1\n".repeat(100_001)), "the sheet has more than 100000 rows");
    check(&format!("name{}\nx,1\n", ",a".repeat(2_000)), "the sheet has more than 2000 columns");
    let russian = encoding_rs::WINDOWS_1251.encode("name;a\nx;карцинома").0;
    assert!(shown(attach(&russian, |_| {})).starts_with("its encoding is unknown"));
    assert_eq!(shown(attach(&russian, |options| options.encoding = Some("cp1251".into()))), "2:карцинома ");
}

#[test]
fn rows_find_their_slides_in_each_way() {
    check("path,v\na/001,p\nD:\\scans\\s\\b\\001.SVS,q\nx.xml,r\ny.mrxs,t", "0:p 1:q 3:r 4:t ");
    check("# header s,s\nname,v\nx,p", "2:p ");
    check("barcode,v\nlab-77,p", "0:p ");
    check("case,v\ns26/12,p", "4:p 5:p ");
    check("site,v\na,p", "0:a|p 2:a|p ");
    check(",v\nx,p", "2:p ");
    check("slide_id,v\n7.0,p\nx.h5,q", "2:x.h5|q 5:7.0|p ");
}

#[test]
fn nothing_is_guessed() {
    let plan = attach("name,v\n001,p\nx,q\nx.ome,r\ny,t\ny,t\nz,u", |_| {}).unwrap();
    assert_eq!(plan.report.ambiguous.first[0], "row 2: '001' matches s/a/001.svs and s/b/001.svs");
    assert_eq!([plan.report.matched.count, plan.report.ambiguous.count, plan.report.unmatched.count], [2, 3, 1]);
    assert_eq!(plan.report.slides_without_row.count, 4);
    assert_eq!(shown(Ok(plan)), "4:t ");
    check("id,age\nq,7", "the numbers in 'age' match slides, perhaps by chance");
    let pairs = "HE,IHC\nx,y";
    check(pairs, "row 2 names other slides with --by 'HE'");
    let chosen = attach(pairs, |options| {
        options.by = Some("ihc".into());
        options.match_kind = Some(MatchKind::Name);
    });
    assert_eq!(shown(chosen), "4:x|y ");
}
