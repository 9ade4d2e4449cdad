//! The one rule for "sure": a source has the number whole, and nothing about the slide points elsewhere.

use super::{
    case_check::CaseCheck,
    numbers::{Fit, Reading},
    sources::{SlideReader, statement},
};
use crate::{
    data::{encoding::stored_records::StateError, records::materials::MaterialRecord, state::reader::StateReader},
    laboratory::cases::numbers::{case_with_number, cases_with_number},
};

/// Returns the reading by which the slide is filed, or why a person must decide.
pub fn decide(
    view: &dyn StateReader,
    reader: &SlideReader,
    record: &MaterialRecord,
) -> Result<Result<Reading, String>, StateError> {
    let readings = reader.read(view, record)?;
    let Some(best) = readings.iter().rev().max_by_key(|reading| reading.fit) else {
        return Ok(Err(match record.barcodes().next() {
            Some((_, barcode)) => format!("no number was recognised, and its barcode {barcode} is not announced"),
            None => "no number was recognised, and no barcode".to_owned(),
        }));
    };
    let number = &best.number.accession;
    let but = |objection: &str| Ok(Err(format!("{}, but {objection}", statement(best))));
    if let Some(other) = readings.iter().find(|other| other.key() != best.key()) {
        return but(&statement(other));
    }
    match (best.fit, cases_with_number(view, &reader.team, number)?.len()) {
        (Fit::Weak, _) if best.barcode.is_some() => {
            return but("the name is too short to stand for a barcode, or the slide has another one");
        }
        (Fit::Weak, _) => {
            return but(reader.numbers.flaw().unwrap_or("not in the form and at the place of the rule's examples"));
        }
        (Fit::OtherLetters, 0) => return but("no example has these letters, and there is no such case"),
        (_, 2..) => return but("several cases have this number"),
        (_, 0) => {
            let joined = number.replace(|one: char| !one.is_alphanumeric(), "");
            if case_with_number(view, &reader.team, &joined)?.is_some() {
                return but(&format!("the case {joined} may be meant"));
            }
        }
        _ => {}
    }
    // An announced case is an example of its own for a rule that has none.
    let own_reader;
    let reader = if reader.numbers.is_empty() {
        own_reader = SlideReader::for_case(view, &reader.team, number)?;
        &own_reader
    } else {
        reader
    };
    match CaseCheck::of_number(view, reader, number)?.objection(record)? {
        Some(objection) => but(&objection.to_string()),
        None => Ok(Ok(best.clone())),
    }
}
