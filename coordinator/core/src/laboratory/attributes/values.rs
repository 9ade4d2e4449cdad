//! Attributes are stored as text. This says when such a text is a number or a date, and how texts are sorted.

use microtome_proto::columns::quantity;
use std::cmp::Ordering;

/// More digits would be rounded, and two long ids could become equal.
const DIGITS_MAX: usize = 15;

/// Returns `None` for what is more likely an identifier, such as `00123`, `+4930` or `12E3`.
pub(crate) fn number(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let digits = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    let has_bare_exponent = unsigned.contains(['e', 'E']) && !unsigned.contains(['.', '+', '-']);
    if !(1..=DIGITS_MAX).contains(&digits)
        || (digits > 1 && unsigned.starts_with('0'))
        || has_bare_exponent
        || text.ends_with(['%', '.'])
    {
        return None;
    }
    quantity(text)
}

/// Whether the text begins like `2026-01-31`.
pub(crate) fn begins_with_date(text: &str) -> bool {
    let fits = |(own, wanted): (u8, u8)| if wanted == b'-' { own == wanted } else { own.is_ascii_digit() };
    text.len() >= 10 && text.bytes().zip(*b"0000-00-00").all(fits)
}

/// Whether the text is a date in some country's form, such as `31.1.2026`.
pub(crate) fn is_local_date(text: &str) -> bool {
    let parts: Vec<_> = text.split(['.', '/', '-']).map(str::len).collect();
    text.bytes().all(|byte| byte.is_ascii_digit() || b"./-".contains(&byte))
        && matches!(parts[..], [1 | 2, 1 | 2, 2 | 4] | [4, 1 | 2, 1 | 2])
        && !begins_with_date(text)
}

/// `B2` comes before `B10`.
pub(crate) fn natural_order(one: &str, other: &str) -> Ordering {
    compare((one, 0), (other, 0))
}

/// Sorts by a text, then by a number. No two results have the same key.
pub(crate) type SortKey<'a> = (&'a str, u128);

/// Compares numbers within the texts by their length first, so that B2 comes before B10.
pub(crate) fn compare(a: SortKey<'_>, b: SortKey<'_>) -> Ordering {
    let common = a.0.bytes().zip(b.0.bytes()).take_while(|(a, b)| a == b).count();
    let (rest_a, rest_b) = (&a.0.as_bytes()[common..], &b.0.as_bytes()[common..]);
    let [digits_a, digits_b] =
        [rest_a, rest_b].map(|rest| rest.iter().take_while(|byte| byte.is_ascii_digit()).count());
    let is_in_number = a.0.as_bytes()[..common].last().is_some_and(u8::is_ascii_digit) || digits_a.min(digits_b) > 0;
    let by_length = if is_in_number { digits_a.cmp(&digits_b) } else { Ordering::Equal };
    by_length.then(rest_a.first().cmp(&rest_b.first())).then(a.1.cmp(&b.1))
}
