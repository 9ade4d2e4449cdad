//! Which checks a run takes, by its command line.

use super::{cargo_test, catalogue, queue::Job, record::Record};
use crate::{Outcome, run_each};
use std::{cell::RefCell, path::Path};

#[derive(Default)]
pub(super) struct Selection {
    /// The beginnings of the checks' names.
    beginnings: Vec<String>,
    /// Those that no check has matched so far.
    unmatched: RefCell<Vec<String>>,
    pub(super) only_failed: bool,
    pub(super) is_after_cargo_test: bool,
}

impl Selection {
    pub(super) fn parse(options: &[String]) -> Result<Self, String> {
        let mut groups = vec!["lint", cargo_test::NAME];
        groups.extend(catalogue::GROUPS);
        let mut selection = Self::default();
        let mut options = options.iter();
        while let Some(option) = options.next() {
            match option.as_str() {
                "--failed" => selection.only_failed = true,
                "--after-cargo-test" => selection.is_after_cargo_test = true,
                // `skips` reads it.
                "--allowed-skips" => {
                    if !options.next().is_some_and(|file| Path::new(file).is_file()) {
                        return Err("--allowed-skips needs a file that exists".to_owned());
                    }
                }
                name if groups.contains(&group_of(name)) => selection.beginnings.push(name.to_owned()),
                _ => {
                    let groups = groups.join(", ");
                    return Err(format!(
                        "'{option}' is no option, and the name of a check begins with one of: {groups}"
                    ));
                }
            }
        }
        // A whole group may be empty for lack of a tool, which is counted as a skip.
        selection.unmatched.get_mut().extend(selection.beginnings.iter().filter(|name| name.contains('/')).cloned());
        if selection.beginnings.is_empty() {
            if selection.is_after_cargo_test {
                groups = catalogue::GROUPS.to_vec();
            }
            selection.beginnings = groups.into_iter().map(str::to_owned).collect();
        }
        Ok(selection)
    }

    /// Whether it may include a check of this group.
    pub(super) fn touches(&self, group: &str) -> bool {
        self.beginnings.iter().any(|beginning| group_of(beginning) == group)
    }

    pub(super) fn includes(&self, check: &str) -> bool {
        self.beginnings.iter().any(|beginning| check.starts_with(beginning))
    }

    pub(super) fn is_due(&self, check: &str, record: &Record) -> bool {
        self.includes(check) && !record.has_passed(check)
    }

    pub(super) fn choose(&self, mut jobs: Vec<Job>, record: &Record) -> Vec<Job> {
        self.unmatched.borrow_mut().retain(|beginning| !jobs.iter().any(|job| job.name.starts_with(beginning)));
        jobs.retain(|job| self.is_due(&job.name, record));
        jobs
    }

    /// A mistyped name must not pass.
    pub(super) fn check_names(self) -> Outcome {
        run_each(self.unmatched.into_inner(), |name| Err(format!("no check that can run here begins with '{name}'")))
    }
}

fn group_of(name: &str) -> &str {
    name.split_once('/').map_or(name, |(group, _)| group)
}
