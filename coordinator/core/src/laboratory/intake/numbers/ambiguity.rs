//! Refuses an example with which two different cases would look alike.

use super::{
    Fit, NumberReader,
    barcode_layout::BarcodeLayout,
    pattern::NumberPattern,
    reader::number_of,
    runs::{Run, spelt, stem, without_separators},
    shape::{TELLING_DIGITS, looks_like_year},
};
use microtome_proto::{
    case_number::number_key,
    intake::{BarcodeExample, IntakeRule, IntakeSource, NameExample},
};

/// Examples that the rule had before stay, so that it can still be changed.
///
/// # Errors
/// Says what is wrong, and what to give instead.
pub fn check_new_examples(rule: &IntakeRule, before: &IntakeRule) -> Result<(), String> {
    for example in rule.examples.iter().filter(|example| !before.examples.contains(example)) {
        check_name(&NumberPattern::new(example)?)?;
    }
    rule.barcodes.iter().flatten().try_for_each(check_barcode)?;
    let known = misreadings(before);
    match misreadings(rule).into_iter().find(|message| !known.contains(message)) {
        Some(message) => Err(message),
        None => Ok(()),
    }
}

/// Says which of its own examples a rule would not file.
fn misreadings(rule: &IntakeRule) -> Vec<String> {
    let reader = NumberReader::new(rule);
    let is_usable =
        |example: &&NameExample| NumberPattern::new(example).is_ok_and(|pattern| check_name(&pattern).is_ok());
    let names = rule.examples.iter().filter(is_usable).map(|it| (IntakeSource::Name, &it.text, &it.accession));
    let barcodes = rule.barcodes.iter().flatten().map(|it| (IntakeSource::Label, &it.text, &it.accession));
    let mut messages = Vec::new();
    for (source, text, accession) in names.chain(barcodes) {
        let readings = reader.read(source, stem(text));
        if let Some(other) = readings.iter().find(|reading| reading.key() != number_key(accession)) {
            let other = &other.number.accession;
            messages.push(format!("the rule could not tell '{accession}' from '{other}' in '{text}': give examples that have one number each"));
        } else if readings.iter().all(|reading| reading.fit != Fit::Sure) {
            messages.push(format!("the rule could not tell the slide '{text}' from a scan that is named '{accession}' after its date or time: give an example with another number"));
        }
    }
    messages
}

pub(super) fn check_name(pattern: &NumberPattern) -> Result<(), String> {
    let NumberPattern { example: runs, span, shape, .. } = pattern;
    let digits: Vec<_> = shape.runs.iter().filter(|run| run.is_digits()).collect();
    let is_other_half = |run: &Run| match digits[..] {
        _ if run.is_stamp || !run.is_digits() => false,
        [year] if looks_like_year(year) => run.width() >= TELLING_DIGITS,
        [counter] => counter.width() <= 5 && looks_like_year(run),
        _ => false,
    };
    let left_out = if span.start > 0 && (runs[span.start].is_attached || is_other_half(&runs[span.start - 1])) {
        span.start - 1
    } else if runs.get(span.end).is_some_and(is_other_half) {
        span.end
    } else {
        return Ok(());
    };
    let whole = spelt(&runs[span.start.min(left_out)..span.end.max(left_out + 1)]);
    Err(alike(runs, left_out, &format!("give the whole number, such as '{whole}'")))
}

fn check_barcode(example: &BarcodeExample) -> Result<(), String> {
    let shape = NumberPattern::new(&number_of(example))?.shape;
    let BarcodeLayout { runs, offset, number } = BarcodeLayout::new(example)?;
    let has_more_digits = without_separators(&runs).len() > offset + without_separators(&number).len();
    if has_more_digits && shape.ends_with_free_counter() {
        let remedy = "nothing shows where a counter without leading zeros ends. Give a barcode whose counter begins with 0, or announce the barcodes";
        return Err(alike(&runs, runs.len() - 1, remedy));
    }
    Ok(())
}

/// Names the example, and the same with another end of one run.
fn alike(runs: &[Run], changed: usize, remedy: &str) -> String {
    let mut other = runs.to_vec();
    let text = &mut other[changed].text;
    let next = match text.pop() {
        Some(last @ ('0'..='8' | 'a'..='y')) => char::from(last as u8 + 1),
        Some('9') => '0',
        _ => 'a',
    };
    text.push(next);
    format!("the rule could not tell '{}' from '{}': {remedy}", spelt(runs), spelt(&other))
}
