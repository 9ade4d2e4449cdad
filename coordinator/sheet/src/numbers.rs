//! Reads numbers as spreadsheets write them. The digits stay as they are, so `00123` keeps its zeros.

use crate::notation::Readings;

/// Besides point and comma, countries group thousands by these. A plain space is more likely part of an identifier.
const GROUP_SIGNS: [char; 4] = ['\'', '’', '\u{a0}', '\u{202f}'];

/// With a decimal point, and with a decimal comma.
pub(crate) fn readings(cell: &str) -> Readings {
    [read(cell, '.', ','), read(cell, ',', '.')]
}

/// Beside `1,2,3`, a cell `1,2` is no number.
pub(crate) fn is_list(cell: &str) -> bool {
    cell.split(',').count() > 2 && cell.split(',').all(is_digits)
}

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn read(cell: &str, decimal_sign: char, group_sign: char) -> Option<String> {
    let unsigned = cell.strip_prefix(['-', '−']).unwrap_or(cell);
    if !unsigned.starts_with(|letter: char| letter.is_ascii_digit()) {
        return None;
    }
    let (figure, ending) = unsigned.split_at(unsigned.find(['%', 'E', 'e']).unwrap_or(unsigned.len()));
    if !ending.is_empty() && ending != "%" && ending[1..].parse::<i16>().is_err() {
        return None;
    }
    let mut parts = figure.trim_end().splitn(2, decimal_sign);
    let whole = parts.next()?;
    let fraction = parts.next();
    let mut groups = whole
        .split(|letter| letter == group_sign || GROUP_SIGNS.contains(&letter) || (letter == ' ' && fraction.is_some()));
    let first = groups.next().filter(|first| is_digits(first))?;
    let mut number = [if unsigned.len() < cell.len() { "-" } else { "" }, first].concat();
    for group in groups {
        if group.len() != 3 || !is_digits(group) || first.len() > 3 || first.starts_with('0') {
            return None;
        }
        number += group;
    }
    if let Some(fraction) = fraction {
        if !is_digits(fraction) {
            return None;
        }
        number.extend([".", fraction]);
    }
    Some(number + ending)
}
