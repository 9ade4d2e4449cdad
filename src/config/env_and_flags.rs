//! Parses settings from environment variables and flags.

use crate::{
    terminal::{size, span},
    user_input::values::{ConfigDuration, Size, parse_pair},
};
use std::{collections::BTreeMap, fmt::Debug};

/// A setting that can be parsed from a variable or a flag.
pub(super) trait FromText: Sized + Debug {
    fn from_text(text: &str) -> Result<Self, String>;

    /// Formats the value for display.
    fn describe(&self) -> String {
        format!("{self:?}")
    }

    /// Returns a warning if the value, written as `text`, looks like a mistake.
    fn warning(&self, _text: &str) -> Option<String> {
        None
    }
}

/// A smaller size without a unit is probably a mistake.
const PLAIN_SIZE_MIN: u64 = 1 << 20;

macro_rules! from_text {
    ($($number:ty),*) => {$(
        impl FromText for $number {
            fn from_text(text: &str) -> Result<Self, String> {
                text.trim().parse().map_err(|_| format!("'{text}' is not an integer in the allowed range"))
            }
        }
    )*};
}

from_text!(u32, u64, usize);

impl FromText for bool {
    fn from_text(text: &str) -> Result<Self, String> {
        text.trim().parse().map_err(|_| format!("'{text}' is neither 'true' nor 'false'"))
    }
}

impl FromText for Size {
    fn from_text(text: &str) -> Result<Self, String> {
        text.parse()
    }

    fn describe(&self) -> String {
        size(self.0)
    }

    fn warning(&self, text: &str) -> Option<String> {
        let number = text.trim_matches(['"', '\'', ' ']);
        let is_plain = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
        (is_plain && (1..PLAIN_SIZE_MIN).contains(&self.0))
            .then(|| format!("{number} is taken as {number} bytes: write a unit, \"{number} GiB\" for example"))
    }
}

impl FromText for ConfigDuration {
    fn from_text(text: &str) -> Result<Self, String> {
        Self::try_from(text.to_owned())
    }

    fn describe(&self) -> String {
        span(self.0.as_secs())
    }
}

impl FromText for String {
    fn from_text(text: &str) -> Result<Self, String> {
        Ok(text.to_owned())
    }

    fn describe(&self) -> String {
        self.clone()
    }
}

impl FromText for Vec<u8> {
    fn from_text(text: &str) -> Result<Self, String> {
        let number = |text: &String| text.parse().map_err(|_| format!("'{text}' is not a number from 0 to 255"));
        comma_list(text).iter().map(number).collect()
    }
}

impl FromText for Vec<String> {
    fn from_text(text: &str) -> Result<Self, String> {
        Ok(comma_list(text))
    }

    fn describe(&self) -> String {
        self.join(", ")
    }
}

impl FromText for BTreeMap<String, String> {
    fn from_text(text: &str) -> Result<Self, String> {
        comma_list(text).iter().map(|pair| parse_pair(pair)).collect()
    }

    fn describe(&self) -> String {
        self.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(", ")
    }
}

pub(super) fn comma_list(text: &str) -> Vec<String> {
    text.split(',').map(|part| part.trim().to_owned()).filter(|part| !part.is_empty()).collect()
}
