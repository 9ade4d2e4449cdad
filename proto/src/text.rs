//! Handles quirks of text that people write: byte-order marks, UTF-16, invisible characters and typing errors.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The UTF-8 byte-order mark.
pub const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Maximum edit distance of a suggestion.
const DISTANCE_MAX: usize = 3;

/// The bytes are not text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it is neither UTF-8 nor UTF-16 with a byte-order mark: save it as UTF-8")]
pub struct NotText;

/// Decodes a file of settings or secrets, and strips its byte-order mark. It guesses no other encoding, because a wrong
/// guess would change a password unseen.
///
/// # Errors
/// Fails if it is neither UTF-8 nor UTF-16 with that mark.
#[allow(clippy::needless_pass_by_value, reason = "callers have just read the bytes, and need them no more")]
pub fn decode(bytes: Vec<u8>) -> Result<String, NotText> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
    // UTF-16 without the mark can be valid UTF-8, with a zero after each letter.
    if has_errors || text.contains('\0') { Err(NotText) } else { Ok(text.into_owned()) }
}

/// Returns the most similar known name, if one is close enough.
pub fn find_nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let lower = name.to_lowercase();
    let distance = |other: &str| strsim::damerau_levenshtein(&lower, &other.to_lowercase());
    let nearest = known.into_iter().map(|other| (distance(other), other)).min()?;
    (nearest.0 <= DISTANCE_MAX.min(name.len() / 3)).then_some(nearest.1)
}

/// Returns the offset and name of the first character that is invisible or only looks like a space.
pub fn find_invisible(text: &str) -> Option<(usize, &'static str)> {
    text.char_indices().find_map(|(at, char)| {
        let name = match char {
            '\u{a0}' => "a no-break space (U+00A0)",
            '\u{202f}' => "a narrow no-break space (U+202F)",
            '\u{2007}' => "a figure space (U+2007)",
            '\u{200b}' => "a zero-width space (U+200B)",
            '\u{feff}' => "a byte-order mark (U+FEFF)",
            _ => return None,
        };
        Some((at, name))
    })
}

/// Percent-encodes a path segment or query value, such as the name of a space.
pub fn percent_encoded(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

/// C0, DEL and C1, Unicode's line breaks, and the embeddings, overrides and isolates that reorder a line.
pub fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes control characters, as `\n` or `\u{1b}`.
pub fn one_line(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    text.chars().for_each(|c| if is_control(c) { line.extend(c.escape_default()) } else { line.push(c) });
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_as_editors_write_it() {
        let text = "name = \"Müller\"\r\n";
        let marked = [UTF8_MARK, text.as_bytes()].concat();
        let units = || text.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        let with = |mark: [u8; 2], bytes: &[u8]| [&mark, bytes].concat();
        let all = [text.into(), marked, with([0xff, 0xfe], &little), with([0xfe, 0xff], &big)];
        for bytes in all {
            assert_eq!(decode(bytes).unwrap(), text);
        }
        assert_eq!(decode(Vec::new()).unwrap(), "");
        for wrong in
            [vec![0xff, 0xfe, 0x61], vec![0xff, 0xfe, 0x00, 0xd8], vec![0x61, 0xe9], vec![0x89], vec![0x61, 0], big]
        {
            assert_eq!(decode(wrong), Err(NotText));
        }
    }

    #[test]
    fn invisible_characters_are_named() {
        assert_eq!(find_invisible("a b"), None);
        assert_eq!(find_invisible("a\u{a0}b"), Some((1, "a no-break space (U+00A0)")));
    }
}
