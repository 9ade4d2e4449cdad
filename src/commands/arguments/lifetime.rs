//! The periods after which files are deleted. A mistake in one cannot be undone, because expired files skip the trash.

use super::optional_limit::OptionalLimit;
use crate::{
    commands::Context,
    terminal::note,
    user_input::values::{parse_duration, period_in_words},
};
use std::{str::FromStr, time::Duration};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lifetime {
    duration: Duration,
    /// Whether its unit is `m`.
    may_mean_months: bool,
}

impl FromStr for Lifetime {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self { duration: parse_duration(text)?, may_mean_months: text.ends_with('m') })
    }
}

/// Asks a person whether `m` means minutes. Scripts keep working, with a warning.
pub(crate) fn confirmed(context: &Context, lifetime: Option<Lifetime>) -> anyhow::Result<Option<Duration>> {
    let Some(Lifetime { duration, may_mean_months }) = lifetime else { return Ok(None) };
    if may_mean_months {
        let count = duration.as_secs() / 60;
        note(&format!(
            "'{count}m' means {count} minutes, after which files are deleted for good. Write {count}mo for months, or {count}min for minutes"
        ));
        anyhow::ensure!(context.terminal.goes_on()?, "nothing was changed");
    }
    Ok(Some(duration))
}

/// Like [`confirmed`], in seconds, for an option that may be left out or be 'none'.
#[expect(clippy::option_option, reason = "it is the field of a patch")]
pub(crate) fn changed(
    context: &Context,
    option: Option<OptionalLimit<Lifetime>>,
) -> anyhow::Result<Option<Option<u64>>> {
    let Some(OptionalLimit(lifetime)) = option else { return Ok(None) };
    Ok(Some(confirmed(context, lifetime)?.map(|period| period.as_secs())))
}

pub(crate) fn after_arrival(seconds: u64) -> String {
    format!("new files are deleted for good {} after they arrive", period_in_words(seconds))
}

pub(crate) fn after_last_read(seconds: u64) -> String {
    format!("new files are deleted for good once nobody has read them for {}", period_in_words(seconds))
}
