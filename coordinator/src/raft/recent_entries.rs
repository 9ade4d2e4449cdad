//! The newest log entries in decoded form. A leader reads each entry three times: for two followers, and to apply it.

use super::types::Entry;
use std::{collections::VecDeque, ops::Range};

/// Maximum length of the entries when they are encoded.
const LEN_MAX: usize = 1 << 20;

/// Consecutive entries, each with its encoded length.
#[derive(Default)]
pub(super) struct RecentEntries {
    entries: VecDeque<(Entry, usize)>,
    len: usize,
}

impl RecentEntries {
    pub(super) fn push(&mut self, entry: Entry, len: usize) {
        if self.entries.back().is_some_and(|(last, _)| last.log_id.index + 1 != entry.log_id.index) {
            *self = Self::default();
        }
        self.entries.push_back((entry, len));
        self.len += len;
        while self.len > LEN_MAX
            && let Some((_, len)) = self.entries.pop_front()
        {
            self.len -= len;
        }
    }

    /// Returns `None` unless all entries of the range are here.
    pub(super) fn get(&self, range: &Range<u64>) -> Option<Vec<Entry>> {
        let first = self.entries.front()?.0.log_id.index;
        let place = |index: u64| usize::try_from(index.checked_sub(first)?).ok();
        let places = place(range.start)?..place(range.end).filter(|end| *end <= self.entries.len())?;
        (!places.is_empty()).then(|| self.entries.range(places).map(|(entry, _)| entry.clone()).collect())
    }
}
