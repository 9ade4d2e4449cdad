//! Attributes are stored as text. This says when such a text is a number or a date.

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
pub(super) fn begins_with_date(text: &str) -> bool {
    let fits = |(own, wanted): (u8, u8)| if wanted == b'-' { own == wanted } else { own.is_ascii_digit() };
    text.len() >= 10 && text.bytes().zip(*b"0000-00-00").all(fits)
}

/// Whether the text is a date in some country's form, such as `31.1.2026`.
pub(super) fn is_local_date(text: &str) -> bool {
    let parts: Vec<_> = text.split(['.', '/', '-']).map(str::len).collect();
    text.bytes().all(|byte| byte.is_ascii_digit() || b"./-".contains(&byte))
        && matches!(parts[..], [1 | 2, 1 | 2, 2 | 4] | [4, 1 | 2, 1 | 2])
        && !begins_with_date(text)
}

/// `B2` comes before `B10`.
pub(crate) fn natural_order(one: &str, other: &str) -> Ordering {
    crate::search::ranking::compare((one, 0), (other, 0))
}
