//! Says which spellings are one case number.
//!
//! The cluster state stores [`number_key`], so a change of it needs a migration.

use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

/// With fewer digits, `S261202` could as well be slide 2 of `S26-120`.
const JOINED_COUNTER_DIGITS_MIN: usize = 5;

/// Removes differences in letter case, accents, Unicode form and the kind of dash.
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let letters = text.nfkd().filter(|letter| !is_combining_mark(*letter));
    // Going through upper case also equates ß with ss.
    let letters = letters.flat_map(char::to_uppercase).flat_map(char::to_lowercase);
    letters.map(|letter| if matches!(letter, '\u{2010}'..='\u{2015}' | '\u{2212}') { '-' } else { letter }).collect()
}

/// Iterates over the runs of letters and the runs of digits in a text, each after the separator that precedes it.
pub fn runs(mut text: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let (separator, rest) = text.split_at(text.find(char::is_alphanumeric)?);
        let end = rest.find(|one: char| !one.is_alphanumeric() || one.is_ascii_digit() != is_digits(rest));
        let (run, rest) = rest.split_at(end.unwrap_or(rest.len()));
        text = rest;
        Some((separator, run))
    })
}

fn is_digits(run: &str) -> bool {
    run.starts_with(|first: char| first.is_ascii_digit())
}

/// Is equal for all spellings of one number.
///
/// ```
/// use microtome_proto::case_number::number_key;
///
/// assert_eq!(number_key("S-26-00080"), number_key("s2600080"));
/// assert_ne!(number_key("H124-26"), number_key("H12426"));
/// ```
pub fn number_key(number: &str) -> String {
    spellings(number).swap_remove(0)
}

/// Returns the runs of a number with dashes between them: first its key, then the forms with a dash after the year.
pub fn spellings(number: &str) -> Vec<String> {
    let folded = fold(number);
    let runs: Vec<_> = runs(&folded).map(|(_, run)| run).collect();
    let (letters, rest) = runs.split_at(runs.iter().take_while(|run| !is_digits(run)).count());
    let digits = rest.concat();
    if !letters.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let prefix = letters.join("-");
        let mut all = vec![format!("{prefix}-{digits}")];
        for year_len in [2, 4] {
            let is_year = year_len == 2 || digits.starts_with("19") || digits.starts_with("20");
            if is_year && digits.len() >= year_len + JOINED_COUNTER_DIGITS_MIN {
                let (year, counter) = digits.split_at(year_len);
                all.push(format!("{prefix}-{year}-{counter}"));
            }
        }
        if all.contains(&runs.join("-")) {
            return all;
        }
    }
    vec![if runs.is_empty() { number.to_owned() } else { runs.join("-") }]
}
