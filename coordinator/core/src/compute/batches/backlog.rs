//! The files of a batch, which get their runs [step by step](super::steps) so that they do not flood the queue.
//!
//! They are chosen once, and known by their sequence numbers, of which a million fit into one log entry.

use super::records::BatchRecord;
use crate::batches::records::Batches;
use crate::{
    pipelines::commands::NewBatch,
    runs::records::RunOptions,
    state::{
        key_encoding,
        reader::{StateError, StateReader, TableReader as _},
        tables::table,
        transaction::StateTransaction,
    },
};
use microtome_proto::{BatchId, RunId, limits::BATCH_FAILURES_LISTED_MAX, run::RunState};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, btree_map::Entry};

const PAGE_LEN: usize = 1_000;

/// What a new batch has instead of `inputs`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewBacklog {
    pub sequences: Vec<u64>,
    /// The files that were left out already, by reason.
    pub skipped: BTreeMap<String, u32>,
    pub takes_only_slides: bool,
    /// The parameter that names a class of annotations.
    pub class_parameter: Option<String>,
}

/// An item is a file, or a group of files for one run. Until it is taken, it counts as one run of the batch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backlog {
    pub(crate) items: u32,
    pub(crate) group_size: u32,
    /// The first item that no step has looked at.
    pub(crate) next: u32,
    /// The items that another batch is working on, each with that run.
    pub(crate) deferred: Vec<(u32, RunId)>,
    /// The runs of other batches that it has waited for. They show its pace as its own do.
    #[serde(default)]
    pub(crate) awaited: u32,
    /// Fences a step that is proposed twice.
    pub(crate) steps: u64,
    pub(crate) skipped: BTreeMap<String, u32>,
    /// The items that were left when it was cancelled or stopped.
    pub(crate) abandoned: u32,
    pub(crate) stopped: Option<String>,
    /// Saves reading all runs to list them.
    pub(crate) first_failures: Vec<RunId>,
    /// Whether another site has gone on with it too. The runs of that site do not count.
    pub(crate) has_diverged: bool,
    pub options: RunOptions,
    pub(crate) force: bool,
    pub(crate) retry_failed: bool,
    pub(crate) takes_only_slides: bool,
    pub class_parameter: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogPage {
    pub(crate) sequences: Vec<u64>,
    pub(crate) skipped: BTreeMap<u64, String>,
}

table!(
    /// The files of each batch. They stay for its table, and for a retry.
    BacklogPages, 0x93, (BatchId, u32) => BacklogPage,
    |key| [key_encoding::numbered(key.0.as_str()), key.1.to_be_bytes().to_vec()].concat(),
    |bytes| {
        let (batch, page) = key_encoding::take_id(bytes)?;
        Some((batch, u32::from_be_bytes(page.try_into().ok()?)))
    },
    deleted_with: Nothing("it stays with its batch"),
    events: NOT_SHOWN, search: NOT_SEARCHED, recovery: ONLY_IN_BACKUPS, second_site: Yes, erasure: NO_PATIENT_DATA,
);
table!(
    /// Index: the batches that have items left.
    BatchesWithBacklog, 0x94, BatchId => (),
    |id| key_encoding::numbered(id.as_str()), |bytes| key_encoding::exact(key_encoding::take_id(bytes)),
    index_of: Batches,
);

impl Backlog {
    pub(crate) const fn items_left(&self) -> u32 {
        self.items - self.next + self.deferred.len() as u32
    }

    pub(super) fn note_state(&mut self, run: &RunId, state: RunState) {
        if state == RunState::Error && self.first_failures.len() < BATCH_FAILURES_LISTED_MAX {
            self.first_failures.push(run.clone());
        }
    }

    /// Gives up the items that are left, and returns their number.
    pub(super) fn abandon(&mut self) -> u32 {
        self.abandoned = self.items_left();
        self.next = self.items;
        self.deferred.clear();
        self.steps += 1;
        self.abandoned
    }
}

impl Backlog {
    pub(super) fn create(
        txn: &mut StateTransaction<'_>,
        id: &BatchId,
        batch: &NewBatch,
        new: &NewBacklog,
    ) -> Result<Self, StateError> {
        let group_size = batch.group_size.unwrap_or(1).max(1);
        for (number, sequences) in (0..).zip(new.sequences.chunks(PAGE_LEN * group_size)) {
            txn.put::<BacklogPages>(
                &(id.clone(), number),
                &BacklogPage { sequences: sequences.to_vec(), skipped: BTreeMap::new() },
            )?;
        }
        Ok(Self {
            items: (new.sequences.len() / group_size) as u32,
            group_size: group_size as u32,
            skipped: new.skipped.clone(),
            options: batch.options.clone(),
            force: batch.force,
            retry_failed: batch.retry_failed,
            takes_only_slides: new.takes_only_slides,
            class_parameter: new.class_parameter.clone(),
            ..Self::default()
        })
    }
}

impl BatchRecord {
    pub fn items_left(&self) -> u32 {
        self.backlog.as_ref().map_or(0, |backlog| backlog.items_left())
    }
}

pub(crate) fn update_index(
    txn: &mut StateTransaction<'_>,
    id: &BatchId,
    record: Option<&BatchRecord>,
) -> Result<(), StateError> {
    let has_items = record.is_some_and(|record| record.items_left() > 0);
    if has_items == txn.get_record::<BatchesWithBacklog>(id)?.is_some() {
        return Ok(());
    }
    txn.set::<BatchesWithBacklog>(id, if has_items { Some(&()) } else { None })
}

/// The pages that one step touches.
pub(super) struct OpenPages<'a> {
    batch: &'a BatchId,
    group_size: usize,
    pages: BTreeMap<u32, BacklogPage>,
}

impl<'a> OpenPages<'a> {
    pub(super) const fn new(batch: &'a BatchId, backlog: &Backlog) -> Self {
        Self { batch, group_size: backlog.group_size as usize, pages: BTreeMap::new() }
    }

    fn page_of(&mut self, view: &dyn StateReader, item: u32) -> Result<&mut BacklogPage, StateError> {
        let number = item / PAGE_LEN as u32;
        Ok(match self.pages.entry(number) {
            Entry::Occupied(page) => page.into_mut(),
            Entry::Vacant(page) => {
                page.insert(view.get_record::<BacklogPages>(&(self.batch.clone(), number))?.unwrap_or_default())
            }
        })
    }

    pub(super) fn sequences(&mut self, view: &dyn StateReader, item: u32) -> Result<Vec<u64>, StateError> {
        let size = self.group_size;
        Ok(self.page_of(view, item)?.sequences.chunks(size).nth(item as usize % PAGE_LEN).unwrap_or_default().to_vec())
    }

    pub(super) fn note_skipped(&mut self, view: &dyn StateReader, item: u32, reason: &str) -> Result<(), StateError> {
        if let Some(first) = self.sequences(view, item)?.first() {
            self.page_of(view, item)?.skipped.insert(*first, reason.to_owned());
        }
        Ok(())
    }

    pub(super) fn store(self, txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
        self.pages.iter().try_for_each(|(number, page)| txn.put::<BacklogPages>(&(self.batch.clone(), *number), page))
    }
}
