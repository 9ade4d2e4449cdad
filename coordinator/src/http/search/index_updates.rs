//! Brings the search index up to date before each search. A coordinator that nobody searches never builds it.

use crate::{
    core::{
        search::index::{SOURCE_TABLES, SearchIndex},
        state::reader::StateError,
    },
    store::state::State,
};

/// Records read at a time. Writes wait only for one such read.
const CHUNK_LEN: usize = 1_000;

/// Updates `index`, or builds a new one. Blocks.
pub(super) fn refresh(index: Option<SearchIndex>, state: &State) -> Result<SearchIndex, StateError> {
    let Some((mut index, changed)) = index.zip(state.take_changed_keys(&SOURCE_TABLES)) else { return build(state) };
    for key in changed {
        index.update(&key, state.read(|view| view.get(&key))?.as_deref())?;
    }
    Ok(index)
}

/// Records that change meanwhile are tracked, and read again at the next search.
fn build(state: &State) -> Result<SearchIndex, StateError> {
    let mut index = SearchIndex::default();
    for table in SOURCE_TABLES {
        let mut after: Option<Vec<u8>> = None;
        loop {
            let mut chunk: Vec<_> =
                state.read(|view| view.scan(&[table], after.as_deref()).take(CHUNK_LEN).collect::<Result<_, _>>())?;
            chunk.iter().try_for_each(|(key, record)| index.update(key, Some(record)))?;
            let Some((last, _)) = chunk.pop() else { break };
            after = Some(last);
        }
    }
    Ok(index)
}
