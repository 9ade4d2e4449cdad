//! The periods after which files are deleted.

use super::optional_limit::OptionalLimit;
use crate::user_input::values::parse_duration;
use std::{str::FromStr, time::Duration};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lifetime(pub(crate) Duration);

impl Lifetime {
    pub(crate) const fn seconds(self) -> u64 {
        self.0.as_secs()
    }
}

impl FromStr for Lifetime {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_duration(text).map(Self)
    }
}

/// Returns the seconds of an option that may be left out or be 'none'.
#[expect(clippy::option_option, reason = "it is the field of a patch")]
pub(crate) fn changed(option: Option<OptionalLimit<Lifetime>>) -> Option<Option<u64>> {
    option.map(|OptionalLimit(lifetime)| lifetime.map(Lifetime::seconds))
}
