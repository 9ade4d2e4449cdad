//! A limit that 'none' removes.

/// A limit, or `None` if the argument was 'none'.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OptionalLimit<T>(pub(crate) Option<T>);

pub(crate) fn or_none<T: std::str::FromStr>(text: &str) -> Result<OptionalLimit<T>, T::Err> {
    if ["none", "never"].iter().any(|word| text.eq_ignore_ascii_case(word)) {
        Ok(OptionalLimit(None))
    } else {
        text.parse().map(|value| OptionalLimit(Some(value)))
    }
}
