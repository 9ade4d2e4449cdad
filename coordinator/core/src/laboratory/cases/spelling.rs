//! Spells names and case numbers so that those are equal which people would call the same.

use microtome_proto::case_number::fold;

/// Returns the form in which texts are searched: as typed on a plain keyboard, with one dash for any separator and between
/// letters and digits.
pub(crate) fn search_form(text: &str) -> String {
    let mut form = String::with_capacity(text.len() * 2);
    let mut previous = '\0';
    for letter in fold(text).chars() {
        let letter = match letter {
            '\'' | '`' | '\u{2018}' | '\u{2019}' | '\u{2bc}' | '\u{feff}' => continue,
            ' ' | '_' | '/' | '\\' | '.' | ',' | ';' | ':' | '|' => '-',
            other => other,
        };
        if letter.is_alphanumeric()
            && previous.is_alphanumeric()
            && letter.is_ascii_digit() != previous.is_ascii_digit()
        {
            form.push('-');
        }
        match letter {
            '-' if previous == '-' => {}
            // Unicode does not decompose these.
            'ø' => form.push('o'),
            'ł' => form.push('l'),
            'đ' | 'ð' => form.push('d'),
            'ħ' => form.push('h'),
            'æ' => form.push_str("ae"),
            'œ' => form.push_str("oe"),
            'þ' => form.push_str("th"),
            other => form.push(other),
        }
        previous = letter;
    }
    form
}

pub(crate) fn groups(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|group| !group.is_empty())
}

/// Is equal for texts that differ only in letter case and the kind of their separators.
/// The cluster state stores it, so it must not change.
pub(crate) fn case_key(name: &str) -> String {
    Some(groups(&fold(name)).collect::<Vec<_>>().join("-"))
        .filter(|key| !key.is_empty())
        .unwrap_or_else(|| name.to_owned())
}
