//! Selects one page from unsorted search results, in linear time and with memory for two pages.

use crate::core::listing::pagination::{PresentError, invalid_cursor};
use microtome_proto::search::SearchPage;

/// Sorts by a text, then by a number. No two results have the same key.
pub(super) type SortKey<'a> = (&'a str, u128);

pub(super) struct Ranking<'a, T> {
    limit: usize,
    /// The last key of the previous page.
    after: Option<(String, u128)>,
    /// Results from this key on are known to be beyond the page.
    beyond: Option<SortKey<'a>>,
    best: Vec<(SortKey<'a>, T)>,
    total: u64,
}

impl<'a, T> Ranking<'a, T> {
    pub(super) fn new(limit: usize, cursor: Option<&str>) -> Result<Self, PresentError> {
        let decode = |cursor| serde_json::from_slice(&hex::decode(cursor).ok()?).ok();
        let after = cursor.map(|cursor| decode(cursor).ok_or_else(invalid_cursor)).transpose()?;
        Ok(Self { limit, after, beyond: None, best: Vec::new(), total: 0 })
    }

    pub(super) fn add(&mut self, key: SortKey<'a>, item: T) {
        self.total += 1;
        let is_earlier = self.after.as_ref().is_some_and(|(text, number)| key <= (text.as_str(), *number));
        if !is_earlier && self.beyond.is_none_or(|beyond| key < beyond) {
            self.best.push((key, item));
            if self.best.len() > 2 * self.limit {
                self.keep_one_page();
            }
        }
    }

    fn keep_one_page(&mut self) {
        if self.best.len() > self.limit {
            let (_, (first_beyond, _), _) = self.best.select_nth_unstable_by_key(self.limit, |(key, _)| *key);
            self.beyond = Some(*first_beyond);
            self.best.truncate(self.limit);
        }
    }

    pub(super) fn into_page(mut self) -> SearchPage<T> {
        self.keep_one_page();
        self.best.sort_unstable_by_key(|(key, _)| *key);
        let last = self.beyond.and(self.best.last());
        let next_cursor = last.and_then(|(key, _)| serde_json::to_vec(key).ok()).map(hex::encode);
        SearchPage { items: self.best.into_iter().map(|(_, item)| item).collect(), total: self.total, next_cursor }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_pages_together_are_the_sorted_results(names in prop::collection::vec("[a-c]{0,2}", 0..60), limit in 1..9_usize) {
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
            keys.sort_unstable();
            prop_assert_eq!(listed, keys);
        }
    }
}
