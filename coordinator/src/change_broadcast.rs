//! Remembers which objects have changed lately, and wakes those who listen.
//!
//! A change's position is that of its log entry, so all coordinators agree on it, and a listener can go on at another one.
//! An event has the present state of its object, so only the last change of each is kept.

use crate::core::data::{
    encoding::stored_records::{Table, decode_record},
    records::{
        annotations::AnnotationTotals,
        batches::Batches,
        cases::{Cases, MaterialsByCase},
        intake::Announcements,
        materials::Materials,
        nodes::Nodes,
        runs::Runs,
        space_files::FilesByKey,
        worklist::{Notes, Topic},
    },
    state::reader::StateChange,
};
use microtome_proto::{BatchId, CaseId, MaterialId, NodeId, RunId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::watch;

/// Beyond this many objects, the change that is longest ago is forgotten.
const OBJECTS_MAX: usize = 20_000;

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

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ChangePosition {
    /// The index of the log entry.
    pub(crate) entry: u64,
    /// Counts the changes of that entry from 1, and then what the leader has observed before the next one.
    pub(crate) number: u64,
}

#[derive(Debug, Default)]
struct RecentChanges {
    by_position: BTreeMap<ChangePosition, ChangedObject>,
    by_object: BTreeMap<ChangedObject, ChangePosition>,
    /// Changes up to here may be missing.
    forgotten: ChangePosition,
    end: ChangePosition,
}

impl RecentChanges {
    fn add(&mut self, changed: impl IntoIterator<Item = ChangedObject>) {
        for object in changed {
            self.end.number += 1;
            if let Some(earlier) = self.by_object.insert(object.clone(), self.end) {
                self.by_position.remove(&earlier);
            }
            self.by_position.insert(self.end, object);
            if self.by_position.len() > OBJECTS_MAX
                && let Some((position, oldest)) = self.by_position.pop_first()
            {
                self.by_object.remove(&oldest);
                self.forgotten = position;
            }
        }
    }
}

/// Clones share their changes and listeners.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChangeBroadcast {
    recent: Arc<Mutex<RecentChanges>>,
    news: watch::Sender<()>,
}

impl ChangeBroadcast {
    /// The receiver is woken by each change from now on.
    pub(crate) fn subscribe(&self) -> watch::Receiver<()> {
        self.news.subscribe()
    }

    /// For a state that has reached `entry` without telling its changes: at a start, or by a snapshot.
    pub(crate) fn begin_after(&self, entry: u64) {
        // No id within that entry is as high.
        let end = ChangePosition { entry, number: u32::MAX.into() };
        *self.recent.lock() = RecentChanges { forgotten: end, end, ..RecentChanges::default() };
        self.news.send_replace(());
    }

    /// Publishes what each of these log entries has changed, even if that is nothing.
    pub(crate) fn publish_entries(&self, entries: Vec<(u64, Vec<ChangedObject>)>) {
        let mut recent = self.recent.lock();
        for (entry, changed) in entries {
            recent.end = ChangePosition { entry, number: 0 };
            recent.add(changed);
        }
        drop(recent);
        self.news.send_replace(());
    }

    /// Publishes what is not in the log, such as progress or a node's availability.
    pub(crate) fn publish(&self, changed: impl IntoIterator<Item = ChangedObject>) {
        self.recent.lock().add(changed);
        self.news.send_replace(());
    }

    pub(crate) fn end(&self) -> ChangePosition {
        self.recent.lock().end
    }

    /// Returns the first objects that have changed after `position`, or `None` if there is a gap.
    pub(crate) fn after(&self, position: ChangePosition, limit: usize) -> Option<Vec<(ChangePosition, ChangedObject)>> {
        let recent = self.recent.lock();
        if position < recent.forgotten || recent.end < position {
            return None;
        }
        let later = recent.by_position.range(position..).filter(|(other, _)| **other != position);
        Some(later.take(limit).map(|(position, object)| (*position, object.clone())).collect())
    }
}

/// Returns the objects that users see changed.
pub(crate) fn affected_objects(changes: &[StateChange]) -> impl Iterator<Item = ChangedObject> {
    changes.iter().filter_map(|(key, record)| changed(key, record.as_deref()))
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
    use crate::core::data::{encoding::stored_records::stored_key, records::cluster::Meta};

    fn run(number: u64) -> ChangedObject {
        ChangedObject::Run(RunId::from_counter(number))
    }

    fn objects_after(changes: &ChangeBroadcast, position: ChangePosition) -> Option<Vec<ChangedObject>> {
        Some(changes.after(position, usize::MAX)?.into_iter().map(|(_, object)| object).collect())
    }

    #[test]
    fn only_user_visible_changes_are_broadcast() {
        let changes = [(stored_key::<Runs>(&RunId::from_counter(7)), None), (stored_key::<Meta>(&()), None)];
        assert_eq!(affected_objects(&changes).collect::<Vec<_>>(), [run(7)]);
    }

    #[test]
    fn a_listener_goes_on_at_another_coordinator_even_within_an_entry() {
        let former_leader = ChangeBroadcast::default();
        let leader = ChangeBroadcast::default();
        for changes in [&former_leader, &leader] {
            changes.publish_entries(vec![(1, vec![run(1), run(2), run(3)])]);
        }
        former_leader.publish([run(9)]);
        leader.publish_entries(vec![(2, Vec::new()), (3, vec![run(4), run(3)])]);

        let heard = former_leader.after(ChangePosition::default(), usize::MAX).unwrap();
        assert_eq!(objects_after(&leader, heard[0].0).unwrap(), [run(2), run(4), run(3)]);
        assert_eq!(objects_after(&leader, former_leader.end()).unwrap(), [run(4), run(3)]);
        assert_eq!(objects_after(&leader, leader.end()).unwrap(), []);
        assert_eq!(objects_after(&former_leader, leader.end()), None, "it is in the future");
    }

    #[test]
    fn a_start_or_a_snapshot_leaves_a_gap() {
        let changes = ChangeBroadcast::default();
        changes.publish_entries(vec![(1, vec![run(1)])]);
        let heard = changes.end();
        changes.begin_after(1);
        changes.publish_entries(vec![(2, vec![run(2)])]);
        assert_eq!(objects_after(&changes, heard), None);
        assert_eq!(objects_after(&changes, ChangePosition { entry: 2, number: 0 }).unwrap(), [run(2)]);
    }

    #[test]
    fn only_different_objects_push_old_changes_out() {
        let changes = ChangeBroadcast::default();
        let start = changes.end();
        changes.publish((0..3 * OBJECTS_MAX).map(|number| run((number % OBJECTS_MAX) as u64)));
        assert_eq!(objects_after(&changes, start).unwrap().len(), OBJECTS_MAX);
        let later = changes.end();
        changes.publish([run(OBJECTS_MAX as u64)]);
        assert_eq!(objects_after(&changes, start), None);
        assert_eq!(objects_after(&changes, later).unwrap().len(), 1);
    }
}
