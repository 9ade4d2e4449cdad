//! Five-field cron expressions, in UTC or in the time zone that `CRON_TZ=` names before them.
//!
//! When the clocks change, a fixed hour that is skipped runs at the change, and one that is repeated runs only the first time.
//! An expression for every hour follows the real time.

use chrono::{DateTime, Utc};
use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use jiff::tz::{AmbiguousOffset, TimeZone};
use microtome_proto::Timestamp;

/// Maximum length of an expression in bytes.
const LEN_MAX: usize = 200;
const FORM: &str = "write minute, hour, day of the month, month and day of the week, such as '30 2 * * 1-5', or one of @hourly, @daily, @weekly, @monthly and @yearly. Times are in UTC, unless it begins like 'CRON_TZ=Europe/Berlin'";

const FIELDS: &str = "its fields take 0-59, 0-23, 1-31, 1-12 and 0-7. A range goes upwards, as in '22-23,0-2', and a \
    step follows a star or a range, as in '5-55/10'";

struct Expression<'a> {
    zone: TimeZone,
    cron: Cron,
    fields: Vec<&'a str>,
}

fn parse(text: &str) -> Result<Expression<'_>, String> {
    if text.len() > LEN_MAX {
        return Err(format!("a cron expression must not exceed {LEN_MAX} bytes"));
    }
    let mut fields: Vec<_> = text.split_whitespace().collect();
    let mut zone = TimeZone::UTC;
    if let Some(("CRON_TZ" | "TZ", name)) = fields.first().and_then(|first| first.split_once('=')) {
        // A short name such as `EST` has no summer time, and `Etc/GMT+1` is an hour behind.
        let is_place = matches!(&*name.to_lowercase(), "utc" | "etc/utc")
            || (name.contains('/') && !name.to_lowercase().starts_with("etc/"));
        zone = match TimeZone::get(name) {
            Ok(zone) if is_place => zone,
            _ => {
                return Err(format!(
                    "'{name}' is not taken as a time zone: name a place, such as Europe/Berlin or America/New_York"
                ));
            }
        };
        fields.remove(0);
    }
    if fields == ["@hourly"] {
        fields = vec!["0", "*", "*", "*", "*"];
    }
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
    match parser.parse(&fields.join(" ")) {
        Ok(cron) => Ok(Expression { zone, cron, fields }),
        Err(_) if fields.len() == 5 => Err(format!("invalid cron expression '{text}': {FIELDS}")),
        Err(_) => Err(format!("invalid cron expression '{text}': {FORM}")),
    }
}

/// Like [`next`], but refuses what would not mean what it seems to. Stored expressions keep their meaning.
///
/// # Errors
/// Returns a message for the user.
pub fn first(cron: &str, after: Timestamp) -> Result<Option<Timestamp>, String> {
    let expression = parse(cron)?;
    if let Some(surprise) = expression.surprise() {
        return Err(format!("'{cron}' would not do what it seems to: {surprise}"));
    }
    Ok(expression.next(after))
}

/// Returns the first occurrence after `after`, or `None` if there is none (30 February, for example).
///
/// # Errors
/// Returns a message for the user if the expression is invalid.
pub fn next(cron: &str, after: Timestamp) -> Result<Option<Timestamp>, String> {
    Ok(parse(cron)?.next(after))
}

impl Expression<'_> {
    fn surprise(&self) -> Option<String> {
        let [_, _, day, _, weekday] = self.fields[..] else { return None };
        let is_any = |field| matches!(field, "*" | "?");
        if !is_any(day) && !is_any(weekday) && !weekday.starts_with('+') {
            return Some(format!(
                "it would run on those days of the month, and also on those days of the week. For days that are both, write '+{weekday}'. Otherwise make two schedules"
            ));
        }
        let periods = [(0_u32, 59, "hour"), (0, 23, "day"), (1, 31, "month"), (1, 12, "year"), (0, 6, "week")];
        for (field, (first, last, period)) in self.fields.iter().zip(periods) {
            let len = last - first + 1;
            for (range, step) in field.split(',').filter_map(|part| part.split_once('/')) {
                let step: u32 = step.parse().ok()?;
                if step > len || (range == "*" && !len.is_multiple_of(step)) {
                    let values: Vec<_> =
                        (first..=last).step_by(step.max(1) as usize).map(|value| value.to_string()).collect();
                    return Some(format!(
                        "a step of {step} begins anew with each {period}. If you mean '{}', write that",
                        values.join(",")
                    ));
                }
            }
        }
        None
    }

    /// Searches from one change of the clocks to the next, between which local time is simple.
    fn next(&self, after: Timestamp) -> Option<Timestamp> {
        let is_every_hour = matches!(self.fields.get(1), Some(&("*" | "*/1" | "0-23")));
        let instant = |seconds| jiff::Timestamp::from_second(seconds).ok();
        let mut from = after.as_millis().div_euclid(1_000);
        let mut offset = self.zone.to_offset(instant(from)?);
        let mut changes = self.zone.following(instant(from)?).peekable();
        loop {
            let shift = i64::from(offset.seconds());
            let local =
                self.cron.find_next_occurrence(&DateTime::<Utc>::from_timestamp(from + shift, 0)?, false).ok()?;
            let found = instant(local.timestamp() - shift)?;
            let kind = self.zone.to_ambiguous_timestamp(offset.to_datetime(found)).offset();
            if let Some(change) = changes.next_if(|change| change.timestamp() <= found) {
                let is_skipped =
                    local.timestamp() < change.timestamp().as_second() + i64::from(change.offset().seconds());
                if is_skipped && !is_every_hour {
                    return Some(Timestamp::from_millis(change.timestamp().as_millisecond()));
                }
                from = change.timestamp().as_second() - 1;
                offset = change.offset();
            } else if !is_every_hour && matches!(kind, AmbiguousOffset::Fold { after, .. } if after == offset) {
                from = found.as_second();
            } else {
                return Some(Timestamp::from_millis(found.as_millisecond()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Timestamp {
        serde_json::from_value(serde_json::json!(text)).unwrap()
    }

    #[test]
    fn next_returns_the_next_occurrence() {
        for (cron, after, expected) in [
            ("30 2 * * *", "2026-12-18T02:30:00.000Z", Some("2026-12-19T02:30:00.000Z")),
            ("30 2 * * 1-5", "2026-12-18T10:00:00.000Z", Some("2026-12-21T02:30:00.000Z")),
            ("*/15 * * * *", "2026-12-31T23:46:10.500Z", Some("2027-01-01T00:00:00.000Z")),
            ("0 0 29 2 *", "2026-12-18T00:00:00.000Z", Some("2028-02-29T00:00:00.000Z")),
            ("0 0 30 2 *", "2026-12-18T00:00:00.000Z", None),
        ] {
            assert_eq!(next(cron, at(after)).unwrap(), expected.map(at), "{cron}");
        }
    }

    #[test]
    fn invalid_expressions_are_rejected() {
        for cron in ["", "every day", "60 * * * *", "* * * *", "0 0 0 * * *", "0 0 * * * 2027"] {
            assert!(next(cron, Timestamp::default()).unwrap_err().contains("invalid cron expression"), "{cron}");
        }
    }

    #[test]
    fn changing_clocks_neither_skip_nor_repeat_a_fixed_time() {
        let time = |text: &str| serde_json::from_value::<Timestamp>(format!("2027-{text}:00Z").into()).unwrap();
        for (cron, times) in [
            ("30 2 * * *", ["03-27T01:30", "03-28T01:00", "03-29T00:30"]),
            ("30 2 * * *", ["10-30T00:30", "10-31T00:30", "11-01T01:30"]),
            ("30 * * * *", ["10-31T00:30", "10-31T01:30", "10-31T02:30"]),
            ("30 * * * *", ["03-28T00:30", "03-28T01:30", "03-28T02:30"]),
            ("0 9 1 2,7,12 *", ["02-01T08:00", "07-01T07:00", "12-01T08:00"]),
            ("0 9 1-7 * +1", ["01-04T08:00", "02-01T08:00", "03-01T08:00"]),
        ] {
            for pair in times.windows(2) {
                assert_eq!(
                    first(&format!("CRON_TZ=Europe/Berlin {cron}"), time(pair[0])),
                    Ok(Some(time(pair[1]))),
                    "{cron}"
                );
            }
        }
    }

    #[test]
    fn only_new_expressions_are_refused_for_a_surprise() {
        for cron in ["*/90 * * * *", "*/45 * * * *", "0 */36 * * *", "0 9 */2 * 1", "0 9 1-7 * 1"] {
            assert!(first(cron, Timestamp::default()).unwrap_err().contains("seems"), "{cron}");
            assert!(next(cron, Timestamp::default()).is_ok(), "{cron}");
        }
        assert!(first("@midnight", Timestamp::default()).unwrap_err().contains("@daily"));
        assert!(first("TZ=EST 0 9 * * *", Timestamp::default()).unwrap_err().contains("name a place"));
    }
}
