//! Collects the differences between the cluster and the model, grouped by kind.

use super::model::Verdict;
use std::{cell::RefCell, collections::BTreeMap};

const EXAMPLES_PER_KIND: usize = 2;

#[derive(Default)]
pub struct Violations(RefCell<BTreeMap<String, Vec<String>>>);

impl Violations {
    pub fn add(&self, kind: String, example: String) {
        self.0.borrow_mut().entry(kind).or_default().push(example);
    }

    /// Empty if there are none.
    pub fn report(&self) -> String {
        let describe = |(kind, examples): (&String, &Vec<String>)| {
            let first = &examples[..examples.len().min(EXAMPLES_PER_KIND)];
            format!("{} x {kind}\n    {}\n", examples.len(), first.join("\n    "))
        };
        self.0.borrow().iter().map(describe).collect()
    }
}

/// Says what is wrong with an outcome, if anything.
pub fn mismatch(verdict: Verdict, succeeded: bool, status: u16) -> Option<&'static str> {
    match verdict {
        _ if status >= 500 => Some("server error"),
        Verdict::Refuse if succeeded => Some("wrongly allowed"),
        Verdict::Allow if !succeeded => Some("wrongly refused"),
        _ => None,
    }
}

/// The name of an enum's variant.
pub fn variant(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphanumeric).collect()
}
