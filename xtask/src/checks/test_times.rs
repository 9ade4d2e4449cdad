//! Collects the time of each test from the output of the three test runners, and prints the slowest.

use super::{cargo_test, folder, log_file, record::Record, selection::Selection};
use crate::{Outcome, package::failed};
use std::fs;

const SHOWN: usize = 20;

pub(super) fn report(selection: &Selection, record: &Record) -> Outcome {
    let mut times = Vec::new();
    for check in record.passed_checks() {
        let log = fs::read_to_string(log_file(&check)).unwrap_or_default();
        let mut tests: Vec<_> = log.lines().filter_map(time_in).collect();
        if tests.is_empty() {
            tests.push((record.took(&check).unwrap_or_default().as_secs_f64(), ""));
        }
        for (seconds, test) in tests {
            times.push((seconds, format!("{check} {test}")));
        }
    }
    times.sort_by(|a, b| b.0.total_cmp(&a.0));
    let line = |(seconds, name): &(f64, String)| format!("{seconds:6.1} s  {}\n", name.trim_end());
    let file = folder().join("times.txt");
    fs::write(&file, times.iter().map(line).collect::<String>()).map_err(failed(&file))?;

    times.retain(|(_, name)| {
        selection.includes(name) || selection.is_after_cargo_test && name.starts_with(cargo_test::NAME)
    });
    eprintln!("\nThe slowest of the checks that have passed. {} has all.", file.display());
    eprint!("{}", times.iter().take(SHOWN).map(line).collect::<String>());
    Ok(())
}

/// Returns the seconds and the name, if the line gives the time of a test.
fn time_in(line: &str) -> Option<(f64, &str)> {
    if let Some(of_rust) = line.strip_prefix("test ") {
        let (name, time) = of_rust.strip_suffix("s>")?.split_once(" ... ok <")?;
        return Some((time.parse().ok()?, name));
    }
    if let Some(of_node) = line.trim_start().strip_prefix("✔ ") {
        let (name, time) = of_node.strip_suffix("ms)")?.rsplit_once(" (")?;
        return Some((time.parse::<f64>().ok()? / 1000.0, name));
    }
    let (time, of_pytest) = line.split_once("s call ")?;
    Some((time.parse().ok()?, of_pytest.split_once("::")?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_from_each_runner() {
        assert_eq!(time_in("test upload::resumes ... ok <1.500s>"), Some((1.5, "upload::resumes")));
        assert_eq!(time_in("✔ a slide (large) opens (2500ms)"), Some((2.5, "a slide (large) opens")));
        assert_eq!(time_in("3.25s call     test_a.py::test_page[s3.md]"), Some((3.25, "test_page[s3.md]")));
        assert_eq!(time_in("test result: ok. 1 passed; finished in 1.50s"), None);
    }
}
