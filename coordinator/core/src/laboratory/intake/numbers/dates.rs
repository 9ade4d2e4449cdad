//! Recognises the dates, times and UUIDs in a name, which must not pass for numbers.

use super::runs::{Run, groups, without_separators};
use std::ops::RangeInclusive;

const UUID_GROUPS: [usize; 5] = [8, 4, 4, 4, 12];

pub(super) fn mark_stamps(runs: &mut [Run]) {
    let mut at = 0;
    let mut follows_stamp = false;
    while at < runs.len() {
        let len = stamp_len(&runs[at..], follows_stamp);
        let stamp = &mut runs[at..at + len];
        let is_sure = follows_stamp || stamp.iter().any(|run| run.width() > 2);
        for run in stamp {
            run.is_stamp = true;
            run.is_surely_stamp = is_sure;
        }
        follows_stamp = len > 0;
        at += len.max(1);
    }
}

/// Returns the number of runs of the stamp with which `runs` begin, or 0.
fn stamp_len(runs: &[Run], follows_stamp: bool) -> usize {
    if runs[0].is_attached && !follows_stamp {
        return 0;
    }
    if let Some(len) = uuid_len(runs) {
        return len;
    }
    match runs {
        [first, second, third, ..]
            if second.separator == third.separator && is_date_or_time(&first.text, &second.text, &third.text) =>
        {
            3
        }
        [year, month, ..] if is_full_year(&year.text) && is_pair(&month.text, 1..=12) => 2,
        [year, day, time, ..] if may_be_time(&time.text) && is_compact_date(&format!("{}{}", year.text, day.text)) => 3,
        [only, ..] if is_compact_date(&only.text) => 1,
        [only, ..] if follows_stamp && (only.text == "t" || may_be_time(&only.text)) => 1,
        [hour, minute, ..] if follows_stamp && is_pair(&hour.text, 0..=23) && is_pair(&minute.text, 0..=59) => 2,
        _ => 0,
    }
}

fn uuid_len(runs: &[Run]) -> Option<usize> {
    let mut groups = groups(runs);
    let mut len = 0;
    for width in UUID_GROUPS {
        let group = groups.next()?;
        let text = without_separators(group);
        if text.len() != width || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        len += group.len();
    }
    Some(len)
}

fn is_date_or_time(first: &str, second: &str, third: &str) -> bool {
    let is_day = |text: &str| text.len() <= 2 && matches!(text.parse(), Ok(1..=31_u8));
    let has_full_year = (is_full_year(first) && is_day(third)) || (is_day(first) && is_full_year(third));
    (has_full_year && is_day(second)) || (is_pair(first, 0..=31) && is_pair(second, 0..=59) && is_pair(third, 0..=59))
}

fn is_pair(text: &str, range: RangeInclusive<u8>) -> bool {
    text.len() == 2 && text.parse().is_ok_and(|number| range.contains(&number))
}

pub(super) fn is_full_year(text: &str) -> bool {
    text.len() == 4 && matches!(text.parse(), Ok(1950..=2059_u16))
}

/// `20261201`, with or without a time after it, and `01122026`.
fn is_compact_date(text: &str) -> bool {
    if !text.is_ascii() || !matches!(text.len(), 8 | 12 | 14) {
        return false;
    }
    let is_year_first = is_full_year(&text[..4]) && is_pair(&text[4..6], 1..=12) && is_pair(&text[6..8], 1..=31);
    is_year_first || (is_pair(&text[..2], 1..=31) && is_pair(&text[2..4], 1..=31) && is_full_year(&text[4..]))
}

/// `101530` and `261201`, which may just as well be numbers.
pub(super) fn may_be_time(text: &str) -> bool {
    text.is_ascii() && text.len() == 6 && is_date_or_time(&text[..2], &text[2..4], &text[4..])
}

/// `2612011015` and `261201101530`, which may just as well be barcodes.
pub(super) fn may_be_date_and_time(text: &str) -> bool {
    let ranges = [0..=99, 1..=12, 1..=31, 0..=23, 0..=59, 0..=59];
    text.is_ascii()
        && matches!(text.len(), 10 | 12)
        && (0..text.len()).step_by(2).zip(ranges).all(|(at, range)| is_pair(&text[at..at + 2], range))
}
