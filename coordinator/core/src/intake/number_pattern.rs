//! Finds accession numbers that look like an example's.
//!
//! Letters must be the same, and digits as many. Only the last digits may differ in number, if the example has letters
//! and does not pad them with zeros. Letter case and separators do not matter.

use crate::{search::word_matching::case_key, shares::pseudonyms::slide_extension_of};
use microtome_proto::{
    case_number::fold,
    intake::{NameExample, NumberReading, NumberSource},
};

/// How much a reading can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fit {
    Exact,
    /// Other letters, or more or fewer digits. That contradicts other sources, but creates no case.
    Similar,
}

#[derive(Debug, Clone)]
pub struct NumberPattern {
    /// The runs of letters or digits, each after its separator.
    runs: Vec<(String, String)>,
    /// The number of runs before it in the example.
    offset: usize,
    /// Which of the runs after it are the part, the block and the start of the stain, and whether they are digits.
    fields: [Option<(usize, bool)>; 3],
}

fn is_digits(run: &str) -> bool {
    run.starts_with(|first: char| first.is_ascii_digit())
}

/// Splits off the separator and the run with which a text begins.
fn next_run(text: &str) -> Option<(&str, &str)> {
    let (separator, rest) = text.split_at(text.find(char::is_alphanumeric)?);
    let end = rest.find(|one: char| !one.is_alphanumeric() || one.is_ascii_digit() != is_digits(rest));
    Some((separator, &rest[..end.unwrap_or(rest.len())]))
}

/// The runs with their positions.
fn runs(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let (separator, run) = next_run(&text[end..])?;
        end += separator.len() + run.len();
        Some((end - run.len(), run))
    })
}

/// A file's name without its extensions.
pub(crate) fn stem(name: &str) -> &str {
    let is_extension = |end: &str| {
        ["ome", "mrxs", "vms", "vmu", "vsi"].contains(&&*end.to_lowercase()) || slide_extension_of(name).is_some()
    };
    name.rsplit_once('.').filter(|(_, end)| is_extension(end)).map_or(name, |(start, _)| stem(start))
}

impl NumberPattern {
    /// # Errors
    /// Says what is wrong with the example.
    pub fn new(example: &NameExample) -> Result<Self, String> {
        let (text, number) = (fold(&example.text), fold(example.accession.trim()));
        let at = text
            .find(&number)
            .ok_or_else(|| format!("'{}' is not a piece of the example '{}'", example.accession, example.text))?;
        if number.matches(|one: char| one.is_ascii_digit()).count() < 2 {
            return Err(format!("'{}' is no accession number: it needs two digits or more", example.accession));
        }
        let (rest, mut fields, mut taken) = (&text[at + number.len()..], [None; 3], Vec::new());
        for (field, given) in fields.iter_mut().zip([&example.part, &example.block, &example.stain]) {
            let Some(given) = given.as_deref().map(str::trim).filter(|given| !given.is_empty()) else { continue };
            let found = runs(rest).enumerate().find(|(nth, (at, run))| {
                !taken.contains(nth) && run.len() <= given.len() && rest[*at..].starts_with(&fold(given))
            });
            let (nth, _) =
                found.ok_or_else(|| format!("'{given}' does not follow the accession number in '{}'", example.text))?;
            taken.push(nth);
            *field = Some((nth, is_digits(given)));
        }
        let mut end = 0;
        let own = runs(&number)
            .map(|(at, run)| (number[std::mem::replace(&mut end, at + run.len())..at].to_owned(), run.to_owned()));
        let pattern = Self { runs: own.collect(), offset: runs(&text[..at]).count(), fields };
        let reads_itself = pattern
            .read(NumberSource::Name, &example.text, Fit::Exact)
            .iter()
            .any(|read| case_key(&read.accession) == case_key(&number));
        reads_itself
            .then_some(pattern)
            .ok_or_else(|| format!("'{}' is only a part of a number or word in '{}'", example.accession, example.text))
    }

    pub(crate) fn read(&self, source: NumberSource, text: &str, fit: Fit) -> Vec<NumberReading> {
        let text = fold(if source == NumberSource::Name { stem(text) } else { text });
        let has_letters = self.runs.iter().any(|(_, run)| !is_digits(run));
        let reading = |(nth, (at, _)): (usize, (usize, &str))| {
            // Bare digits elsewhere may be a date or a counter.
            let is_in_place = nth == self.offset || (nth == 0 && source != NumberSource::Name);
            let may_start =
                (is_in_place || (has_letters && fit == Fit::Exact)) && !text[..at].ends_with(char::is_alphanumeric);
            let (accession, rest) = self.number_at(&text[at..], has_letters, fit).filter(|_| may_start)?;
            let [part, block, stain] = self.fields.map(|field| {
                field.and_then(|(nth, digits)| runs(rest).nth(nth).filter(|(_, run)| is_digits(run) == digits))
            });
            let [part, block] = [part, block].map(|run| run.map(|(_, run)| run.to_uppercase()));
            let stain = stain
                .and_then(|(at, _)| rest[at..].split(['_', ' ', '.', ';', '|', ',']).next())
                .map(str::to_uppercase);
            Some(NumberReading { source, accession, part, block, stain })
        };
        runs(&text).enumerate().filter_map(reading).collect()
    }

    /// Returns the number with which a text begins, and the rest.
    fn number_at<'a>(&self, mut text: &'a str, has_letters: bool, fit: Fit) -> Option<(String, &'a str)> {
        let mut number = String::new();
        for (nth, (separator, wanted)) in self.runs.iter().enumerate() {
            let (given, mut run) = next_run(text).filter(|(_, run)| is_digits(run) == is_digits(wanted))?;
            let (next, after) = (self.runs.get(nth + 1), &text[given.len() + run.len()..]);
            // Barcodes often leave out the separator between the year and the counter.
            if is_digits(run) && next.is_some_and(|(_, next)| is_digits(next) && run.len() == wanted.len() + next.len())
            {
                run = &run[..wanted.len()];
            }
            let is_free = next.is_none() && has_letters && (fit == Fit::Similar || !wanted.starts_with('0'));
            let fits = if is_digits(run) {
                // In S26-12O4, the letter is a mistyped digit.
                run.len() == wanted.len() || (is_free && !after.starts_with(char::is_alphanumeric))
            } else {
                run == wanted || (fit == Fit::Similar && run.len() <= wanted.len() + 1)
            };
            if !fits {
                return None;
            }
            number.extend([separator.as_str(), &run.to_uppercase()]);
            text = &text[given.len() + run.len()..];
        }
        Some((number, text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(example: &str, accession: &str, name: &str) -> String {
        let pattern = NumberPattern::new(&NameExample {
            text: example.into(),
            accession: accession.into(),
            ..NameExample::default()
        })
        .unwrap();
        pattern
            .read(NumberSource::Name, name, Fit::Exact)
            .into_iter()
            .map(|read| read.accession)
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn spellings_of_one_number_are_one_and_other_numbers_are_not() {
        for name in [
            "s26_01299 a1.SVS",
            "S2601299A1",
            "2026-12-01 S26\u{2013}01299.ome.tiff",
            "\u{feff}Ｓ26-01299",
            "S-26/01299",
        ] {
            assert_eq!(numbers("S26-01234_A1.svs", "S26-01234", name), "S26-01299", "{name}");
        }
        for name in ["S26-012990", "S26-0129", "XS26-01299", "C26-01299", "S260-1299", "S26-O1299", ""] {
            assert_eq!(numbers("S26-01234_A1.svs", "S26-01234", name), "", "{name}");
        }
        for (name, number) in
            [("S26-120_A1", "S26-120"), ("S26-12_0", "S26-12"), ("S26-12O4", ""), ("S26-1 and S26-2", "S26-1 S26-2")]
        {
            assert_eq!(numbers("S26-1234", "S26-1234", name), number);
        }
        assert_eq!(numbers("20261201_26001234.svs", "26001234", "20261202_26001299.svs"), "26001299");
    }
}
