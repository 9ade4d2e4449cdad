//! Takes a number from fixed places of a barcode, as a rule was told to.

use super::{
    Fit, Reading,
    runs::{Run, refilled, spelt, split, stem, without_separators},
};
use microtome_proto::intake::{BarcodeExample, IntakeSource};

#[derive(Debug, Clone)]
pub(super) struct BarcodeLayout {
    /// The example's runs, up to the one in which the number ends.
    pub(super) runs: Vec<Run>,
    /// The bytes of letters and digits before the number.
    pub(super) offset: usize,
    pub(super) number: Vec<Run>,
}

impl BarcodeLayout {
    /// The error says what is wrong with the example.
    pub(super) fn new(BarcodeExample { text, accession, .. }: &BarcodeExample) -> Result<Self, String> {
        let mut runs = split(stem(text));
        let number = split(accession);
        let all = without_separators(&runs);
        let wanted = without_separators(&number);
        let offset =
            all.find(&wanted).ok_or_else(|| format!("'{accession}' is not a piece of the barcode '{text}'"))?;
        if all.rfind(&wanted) != Some(offset) {
            return Err(format!("'{accession}' is in '{text}' twice: give a barcode that has its number once"));
        }
        while without_separators(&runs[..runs.len() - 1]).len() >= offset + wanted.len() {
            runs.pop();
        }
        Ok(Self { runs, offset, number })
    }

    /// With a digit more or less, the places would hold another number. So each run must be as wide as the example's.
    pub(super) fn read(&self, source: IntakeSource, text: &[Run]) -> Option<Reading> {
        let taken = text.get(..self.runs.len())?;
        let is_alike = |(run, own): (&Run, &Run)| run.is_like(own) && (run.is_digits() || run.text == own.text);
        let is_date = matches!(source, IntakeSource::Name | IntakeSource::Folder) && taken.last()?.is_stamp;
        if is_date || !taken.iter().zip(&self.runs).all(is_alike) {
            return None;
        }
        let number = refilled(&self.number, &without_separators(taken)[self.offset..]);
        Some(Reading { span: 0..taken.len(), ..Reading::new(source, spelt(&number), Fit::Sure) })
    }
}
