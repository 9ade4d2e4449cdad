//! Makes the characters visible with which somebody's text could control a terminal or forge a line.

use microtome_proto::text::{is_control, one_line};
use std::fmt::Write as _;

fn push_escaped(text: &mut String, character: char) {
    if is_control(character) { text.extend(character.escape_default()) } else { text.push(character) }
}

/// Marks the lines after the first, so that none passes for a message of its own.
pub(super) fn message(text: &str) -> String {
    text.lines().map(one_line).collect::<Vec<_>>().join("\n  | ")
}

/// Escapes the control characters that JSON allows in strings. The value stays the same.
pub(super) fn json(document: &str) -> String {
    let mut escaped = String::with_capacity(document.len());
    for character in document.chars() {
        if character > '~' && is_control(character) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Escapes bytes that arrive in pieces. Lines and tabs stay.
#[derive(Debug, Default)]
pub(super) struct Stream {
    /// The start of a character whose rest has not arrived.
    incomplete: Vec<u8>,
    is_after_return: bool,
}

impl Stream {
    pub(super) fn escape(&mut self, bytes: &[u8]) -> String {
        let (bytes, mut text) = ([&std::mem::take(&mut self.incomplete), bytes].concat(), String::new());
        let mut chunks = bytes.utf8_chunks().peekable();
        while let Some(chunk) = chunks.next() {
            for character in chunk.valid().chars() {
                match character {
                    '\n' if self.is_after_return => {}
                    // A carriage return would overwrite the line.
                    '\n' | '\r' => text.push('\n'),
                    '\t' => text.push('\t'),
                    _ => push_escaped(&mut text, character),
                }
                self.is_after_return = character == '\r';
            }
            match chunks.peek() {
                Some(_) => text.push(char::REPLACEMENT_CHARACTER),
                None => self.incomplete = chunk.invalid().to_vec(),
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "ä\x1b[2J\u{9b}\x7f\u{202e}\u{2028}\r\nשלום";
    const FIRST_LINE: &str = r"ä\u{1b}[2J\u{9b}\u{7f}\u{202e}\u{2028}";

    #[test]
    fn text_cannot_control_the_terminal_or_forge_a_line() {
        assert_eq!(one_line(HOSTILE), format!("{FIRST_LINE}\\r\\nשלום"));
        assert_eq!(message(HOSTILE), format!("{FIRST_LINE}\n  | שלום"));
    }

    #[test]
    fn json_keeps_its_value() {
        let escaped = json(&serde_json::to_string(HOSTILE).unwrap());
        assert!(!escaped.contains(is_control));
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), HOSTILE);
    }

    #[test]
    fn a_stream_may_be_cut_anywhere() {
        let bytes = [b"\x9b", HOSTILE.as_bytes()].concat();
        for len in 1..bytes.len() {
            let mut stream = Stream::default();
            let text: String = bytes.chunks(len).map(|piece| stream.escape(piece)).collect();
            assert_eq!(text, format!("\u{fffd}{FIRST_LINE}\nשלום"));
        }
    }
}
