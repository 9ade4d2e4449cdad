//! Decodes the text of other programs, which on Windows write its Western code page without saying so.
//!
//! `encoding_rs` decodes, and reads byte-order marks. The one rule of ours is that what is not UTF-8 is Windows-1252.
//! No detector takes its place, because they misread what laboratories write: `chardetng` takes a column of `5 µm` for
//! Chinese, even with the hint that the file is Western.

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use std::borrow::Cow;

/// Decodes a file without its byte-order mark. Also returns the encoding, and whether invalid bytes were replaced.
pub fn decode_file(bytes: &[u8]) -> (Cow<'_, str>, &'static Encoding, bool) {
    encoding_without_mark(bytes).decode(bytes)
}

/// Decodes text that has no byte-order mark, such as a tag of a slide or the metadata of an upload.
pub fn decode_part(bytes: &[u8]) -> Cow<'_, str> {
    encoding_without_mark(bytes).decode_without_bom_handling(bytes).0
}

fn encoding_without_mark(bytes: &[u8]) -> &'static Encoding {
    if str::from_utf8(bytes).is_ok() { UTF_8 } else { WINDOWS_1252 }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORDS: [(&str, &[u8]); 7] = [
        ("ü", b"\xfc"),
        ("café", b"caf\xe9"),
        ("µ", b"\xb5"),
        ("5 µm", b"5 \xb5m"),
        ("12 €", b"12 \x80"),
        ("±2", b"\xb12"),
        ("Größe", b"Gr\xf6\xdfe"),
    ];

    #[test]
    fn short_and_long_files_give_the_same_text_in_each_encoding() {
        for (word, western) in WORDS {
            for rows in [1, 30] {
                let text = format!("x;{word}\r\n").repeat(rows);
                let marked = format!("\u{feff}{text}");
                let files = [
                    ("windows-1252", [b"x;", western, b"\r\n"].concat().repeat(rows)),
                    ("UTF-8", text.clone().into_bytes()),
                    ("UTF-8", marked.clone().into_bytes()),
                    ("UTF-16LE", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
                    ("UTF-16BE", marked.encode_utf16().flat_map(u16::to_be_bytes).collect()),
                ];
                for (name, file) in files {
                    let (decoded, encoding, has_errors) = decode_file(&file);
                    assert_eq!((&*decoded, encoding.name(), has_errors), (&*text, name, false));
                }
            }
        }
    }

    #[test]
    fn a_file_that_contradicts_its_mark_has_errors() {
        for file in [&b"\xef\xbb\xbfcaf\xe9;"[..], b"\xff\xfea"] {
            assert!(decode_file(file).2, "{file:?}");
        }
    }

    #[test]
    fn a_part_is_utf8_or_western_and_has_no_mark() {
        for (word, western) in WORDS {
            assert_eq!(decode_part(western), word);
            assert_eq!(decode_part(word.as_bytes()), word);
        }
        assert_eq!(decode_part(b"\xff\xfe"), "ÿþ");
    }
}
