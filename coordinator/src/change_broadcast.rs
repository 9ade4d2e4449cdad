//! Best-effort broadcast of recent changes. Listeners that disconnect or lag behind must reload everything.

use crate::core::{
    accounts::records::{Cases, MaterialsByCase},
    annotations::records::AnnotationTotals,
    batches::records::Batches,
    intake::records::Announcements,
    materials::records::Materials,
    nodes::records::Nodes,
    runs::records::Runs,
    spaces::records::FilesByKey,
    state::reader::{StateChange, Table, decode_record},
    worklist::records::{Notes, Topic},
};
use microtome_proto::{BatchId, CaseId, MaterialId, NodeId, RunId};
use tokio::sync::broadcast;

/// Maximum number of changes that a listener may lag behind.
const LAG_MAX: usize = 4_096;

/// Id of an object that has changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChangedObject {
    Run(RunId),
    Batch(BatchId),
    Material(MaterialId),
    Node(NodeId),
    Case(CaseId),
    Annotations(MaterialId),
    Notes(Topic),
}

/// Broadcasts changes. Clones share the same listeners.
#[derive(Debug, Clone)]
pub(crate) struct ChangeBroadcast(broadcast::Sender<ChangedObject>);

impl Default for ChangeBroadcast {
    fn default() -> Self {
        Self(broadcast::Sender::new(LAG_MAX))
    }
}

impl ChangeBroadcast {
    /// Subscribes to future changes.
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<ChangedObject> {
        self.0.subscribe()
    }

    /// Returns the objects affected by `changes`, or nothing if there are no listeners.
    pub(crate) fn affected_objects(&self, changes: &[StateChange]) -> Vec<ChangedObject> {
        match self.0.receiver_count() {
            0 => Vec::new(),
            _ => changes.iter().filter_map(|(key, record)| changed(key, record.as_deref())).collect(),
        }
    }

    /// Publishes changes of the cluster state or of a node's availability.
    pub(crate) fn publish(&self, changed: impl IntoIterator<Item = ChangedObject>) {
        if self.0.receiver_count() > 0 {
            for changed in changed {
                // The last listener may just have disconnected.
                let _ = self.0.send(changed);
            }
        }
    }
}

fn changed(key: &[u8], record: Option<&[u8]>) -> Option<ChangedObject> {
    let (&tag, rest) = key.split_first()?;
    match tag {
        Runs::TAG => Runs::decode(rest).map(ChangedObject::Run),
        Batches::TAG => Batches::decode(rest).map(ChangedObject::Batch),
        Materials::TAG => Materials::decode(rest).map(ChangedObject::Material),
        Nodes::TAG => Nodes::decode(rest).map(ChangedObject::Node),
        Cases::TAG => Cases::decode(rest).map(ChangedObject::Case),
        Announcements::TAG => Announcements::decode(rest).map(ChangedObject::Case),
        Notes::TAG => Notes::decode(rest).map(|(topic, _)| ChangedObject::Notes(topic)),
        AnnotationTotals::TAG => AnnotationTotals::decode(rest).map(ChangedObject::Annotations),
        // The team may no longer read a material that has left its case.
        MaterialsByCase::TAG if record.is_none() => {
            MaterialsByCase::decode(rest).map(|(case, _)| ChangedObject::Case(case))
        }
        // A run's output gets its key when the run finishes.
        FilesByKey::TAG => decode_record::<FilesByKey>(key, record?).ok().map(ChangedObject::Material),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{cluster::records::Meta, state::reader::stored_key};

    #[test]
    fn only_user_visible_changes_are_broadcast() {
        let sender = ChangeBroadcast::default();
        let run = RunId::from_counter(7);
        let changes = [(stored_key::<Runs>(&run), None), (stored_key::<Meta>(&()), None)];
        assert_eq!(sender.affected_objects(&changes), [], "no listeners");
        let mut listener = sender.subscribe();
        sender.publish(sender.affected_objects(&changes));
        assert_eq!(listener.try_recv(), Ok(ChangedObject::Run(run)));
        assert!(listener.try_recv().is_err(), "the meta record is not broadcast");
    }
}
