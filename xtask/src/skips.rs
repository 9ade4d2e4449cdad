//! Counts the tests that could not run. They report themselves in the format of the crate `test-requirements`.

use crate::{Outcome, target};
use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    fs::{self, File},
    io::Write as _,
    path::PathBuf,
    process,
};

/// Each run has its own. The tests of this crate report to the run that has started them.
pub(crate) fn file() -> PathBuf {
    match env::var_os("SKIPPED_TESTS_FILE") {
        Some(path) => path.into(),
        None => target().join(format!("skipped-tests-{}.tsv", process::id())),
    }
}

pub(crate) fn clear() -> Outcome {
    fs::write(file(), "").map_err(|error| format!("cannot write {}: {error}", file().display()))
}

pub(crate) fn any() -> bool {
    fs::metadata(file()).is_ok_and(|file| file.len() > 0)
}

/// Records that a check of this program cannot run.
pub(crate) fn skip(check: &str, need: &str) -> Outcome {
    let line = format!("{need}\t{check}\n");
    File::options()
        .create(true)
        .append(true)
        .open(file())
        .and_then(|mut file| file.write_all(line.as_bytes()))
        .map_err(|error| format!("cannot write {}: {error}", file().display()))
}

/// Prints the counts. With a file of lines `NEED: REASON`, any other need is a failure.
pub(crate) fn report(allowed: Option<PathBuf>) -> Outcome {
    let read =
        |path: PathBuf| fs::read_to_string(&path).map_err(|error| format!("cannot read {}: {error}", path.display()));
    let lines = read(file())?;
    let skipped = by_need(&lines);
    if !skipped.is_empty() {
        let count = skipped.values().flatten().collect::<BTreeSet<_>>().len();
        eprintln!("\n{count} tests were skipped, wholly or in part. {} names them.", file().display());
    }
    for (need, tests) in &skipped {
        eprintln!("{:5} for lack of {need}", tests.len());
    }
    allowed.map_or(Ok(()), |path| check_allowed(&skipped, &read(path)?))
}

type TestsByNeed<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

fn by_need(lines: &str) -> TestsByNeed<'_> {
    let mut tests = TestsByNeed::new();
    for line in lines.lines() {
        let (need, test) = line.split_once('\t').unwrap_or((line, ""));
        tests.entry(need).or_default().insert(test);
    }
    tests
}

fn check_allowed(skipped: &TestsByNeed<'_>, allowed: &str) -> Outcome {
    let is_allowed = |need: &str| allowed.lines().any(|line| line.split_once(": ").is_some_and(|(it, _)| it == need));
    let missing: Vec<_> = skipped.keys().copied().filter(|need| !is_allowed(need)).collect();
    if missing.is_empty() { Ok(()) } else { Err(format!("tests that must run here need {}", missing.join("; "))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_fails_unless_its_need_is_listed_with_a_reason() {
        let skipped = by_need("a GPU\tone\npodman\ttwo\npodman\ttwo\npodman\tthree\n");
        assert_eq!(skipped["podman"].len(), 2);
        let failure = Err("tests that must run here need podman".to_owned());
        assert_eq!(check_allowed(&skipped, "a GPU: there is none\npodman\n# podman: no\n"), failure);
        assert_eq!(check_allowed(&skipped, "a GPU: there is none\npodman: too large\n"), Ok(()));
    }
}
