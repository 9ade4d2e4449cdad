//! Encodes ids as database keys. The encodings are prefix-free, defined for every valid id, and order-preserving.
//!
//! Node and run ids end in a counter and are prefixed with their length, so that `n-2` sorts before `n-10`. Material
//! ids carry no order. They are stored as zero-terminated text, which matches the order of node inventories.

use microtome_proto::{MaterialId, NodeId, RunId, Timestamp};
use std::str::FromStr;

/// Encodes a node id in counter order.
pub fn node(id: &NodeId) -> Vec<u8> {
    numbered(id.as_str())
}

/// Encodes a run id, oldest first.
pub fn run(id: &RunId) -> Vec<u8> {
    numbered(id.as_str())
}

/// Encodes a run id, newest first.
pub fn run_newest_first(id: &RunId) -> Vec<u8> {
    newest_numbered(id.as_str())
}

/// Encodes a priority, highest first, as a prefix for a run id. Priority 0 is empty, so keys from before priorities
/// existed stay valid. This is unambiguous because no id is 0 or 255 bytes long.
pub fn urgency(priority: i8) -> Vec<u8> {
    match priority {
        0 => Vec::new(),
        1.. => vec![0, !priority.cast_unsigned()],
        _ => vec![u8::MAX, priority.unsigned_abs()],
    }
}

/// Decodes an [`urgency`] prefix and returns it with the remaining bytes.
pub fn take_urgency(bytes: &[u8]) -> Option<(i8, &[u8])> {
    match bytes {
        [0, urgent, rest @ ..] => Some(((!urgent).cast_signed(), rest)),
        [u8::MAX, patient, rest @ ..] => Some(((*patient).cast_signed().wrapping_neg(), rest)),
        _ => Some((0, bytes)),
    }
}

/// Encodes a material id in lexicographic order.
pub fn material(id: &MaterialId) -> Vec<u8> {
    text(id.as_str())
}

/// Encodes a counter in descending order.
pub fn newest_first(counter: u64) -> Vec<u8> {
    (!counter).to_be_bytes().to_vec()
}

/// The reverse of [`newest_first`].
pub fn decode_newest_first(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().ok().map(|bytes| !u64::from_be_bytes(bytes))
}

/// The reverse of [`run_newest_first`].
pub fn decode_run_newest_first(bytes: &[u8]) -> Option<RunId> {
    take_newest_numbered(bytes)
}

/// Decodes a leading node id and returns it with the remaining bytes.
pub fn take_node(bytes: &[u8]) -> Option<(NodeId, &[u8])> {
    let (text, rest) = take_numbered(bytes)?;
    Some((text.parse().ok()?, rest))
}

/// Decodes a leading run id and returns it with the remaining bytes.
pub fn take_run(bytes: &[u8]) -> Option<(RunId, &[u8])> {
    let (text, rest) = take_numbered(bytes)?;
    Some((text.parse().ok()?, rest))
}

/// Decodes a leading material id and returns it with the remaining bytes.
pub fn take_material(bytes: &[u8]) -> Option<(MaterialId, &[u8])> {
    let end = bytes.iter().position(|&byte| byte == 0)?;
    let text = std::str::from_utf8(&bytes[..end]).ok()?;
    Some((text.parse().ok()?, &bytes[end + 1..]))
}

/// Returns the decoded value if no bytes remain.
pub fn exact<T>(taken: Option<(T, &[u8])>) -> Option<T> {
    taken.and_then(|(value, rest)| rest.is_empty().then_some(value))
}

/// Encodes a timestamp, earliest first.
pub fn time(at: Timestamp) -> Vec<u8> {
    (at.as_millis() ^ i64::MIN).to_be_bytes().to_vec()
}

/// Decodes a leading timestamp and returns it with the remaining bytes.
pub fn take_time(bytes: &[u8]) -> Option<(Timestamp, &[u8])> {
    let (millis, rest) = bytes.split_first_chunk()?;
    Some((Timestamp::from_millis(i64::from_be_bytes(*millis) ^ i64::MIN), rest))
}

/// Encodes a string without zero bytes in lexicographic order.
pub fn text(text: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(text.len() + 1);
    key.extend_from_slice(text.as_bytes());
    key.push(0);
    key
}

/// Decodes a leading string and returns it with the remaining bytes.
pub fn take_text(bytes: &[u8]) -> Option<(String, &[u8])> {
    let end = bytes.iter().position(|&byte| byte == 0)?;
    Some((std::str::from_utf8(&bytes[..end]).ok()?.to_owned(), &bytes[end + 1..]))
}

/// Encodes two strings, ordered by the first and then the second.
pub fn texts(first: &str, second: &str) -> Vec<u8> {
    [text(first), text(second)].concat()
}

/// The reverse of [`texts`].
pub fn take_texts(bytes: &[u8]) -> Option<(String, String)> {
    let (first, rest) = take_text(bytes)?;
    Some((first, exact(take_text(rest))?))
}

/// Decodes a leading id of any type and returns it with the remaining bytes.
pub fn take_id<T: FromStr>(bytes: &[u8]) -> Option<(T, &[u8])> {
    let (text, rest) = take_numbered(bytes)?;
    Some((text.parse().ok()?, rest))
}

/// Decodes a pair of ids.
pub fn take_ids<A: FromStr, B: FromStr>(bytes: &[u8]) -> Option<(A, B)> {
    let (first, rest) = take_id(bytes)?;
    Some((first, exact(take_id(rest))?))
}

/// Encodes an id in counter order. Random ids sort arbitrarily.
pub fn numbered(text: &str) -> Vec<u8> {
    // An id has at most 40 bytes; see `ids::ID_LEN_MAX`.
    let mut key = Vec::with_capacity(text.len() + 1);
    key.push(u8::try_from(text.len()).unwrap_or(u8::MAX));
    key.extend_from_slice(text.as_bytes());
    key
}

/// Like [`numbered`], in descending order.
pub fn newest_numbered(text: &str) -> Vec<u8> {
    numbered(text).into_iter().map(|byte| !byte).collect()
}

/// The reverse of [`newest_numbered`].
pub fn take_newest_numbered<T: FromStr>(bytes: &[u8]) -> Option<T> {
    let bytes: Vec<u8> = bytes.iter().map(|byte| !byte).collect();
    exact(take_id(&bytes))
}

fn take_numbered(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (&len, rest) = bytes.split_first()?;
    let (text, rest) = rest.split_at_checked(usize::from(len))?;
    Some((std::str::from_utf8(text).ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_ids_sort_as_numbers() {
        let ids: Vec<_> = [1, 2, 9, 10, 11, 99, 100, 1 << 40].map(NodeId::from_counter).to_vec();
        let mut keys: Vec<_> = ids.iter().map(node).collect();
        let in_order = keys.clone();
        keys.sort();
        assert_eq!(keys, in_order);
        assert!(ids.iter().all(|id| exact(take_node(&node(id))).as_ref() == Some(id)));
    }

    #[test]
    fn newest_first_is_the_reverse_order() {
        let ids: Vec<_> = [1, 2, 9, 10, 100].map(RunId::from_counter).to_vec();
        let mut keys: Vec<_> = ids.iter().map(run_newest_first).collect();
        keys.sort();
        let sorted: Vec<_> = keys.iter().filter_map(|key| decode_run_newest_first(key)).collect();
        assert_eq!(sorted, ids.into_iter().rev().collect::<Vec<_>>());
        assert!(newest_first(3) < newest_first(2));
        assert_eq!(decode_newest_first(&newest_first(7)), Some(7));
    }

    #[test]
    fn the_most_urgent_run_comes_first_and_then_the_oldest() {
        let key = |priority, number| [urgency(priority), run(&RunId::from_counter(number))].concat();
        let order = [(100, 9), (1, 3), (1, 12), (0, 1), (0, 40), (-1, 2), (-100, 5), (i8::MIN, 1)];
        let keys: Vec<_> = order.iter().map(|(priority, number)| key(*priority, *number)).collect();
        assert!(keys.is_sorted(), "{keys:?}");
        for ((priority, number), key) in order.iter().zip(&keys) {
            let (found, rest) = take_urgency(key).unwrap();
            assert_eq!((found, exact(take_run(rest))), (*priority, Some(RunId::from_counter(*number))));
        }
        assert_eq!(key(0, 7), run(&RunId::from_counter(7)), "the default priority keeps the old encoding");
    }

    #[test]
    fn damaged_keys_do_not_decode() {
        assert_eq!(take_node(b""), None);
        assert_eq!(take_node(b"\x09n-1"), None);
        assert_eq!(take_node(b"\x03x-1"), None);
        assert_eq!(take_material(b"m-abc"), None);
        assert_eq!(take_material(b"m-\xff\0"), None);
        assert_eq!(exact(take_material(b"m-abc\0x")), None);
    }
}
