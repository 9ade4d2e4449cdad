//! Selects one page from unsorted search results, in linear time and with memory for two pages.

use crate::{
    data::state::pagination::{PresentError, invalid_cursor},
    laboratory::attributes::values::{SortKey, compare},
};
use microtome_proto::search::SearchPage;

pub(crate) struct Ranking<'a, T> {
    limit: usize,
    /// The last key of the previous page.
    after: Option<(String, u128)>,
    /// Results from this key on are known to be beyond the page.
    beyond: Option<SortKey<'a>>,
    best: Vec<(SortKey<'a>, T)>,
    total: u64,
}

impl<'a, T> Ranking<'a, T> {
    pub(crate) fn new(limit: usize, cursor: Option<&str>) -> Result<Self, PresentError> {
        let decode = |cursor| serde_json::from_slice(&hex::decode(cursor).ok()?).ok();
        let after = cursor.map(|cursor| decode(cursor).ok_or_else(invalid_cursor)).transpose()?;
        Ok(Self { limit, after, beyond: None, best: Vec::new(), total: 0 })
    }

    pub(crate) fn add(&mut self, key: SortKey<'a>, item: T) {
        self.total += 1;
        self.offer(key, item);
    }

    /// Whether neither this key nor a later one can get onto the page.
    pub(crate) fn is_beyond(&self, key: SortKey<'_>) -> bool {
        self.beyond.is_some_and(|beyond| compare(key, beyond).is_ge())
    }

    /// Adds `count` results that come in order, and looks at no more of them than needed.
    pub(crate) fn add_sorted(&mut self, count: u64, results: impl Iterator<Item = (SortKey<'a>, T)>) {
        self.total += count;
        for (key, item) in results {
            if self.is_beyond(key) {
                return;
            }
            self.offer(key, item);
        }
    }

    fn offer(&mut self, key: SortKey<'a>, item: T) {
        let is_earlier = self.after.as_ref().is_some_and(|(text, number)| compare(key, (text, *number)).is_le());
        if !is_earlier && !self.is_beyond(key) {
            self.best.push((key, item));
            if self.best.len() > 2 * self.limit {
                self.keep_one_page();
            }
        }
    }

    fn keep_one_page(&mut self) {
        if self.best.len() > self.limit {
            let (_, (first_beyond, _), _) = self.best.select_nth_unstable_by(self.limit, |a, b| compare(a.0, b.0));
            self.beyond = Some(*first_beyond);
            self.best.truncate(self.limit);
        }
    }

    pub(crate) fn into_page(mut self) -> SearchPage<T> {
        self.keep_one_page();
        self.best.sort_unstable_by(|a, b| compare(a.0, b.0));
        let last = self.beyond.and(self.best.last());
        let next_cursor = last.and_then(|(key, _)| serde_json::to_vec(key).ok()).map(hex::encode);
        SearchPage { items: self.best.into_iter().map(|(_, item)| item).collect(), total: self.total, next_cursor }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn numbers_in_names_are_sorted_by_value() {
        let sorted = ["b", "b 1", "b1", "b1 he", "b1a", "b2", "b10", "b10-9", "b10-10", "b19", "ba"];
        for (index, first) in sorted.iter().enumerate() {
            for second in &sorted[index + 1..] {
                assert!(compare((first, 1), (second, 0)).is_lt(), "{first} {second}");
            }
        }
    }

    proptest! {
        #[test]
        fn the_pages_together_are_the_sorted_results(names in prop::collection::vec("[-a0-2]{0,4}", 0..60), limit in 1..9_usize) {
            let mut keys: Vec<SortKey<'_>> = names.iter().map(String::as_str).zip(u128::MAX - 99..).collect();
            let (mut listed, mut cursor) = (Vec::new(), None::<String>);
            loop {
                let mut ranking = Ranking::new(limit, cursor.as_deref()).unwrap();
                keys.iter().for_each(|key| ranking.add(*key, *key));
                let page = ranking.into_page();
                prop_assert_eq!(page.total, keys.len() as u64);
                prop_assert_eq!(page.items.len(), limit.min(keys.len() - listed.len()));
                listed.extend(page.items);
                cursor = page.next_cursor;
                if cursor.is_none() {
                    break;
                }
            }
            keys.sort_unstable_by(|a, b| compare(*a, *b));
            prop_assert_eq!(listed, keys);
        }
    }
}
