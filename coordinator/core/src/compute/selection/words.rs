//! Finds files by plain words, in what a list shows of them.

use crate::laboratory::search::rows::SelectedFile;
use microtome_proto::attributes::comparable;

/// A file must have them all, each in its path, case, stain, barcodes or attributes.
#[derive(Debug)]
pub(super) struct Words(Vec<String>);

impl Words {
    pub(super) fn new(text: &str) -> Self {
        Self(text.split_whitespace().map(comparable).collect())
    }

    pub(super) const fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn are_in(&self, file: &SelectedFile) -> bool {
        let mut texts = vec![comparable(&file.path), comparable(&file.case), comparable(file.guessed_stain())];
        texts.extend(file.barcodes.iter().map(|code| comparable(code)));
        texts.extend(file.attributes().into_values().map(comparable));
        self.0.iter().all(|word| texts.iter().any(|text| has_word(text, word)))
    }
}

/// A word may be unfinished, but a number may not: `mal` finds `male`, but not `female`, and `m1` does not find `m10`.
fn has_word(text: &str, word: &str) -> bool {
    for (start, _) in text.char_indices() {
        let (before, rest) = text.split_at(start);
        if let Some(after) = rest.strip_prefix(word)
            && !joins(before, word, char::is_lowercase)
            && !joins(before.trim_end_matches('0'), word, char::is_numeric)
            && !joins(word, after, char::is_numeric)
        {
            return true;
        }
    }
    false
}

/// Whether both sides of the joint have a character of this kind.
fn joins(left: &str, right: &str, kind: fn(char) -> bool) -> bool {
    left.ends_with(kind) && right.starts_with(kind)
}
