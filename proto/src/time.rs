//! Timestamps: Unix milliseconds in memory, RFC 3339 in UTC when serialised.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{
    borrow::Cow,
    fmt,
    sync::atomic::{AtomicI64, Ordering},
};

/// Tolerated clock skew between servers, in milliseconds. Larger skew is reported and corrected, and pauses expiry.
pub const CLOCK_TOLERANCE_MS: u64 = 5_000;

/// The clock correction is updated only if it is off by more than this many milliseconds.
const CORRECTION_STEP_MS: u64 = 2_000;

/// Offset that [`Timestamp::now`] adds to the system clock, in milliseconds.
static CORRECTION_MS: AtomicI64 = AtomicI64::new(0);

/// A point in time, to the millisecond.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Timestamp(i64);

impl Timestamp {
    /// From milliseconds since 1970-01-01T00:00:00Z.
    pub const fn from_millis(millis: i64) -> Self {
        Self(millis)
    }

    /// Milliseconds since 1970-01-01T00:00:00Z.
    pub const fn as_millis(self) -> i64 {
        self.0
    }

    /// Returns the system time, corrected if it disagrees with most servers of the cluster. Only proposers and I/O code
    /// call this; decision logic takes the time as an argument.
    pub fn now() -> Self {
        Self(Self::of_machine().0.saturating_add(CORRECTION_MS.load(Ordering::Relaxed)))
    }

    /// Returns the uncorrected system time.
    pub fn of_machine() -> Self {
        Self(jiff::Timestamp::now().as_millisecond())
    }

    /// Corrects this process's clock if the other servers differ from the system clock by more than
    /// [`CLOCK_TOLERANCE_MS`]. Returns the new offset in milliseconds, or `None` if it is unchanged.
    pub fn follow_clock(ahead_ms: i64) -> Option<i64> {
        let current_ms = CORRECTION_MS.load(Ordering::Relaxed);
        let new_ms = correction(ahead_ms, current_ms);
        CORRECTION_MS.store(new_ms, Ordering::Relaxed);
        (new_ms != current_ms).then_some(new_ms)
    }

    /// Parses a time with its offset, such as `2026-12-31T08:00+01:00`.
    pub fn from_rfc_3339(text: &str) -> Option<Self> {
        text.parse().ok().map(|time: jiff::Timestamp| Self(time.as_millisecond()))
    }

    /// Parses an HTTP date.
    pub fn from_http_date(text: &str) -> Option<Self> {
        jiff::fmt::rfc2822::parse(text).ok().map(|time| Self(time.timestamp().as_millisecond()))
    }

    /// Returns `self - other` in milliseconds.
    pub const fn offset_from(self, other: Self) -> i64 {
        self.0.saturating_sub(other.0)
    }

    /// Adds milliseconds, saturating.
    pub const fn plus_millis(self, later: u64) -> Self {
        Self(self.0.saturating_add_unsigned(later))
    }

    /// Subtracts milliseconds, saturating.
    pub const fn minus_millis(self, earlier: u64) -> Self {
        Self(self.0.saturating_sub_unsigned(earlier))
    }

    /// Formats as an HTTP date, to the second (RFC 9110, 5.6.7).
    pub fn to_http_date(self) -> String {
        let time = jiff::Timestamp::from_millisecond(self.0).unwrap_or_default();
        // Fails only for years outside 0 to 9999, which do not occur.
        jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&time).unwrap_or_default()
    }

    /// Returns `self - earlier` in milliseconds, or 0 if that is negative.
    pub fn millis_since(self, earlier: Self) -> u64 {
        u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0)
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match jiff::Timestamp::from_millisecond(self.0) {
            Ok(time) => write!(f, "{time:.3}"),
            Err(_) => f.write_str("1970-01-01T00:00:00.000Z"),
        }
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for Timestamp {
    fn schema_name() -> Cow<'static, str> {
        "Timestamp".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "format": "date-time",
            "description": "A point in time, to the millisecond: RFC 3339 in UTC.",
            "examples": ["2026-11-14T22:13:20.123Z"],
        })
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        jiff::Timestamp::deserialize(deserializer).map(|time| Self(time.as_millisecond()))
    }
}

/// Returns the new clock correction, given that other clocks are `ahead_ms` ahead of the system clock.
const fn correction(ahead_ms: i64, current_ms: i64) -> i64 {
    if ahead_ms.unsigned_abs() <= CLOCK_TOLERANCE_MS {
        0
    } else if ahead_ms.abs_diff(current_ms) <= CORRECTION_STEP_MS {
        current_ms
    } else {
        ahead_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_skew_is_not_corrected() {
        for (ahead_ms, current_ms, new_ms) in [
            (4_000, 0, 0),
            (120_000, 0, 120_000),
            (121_000, 120_000, 120_000),
            (123_000, 120_000, 123_000),
            (-300, 120_000, 0),
        ] {
            assert_eq!(correction(ahead_ms, current_ms), new_ms, "{ahead_ms}");
        }
    }

    #[test]
    fn serialises_as_rfc_3339() {
        let time = Timestamp::from_millis(1_700_000_000_123);
        let json = serde_json::to_string(&time).unwrap();
        assert_eq!(json, "\"2023-11-14T22:13:20.123Z\"");
        assert_eq!(serde_json::from_str::<Timestamp>(&json).unwrap(), time);
        assert_eq!(time.to_http_date(), "Tue, 14 Nov 2023 22:13:20 GMT");
        assert_eq!(
            Timestamp::from_http_date("Tue, 14 Nov 2023 22:13:20 GMT"),
            Some(Timestamp::from_millis(1_700_000_000_000))
        );
        assert_eq!(Timestamp::from_http_date("yesterday"), None);
        assert_eq!(time.plus_millis(5).as_millis(), 1_700_000_000_128);
    }
}
