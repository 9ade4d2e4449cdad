//! All nodes' records, decoded. Each upload and each planning round needs them, so the store keeps them in this form.

use crate::data::{
    encoding::stored_records::{StateError, Table as _, decode_record},
    records::{
        materials::replicas::{NodeTotals, TotalsRecord},
        nodes::{NodeRecord, Nodes},
    },
    state::{
        layout::Layout,
        reader::{StateReader, TableReader as _},
    },
};
use microtome_proto::NodeId;
use std::{iter::Peekable, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeDirectory {
    /// Sorted by id.
    records: Arc<[(Arc<NodeId>, Arc<NodeRecord>)]>,
    layout: Arc<Layout>,
    /// For each record, the bytes of the node's verified replicas.
    stored_bytes: Vec<u64>,
}

impl NodeDirectory {
    pub fn load<V: StateReader + ?Sized>(view: &V) -> Result<Self, StateError> {
        let mut records = Vec::new();
        for entry in view.scan_records::<Nodes>(&[], None) {
            let (id, record) = entry?;
            records.push((Arc::new(id), Arc::new(record)));
        }
        records.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let layout = Arc::new(Layout::of(records.iter().map(|(id, record)| (&**id, &**record))));
        let mut directory = Self { stored_bytes: vec![0; records.len()], records: records.into(), layout };
        for entry in view.scan_records::<NodeTotals>(&[], None) {
            let (id, totals) = entry?;
            directory.set_totals(&id, totals);
        }
        Ok(directory)
    }

    /// Takes over a change of the state. Empties `kept` if it has to be loaded again.
    pub fn follow(kept: &mut Option<Arc<Self>>, key: &[u8], record: Option<&[u8]>) -> Result<(), StateError> {
        let Some(directory) = kept else { return Ok(()) };
        match (key, record) {
            ([NodeTotals::TAG, id @ ..], _) => {
                let totals = record.map(|bytes| decode_record::<NodeTotals>(key, bytes)).transpose()?;
                if let Some(id) = NodeTotals::decode(id) {
                    Arc::make_mut(directory).set_totals(&id, totals.unwrap_or_default());
                }
            }
            // After a power cut, all nodes register as they were.
            ([Nodes::TAG, id @ ..], Some(bytes)) => {
                let position = Nodes::decode(id).and_then(|id| directory.position(&id));
                if position.map(|at| &*directory.records[at].1) != Some(&decode_record::<Nodes>(key, bytes)?) {
                    *kept = None;
                }
            }
            ([Nodes::TAG, ..], None) => *kept = None,
            _ => {}
        }
        Ok(())
    }

    fn position(&self, node: &NodeId) -> Option<usize> {
        self.records.binary_search_by(|(id, _)| (**id).cmp(node)).ok()
    }

    fn set_totals(&mut self, node: &NodeId, totals: TotalsRecord) {
        if let Some(position) = self.position(node) {
            self.stored_bytes[position] = totals.bytes;
        }
    }

    /// Sorted by id.
    pub fn records(&self) -> &[(Arc<NodeId>, Arc<NodeRecord>)] {
        &self.records
    }

    pub(crate) fn layout(&self) -> &Arc<Layout> {
        &self.layout
    }

    /// In the order of [`Self::records`].
    pub(crate) fn stored_bytes(&self) -> &[u64] {
        &self.stored_bytes
    }
}

/// Looks up nodes in rising order. For all nodes, that is several times quicker than a search for each.
pub struct InOrder<I: Iterator>(Peekable<I>);

impl<'a, V, I: Iterator<Item = (&'a NodeId, V)>> InOrder<I> {
    pub fn new(sorted: I) -> Self {
        Self(sorted.peekable())
    }

    pub fn get(&mut self, node: &NodeId) -> Option<V> {
        loop {
            let order = self.0.peek()?.0.cmp(node);
            if order.is_gt() {
                return None;
            }
            let (_, value) = self.0.next()?;
            if order.is_eq() {
                return Some(value);
            }
        }
    }
}
