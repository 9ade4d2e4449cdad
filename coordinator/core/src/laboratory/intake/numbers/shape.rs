//! Compares runs with the letters, year and counter of an example's number.

use super::{
    dates::is_full_year,
    runs::{Run, groups, refilled, spelt, without_separators},
};
use microtome_proto::case_number::number_key;

/// How far a year of two digits may be from the example's, where little else tells it from a block or a month.
const YEARS_BEFORE: u8 = 10;
const YEARS_AFTER: u8 = 20;
const COUNTER_DIGITS_MAX: usize = 6;
const PREFIX_LETTERS_MAX: usize = 3;
/// Fewer digits are also those of a block, a level or a slide.
pub(super) const TELLING_DIGITS: usize = 3;

#[derive(Debug, Clone)]
pub(super) struct Shape {
    pub(super) runs: Vec<Run>,
    /// Positions in `runs`.
    counter: usize,
    year: Option<usize>,
    /// Whether the counter has no leading zeros, and so any width.
    pub(super) is_free: bool,
}

/// Ordered from the worst to the best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Likeness {
    Far,
    Near,
    Same,
}

/// One way to take the start of a text for a number.
pub(super) struct Alignment {
    /// With the example's separators.
    pub(super) number: Vec<Run>,
    /// How many runs of the text it takes.
    pub(super) len: usize,
    /// Whether it has taken runs apart or joined them in a way that gives another number.
    pub(super) is_cut: bool,
    pub(super) letters: Likeness,
    pub(super) digits: Likeness,
    pub(super) counter_width: usize,
    /// Absent if the example has no year.
    pub(super) is_year_near: Option<bool>,
}

pub(super) fn looks_like_year(run: &Run) -> bool {
    is_full_year(&run.text) || (run.width() == 2 && matches!(run.text.parse(), Ok(15..=45_u8)))
}

impl Shape {
    /// Returns `None` if there are no digits.
    pub(super) fn of(runs: &[Run]) -> Option<Self> {
        let digits: Vec<_> = (0..runs.len()).filter(|at| runs[*at].is_digits()).collect();
        let counter = *digits
            .iter()
            .max_by_key(|at| (!looks_like_year(&runs[**at]), runs[**at].width() != 2, runs[**at].width()))?;
        let year = digits
            .iter()
            .copied()
            .find(|at| *at != counter && (runs[*at].width() == 2 || is_full_year(&runs[*at].text)));
        let own = &runs[counter];
        // So many digits by themselves hold a year and a padded counter.
        let has_joined_year = year.is_none() && own.width() >= COUNTER_DIGITS_MAX;
        let is_free = runs.len() > 1 && !own.text.starts_with('0') && !has_joined_year;
        Some(Self { runs: runs.to_vec(), counter, year, is_free })
    }

    pub(super) fn has_letters(&self) -> bool {
        self.runs.iter().any(|run| !run.is_digits())
    }

    pub(super) fn counter_width(&self) -> usize {
        self.runs[self.counter].width()
    }

    pub(super) const fn ends_with_free_counter(&self) -> bool {
        self.is_free && self.counter + 1 == self.runs.len()
    }

    pub(super) fn alignments(&self, text: &[Run]) -> Vec<Alignment> {
        if let Some(code) = self.as_code(text) {
            return vec![code];
        }
        let mut found = Vec::new();
        let count = self.runs.len();
        for len in [count, count - 1, count + 1] {
            let Some(taken @ [_, ..]) = text.get(..len) else { continue };
            if is_magnification(&text[len - 1..]) {
                continue;
            }
            let Some(pieces) = self.pieces(taken) else { continue };
            let number: Vec<_> = self.runs.iter().zip(pieces).map(|(own, text)| Run { text, ..own.clone() }).collect();
            if number.iter().zip(&self.runs).all(|(run, own)| run.is_digits() == own.is_digits()) {
                found.push(self.compare(self.trimmed(number), taken));
            }
        }
        found
    }

    /// Makes as many pieces as the example has runs. Barcodes often leave out the separator between year and counter.
    fn pieces(&self, taken: &[Run]) -> Option<Vec<String>> {
        let mut pieces: Vec<_> = taken.iter().map(|run| run.text.clone()).collect();
        if taken.len() > self.runs.len() {
            let second = pieces.remove(self.counter + 1);
            pieces[self.counter].push_str(&second);
            let is_same_width = pieces[self.counter].len() == self.counter_width();
            let has_year_first =
                self.year.is_none() && matches!(taken[self.counter].width(), 2 | 4) && second.len() >= TELLING_DIGITS;
            return (is_same_width && has_year_first && !self.is_free && taken[self.counter + 1].is_digits())
                .then_some(pieces);
        }
        if taken.len() < self.runs.len() {
            let year = self.year.filter(|year| year.abs_diff(self.counter) == 1)?;
            let at = year.min(self.counter);
            let year_width = self.runs[year].width();
            if !taken[at].is_digits() || taken[at].width() < year_width + TELLING_DIGITS {
                return None;
            }
            let second = pieces[at].split_off(if at == year { year_width } else { taken[at].width() - year_width });
            pieces.insert(at + 1, second);
        }
        Some(pieces)
    }

    /// Drops what a barcode has before and after a number, as in `SLDS26012340101`.
    fn trimmed(&self, mut number: Vec<Run>) -> Vec<Run> {
        let own = &self.runs[0];
        if !own.is_digits() && number[0].width() > own.width() + 1 && number[0].text.ends_with(&own.text) {
            number[0].text.clone_from(&own.text);
        }
        let widest = if self.is_free { COUNTER_DIGITS_MAX } else { 0 }.max(self.counter_width() + 1);
        if self.counter + 1 == number.len() && number[self.counter].width() > widest {
            number[self.counter].text.truncate(self.counter_width());
        }
        number
    }

    fn compare(&self, number: Vec<Run>, taken: &[Run]) -> Alignment {
        let mut letters = Likeness::Same;
        let mut digits = Likeness::Same;
        for (at, run) in number.iter().enumerate() {
            if run.is_digits() {
                digits = digits.min(self.compare_digits(at, run));
            } else {
                letters = letters.min(self.compare_letters(at, run));
            }
        }
        let counter_width = number[self.counter].width();
        let is_guess = taken.len() != number.len() && counter_width != self.counter_width();
        let is_cut = is_guess || number_key(&spelt(taken)) != number_key(&spelt(&number));
        let is_year_near = self.year.map(|at| is_near(&number[at].text, &self.runs[at].text));
        Alignment { number, len: taken.len(), is_cut, letters, digits, counter_width, is_year_near }
    }

    fn compare_digits(&self, at: usize, run: &Run) -> Likeness {
        let own = &self.runs[at];
        if self.year == Some(at) && own.width() == 4 && !is_full_year(&run.text) {
            return Likeness::Far;
        }
        let is_free =
            at == self.counter && self.is_free && !run.text.starts_with('0') && run.width() <= COUNTER_DIGITS_MAX;
        match run.width().abs_diff(own.width()) {
            0 => Likeness::Same,
            _ if is_free => Likeness::Same,
            1 => Likeness::Near,
            _ => Likeness::Far,
        }
    }

    fn compare_letters(&self, at: usize, run: &Run) -> Likeness {
        let own = &self.runs[at];
        let is_check_letter = at + 1 == self.runs.len() && run.width() == 1 && own.width() == 1;
        // `slide002` is no other number of the kind of `cohort001`.
        let is_other_word = self.year.is_none() && own.width() > PREFIX_LETTERS_MAX && !run.text.contains(&own.text);
        if run.text == own.text || is_check_letter {
            Likeness::Same
        } else if run.width() <= own.width() + 2 && !is_other_word {
            Likeness::Near
        } else {
            Likeness::Far
        }
    }

    /// In `TCGA-A2-A0T2`, each place after the word can hold a letter or a digit.
    fn as_code(&self, text: &[Run]) -> Option<Alignment> {
        let word = &self.runs[0];
        let is_word = !word.is_digits() && word.width() >= 4 && !self.runs.get(1)?.is_attached;
        if !is_word || text[0].text != word.text || !self.runs.iter().any(|run| run.is_attached) {
            return None;
        }
        let mut len = 0;
        let mut theirs = groups(text);
        for own in groups(&self.runs) {
            let group = theirs.next()?;
            if without_separators(group).len() != without_separators(own).len() {
                return None;
            }
            len += group.len();
        }
        let number = refilled(&self.runs, &without_separators(&text[..len]));
        let digits = if text[..len].iter().any(Run::is_digits) { Likeness::Same } else { Likeness::Near };
        Some(Alignment {
            number,
            len,
            is_cut: false,
            letters: Likeness::Same,
            digits,
            counter_width: self.counter_width().max(TELLING_DIGITS),
            is_year_near: None,
        })
    }
}

pub(super) fn is_near(year: &str, example: &str) -> bool {
    match (year.parse::<u8>(), example.parse::<u8>()) {
        (Ok(year @ ..100), Ok(example @ ..100)) => {
            (year + 100 + YEARS_BEFORE - example) % 100 <= YEARS_BEFORE + YEARS_AFTER
        }
        _ => is_full_year(year),
    }
}

pub(super) fn is_magnification(runs: &[Run]) -> bool {
    matches!(runs, [power, times, ..] if times.is_attached && times.text == "x" && ["4", "5", "10", "20", "40", "60", "63", "100", "200", "400"].contains(&power.text.as_str()))
}
