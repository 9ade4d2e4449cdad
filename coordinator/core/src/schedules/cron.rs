//! Five-field cron expressions, evaluated in UTC.

use chrono::{DateTime, Utc};
use croner::{
    Cron,
    parser::{CronParser, Seconds, Year},
};
use microtome_proto::Timestamp;

/// Maximum length of an expression in bytes.
const LEN_MAX: usize = 200;

fn parse(cron: &str) -> Result<Cron, String> {
    if cron.len() > LEN_MAX {
        return Err(format!("a cron expression must not exceed {LEN_MAX} bytes"));
    }
    let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
    parser.parse(cron).map_err(|error| format!("invalid cron expression '{cron}': {error}"))
}

/// Returns the first occurrence after `after`, or `None` if there is none (30 February, for example).
///
/// # Errors
/// Returns a message for the user if the expression is invalid.
pub fn next(cron: &str, after: Timestamp) -> Result<Option<Timestamp>, String> {
    let cron = parse(cron)?;
    let Some(after) = DateTime::<Utc>::from_timestamp_millis(after.as_millis()) else { return Ok(None) };
    Ok(cron.find_next_occurrence(&after, false).ok().map(|next| Timestamp::from_millis(next.timestamp_millis())))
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
}
