//! Parses human-readable sizes, durations and pairs.

use bytesize::ByteSize;
use serde::{Deserialize, Deserializer, de};
use std::{fmt, str::FromStr, time::Duration};

/// A number of bytes, written as such or with a unit: `"10 GiB"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Size(pub(crate) u64);

impl FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = |_| {
            format!(
                "'{text}' is not a valid size: expected a number of bytes, or a number with a unit such as \"10 GiB\""
            )
        };
        text.trim().parse::<ByteSize>().map(|size| Self(size.as_u64())).map_err(invalid)
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl de::Visitor<'_> for Visitor {
            type Value = Size;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number of bytes, or a string such as \"10 GiB\"")
            }

            fn visit_i64<E: de::Error>(self, value: i64) -> Result<Size, E> {
                u64::try_from(value).map(Size).map_err(|_| E::custom("a size cannot be negative"))
            }

            fn visit_u64<E: de::Error>(self, value: u64) -> Result<Size, E> {
                Ok(Size(value))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Size, E> {
                text.parse().map_err(E::custom)
            }
        }
        deserializer.deserialize_any(Visitor)
    }
}

/// A duration in the format of [`parse_duration`]. In a server's settings `m` is minutes, so that older ones still start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct ConfigDuration(pub(crate) Duration);

impl TryFrom<String> for ConfigDuration {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let text = text.trim();
        match count_before_m(text) {
            Some(count) if text.ends_with('m') => parse_duration(&format!("{count}min")).map(Self),
            _ => parse_duration(text).map(Self),
        }
    }
}

/// The seconds of each unit, its name and its short forms, the longest first. Months and years are never shorter than the
/// calendar's, because retention periods are minimums.
const UNITS: [(u64, &str, &[&str]); 7] = [
    (366 * DAY_S, "year", &["y"]),
    (31 * DAY_S, "month", &["mo"]),
    (7 * DAY_S, "week", &["w"]),
    (DAY_S, "day", &["d"]),
    (3_600, "hour", &["h"]),
    (60, "minute", &["min"]),
    (1, "second", &["s", "sec"]),
];
const DAY_S: u64 = 86_400;

fn count_before_m(text: &str) -> Option<u64> {
    text.strip_suffix(['m', 'M'])?.trim().parse().ok()
}

/// Refuses the unit `m`, which is minutes to some people and months to others.
pub(crate) fn refuse_m(text: &str) -> Result<(), String> {
    match count_before_m(text) {
        Some(count) => Err(format!("'{text}' is ambiguous: write {count}min for minutes, or {count}mo for months")),
        None => Ok(()),
    }
}

/// Parses a duration such as `90s`, `30min`, `12h`, `7d`, `6mo` or `10 years`.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let invalid = || {
        format!("'{text}' is not a valid duration: expected a value such as 90s, 30min, 12h, 7d, 6mo (months) or 10y")
    };
    refuse_m(text)?;
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or_else(invalid)?);
    let number: u64 = number.trim().parse().map_err(|_| invalid())?;
    let unit = unit.to_lowercase();
    let is_named = |(_, name, short): &&(u64, &str, &[&str])| {
        short.contains(&unit.as_str()) || unit.strip_suffix('s').unwrap_or(&unit) == *name
    };
    let (seconds, ..) = UNITS.iter().find(is_named).ok_or_else(invalid)?;
    number.checked_mul(*seconds).map(Duration::from_secs).ok_or_else(invalid)
}

/// Says a period in the largest unit that fits it exactly.
pub(crate) fn period_in_words(seconds: u64) -> String {
    let fits = |(len, ..): &&(u64, &str, &[&str])| seconds >= *len && seconds.is_multiple_of(*len);
    let Some((len, name, _)) = UNITS.iter().find(fits) else { return "0 seconds".to_owned() };
    let plural = if seconds == *len { "" } else { "s" };
    let days = if *len > 7 * DAY_S { format!(" ({} days)", seconds / DAY_S) } else { String::new() };
    format!("{} {name}{plural}{days}", seconds / len)
}

/// Returns a parser of whole numbers. That of clap states its range in Rust's notation.
pub(crate) fn from_one_to<T>(max: T) -> impl Fn(&str) -> Result<T, String> + Clone
where
    T: Copy + FromStr + From<u8> + PartialOrd + fmt::Display,
{
    move |text| match text.parse() {
        Ok(number) if (T::from(1)..=max).contains(&number) => Ok(number),
        _ => Err(format!("expected a whole number from 1 to {max}")),
    }
}

/// Reads `key=value`.
pub(crate) fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.trim().to_owned())),
        _ => Err(format!("'{text}' is not of the form key=value")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_durations_are_parsed() {
        assert_eq!("10 GiB".parse(), Ok(Size(10 << 30)));
        assert_eq!("4096".parse(), Ok(Size(4096)));
        assert_eq!(["1", "16"].map(from_one_to(16_u32)), [Ok(1), Ok(16)]);
        for text in ["0", "17", "many"] {
            assert_eq!(from_one_to(16_u32)(text).unwrap_err(), "expected a whole number from 1 to 16");
        }
        assert!("ten".parse::<Size>().is_err());
        assert_eq!(parse_duration("12h"), Ok(Duration::from_secs(43_200)));
        for (text, words) in [
            ("6min", "6 minutes"),
            ("6mo", "6 months (186 days)"),
            ("1 Month", "1 month (31 days)"),
            ("90s", "90 seconds"),
            ("10y", "10 years (3660 days)"),
        ] {
            assert_eq!(period_in_words(parse_duration(text).unwrap().as_secs()), words);
        }
        for text in ["", "h", "12", "6M", "6ms", "1,5h", "-1h", "é", "99999999999999999999d"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn m_is_refused_except_in_the_settings_of_a_server() {
        for text in ["6m", "6 m", "6M"] {
            assert!(parse_duration(text).unwrap_err().ends_with("write 6min for minutes, or 6mo for months"), "{text}");
        }
        let setting = |text: &str| ConfigDuration::try_from(text.to_owned()).map(|period| period.0.as_secs());
        assert_eq!(["6m", " 6 m ", "6min"].map(setting), [Ok(360), Ok(360), Ok(360)]);
        assert!(setting("6M").is_err());
    }
}
