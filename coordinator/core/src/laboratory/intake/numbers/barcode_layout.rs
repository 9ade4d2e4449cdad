//! Takes a number from fixed places of a barcode, as a rule was told to.

use super::{
    Fit, Reading,
    dates::may_be_date_and_time,
    runs::{Run, refilled, spelt, split, stem, without_separators},
    shape::{is_near, looks_like_year},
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
        let is_name = matches!(source, IntakeSource::Name | IntakeSource::Folder);
        let is_date = is_name && taken.last()?.is_stamp;
        if is_date || !taken.iter().zip(&self.runs).all(is_alike) {
            return None;
        }
        let number = refilled(&self.number, &without_separators(taken)[self.offset..]);
        let mut fit = Fit::Sure;
        if taken.iter().all(Run::is_digits) {
            // Any serial number or time of this length has digits at those places.
            let year = self.number.iter().position(looks_like_year).unwrap_or(0);
            if !is_near(number[year].text.get(..2)?, self.number[year].text.get(..2)?) {
                return None;
            }
            if is_name && may_be_date_and_time(&taken[0].text) {
                fit = Fit::Weak;
            }
        }
        Some(Reading { span: 0..taken.len(), ..Reading::new(source, spelt(&number), fit) })
    }
}
