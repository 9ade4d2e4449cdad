//! Strict number parsing. The standard parsers also accept signs, exponents and infinities, which IIIF does not.

/// Parses digits, saturating on overflow.
pub(super) fn integer(text: &str) -> Option<u64> {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    digits.then(|| text.parse().unwrap_or(u64::MAX))
}

/// Parses an integer, or a decimal with digits on both sides of the point.
pub(super) fn decimal(text: &str) -> Option<f64> {
    let (before, after) = text.split_once('.').unwrap_or((text, "0"));
    integer(before).and(integer(after))?;
    text.parse().ok()
}

/// Parses exactly `N` comma-separated numbers.
pub(super) fn list<T: Copy + Default, const N: usize>(
    text: &str,
    number: impl Fn(&str) -> Option<T>,
) -> Option<[T; N]> {
    let mut numbers = [T::default(); N];
    let mut parts = text.split(',');
    for into in &mut numbers {
        *into = number(parts.next()?)?;
    }
    parts.next().is_none().then_some(numbers)
}

/// Returns `value * by / of`, rounded to the nearest integer.
pub(super) fn mul_div(value: u64, by: u64, of: u64) -> u64 {
    let (value, by, of) = (u128::from(value), u128::from(by), u128::from(of).max(1));
    u64::try_from((value * by + of / 2) / of).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_digits_and_at_most_one_point_between_them() {
        for (text, value) in [("0", 0.0), ("41.6", 41.6), ("007", 7.0), ("0.05", 0.05), ("100.0", 100.0)] {
            assert_eq!(decimal(text), Some(value), "{text}");
        }
        for text in ["", ".", ".5", "5.", "-1", "+1", "1e3", "inf", "nan", "1.2.3", "1,2", " 1", "١", "0x1"] {
            assert_eq!(decimal(text), None, "{text}");
        }
        assert_eq!(integer("99999999999999999999999"), Some(u64::MAX));
        assert_eq!(decimal(&"9".repeat(400)), Some(f64::INFINITY));
        assert_eq!((integer("1.0"), integer("")), (None, None));
        assert_eq!(list("1,2,3", integer), Some([1, 2, 3]));
        for text in ["1,2", "1,2,3,", "1,2,3,4", ",2,3", "1 ,2,3"] {
            assert_eq!(list::<u64, 3>(text, integer), None, "{text}");
        }
        assert_eq!((mul_div(3, 1, 2), mul_div(u64::MAX, u64::MAX, 1), mul_div(1, 1, 0)), (2, u64::MAX, 1));
    }
}
