//! The files of a batch, which get their runs [step by step](crate::compute::batches::steps) so that they do not flood the queue.
//!
//! They are chosen once, and known by their sequence numbers, of which a million fit into one log entry.

use crate::data::{
    commands::pipelines::NewBatch,
    encoding::stored_records::StateError,
    records::batches::{Backlog, BacklogPage, BacklogPages, BatchRecord, BatchesWithBacklog, NewBacklog, PAGE_LEN},
    state::{
        reader::{StateReader, TableReader as _},
        transaction::StateTransaction,
    },
};
use microtome_proto::BatchId;
use std::collections::{BTreeMap, btree_map::Entry};

impl Backlog {
    pub(crate) fn create(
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
pub(crate) struct OpenPages<'a> {
    batch: &'a BatchId,
    group_size: usize,
    pages: BTreeMap<u32, BacklogPage>,
}

impl<'a> OpenPages<'a> {
    pub(crate) const fn new(batch: &'a BatchId, backlog: &Backlog) -> Self {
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

    pub(crate) fn note_skipped(&mut self, view: &dyn StateReader, item: u32, reason: &str) -> Result<(), StateError> {
        if let Some(first) = self.sequences(view, item)?.first() {
            self.page_of(view, item)?.skipped.insert(*first, reason.to_owned());
        }
        Ok(())
    }

    pub(crate) fn store(self, txn: &mut StateTransaction<'_>) -> Result<(), StateError> {
        self.pages.iter().try_for_each(|(number, page)| txn.put::<BacklogPages>(&(self.batch.clone(), *number), page))
    }
}
