//! Finds what a failed program has said last, for lists that have no room for its log.

use crate::data::records::runs::RunRecord;
use microtome_proto::{run::EXIT_CODE_REASON, text::one_line};

/// A message may go on after the line that names the error, and R closes with lines of its own.
const SEARCHED_LINES: usize = 6;
const CHARS_MAX: usize = 400;

impl RunRecord {
    pub(crate) fn reason_with_last_error(&self) -> Option<String> {
        let reason = self.reason.as_ref()?;
        if reason.contains(EXIT_CODE_REASON)
            && let Some(error) = last_error(&self.logs.stderr).or_else(|| last_error(&self.logs.stdout))
        {
            return Some(format!("{error:.CHARS_MAX$} ({reason})"));
        }
        Some(reason.clone())
    }
}

fn last_error(log: &str) -> Option<String> {
    // Progress bars end their lines with a carriage return alone.
    let mut lines: Vec<_> =
        log.rsplit(['\n', '\r']).filter(|line| !line.trim().is_empty()).take(SEARCHED_LINES).collect();
    lines.truncate(1 + lines.iter().position(|line| names_an_error(line)).unwrap_or(0));
    let words: Vec<_> = lines.iter().rev().flat_map(|line| line.split_whitespace()).collect();
    if words.is_empty() { None } else { Some(one_line(&words.join(" "))) }
}

fn names_an_error(line: &str) -> bool {
    let first_word = line.split([' ', ':']).next().unwrap_or_default().to_lowercase();
    first_word.ends_with("error") || first_word.ends_with("exception")
}

#[cfg(test)]
mod tests {
    use super::last_error;

    #[test]
    fn the_last_error_is_found_in_the_logs_of_several_languages() {
        for (log, expected) in [
            ("Traceback:\n  raise KeyError(x)\nKeyError: 'mpp'\n", "KeyError: 'mpp'"),
            ("loading\nError in f() :\n  no tissue\nExecution halted\n", "Error in f() : no tissue Execution halted"),
            ("10 %\r20 %\rNo patch has tissue.\r\n\r\n", "No patch has tissue."),
        ] {
            assert_eq!(last_error(log).unwrap(), expected);
        }
        assert_eq!(last_error(" \n"), None);
    }
}
