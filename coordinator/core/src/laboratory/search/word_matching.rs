//! Compares search words with names.

use super::patients::mark_of;
use crate::{
    data::state::pagination::{PresentError, bad_query},
    laboratory::cases::spelling::{groups, search_form},
};
use memchr::memmem::Finder;
use microtome_proto::{
    case_number::{fold, number_key, spellings},
    limits::{NAME_LEN_MAX, SEARCH_WORDS_MAX},
};
use std::collections::BTreeSet;

/// Returns the search form of an optional query parameter. The empty result occurs in every text.
pub(crate) fn fold_parameter(text: Option<&str>) -> Result<String, PresentError> {
    parameter(text).map(search_form)
}

pub(crate) fn parameter(text: Option<&str>) -> Result<&str, PresentError> {
    let text = text.unwrap_or_default();
    if text.chars().count() <= NAME_LEN_MAX {
        Ok(text.trim())
    } else {
        Err(bad_query(format!("a search text has more than {NAME_LEN_MAX} characters")))
    }
}

/// Returns the keys of the numbers that a file name may begin with. Each ends at a separator.
pub(crate) fn leading_numbers(file: &str) -> Vec<String> {
    let file = fold(file);
    let groups: Vec<_> = groups(&file).collect();
    (1..=groups.len()).map(|count| number_key(&groups[..count].join("-"))).collect()
}

fn finders(word: &str) -> Vec<Finder<'static>> {
    let mut forms = spellings(word);
    if forms.len() == 1 {
        forms[0] = search_form(word);
    }
    forms.iter().map(|form| Finder::new(form).into_owned()).collect()
}

/// The words of a search that have not been found yet, one bit for each.
pub(crate) type MissingWords = u32;

/// The spellings of each word.
pub(crate) struct SearchWords(Vec<Vec<Finder<'static>>>);

impl SearchWords {
    /// A word also finds the one of the `patients` whose id it is. So do all words together, because some ids have blanks.
    pub(crate) fn parse(query: Option<&str>, patients: &BTreeSet<String>) -> Result<Self, PresentError> {
        let query = parameter(query)?;
        let mut words = Vec::new();
        for word in query.split_whitespace() {
            let marks = BTreeSet::from_iter([word, query].into_iter().filter_map(mark_of));
            let mut forms = finders(word);
            forms.extend(marks.intersection(patients).map(|mark| Finder::new(mark).into_owned()));
            words.push(forms);
        }
        if words.len() <= SEARCH_WORDS_MAX {
            Ok(Self(words))
        } else {
            Err(bad_query(format!("a search has at most {SEARCH_WORDS_MAX} words")))
        }
    }

    pub(crate) fn all(&self) -> MissingWords {
        (1 << self.0.len()) - 1
    }

    /// Returns those of `missing` that do not occur in the folded `text` either.
    pub(crate) fn missing_in(&self, text: &str, missing: MissingWords) -> MissingWords {
        self.each(missing).filter(|word| self.find_first(text, *word).is_none()).sum()
    }

    pub(crate) fn each(&self, words: MissingWords) -> impl Iterator<Item = MissingWords> {
        (0..self.0.len()).map(|nth| 1 << nth).filter(move |word| words & word != 0)
    }

    /// Returns where the first of `words` occurs, or 0 if there are none.
    pub(super) fn find_first(&self, text: &str, words: MissingWords) -> Option<usize> {
        self.0
            .get(words.trailing_zeros() as usize)
            .map_or(Some(0), |word| word.iter().filter_map(|form| form.find(text.as_bytes())).min())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_a_name_fold_to_one() {
        for name in ["Müller–Weiß", "MU\u{308}LLER-WEISS", "ｍuller\u{2011}weiss"] {
            assert_eq!(search_form(name), "muller-weiss");
        }
        assert_eq!(search_form("Søren, Łódź, O’Brien"), search_form("soren lodz o'brien"));
    }

    #[test]
    fn a_file_belongs_only_to_the_case_whose_whole_name_it_begins_with() {
        for file in ["s26-1202 b1 he.svs", "s26_1202_b1.svs", "s26-1202.svs", "s26/1202;b1"] {
            assert!(leading_numbers(file).contains(&number_key("s26-1202")), "{file}");
        }
        for case in ["s26-120", "s26-12021", "1202", "b1", "-"] {
            assert!(!leading_numbers("s26-1202 b1 he.svs").contains(&number_key(case)), "{case}");
        }
    }
}
