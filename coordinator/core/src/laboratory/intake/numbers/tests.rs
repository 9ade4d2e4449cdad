use super::{Fit, NumberReader, check_new_examples};
use microtome_proto::intake::{IntakeRule, IntakeSource};
use serde_json::{from_value, json};

/// Brackets mark the number of an example. A barcode has its number after `=`.
fn rule(examples: &str) -> IntakeRule {
    let mut names = Vec::new();
    let mut barcodes = Vec::new();
    for example in examples.split(", ") {
        match example.split_once('=') {
            Some((text, accession)) => barcodes.push(json!({ "text": text, "accession": accession })),
            None => names.push(
                json!({ "text": example.replace(['[', ']'], ""), "accession": example.split(['[', ']']).nth(1) }),
            ),
        }
    }
    from_value(json!({ "examples": names, "barcodes": barcodes, "from_members": true, "spaces": [], "notify": [] }))
        .unwrap()
}

/// A question mark follows each number that is not sure.
fn check(source: IntakeSource, examples: &str, expected: &[(&str, &str)]) {
    let rule = rule(examples);
    check_new_examples(&rule, &IntakeRule::default()).unwrap();
    for (text, numbers) in expected {
        let readings = NumberReader::new(&rule).read(source, text).into_iter();
        let found: Vec<_> =
            readings.map(|it| it.number.accession + if it.fit == Fit::Sure { "" } else { "?" }).collect();
        assert_eq!(found.join(" "), *numbers, "{text} under {examples}");
    }
}

fn names(examples: &str, expected: &[(&str, &str)]) {
    check(IntakeSource::Name, examples, expected);
}

#[test]
fn spellings_of_one_number_are_one() {
    for name in
        ["s26_01299 a1.SVS", "S2601299A1", "2026-12-01 S26\u{2013}01299.ome.tiff", "\u{feff}Ｓ26-01299", "S-26/01299"]
    {
        names("[S26-01234]_A1.svs", &[(name, "S26-01299")]);
        names("[S2601234]_A1.svs", &[(name, "S2601299")]);
    }
}

#[test]
fn other_digits_or_letters_are_only_candidates() {
    names(
        "[S26-01234]_A1.svs",
        &[
            ("S26-012990", "S26-012990?"),
            ("S26-0129", "S26-0129?"),
            ("XS26-01299", "XS26-01299?"),
            ("SLDS26012990101", "S26-01299?"),
            ("S26-O1299", ""),
            ("", ""),
        ],
    );
    names("[S26-1234]", &[("S26-120_A1", "S26-120"), ("S26-12O4", "S26-12?"), ("S26-12 345", "S26-12?")]);
    names("[S1234]_A1", &[("S26-01236_A1", "S26?")]);
}

#[test]
fn no_run_is_cut() {
    for examples in ["[H123-26]_A1", "[H7-26], [H77-26], [H777-26], [H7777-26]"] {
        names(examples, &[("H12426-26_A1", "H12426-26"), ("H777-26", "H777-26"), ("H12426_A1", "H124-26?")]);
    }
}

#[test]
fn a_number_counts_only_at_its_place() {
    names(
        "[S26-01234]_A1",
        &[
            ("C26-00777_A2 compare S26-01234", "C26-00777? S26-01234?"),
            ("S26-01234 see C25-00777", "S26-01234 C25-00777?"),
        ],
    );
    names(
        "[B26-1234]_A1_1",
        &[("OUT-777_B12_3_HE", ""), ("B12_3_HE", "B12-3?"), ("B26-1235_B12_3_CD20_1234", "B26-1235")],
    );
    for name in ["S26-00011+00012", "S26-00011-00012", "S26-00011,12"] {
        names("[S26-01234]_A1", &[(name, "S26-00011?")]);
    }
    names("Smith_[S26-01234]", &[("Van der Berg_S26-01299", "S26-01299")]);
    names("[cohort001]", &[("slide002", ""), ("cohort002", "COHORT002")]);
    names("patient_[004]", &[("patient_005", "005"), ("scan_005", "")]);
}

#[test]
fn dates_and_times_are_no_numbers() {
    names("[1234-26]_A1", &[("2026-12-01 10.15.30", ""), ("10.26.30", ""), ("12-26-2026", ""), ("7-26_A1", "7-26")]);
    names("20261201_[26001234].svs", &[("20261202_26001299.svs", "26001299")]);
    names("[20261234]_A1", &[("20261201_101530", ""), ("20261201", ""), ("20261201_A1", "20261201")]);
    check(IntakeSource::Folder, "[26001234]_A1", &[("20261201", ""), ("26001235", "26001235")]);
    check(IntakeSource::Folder, "[S26-01234]_A1", &[("S26-01234-01300", "S26-01234?"), ("run26-001", "")]);
}

#[test]
fn a_barcode_has_its_number_at_the_places_that_the_rule_was_told() {
    check(
        IntakeSource::Label,
        "HSLDS26-01234_A_1.1=S26-01234, S26012340101=S26-01234",
        &[
            ("HSLDS26-01299_B_12.1", "S26-01299"),
            ("S26012990203", "S26-01299"),
            ("S260129990203", "S26-01299?"),
            ("HSLDS26-012999_A", "S26-012999?"),
        ],
    );
}

#[test]
fn magnifications_blocks_and_serial_numbers_are_no_cases() {
    names("[H123-26]_1", &[("H124_20x", ""), ("H128-26_1_S100_20", "H128-26")]);
    names("[B1234]_1", &[("B1_HE", "B1?"), ("B1238-25_1", "B1238?"), ("B1238_40x", "B1238")]);
    names("[2026-1234]_A1", &[("2026_1201_101530", ""), ("2026-1201_A1", "2026-1201")]);
    names("[S26-01234]_1", &[("S26-0129_1", "S26-0129?"), ("S00-00000", "S00-00000?")]);
    names(
        "260123401001=26-01234",
        &[("000000000079", ""), ("261201101530", "26-12011?"), ("260123701001", "26-01237")],
    );
    check(IntakeSource::Folder, "[1234-26]_A", &[("12-26", ""), ("123-26", "123-26")]);
}

#[test]
fn an_ambiguous_example_is_refused_with_two_names() {
    for (examples, names) in [
        ("[S26]-01234", "'S26-01234' from 'S26-01235'"),
        ("S26-[01234]", "'S26-01234' from 'S27-01234'"),
        ("S[26-01234]", "'S26-01234' from 'T26-01234'"),
        ("[H123]-26", "'H123-26' from 'H123-27'"),
        ("[S26-01234] S25-00001", "'S26-01234' from 'S25-00001'"),
        ("[S26-1234]-1, [S26-1234-1]", "'S26-1234' from 'S26-1234-1'"),
        ("S26123401=S26-1234", "'S26123401' from 'S26123402'"),
        ("[20261201].svs", "after its date"),
        ("[S26-0123]4", "only a part"),
    ] {
        let message = check_new_examples(&rule(examples), &IntakeRule::default()).unwrap_err();
        assert!(message.contains(names), "{message}");
    }
}

#[test]
fn an_ambiguous_example_of_an_earlier_version_files_nothing_and_can_be_corrected() {
    let earlier = rule("[H123]-26_A1");
    let corrected = rule("[H123]-26_A1, [H123-26]_A1");
    check_new_examples(&corrected, &earlier).unwrap();
    for (rule, fit) in [(earlier, Fit::Weak), (corrected, Fit::Sure)] {
        let readings = NumberReader::new(&rule).read(IntakeSource::Name, "H125-27_A1");
        assert_eq!(readings.iter().map(|reading| reading.fit).collect::<Vec<_>>(), [fit]);
    }
}
