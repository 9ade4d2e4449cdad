//! Builds the search index, and brings it up to date before each search.

use crate::{
    core::{
        accounts::records::Cases,
        search::index::{SOURCE_TABLES, SearchIndex},
        state::reader::{StateError, TableReader as _},
    },
    http::App,
    store::state::State,
};
use std::sync::Arc;

/// Records read at a time. Writes wait only for one such read.
const CHUNK_LEN: usize = 1_000;

/// Builds the index in the background if the cluster has cases, because the list of cases is a search. Other clusters
/// may never need the index, so they leave it to the first search.
pub(crate) fn prepare_search_index(app: Arc<App>) {
    // Unlike a task on the blocking pool, a thread does not delay the process's exit.
    std::thread::spawn(move || {
        if app.group.read(|view| view.scan_keys::<Cases>(&[], None).next().is_some()) {
            let mut slot = app.search_index.blocking_lock();
            // After an error, the first search tries again and reports it.
            *slot = refresh(slot.take(), app.group.state()).ok();
        }
    });
}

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
