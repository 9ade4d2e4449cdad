//! Decides how far a number that looks like an example's can be trusted, by its place and its neighbours.

use super::{
    Fit, Reading,
    dates::{is_full_year, may_be_time},
    runs::{Run, groups, spelt, split, stem, without_separators},
    shape::{Alignment, Likeness, Shape, TELLING_DIGITS, is_magnification, is_near, looks_like_year},
};
use microtome_proto::{
    case_number::number_key,
    intake::{IntakeSource, NameExample},
};
use std::ops::Range;

/// `CD20_1234` is a stain and a scanner's counter.
const ANTIBODIES: [&str; 8] = ["ca", "cd", "ck", "ki", "sox", "p16", "p40", "s100"];
/// So many digits are a number even without letters or a year.
const DISTINCT_DIGITS: usize = 5;
/// Racks and batches have shorter numbers.
const BARE_FOLDER_DIGITS_MIN: usize = 7;

#[derive(Debug, Clone)]
pub(super) struct NumberPattern {
    pub(super) shape: Shape,
    pub(super) example: Vec<Run>,
    /// Where the number is in `example`.
    pub(super) span: Range<usize>,
    /// Which of the runs after the number are the part, the block and the start of the stain.
    fields: [Option<usize>; 3],
}

/// The runs of a text, and one of them at which a number may begin.
#[derive(Clone, Copy)]
pub(super) struct Position<'a> {
    pub(super) source: IntakeSource,
    pub(super) runs: &'a [Run],
    pub(super) at: usize,
}

impl NumberPattern {
    /// The error says what is wrong with the example.
    pub(super) fn new(example: &NameExample) -> Result<Self, String> {
        let NameExample { text, accession, .. } = example;
        let runs = split(stem(text));
        let number = split(accession);
        let shape = match Shape::of(&number) {
            Some(shape) if without_separators(&number).bytes().filter(u8::is_ascii_digit).count() >= 2 => shape,
            _ => return Err(format!("'{accession}' is no accession number: it needs two digits or more")),
        };
        let key = number_key(accession);
        let mut spans = (0..runs.len())
            .flat_map(|start| (start + number.len() - 1..=start + number.len() + 1).map(move |end| start..end));
        let Some(span) = spans.find(|span| runs.get(span.clone()).is_some_and(|runs| number_key(&spelt(runs)) == key))
        else {
            if without_separators(&runs).contains(&without_separators(&number)) {
                return Err(format!(
                    "'{accession}' is only a part of a number or word in '{text}'. If that is a barcode with the number at fixed places, give it as one (--barcode)"
                ));
            }
            return Err(format!("'{accession}' is not a piece of the example '{text}'"));
        };
        let fields = find_fields(example, &runs[span.end..])?;
        Ok(Self { shape, example: runs, span, fields })
    }

    /// Returns the best reading of a number that begins at a position.
    pub(super) fn read(&self, position: Position<'_>) -> Option<Reading> {
        let Position { source, runs, at } = position;
        let best_possible = self.limit_as_stamp(position)?;
        let alignments = self.shape.alignments(&runs[at..]).into_iter();
        let judged = alignments.filter_map(|found| Some((self.judge(position, &found)?, found)));
        let (fit, found) = judged.rev().max_by_key(|(fit, found)| (*fit, found.digits))?;
        let mut reading = Reading::new(source, spelt(&found.number), fit.min(best_possible));
        reading.span = at..at + found.len;
        let [part, block, stain] = self.fields.map(|field| {
            let rest = runs.get(reading.span.end + field?..)?;
            let first = rest.first()?;
            (!first.is_stamp && first.is_digits() == self.example[self.span.end + field?].is_digits()).then_some(rest)
        });
        reading.number.part = part.map(|rest| spelt(&rest[..1]));
        reading.number.block = block.map(|rest| spelt(&rest[..1]));
        reading.number.stain = stain.map(stain_at);
        Some(reading)
    }

    fn judge(&self, position: Position<'_>, found: &Alignment) -> Option<Fit> {
        let is_in_place = self.is_in_place(position);
        let is_short = found.counter_width < TELLING_DIGITS;
        let is_folder = position.source == IntakeSource::Folder;
        let stands_out = self.stands_out(position, found);
        if is_in_place && self.has_shape(position, found) && self.is_whole(position, found) {
            match found.letters {
                Likeness::Same => return Some(Fit::Sure),
                Likeness::Near if !is_short && (stands_out || !is_folder) => return Some(Fit::OtherLetters),
                _ => {}
            }
        }
        let is_similar = if found.letters == Likeness::Same && self.shape.has_letters() {
            !is_short || found.digits == Likeness::Same || found.is_year_near == Some(true)
        } else {
            let likeness = if is_short { Likeness::Same } else { Likeness::Near };
            found.letters.min(found.digits) >= likeness && (!found.is_cut || stands_out)
        };
        (stands_out || (is_in_place && !is_folder && is_similar)).then_some(Fit::Weak)
    }

    /// Digits that are also a date or a time count only as far as the rest of the name is like the example.
    fn limit_as_stamp(&self, position: Position<'_>) -> Option<Fit> {
        let Position { source, runs, at } = position;
        let run = &runs[at];
        let begins_barcode = at == 0 && !matches!(source, IntakeSource::Name | IntakeSource::Folder);
        if begins_barcode || !(run.is_stamp || may_be_time(&run.text)) {
            return Some(Fit::Sure);
        }
        let next = runs.get(at + self.shape.runs.len());
        let is_next_alike = match (next, self.example.get(self.span.end)) {
            (Some(next), Some(expected)) => {
                next.is_like(expected) || !(next.is_digits() || expected.is_digits() || next.is_stamp)
            }
            (next, expected) => next.is_none() && expected.is_none(),
        };
        if !is_next_alike || !self.is_in_place(position) || source == IntakeSource::Folder {
            return None;
        }
        let has_block_next = next.is_some_and(|next| !next.is_digits() && next.is_like(&self.example[self.span.end]));
        let start = run.text.get(..2).unwrap_or_default();
        let own_start = self.shape.runs[0].text.get(..2).unwrap_or_default();
        let is_number = if may_be_time(&run.text) {
            has_block_next || self.shape.runs.len() > 1 || is_near(start, own_start)
        } else {
            has_block_next && start == own_start
        };
        Some(if is_number { Fit::Sure } else { Fit::Weak })
    }

    fn is_in_place(&self, Position { source, runs, at }: Position<'_>) -> bool {
        let before = &runs[..at];
        let expected = &self.example[..self.span.start];
        if runs[at].is_attached {
            return false;
        }
        if at == 0 && source != IntakeSource::Name {
            return true;
        }
        if self.shape.runs.len() == 1 && self.shape.counter_width() < DISTINCT_DIGITS {
            // `scan_004` is not `patient_004`.
            let word = |runs: &[Run]| runs.last().filter(|run| !run.is_digits()).map(|run| run.text.clone());
            return at == expected.len() && word(before) == word(expected);
        }
        // With letters, the number cannot be mistaken for a date that a scanner has put before it.
        let count = |runs| groups(runs).filter(|group| !(group[0].is_stamp && self.shape.has_letters())).count();
        // A field can have several words, as in `Van der Berg_S26-01234`.
        let delimiter = &self.example[self.span.start].separator;
        let fields = |runs: &[Run]| runs.iter().filter(|run| run.separator == *delimiter).count();
        count(before) == count(expected)
            || (count(expected) > 0 && runs[at].separator == *delimiter && fields(before) == fields(expected))
    }

    /// Whether it has the example's digits, and is no block, day or rack.
    fn has_shape(&self, Position { source, runs, at }: Position<'_>, found: &Alignment) -> bool {
        let shape = &self.shape;
        let is_short = found.counter_width < TELLING_DIGITS;
        let is_placeholder = !without_separators(&found.number).contains(|digit| ('1'..='9').contains(&digit));
        if found.is_cut || found.digits != Likeness::Same || (is_placeholder && found.counter_width > TELLING_DIGITS) {
            return false;
        }
        if shape.has_letters() {
            let is_block = found.len == 2 && runs[at].width() == 1 && found.counter_width != shape.counter_width();
            return !is_short || found.is_year_near.unwrap_or(!is_block);
        }
        if found.is_year_near == Some(false) {
            return false;
        }
        let may_be_day = found.len > 1
            && found
                .number
                .iter()
                .all(|run| is_full_year(&run.text) || (run.width() <= 2 && matches!(run.text.parse(), Ok(..=31_u8))));
        let kind = |run: Option<&Run>| run.map(Run::is_digits);
        match source {
            IntakeSource::Folder => {
                !may_be_day && (shape.runs.len() > 1 || found.counter_width >= BARE_FOLDER_DIGITS_MIN)
            }
            IntakeSource::Name => {
                !may_be_day || kind(runs.get(at + found.len)) == kind(self.example.get(self.span.end))
            }
            _ => true,
        }
    }

    /// Whether what follows does not belong to it.
    fn is_whole(&self, Position { source, runs, at }: Position<'_>, found: &Alignment) -> bool {
        let shape = &self.shape;
        let has_other_width = found.counter_width != shape.counter_width();
        let is_short = found.counter_width < TELLING_DIGITS;
        let Some(next) = runs.get(at + found.len) else { return true };
        let expected = self.example.get(self.span.end);
        if next.is_attached {
            // In `S26-12O4`, the letter is a mistyped digit.
            let is_mistyped = ["o", "l", "i"].contains(&next.text.as_str());
            let is_expected = expected.is_some_and(|run| run.is_attached);
            return if shape.ends_with_free_counter() {
                !is_mistyped && (is_expected || !has_other_width)
            } else {
                is_expected || !next.is_digits()
            };
        }
        if !next.is_digits() || (next.is_stamp && !runs[at + found.len - 1].is_stamp) {
            return true;
        }
        // More digits may be the rest of the number, or the end of a range of cases.
        let is_slide_number = next.width() < TELLING_DIGITS;
        let last = &runs[at + found.len - 1];
        let is_further_case = next.separator.contains(['+', '&', ','])
            || (next.separator.contains('-') && !is_slide_number && next.is_like(last) && next.text > last.text);
        let is_its_year = found.is_year_near.is_none()
            && found.counter_width <= DISTINCT_DIGITS
            && looks_like_year(next)
            && !is_magnification(&runs[at + found.len..]);
        if (is_further_case || is_its_year)
            && !expected.is_some_and(|run| run.is_digits() && run.separator == next.separator)
        {
            return false;
        }
        if source == IntakeSource::Folder {
            return is_slide_number && !has_other_width;
        }
        let is_expected = expected.is_some_and(|run| run.is_like(next) || (run.is_digits() && is_slide_number));
        is_expected || !has_other_width || (is_slide_number && !is_short && next.separator != " ")
    }

    /// Whether it is taken for a number wherever it stands. Blocks, levels, stains and counters are not.
    fn stands_out(&self, Position { runs, at, .. }: Position<'_>, found: &Alignment) -> bool {
        let first = &runs[at];
        let is_short = found.counter_width < TELLING_DIGITS;
        let is_year_near = found.is_year_near == Some(true);
        if runs[at..at + found.len].iter().any(|run| run.is_stamp) {
            return false;
        }
        if found.letters == Likeness::Same && self.shape.has_letters() {
            return match found.digits {
                Likeness::Same => !is_short || is_year_near,
                Likeness::Near => !is_short && found.is_year_near != Some(false),
                Likeness::Far => !is_short && is_year_near,
            };
        }
        let is_distinct = found.counter_width >= DISTINCT_DIGITS && found.counter_width == self.shape.counter_width();
        if found.digits != Likeness::Same || is_short || !(is_year_near || is_distinct) {
            return false;
        }
        if self.shape.has_letters() {
            let is_time = !is_distinct && may_be_time(&runs[at + found.len - 1].text);
            let is_antibody =
                (1..=2).any(|len| ANTIBODIES.contains(&without_separators(&found.number[..len]).as_str()));
            return found.letters == Likeness::Near && !first.is_attached && !is_time && !is_antibody;
        }
        let is_in_example = at != self.span.start && self.example.get(at).is_some_and(|run| run.is_like(first));
        // Serial numbers have any digits.
        let own = &self.shape.runs[0].text;
        let begins_alike =
            is_year_near || first.text.get(..2).zip(own.get(..2)).is_some_and(|(year, own)| is_near(year, own));
        !is_in_example && (!found.is_cut || (begins_alike && at <= 1)) && (!first.is_attached || at == 1 || is_distinct)
    }
}

fn find_fields(example: &NameExample, rest: &[Run]) -> Result<[Option<usize>; 3], String> {
    let mut fields = [None; 3];
    for (field, given) in [&example.part, &example.block, &example.stain].into_iter().enumerate() {
        let given = given.as_deref().unwrap_or_default();
        let wanted = split(given);
        if wanted.is_empty() {
            continue;
        }
        let is_wanted = |at: usize| {
            rest[at..].iter().take(wanted.len()).map(|run| &run.text).eq(wanted.iter().map(|run| &run.text))
        };
        fields[field] = (0..rest.len()).find(|at| !fields.contains(&Some(*at)) && is_wanted(*at));
        if fields[field].is_none() {
            return Err(format!("'{given}' does not follow the accession number in '{}'", example.text));
        }
    }
    Ok(fields)
}

/// A stain can have several runs, as `Ki-67` and `H&E` do.
fn stain_at(runs: &[Run]) -> String {
    let goes_on = |run: &&Run| !run.is_stamp && !run.separator.contains(['_', ' ', '.', ';', '|', ',', '(']);
    spelt(&runs[..=runs[1..].iter().take_while(goes_on).count()])
}
