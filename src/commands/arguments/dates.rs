//! Points in time on the command line.

use crate::user_input::values::{parse_duration, refuse_m};
use microtome_proto::Timestamp;

const DAY_MS: i64 = 86_400_000;

/// Parses a date (its start in UTC), a time, or a duration before now.
pub(crate) fn parse_past(text: &str) -> Result<Timestamp, String> {
    parse(text, 0, -1)
}

/// Parses a date (its end in UTC), a time, or a duration from now.
pub(crate) fn parse_future(text: &str) -> Result<Timestamp, String> {
    let time = parse(text, DAY_MS, 1)?;
    if time < Timestamp::now() { Err(format!("{text} is in the past")) } else { Ok(time) }
}

fn parse(text: &str, ms_into_date: i64, direction: i64) -> Result<Timestamp, String> {
    let text = text.trim();
    refuse_m(text)?;
    let shift = |time: Timestamp, ms: i64| Timestamp::from_millis(time.as_millis() + ms);
    let found = match parse_duration(text) {
        Ok(duration) => i64::try_from(duration.as_millis())
            .ok()
            .filter(|ms| *ms < 1_000 * 366 * DAY_MS)
            .map(|ms| shift(Timestamp::now(), direction * ms)),
        Err(_) => Timestamp::from_rfc_3339(text)
            .or_else(|| Timestamp::from_rfc_3339(&format!("{text}T00:00:00Z")).map(|start| shift(start, ms_into_date))),
    };
    found.ok_or_else(|| format!("'{text}' is not a date such as 2026-12-31, a time such as 2026-12-31T08:00+01:00, or a duration such as 30d"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_times_and_durations_are_parsed() {
        let past = |text| parse_past(text).map(|time| time.to_string());
        assert_eq!(past("2020-02-29").unwrap(), "2020-02-29T00:00:00.000Z");
        assert_eq!(past("2020-02-29T08:00+01:00").unwrap(), "2020-02-29T07:00:00.000Z");
        assert_eq!(parse_future("2999-12-31").unwrap().to_string(), "3000-01-01T00:00:00.000Z");
        assert_eq!((Timestamp::now().millis_since(parse_past("2d").unwrap()) + 30_000) / 60_000, 2 * 24 * 60);
        assert!(parse_future("2020-02-29").unwrap_err().contains("in the past"));
        for text in ["31.12.2026", "12/31/2026", "2021-02-29", "2026-12-31T08:00", "99999y", ""] {
            assert!(past(text).unwrap_err().contains("such as 2026-12-31"), "{text}");
        }
    }
}
