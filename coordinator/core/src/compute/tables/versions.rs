//! Decides under which name a table has the result of a pipeline's version.

use crate::{
    compute::results::of_slide::{ResultFinder, SlideResult},
    data::{encoding::stored_records::StateError, state::reader::StateReader},
    people::access::Subject,
};
use microtome_proto::table::TableQuery;
use std::collections::BTreeSet;

/// Versions that a note names.
const NAMED_MAX: usize = 5;

pub(super) struct Versions {
    /// Released programs rely on the names with versions, so the steady ones must be asked for.
    is_newest_only: bool,
    /// Whether a person may want to hear of the steady names.
    has_advice: bool,
    /// Those that have results, but are not the newest.
    earlier: BTreeSet<String>,
}

impl Versions {
    pub(super) fn new(query: &TableQuery) -> Self {
        let has_version = query.pipeline.as_ref().is_some_and(|name| name.contains('@'));
        Self {
            is_newest_only: query.newest == Some(true) && !has_version,
            has_advice: query.described == Some(true) && !has_version,
            earlier: BTreeSet::new(),
        }
    }

    /// Returns `None` if the result is left out.
    pub(super) fn name(
        &mut self,
        view: &dyn StateReader,
        caller: &Subject,
        finder: &mut ResultFinder,
        result: &SlideResult,
    ) -> Result<Option<String>, StateError> {
        if self.is_newest_only || self.has_advice {
            let steady = finder.steady_name(view, caller, result)?;
            if steady.is_none() {
                self.earlier.insert(result.run.pipeline.clone());
            }
            if self.is_newest_only {
                return Ok(steady);
            }
        }
        Ok(Some(result.analysis.clone()))
    }

    pub(super) fn note(&self) -> Option<String> {
        if self.earlier.is_empty() {
            return None;
        }
        let named: Vec<_> = self.earlier.iter().take(NAMED_MAX).map(String::as_str).collect();
        let rest = if self.earlier.len() > NAMED_MAX { ", …" } else { "" };
        let list = named.join(", ") + rest;
        if self.is_newest_only {
            return Some(format!("the results of earlier versions are left out: {list}"));
        }
        Some(format!("--newest gives names without a version, and leaves out the earlier ones: {list}"))
    }
}
