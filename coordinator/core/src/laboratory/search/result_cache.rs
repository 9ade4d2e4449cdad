//! Remembers the columns of results that filters have asked for. The index clears it when a result may have changed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Columns that a block of rows remembers.
const COLUMNS_MAX: usize = 16;

/// What one file has in a column of results.
#[derive(Debug, Clone, Default)]
pub(crate) enum ResultCell {
    #[default]
    NoResult,
    /// The text is `None` if the result has no figure of this name.
    Value { text: Option<Arc<str>>, is_outdated: bool },
    /// It has results of several regions, and none of the whole slide.
    SeveralRegions,
}

impl ResultCell {
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Value { text: Some(text), .. } => text,
            _ => "",
        }
    }
}

/// For each column, a place for each row of the block.
#[derive(Debug, Default)]
pub(crate) struct ResultCache(Mutex<BTreeMap<String, Vec<Option<ResultCell>>>>);

impl ResultCache {
    fn columns(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Option<ResultCell>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn clear(&self) {
        self.columns().clear();
    }

    pub(crate) fn with_column<T>(
        &self,
        key: &str,
        rows: usize,
        work: impl FnOnce(&mut [Option<ResultCell>]) -> T,
    ) -> T {
        let mut columns = self.columns();
        if let Some(cells) = columns.get_mut(key) {
            return work(cells);
        }
        if columns.len() == COLUMNS_MAX {
            columns.clear();
        }
        work(columns.entry(key.to_owned()).or_insert(vec![None; rows]))
    }
}
