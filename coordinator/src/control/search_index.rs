//! Builds the search index, and brings it up to date regularly and before each search.

use crate::{
    control::Control,
    core::{
        compute::{
            batches::selection::BatchSelection,
            selection::{Selected, Selector},
        },
        data::{
            encoding::stored_records::{StateError, Table as _},
            records::{cases::Cases, materials::Materials, runs::Runs},
            state::pagination::PresentError,
        },
        laboratory::search::{
            index::{SOURCE_TABLES, SearchIndex},
            searched_fields::SearchedFields,
            visible::VisibleIndex,
        },
        people::access::{Action, Subject},
    },
    store::{snapshot_format::Record, state::State},
};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::{
    iter,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// Records read at a time. Writes wait only for one such read.
const CHUNK_LEN: usize = 4_096;
/// Searches at once. More than there are cores, so that a quick one need not wait for slow ones.
const SEARCHES_MAX: usize = 16;
/// More would only wait for each other.
const BUILD_THREADS_MAX: usize = 4;
/// Short enough for the journal to hold all changes.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

pub(crate) struct SharedIndex {
    index: RwLock<SearchIndex>,
    /// When the last update began. `None` if the index has to be built.
    updated_at: Mutex<Option<Instant>>,
    turns: Arc<Semaphore>,
}

impl Default for SharedIndex {
    fn default() -> Self {
        Self { index: RwLock::default(), updated_at: Mutex::default(), turns: Arc::new(Semaphore::new(SEARCHES_MAX)) }
    }
}

/// Builds the index and keeps it current until `stop`. Followers do so too, so that a new leader can answer at once.
pub(crate) fn keep_search_index_current(control: &Control, stop: CancellationToken) {
    let index = Arc::downgrade(&control.search_index);
    let state = Arc::downgrade(control.group.state());
    // Unlike a task on the blocking pool, a thread does not delay the process's exit.
    thread::spawn(move || {
        while !stop.is_cancelled() {
            let is_current = match index.upgrade().zip(state.upgrade()) {
                Some((index, state)) => index.as_of(Instant::now(), &state).is_ok(),
                None => return,
            };
            // The next search meets the same error, and reports it.
            thread::sleep(if is_current { UPDATE_INTERVAL } else { RETRY_INTERVAL });
        }
    });
}

impl Control {
    /// Gives `search` the places whose files allow `action`. Searches run side by side, outside the threads that serve requests.
    pub(crate) async fn search<T: Send + 'static>(
        &self,
        subject: Subject,
        action: Action,
        search: impl FnOnce(&Subject, &VisibleIndex<'_>, &State) -> Result<T, PresentError> + Send + 'static,
    ) -> Result<T, PresentError> {
        let asked_at = Instant::now();
        let shared = Arc::clone(&self.search_index);
        let state = Arc::clone(self.group.state());
        // A request that is given up while it waits here costs nothing.
        let turn = Arc::clone(&shared.turns).acquire_owned().await;
        let searching = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let index = shared.as_of(asked_at, &state)?;
            search(&subject, &state.read(|view| VisibleIndex::new(&index, view, &subject, action))?, &state)
        });
        searching.await.map_err(|error| StateError::Store(format!("the search failed: {error}")))?
    }

    pub(crate) async fn collect(
        &self,
        mut batch: BatchSelection,
        selected: Selected,
    ) -> Result<BatchSelection, StateError> {
        let state = Arc::clone(self.group.state());
        let collecting = tokio::task::spawn_blocking(move || batch.collect(&*state, selected).map(|()| batch));
        collecting.await.map_err(|error| StateError::Store(format!("the selection failed: {error}")))?
    }

    pub(crate) async fn select(
        &self,
        subject: &Subject,
        action: Action,
        selector: Selector,
    ) -> Result<Selected, PresentError> {
        self.search(subject.clone(), action, move |_, index, state| selector.select(index, state)).await
    }
}

impl SharedIndex {
    /// Returns the index with all changes before `time`. Searches that have waited together share one update. Blocks.
    fn as_of(&self, time: Instant, state: &State) -> Result<RwLockReadGuard<'_, SearchIndex>, StateError> {
        let mut updated_at = self.updated_at.lock();
        if *updated_at <= Some(time) {
            let started = Instant::now();
            if let Some((_, changed)) = updated_at.take().zip(state.take_changed_keys(&SOURCE_TABLES)) {
                for key in changed {
                    self.update(state, &key)?;
                }
            } else {
                self.build(state)?;
            }
            *updated_at = Some(started);
        }
        Ok(self.index.read())
    }

    fn update(&self, state: &State, key: &[u8]) -> Result<(), StateError> {
        // Searches lock the index before the state too.
        let mut index = self.index.write();
        state.read(|view| index.update(view, key, view.get(key)?.as_deref()))
    }

    /// Records that change meanwhile are tracked, and read again at the next update.
    fn build(&self, state: &State) -> Result<(), StateError> {
        *self.index.write() = SearchIndex::default();
        for chunk in chunks(state, Cases::TAG).chain(chunks(state, Runs::TAG)) {
            chunk?.iter().try_for_each(|(key, _)| self.update(state, key))?;
        }
        let materials = Mutex::new(chunks(state, Materials::TAG).fuse());
        let work = || {
            for chunk in iter::from_fn(|| materials.lock().next()) {
                let fields = chunk?
                    .into_iter()
                    .map(|(key, record)| SearchedFields::decode(&key, &record))
                    .collect::<Result<_, _>>()?;
                self.index.write().update_materials(fields);
            }
            Ok(())
        };
        let count = thread::available_parallelism().map_or(1, usize::from).min(BUILD_THREADS_MAX);
        thread::scope(|scope| {
            let threads: Vec<_> = (0..count).map(|_| scope.spawn(work)).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }
}

fn chunks(state: &State, table: u8) -> impl Iterator<Item = Result<Vec<Record>, StateError>> {
    let mut after: Option<Vec<u8>> = None;
    iter::from_fn(move || {
        let chunk: Result<Vec<_>, _> =
            state.read(|view| view.scan(&[table], after.as_deref()).take(CHUNK_LEN).collect());
        if let Ok(chunk) = &chunk {
            after = Some(chunk.last()?.0.clone());
        }
        Some(chunk)
    })
}
