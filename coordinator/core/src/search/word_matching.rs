//! Compares search words with names.

use crate::listing::pagination::{PresentError, bad_query};
use memchr::memmem::Finder;
use microtome_proto::limits::{NAME_LEN_MAX, SEARCH_WORDS_MAX};
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

/// Removes differences in letter case, accents, Unicode form and the kind of dash.
pub(crate) fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let letters = text.nfkd().filter(|letter| !is_combining_mark(*letter));
    // Going through upper case also equates ß with ss.
    let letters = letters.flat_map(char::to_uppercase).flat_map(char::to_lowercase);
    letters.map(|letter| if matches!(letter, '\u{2010}'..='\u{2015}' | '\u{2212}') { '-' } else { letter }).collect()
}

/// Folds an optional query parameter. The empty result occurs in every text.
pub(super) fn fold_parameter(text: Option<&str>) -> Result<String, PresentError> {
    let text = text.unwrap_or_default();
    if text.chars().count() <= NAME_LEN_MAX {
        Ok(fold(text.trim()))
    } else {
        Err(bad_query(format!("a search text has more than {NAME_LEN_MAX} characters")))
    }
}

fn groups(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|group| !group.is_empty())
}

/// Is equal for case names that match the same files. The cluster state stores it, so it must not change.
pub(crate) fn case_key(name: &str) -> String {
    Some(groups(&fold(name)).collect::<Vec<_>>().join("-"))
        .filter(|key| !key.is_empty())
        .unwrap_or_else(|| name.to_owned())
}

/// Whether a file name begins with all groups of letters and digits of a case name. Both are folded.
pub(super) fn begins_with_case(file: &str, case: &str) -> bool {
    let [mut file, case] = [file, case].map(groups);
    let mut case = case.peekable();
    case.peek().is_some() && case.all(|group| file.next() == Some(group))
}

/// The words of a search that have not been found yet, one bit for each.
pub(super) type MissingWords = u32;

pub(super) struct SearchWords(Vec<Finder<'static>>);

impl SearchWords {
    pub(super) fn parse(query: Option<&str>) -> Result<Self, PresentError> {
        let words: Vec<_> =
            fold_parameter(query)?.split_whitespace().map(|word| Finder::new(word).into_owned()).collect();
        if words.len() <= SEARCH_WORDS_MAX {
            Ok(Self(words))
        } else {
            Err(bad_query(format!("a search has at most {SEARCH_WORDS_MAX} words")))
        }
    }

    pub(super) fn all(&self) -> MissingWords {
        (1 << self.0.len()) - 1
    }

    /// Returns those of `missing` that do not occur in the folded `text` either.
    pub(super) fn missing_in(&self, text: &str, missing: MissingWords) -> MissingWords {
        self.each(missing).filter(|word| self.find_first(text, *word).is_none()).sum()
    }

    pub(super) fn each(&self, words: MissingWords) -> impl Iterator<Item = MissingWords> {
        (0..self.0.len()).map(|nth| 1 << nth).filter(move |word| words & word != 0)
    }

    /// Returns where the first of `words` occurs, or 0 if there are none.
    pub(super) fn find_first(&self, text: &str, words: MissingWords) -> Option<usize> {
        self.0.get(words.trailing_zeros() as usize).map_or(Some(0), |word| word.find(text.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_a_name_fold_to_one() {
        for name in ["Müller–Weiß", "MU\u{308}LLER-WEISS", "ｍuller\u{2011}weiss"] {
            assert_eq!(fold(name), "muller-weiss");
        }
    }

    #[test]
    fn a_file_belongs_only_to_the_case_whose_whole_name_it_begins_with() {
        for file in ["s26-1202 b1 he.svs", "s26_1202_b1.svs", "s26-1202.svs", "s26/1202;b1"] {
            assert!(begins_with_case(file, "s26-1202"), "{file}");
        }
        for case in ["s26-120", "s26-12021", "1202", "b1", "-"] {
            assert!(!begins_with_case("s26-1202 b1 he.svs", case), "{case}");
        }
    }
}
