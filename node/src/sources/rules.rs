//! What a source leaves out, whether it is a folder or a bucket.

use microtome_client::transfer::{
    IgnoreRule,
    folder_reading::{IGNORED, IgnoreList},
};
use microtome_proto::internal::sources::ListingRules;
use std::{io, path::Path};

const EXCLUDED: &str = "excluded by a pattern";
const NESTED: &str = "served by another space";

pub(crate) struct Rules {
    pub(crate) ordered: ListingRules,
    defaults: IgnoreList,
    /// With the source's own patterns, or what is wrong with one.
    all: Result<IgnoreList, String>,
}

impl Rules {
    pub(crate) fn new(ordered: ListingRules) -> Self {
        // Those of `put` have no slash in front.
        let patterns = ordered.exclude.iter().map(|text| text.trim_start_matches('/').parse::<IgnoreRule>());
        let all = patterns.collect::<Result<Vec<_>, _>>().map(|own| IgnoreList::new(&own));
        Self { ordered, defaults: IgnoreList::new(&[]), all }
    }

    /// Listing without a pattern would give out what it was meant to exclude.
    pub(super) fn check(&self) -> io::Result<()> {
        self.all.as_ref().map(drop).map_err(|error| io::Error::other(error.clone()))
    }

    /// Says why a path in the source is left out. Its folders must have been asked about.
    pub(super) fn objection(&self, path: &Path) -> Option<&'static str> {
        if self.serving_space(path).is_some() {
            Some(NESTED)
        } else if !self.all.as_ref().is_ok_and(|all| all.contains(path)) {
            None
        } else if self.defaults.contains(path) {
            Some(IGNORED)
        } else {
            Some(EXCLUDED)
        }
    }

    pub(crate) fn serving_space(&self, folder: &Path) -> Option<&String> {
        if self.ordered.nested.is_empty() { None } else { self.ordered.nested.get(folder.to_str()?) }
    }
}
