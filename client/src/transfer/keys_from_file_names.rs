//! Derives keys and material names from external file names.

use microtome_proto::limits::{FILE_KEY_LEN_MAX, NAME_LEN_MAX};
use std::path::Path;
use unicode_normalization::UnicodeNormalization as _;

/// Normalises a key: removes empty segments and converts it to Unicode NFC.
///
/// # Errors
/// Returns a message if the result is not a valid key.
pub(crate) fn clean_key(key: &str) -> Result<String, String> {
    let parts: Vec<&str> = key.split('/').filter(|part| !part.is_empty()).collect();
    let key: String = parts.join("/").nfc().collect();
    if let Some(part) = parts.iter().find(|part| matches!(**part, "." | "..")) {
        return Err(format!("a key must not contain the segment '{part}'"));
    }
    if key.chars().any(char::is_control) {
        return Err("its name contains a control character, such as a line break: rename it".to_owned());
    }
    match key.len() {
        0 => Err("it has no name".to_owned()),
        len if len > FILE_KEY_LEN_MAX => {
            Err(format!("its key would be {len} bytes long, but the limit is {FILE_KEY_LEN_MAX}"))
        }
        _ => Ok(key),
    }
}

/// Returns the last segment of a key as a material name.
pub(super) fn name_of(key: &str) -> String {
    sanitise_name(key.rsplit('/').next().unwrap_or_default())
}

/// Truncates a name to the length limit and replaces control characters.
pub(crate) fn sanitise_name(name: &str) -> String {
    let end = name.floor_char_boundary(NAME_LEN_MAX);
    name[..end].chars().map(|c| if c.is_control() { '_' } else { c }).collect()
}

/// Converts a relative path to a slash-separated string. Names that are not UTF-8 are decoded as Latin-1, which older
/// Windows and NAS systems use.
pub(super) fn path_to_string(path: &Path) -> String {
    let names = path.iter().map(|name| {
        let bytes = name.as_encoded_bytes();
        std::str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
    });
    names.collect::<Vec<_>>().join("/")
}

/// Returns the key for a relative path whose sender has asked for none. It fails only if it would be too long.
pub fn derived_key(path: &Path) -> Option<String> {
    clean_key(&path_to_string(path).replace(char::is_control, "_")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

    #[test]
    fn keys_are_normalised_and_validated() {
        assert_eq!(clean_key("/P//6/a b.pdf").unwrap(), "P/6/a b.pdf");
        assert_eq!(clean_key("Cafe\u{301}").unwrap(), "Caf\u{e9}");
        assert!(clean_key("a/../b").unwrap_err().contains("'..'"));
        assert!(clean_key("Icon\r").unwrap_err().contains("control character"));
        assert!(clean_key("///").is_err() && clean_key(&"a/".repeat(600)).unwrap_err().contains("1199 bytes"));
    }

    #[test]
    fn names_are_read_in_older_encodings_and_cut_between_characters() {
        assert_eq!(path_to_string(Path::new(OsStr::from_bytes(b"M\xfcller/a.svs"))), "M\u{fc}ller/a.svs");
        assert_eq!(name_of("P/6/9107.pdf"), "9107.pdf");
        assert_eq!(name_of(&"é".repeat(200)).len(), 254);
    }
}
