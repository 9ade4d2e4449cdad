//! The keys and values that both groups are sent.

/// Number of keys written in rotation.
pub(super) const KEYS: usize = 64;

/// Number of values that each key cycles through.
pub(super) const VALUES: usize = 16;

/// Value size in bytes: the maximum length of a name.
const VALUE_LEN: usize = 255;

pub(super) fn value(number: usize) -> String {
    format!("{number:x>VALUE_LEN$}")
}
