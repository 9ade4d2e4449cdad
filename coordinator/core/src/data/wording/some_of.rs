//! Names the first of many things in a message.

use std::{collections::BTreeSet, fmt::Display};

const NAMED_MAX: usize = 10;

/// Separates them by blanks, so that ids can be pasted into a command.
pub(crate) fn some_of(items: &BTreeSet<impl Display>) -> String {
    let mut text = items.iter().take(NAMED_MAX).map(ToString::to_string).collect::<Vec<_>>().join(" ");
    if items.len() > NAMED_MAX {
        text += &format!(" and {} more", items.len() - NAMED_MAX);
    }
    text
}
