//! Counts the tests that could not run. They report themselves in the format of the crate `test-requirements`.

use crate::{Outcome, package::failed, target};
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    env,
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    process,
};

thread_local! {
    /// The file of the check that this thread is running.
    static OWN_FILE: RefCell<Option<PathBuf>> = const { RefCell::new(None) };
}

/// Each run has its own. The tests of this crate report to the run that has started them.
pub(crate) fn file() -> PathBuf {
    if let Some(path) = OWN_FILE.with_borrow(Clone::clone) {
        return path;
    }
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
    append(&format!("{need}\t{check}\n"))
}

/// Runs a check, which fails if it skips what must run here. It reports to `own_file`, and is then counted as usual.
pub(crate) fn watch(own_file: &Path, allowed: Option<&Path>, check: impl FnOnce() -> Outcome) -> Outcome {
    fs::write(own_file, "").map_err(failed(own_file))?;
    let outer_file = OWN_FILE.replace(Some(own_file.to_owned()));
    let outcome = check();
    OWN_FILE.set(outer_file);
    let lines = read(own_file)?;
    fs::remove_file(own_file).map_err(failed(own_file))?;
    append(&lines)?;
    outcome?;
    let Some(allowed) = allowed else { return Ok(()) };
    check_allowed(&by_need(&lines), &read(allowed)?)
}

/// The value of `--allowed-skips`.
pub(crate) fn allowed_file() -> Option<PathBuf> {
    env::args_os().skip_while(|argument| argument != "--allowed-skips").nth(1).map(PathBuf::from)
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(failed(path))
}

fn append(lines: &str) -> Outcome {
    File::options()
        .create(true)
        .append(true)
        .open(file())
        .and_then(|mut file| file.write_all(lines.as_bytes()))
        .map_err(|error| format!("cannot write {}: {error}", file().display()))
}

/// Prints the counts. With a file of lines `NEED: REASON`, any other need is a failure.
pub(crate) fn report() -> Outcome {
    let lines = read(&file())?;
    let skipped = by_need(&lines);
    if !skipped.is_empty() {
        let count = skipped.values().flatten().collect::<BTreeSet<_>>().len();
        eprintln!("\n{count} tests were skipped, wholly or in part. {} names them.", file().display());
    }
    for (need, tests) in &skipped {
        eprintln!("{:5} for lack of {need}", tests.len());
    }
    allowed_file().map_or(Ok(()), |path| check_allowed(&skipped, &read(&path)?))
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
    use crate::local_cluster::TempFolder;

    /// Regression test: the run failed, but the check counted as passed, so `--failed` did not repeat it.
    #[test]
    fn a_forbidden_skip_fails_its_own_check_and_no_other() {
        let folder = TempFolder::new("skips").unwrap();
        let path = |name| folder.path().join(name);
        fs::write(path("allowed"), "a GPU: there is none\n").unwrap();
        OWN_FILE.set(Some(path("run")));
        let lacking = |need| watch(&path("check"), Some(&path("allowed")), || skip("one", need));
        assert_eq!(lacking("podman"), Err("tests that must run here need podman".to_owned()));
        assert_eq!(lacking("a GPU"), Ok(()));
        assert_eq!(read(&path("run")).unwrap(), "podman\tone\na GPU\tone\n");
        OWN_FILE.set(None);
    }

    #[test]
    fn a_skip_fails_unless_its_need_is_listed_with_a_reason() {
        let skipped = by_need("a GPU\tone\npodman\ttwo\npodman\ttwo\npodman\tthree\n");
        assert_eq!(skipped["podman"].len(), 2);
        let failure = Err("tests that must run here need podman".to_owned());
        assert_eq!(check_allowed(&skipped, "a GPU: there is none\npodman\n# podman: no\n"), failure);
        assert_eq!(check_allowed(&skipped, "a GPU: there is none\npodman: too large\n"), Ok(()));
    }
}
