//! Parses the numbers in vendors' texts, which scanners write in the format of their computer's locale.

use std::str::FromStr;

const UNITS: [&str; 6] = ["x", "X", "×", "um", "µm", "\u{3bc}m"];

/// Parses a number with a decimal point or comma. Surrounding spaces and quotes, a unit such as `x` or `µm`, and
/// separators between thousands are ignored. An integer may have a fraction of zero.
pub(crate) fn parse<T: FromStr>(text: &str) -> Option<T> {
    let text = text.trim_matches(|letter: char| letter.is_whitespace() || matches!(letter, '"' | '\'' | '\u{feff}'));
    let text = UNITS.iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(text).trim_end();
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    // The last separator is the decimal one, and only the other kind may precede it.
    let (whole, fraction) = text.rsplit_once(['.', ','])?;
    let thousands = if text[whole.len()..].starts_with(',') { '.' } else { ',' };
    let whole = whole.replace(thousands, "");
    let is_whole = fraction.bytes().all(|digit| digit == b'0');
    format!("{whole}.{fraction}").parse().ok().or_else(|| whole.parse().ok().filter(|_| is_whole))
}

/// Parses a size or magnification.
pub(crate) fn positive(text: &str) -> Option<f64> {
    parse(text).filter(|number: &f64| number.is_finite() && *number > 0.0)
}

/// Returns the micrometres in a unit of length, given by its symbol or name.
pub(crate) fn micrometres_in(unit: &str) -> Option<f64> {
    Some(match unit.trim().to_lowercase().replace("metre", "meter").trim_end_matches('s') {
        // The micro sign, the Greek letter, ImageJ's escape, and the sign in another character set.
        "µm" | "\u{3bc}m" | "\\u00b5m" | "\\u03bcm" | "\u{fffd}m" | "um" | "micron" | "micrometer" => 1.0,
        "nm" | "nanometer" => 1e-3,
        "pm" | "picometer" => 1e-6,
        "å" | "angstrom" => 1e-4,
        "mm" | "millimeter" => 1e3,
        "cm" | "centimeter" => 1e4,
        "m" | "meter" => 1e6,
        "in" | "inch" => 25_400.0,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_a_number_give_one_value() {
        for text in ["0.25", "0,250000", " \"0,25\" ", "0.25 µm", "0,25um", "2,5E-01", "+,25"] {
            assert_eq!(positive(text), Some(0.25), "{text}");
        }
        for text in ["1234", "1234,0", "1.234,00", "1,234.00", "1234x", "1234 ×"] {
            assert_eq!((parse::<u32>(text), positive(text)), (Some(1234), Some(1234.0)), "{text}");
        }
        for text in ["", "x", "1,2,3", "1.2.3", "0", "-1", "NaN", "inf", "0.25 mm"] {
            assert_eq!(positive(text), None, "{text}");
        }
        assert_eq!(parse::<u32>("1,5"), None);
    }
}
