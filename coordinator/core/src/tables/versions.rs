//! Decides under which names a table has the results of a pipeline's versions.

use crate::{
    access::Subject,
    results::of_slide::{ResultFinder, SlideResult},
    state::reader::{StateError, StateReader},
};
use microtome_proto::table::TableQuery;
use std::collections::BTreeSet;

/// Versions that a note names.
const NAMED_MAX: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Naming {
    WithVersions,
    /// Programs rely on the names with versions, so the steady ones are added.
    Both,
    Steady,
}

pub(super) struct Versions {
    naming: Naming,
    /// Those that have results, but are not the newest.
    earlier: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Names {
    pub(super) main: Option<String>,
    /// For the same values once more, at the end of the row.
    pub(super) repeated: Option<String>,
}

impl Versions {
    pub(super) fn new(query: &TableQuery) -> Self {
        let naming = if query.pipeline.as_ref().is_some_and(|name| name.contains('@')) {
            Naming::WithVersions
        } else if query.newest == Some(true) {
            Naming::Steady
        } else if query.described == Some(true) {
            Naming::Both
        } else {
            Naming::WithVersions
        };
        Self { naming, earlier: BTreeSet::new() }
    }

    pub(super) fn names(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        finder: &mut ResultFinder,
        result: &SlideResult,
    ) -> Result<Names, StateError> {
        let full = Some(result.analysis.clone());
        if self.naming == Naming::WithVersions {
            return Ok(Names { main: full, repeated: None });
        }
        let steady = finder.steady_name(view, caller, result)?;
        if steady.is_none() {
            self.earlier.insert(result.run.pipeline.clone());
        }
        if self.naming == Naming::Steady || steady == full {
            return Ok(Names { main: steady, repeated: None });
        }
        Ok(Names { main: full, repeated: steady })
    }

    pub(super) fn note(&self) -> Option<String> {
        if self.earlier.is_empty() {
            return None;
        }
        let named: Vec<_> = self.earlier.iter().take(NAMED_MAX).map(String::as_str).collect();
        let rest = if self.earlier.len() > NAMED_MAX { ", …" } else { "" };
        let list = named.join(", ") + rest;
        Some(match self.naming {
            Naming::Steady => format!("the results of earlier versions are left out: {list}"),
            _ => format!("--newest leaves out the results of earlier versions: {list}"),
        })
    }
}
