//! What only the packages that versions up to 0.9.0 have stored need.

/// Gives a text in UTF-16 its byte-order mark. Those versions installed packages whose files lack it.
pub(crate) fn with_byte_order_mark(bytes: Vec<u8>) -> Vec<u8> {
    let mark: &[u8] = match bytes[..] {
        [1..=0x7f, 0, ..] => &[0xff, 0xfe],
        [0, 1..=0x7f, ..] => &[0xfe, 0xff],
        _ => return bytes,
    };
    [mark, &bytes].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use microtome_proto::text::decode;

    #[test]
    fn a_stored_manifest_without_a_mark_is_still_read() {
        for stored in [&b"a\0=\0"[..], b"\0a\0=", b"\xff\xfea\0=\0", b"a="] {
            assert_eq!(decode(with_byte_order_mark(stored.to_vec())).unwrap(), "a=");
        }
    }
}
