//! Removes binary data that is written as text: Base64, hexadecimal digits or a list of bytes.
//!
//! Any such data may be a picture, so neither its format nor the element around it matters.

use std::ops::Range;

/// Characters or bytes. Hashes and barcode values are shorter, and a picture with legible text is longer.
pub(super) const PICTURE_LEN_MIN: usize = 128;
/// Encoders wrap their lines at 64 or 76 characters. Few words of a language are this long.
const LINE_LEN_MIN: usize = 16;
/// As in `&#x000A;`.
const REFERENCE_LEN_MAX: usize = 8;

pub(super) fn remove(text: &str) -> String {
    let (mut kept, mut done, mut at) = (String::new(), 0, 0);
    while at < text.len() {
        let (run, len) = run_at(text.as_bytes(), at);
        if len >= PICTURE_LEN_MIN {
            kept.push_str(&text[done..run.start]);
            // The dashes may close an XML comment.
            done = run.start + text[run.clone()].trim_end_matches('-').len();
        }
        at = run.end.max(at + 1);
    }
    kept + &text[done..]
}

/// Returns the encoded words that follow each other from `start`, and their length without the gaps.
fn run_at(text: &[u8], start: usize) -> (Range<usize>, usize) {
    if text[start] == b'-' || gap_len(&text[start..]) > 0 {
        return (start..start + gap_len(&text[start..]), 0);
    }
    let (mut end, mut at, mut len) = (start, start, 0);
    loop {
        let is_digit = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+/-_%".contains(byte);
        let word = &text[at..at + text[at..].iter().take_while(is_digit).count()];
        if word.is_empty() {
            return (start..end, len);
        }
        (end, len) = (at + word.len(), len + word.len());
        let is_number = word.strip_prefix(b"0x").unwrap_or(word).iter().all(u8::is_ascii_hexdigit);
        // JSON may escape each slash, and XML each plus sign, so a word before an escape has any length.
        let is_before_escape = matches!(text[end..], [b'\\', ..] | [b'&', b'#', ..]);
        // The rest of a line after an escape has any length too.
        let is_after_escape = at > start && matches!(text[at - 1], b'\\' | b';');
        if word.len() < LINE_LEN_MIN && !is_number && !is_before_escape && !is_after_escape {
            return (start..end, len);
        }
        at = end + gap_len(&text[end..]);
    }
}

/// Returns the length of the white space, commas and escapes at the start.
fn gap_len(text: &[u8]) -> usize {
    let mut len = 0;
    loop {
        len += match &text[len..] {
            [b' ' | b'\t' | b'\r' | b'\n' | b',' | b'\\', ..] => 1,
            rest @ [b'&', b'#', ..] => match rest.iter().take(REFERENCE_LEN_MAX).position(|byte| *byte == b';') {
                Some(last) => last + 1,
                None => return len,
            },
            _ => return len,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_removed_however_it_is_wrapped() {
        let line = "/9j/4AAQSkZJRg+BAQ".repeat(4);
        let wrapped = ["", "\r\n", "\n    ", " ", "&#xA;", "&#13;\n", "\\n"].map(|gap| [&line, &line, "Zz"].join(gap));
        let escaped = [format!("Q{}", wrapped[0].replace('/', "\\/")), wrapped[1].replace('+', "&#43;")];
        let bytes = [["ff"; 99].join(" "), ["216"; 99].join(", "), ["0xd8"; 99].join(",")];
        for data in wrapped.iter().chain(&escaped).chain(&bytes) {
            assert_eq!(
                remove(&format!("<ä b=\"{data}\">&#xA;{data}</ä><!--{data}-->")),
                "<ä b=\"\">&#xA;</ä><!---->",
                "{data}"
            );
        }
    }

    #[test]
    fn ordinary_text_stays() {
        for text in
            ["Färbung mit Hämatoxylin, ", "Objective.Lens=40\r\n", "|ID = 3f9c0a5d-7e21-b486-3f9c-0a5d7e21b486", "&#"]
        {
            assert_eq!(remove(&text.repeat(50)), text.repeat(50));
        }
    }
}
