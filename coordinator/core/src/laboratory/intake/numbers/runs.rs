//! Splits a name or barcode into its runs of letters and of digits.

use super::dates;
use crate::storage::materials::slide_detection::slide_extension_of;
use microtome_proto::case_number::{fold, runs};

#[derive(Debug, Clone)]
pub(crate) struct Run {
    /// What stands between the run before and this one.
    pub(crate) separator: String,
    pub(crate) text: String,
    /// Whether it follows another run without a separator.
    pub(crate) is_attached: bool,
    /// Whether it belongs to a date, a time or a UUID, as scanners add them to names.
    pub(crate) is_stamp: bool,
    /// Whether it can be nothing else. `01-02-03` may also be a part, a block and a slide.
    pub(crate) is_surely_stamp: bool,
}

impl Run {
    pub(crate) fn is_digits(&self) -> bool {
        self.text.starts_with(|first: char| first.is_ascii_digit())
    }

    pub(crate) fn width(&self) -> usize {
        self.text.chars().count()
    }

    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.is_digits() == other.is_digits() && self.width() == other.width()
    }
}

pub(crate) fn split(text: &str) -> Vec<Run> {
    let mut all = Vec::new();
    for (separator, run) in runs(&fold(text)) {
        let is_attached = separator.is_empty() && !all.is_empty();
        all.push(Run {
            separator: separator.to_owned(),
            text: run.to_owned(),
            is_attached,
            is_stamp: false,
            is_surely_stamp: false,
        });
    }
    dates::mark_stamps(&mut all);
    all
}

/// Iterates over the pieces between separators, such as `S26` and `01234`.
pub(crate) fn groups(runs: &[Run]) -> impl Iterator<Item = &[Run]> {
    runs.chunk_by(|_, next| next.is_attached)
}

pub(crate) fn without_separators(runs: &[Run]) -> String {
    runs.iter().map(|run| run.text.as_str()).collect()
}

/// In upper case, with the separators between the runs.
pub(super) fn spelt(runs: &[Run]) -> String {
    let pieces = runs.iter().flat_map(|run| [run.separator.as_str(), &run.text]);
    pieces.skip(1).collect::<String>().to_uppercase()
}

/// Puts other letters and digits into the places of those of `model`.
pub(super) fn refilled(model: &[Run], characters: &str) -> Vec<Run> {
    let mut characters = characters.chars();
    model.iter().map(|run| Run { text: characters.by_ref().take(run.width()).collect(), ..run.clone() }).collect()
}

/// A file's name without its extensions.
pub(crate) fn stem(name: &str) -> &str {
    let is_extension = |end: &str| {
        ["ome", "zip", "tar", "zarr", "slide", "isyntax", "kfb", "mrxs", "vms", "vmu", "vsi"]
            .contains(&&*end.to_lowercase())
            || slide_extension_of(name).is_some()
    };
    name.rsplit_once('.').filter(|(_, end)| is_extension(end)).map_or(name, |(start, _)| stem(start))
}
