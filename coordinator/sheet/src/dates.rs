//! Reads dates as spreadsheets write them.

use crate::{grid::Row, notation::Readings, numbers::is_digits};
use jiff::civil::{Date, Time};

const TIME_FORMATS: [&str; 4] = ["%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p"];

/// With the day first, and with the month first.
pub(crate) fn readings(cell: &str) -> Readings {
    let Some((sign, [first, second, third], time)) = parts(cell) else { return [None, None] };
    if first.len() == 4 {
        let date = written(first, second, third, time);
        return [date.clone(), date];
    }
    // No country puts the month first between dots.
    [written(third, second, first, time), if sign == '.' { None } else { written(third, first, second, time) }]
}

/// Returns the separator, the three numbers, and what follows them.
fn parts(cell: &str) -> Option<(char, [&str; 3], &str)> {
    let sign = cell.chars().find(|letter| !letter.is_ascii_digit()).filter(|sign| "./-".contains(*sign))?;
    let mut pieces = cell.splitn(3, sign).map(str::trim_start);
    let first = pieces.next()?;
    let second = pieces.next()?;
    let rest = pieces.next()?;
    let (third, time) = rest.split_once(' ').unwrap_or((rest, ""));
    let numbers = [first, second, third.trim_end_matches('.')];
    if numbers.into_iter().all(is_digits) { Some((sign, numbers, time.trim())) } else { None }
}

fn written(year: &str, month: &str, day: &str, time: &str) -> Option<String> {
    let year = year.parse().ok().filter(|year| (1850..2200).contains(year))?;
    if month.len() > 2 || day.len() > 2 {
        return None;
    }
    let date = Date::new(year, month.parse().ok()?, day.parse().ok()?).ok()?;
    if time.is_empty() {
        return Some(date.to_string());
    }
    let time = TIME_FORMATS.iter().find_map(|format| Time::strptime(format, time).ok())?;
    Some(if time == Time::midnight() { date.to_string() } else { format!("{date} {time}") })
}

/// Returns the first cell of a column of dates without centuries. A birth in 25 can lie in either.
pub(crate) fn without_century<'a>(mut figures: impl Iterator<Item = &'a Row>, column: usize) -> Option<&'a str> {
    let is_short = |row: &Row| {
        let Some((_, [first, second, third], time)) = parts(row.cell(column)) else { return false };
        third.len() == 2 && written("2000", first, second, time).or(written("2000", second, first, time)).is_some()
    };
    let first = figures.next()?;
    if is_short(first) && figures.all(is_short) { Some(first.cell(column)) } else { None }
}
