//! Counts how many generated slides the leader files, and how many of them wrongly. `INTAKE_SLIDES` sets their number.

use super::{
    intake_laboratory::Laboratory,
    numbering_schemes::{SCHEMES, Scanner, example},
};
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::json;

#[test]
#[expect(clippy::print_stdout, reason = "the manual has these figures")]
fn no_slide_lands_in_a_wrong_case_and_nearly_all_well_formed_ones_are_filed() {
    let count = std::env::var("INTAKE_SLIDES")
        .map_or(test_requirements::quick_or_long(1_000, 2_800), |count| count.parse().unwrap());
    let mut scanner = Scanner(TestRng::from_seed(RngAlgorithm::ChaCha, &[1; 32]));
    let mut wrong = Vec::new();
    let mut asked = Vec::new();
    let mut well_formed = 0;
    for (first, scheme) in SCHEMES.iter().enumerate() {
        let example = example(scheme);
        let mut laboratory = Laboratory::new(&json!({ "text": example.text, "accession": example.number }));
        for _ in (first..count).step_by(SCHEMES.len()) {
            let slide = scanner.slide(scheme);
            well_formed += usize::from(slide.is_well_formed);
            let filed = laboratory.take_in(&slide.name, slide.barcode.as_deref());
            match filed.map(|filed| laboratory.case_of(&filed)) {
                Some(case) if !slide.case.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(&case)) => {
                    wrong.push(format!("{scheme}: {slide:?} is in {case}"));
                }
                None if slide.is_well_formed => asked.push(format!("{scheme}: {slide:?}")),
                _ => {}
            }
        }
    }
    println!(
        "{count} slides: {} in a wrong case; {} of {well_formed} well-formed ones filed",
        wrong.len(),
        well_formed - asked.len()
    );
    assert!(wrong.is_empty() && asked.len() * 50 <= well_formed, "{}", [wrong, asked].concat().join("\n"));
}
