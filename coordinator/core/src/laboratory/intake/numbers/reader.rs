//! Reads a text with all examples of a rule.

use super::{
    ambiguity,
    barcode_layout::BarcodeLayout,
    pattern::{NumberPattern, Position},
    runs::{split, stem},
};
use microtome_proto::{
    case_number::number_key,
    intake::{BarcodeExample, IntakeRule, IntakeSource, NameExample, NumberReading, NumberSource},
};
use std::ops::Range;

/// How far a reading can be trusted, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// It can only contradict, or be offered to a person.
    Weak,
    /// Sure but for its letters. It opens no case.
    OtherLetters,
    /// Whole, in the example's shape and at its place.
    Sure,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    pub number: NumberReading,
    pub source: IntakeSource,
    pub fit: Fit,
    /// Its runs in the text.
    pub(crate) span: Range<usize>,
    /// The key of the announced barcode that has given it.
    pub(crate) barcode: Option<String>,
}

impl Reading {
    pub(crate) const fn new(source: IntakeSource, accession: String, fit: Fit) -> Self {
        // The API names only the medium of a source.
        let kind = match source {
            IntakeSource::Name | IntakeSource::Folder => NumberSource::Name,
            IntakeSource::Label => NumberSource::Label,
            IntakeSource::Metadata => NumberSource::Metadata,
            IntakeSource::Accession | IntakeSource::Container | IntakeSource::Patient => NumberSource::Dicom,
        };
        let number = NumberReading { source: kind, accession, part: None, block: None, stain: None };
        Self { number, source, fit, span: 0..0, barcode: None }
    }

    pub(crate) fn key(&self) -> String {
        number_key(&self.number.accession)
    }
}

pub struct NumberReader {
    patterns: Vec<NumberPattern>,
    /// Those that an earlier version has accepted although they are ambiguous, with the reason. They file nothing.
    flawed: Vec<(NumberPattern, String)>,
    layouts: Vec<BarcodeLayout>,
}

/// The number of a barcode also counts where it stands by itself.
pub(super) fn number_of(barcode: &BarcodeExample) -> NameExample {
    NameExample { text: barcode.accession.clone(), accession: barcode.accession.clone(), ..NameExample::default() }
}

impl NumberReader {
    pub fn new(rule: &IntakeRule) -> Self {
        let barcodes = rule.barcodes.iter().flatten();
        let mut examples = rule.examples.clone();
        if examples.is_empty() {
            examples.extend(barcodes.clone().map(number_of));
        }
        let mut patterns = Vec::new();
        let mut flawed = Vec::new();
        for pattern in examples.iter().flat_map(NumberPattern::new) {
            match ambiguity::check_name(&pattern) {
                Ok(()) => patterns.push(pattern),
                Err(reason) => flawed.push((pattern, reason)),
            }
        }
        Self { patterns, flawed, layouts: barcodes.filter_map(|barcode| BarcodeLayout::new(barcode).ok()).collect() }
    }

    pub const fn is_empty(&self) -> bool {
        self.patterns.is_empty() && self.flawed.is_empty()
    }

    /// Says why the rule can be sure of no name, if so.
    pub(crate) fn flaw(&self) -> Option<&str> {
        if self.patterns.is_empty() { Some(&self.flawed.first()?.1) } else { None }
    }

    /// Returns each number once, the best first.
    pub fn read(&self, source: IntakeSource, text: &str) -> Vec<Reading> {
        let runs = split(if source == IntakeSource::Name { stem(text) } else { text });
        let mut found = Vec::new();
        for at in 0..runs.len() {
            let position = Position { source, runs: &runs, at };
            found.extend(self.patterns.iter().filter_map(|pattern| pattern.read(position)));
            found.extend(
                self.flawed
                    .iter()
                    .filter_map(|(pattern, _)| Some(Reading { fit: Fit::Weak, ..pattern.read(position)? })),
            );
        }
        found.extend(self.layouts.iter().filter_map(|layout| layout.read(source, &runs)));
        found.sort_by_key(|reading| std::cmp::Reverse(reading.fit));
        let mut kept: Vec<Reading> = Vec::new();
        for reading in found {
            let is_better = |other: &Reading| other.fit > reading.fit && other.span.contains(&reading.span.start);
            if !kept.iter().any(|other| is_better(other) || other.key() == reading.key()) {
                kept.push(reading);
            }
        }
        kept
    }
}
