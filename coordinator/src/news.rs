//! Best-effort broadcast of recent changes. Listeners that disconnect or lag behind must reload everything.

use crate::core::{
    tables::{Batches, Keys, Materials, Nodes, Runs},
    view::{Change, Table, decode_record},
};
use microtome_proto::{BatchId, MaterialId, NodeId, RunId};
use tokio::sync::broadcast;

/// Maximum number of changes that a listener may lag behind.
const BEHIND_MAX: usize = 4_096;

/// Id of an object that has changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Changed {
    Run(RunId),
    Batch(BatchId),
    Material(MaterialId),
    Node(NodeId),
}

/// Broadcasts changes. Clones share the same listeners.
#[derive(Debug, Clone)]
pub(crate) struct News(broadcast::Sender<Changed>);

impl Default for News {
    fn default() -> Self {
        Self(broadcast::Sender::new(BEHIND_MAX))
    }
}

impl News {
    /// Subscribes to future changes.
    pub(crate) fn listen(&self) -> broadcast::Receiver<Changed> {
        self.0.subscribe()
    }

    /// Returns the objects affected by `changes`, or nothing if there are no listeners.
    pub(crate) fn of(&self, changes: &[Change]) -> Vec<Changed> {
        match self.0.receiver_count() {
            0 => Vec::new(),
            _ => changes.iter().filter_map(|(key, record)| changed(key, record.as_deref())).collect(),
        }
    }

    /// Publishes changes of the cluster state or of a node's availability.
    pub(crate) fn tell(&self, changed: impl IntoIterator<Item = Changed>) {
        if self.0.receiver_count() > 0 {
            for changed in changed {
                // The last listener may just have disconnected.
                let _ = self.0.send(changed);
            }
        }
    }
}

fn changed(key: &[u8], record: Option<&[u8]>) -> Option<Changed> {
    let (&tag, rest) = key.split_first()?;
    match tag {
        Runs::TAG => Runs::decode(rest).map(Changed::Run),
        Batches::TAG => Batches::decode(rest).map(Changed::Batch),
        Materials::TAG => Materials::decode(rest).map(Changed::Material),
        Nodes::TAG => Nodes::decode(rest).map(Changed::Node),
        // A run's output gets its key when the run finishes.
        Keys::TAG => decode_record::<Keys>(key, record?).ok().map(Changed::Material),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{tables::Meta, view::stored_key};

    #[test]
    fn only_user_visible_changes_are_broadcast() {
        let news = News::default();
        let run = RunId::from_counter(7);
        let changes = [(stored_key::<Runs>(&run), None), (stored_key::<Meta>(&()), None)];
        assert_eq!(news.of(&changes), [], "no listeners");
        let mut listener = news.listen();
        news.tell(news.of(&changes));
        assert_eq!(listener.try_recv(), Ok(Changed::Run(run)));
        assert!(listener.try_recv().is_err(), "the meta record is not broadcast");
    }
}
