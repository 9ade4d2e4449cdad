//! Whatever was not removed in a final way can be brought back whole within its period, unless the cluster has said that
//! it gave way.

use super::Model;
use crate::{
    apply::apply,
    data::{
        commands::{
            command::{Command, Proposal},
            deletions::{DeletionCommand, Way},
            outcome::Outcome,
            retention::RetentionCommand,
        },
        encoding::{key_encoding, stored_records::Table as _},
        records::{
            annotations::AnnotationsById,
            cases::{Cases, DeletedCases},
            cluster::Meta,
            deletions::{Deletions, KeptCases, KeptFiles},
            materials::{MaterialRecord, Materials, state::FileState},
            runs::Runs,
            shares::Shares,
            worklist::Notes,
        },
        state::reader::{MemoryState, TableReader as _},
    },
};
use microtome_proto::{MaterialId, protocol::ONE_TRASH};
use std::collections::BTreeMap;

impl Model {
    /// `touched` has the records that the command has changed, as they were in `earlier`.
    pub(super) fn check_undoing(
        &self,
        command: &Command,
        earlier: &MemoryState,
        touched: &BTreeMap<MaterialId, MaterialRecord>,
    ) {
        if self.meta.protocol() < ONE_TRASH {
            return;
        }
        for (id, before) in touched.iter().filter(|(_, before)| is_promised(earlier, before)) {
            match self.record(id) {
                Some(after) if !after.is_deleted() => {}
                Some(after) if after.removal().is_some() => self.check_return(earlier, id, before, &after),
                _ => assert!(self.is_final(command, earlier, id, before), "{command:?} destroyed {before:?}"),
            }
        }
    }

    fn is_final(&self, command: &Command, earlier: &MemoryState, id: &MaterialId, file: &MaterialRecord) -> bool {
        let meta = earlier.get_record::<Meta>(&()).unwrap().unwrap();
        // The random commands skip no trash, but give some clusters one without a period.
        let skips_trash = file.removal().is_none() && (meta.keep_deleted_s == Some(0) || is_case_gone(earlier, file));
        let goes_with_input = file.origin.is_some() && !file.is_published();
        match command {
            Command::Deletion(
                DeletionCommand::DeleteFile { way: Way::ForGood, .. }
                | DeletionCommand::DeleteCase { way: Way::ForGood, .. }
                | DeletionCommand::Purge { .. }
                | DeletionCommand::Erase { .. },
            ) => true,
            Command::Deletion(DeletionCommand::GiveWay { .. }) => {
                self.meta.gave_way.as_ref().is_some_and(|last| last.at == self.at())
            }
            Command::Retention(RetentionCommand::Expire { due }) if due.iter().any(|(due, _)| due == id) => {
                let is_due = file.expiry_in(earlier).unwrap().is_some_and(|end| end <= self.at());
                (is_due && (skips_trash || file.removal().is_some())) || goes_with_input
            }
            Command::Retention(RetentionCommand::Expire { .. }) => goes_with_input,
            Command::DeleteMaterial { .. }
            | Command::TrashMaterial { .. }
            | Command::Deletion(_)
            | Command::Space(_) => skips_trash || (goes_with_input && meta.keep_deleted_s == Some(0)),
            _ => false,
        }
    }

    /// Undoes the file's deletion in a copy of the state.
    fn check_return(&self, earlier: &MemoryState, id: &MaterialId, before: &MaterialRecord, removed: &MaterialRecord) {
        let removal = removed.removal().unwrap();
        // A result may wait for another input, which has a deletion of its own.
        let Some(deletion) = self.view.get_record::<Deletions>(&removal.deletion).unwrap() else {
            assert!(removal.follows_input, "{id} belongs to no deletion");
            return;
        };
        let prefix = key_encoding::numbered(removal.deletion.as_str());
        let materials = self.view.scan_records::<KeptFiles>(&prefix, None).map(|entry| entry.unwrap().1).collect();
        let command = Command::Deletion(DeletionCommand::Undo { case: deletion.case, materials });
        let (changes, outcome) = apply(&self.view, &Proposal { at: self.at(), by: None, command }).unwrap();
        let Outcome::Step(step) = outcome else { panic!("the undo of {id} was refused: {outcome:?}") };
        let mut undone = self.view.clone();
        for (key, record) in changes {
            match record {
                Some(record) => undone.insert(key, record),
                None => undone.remove(&key),
            };
        }
        let back = undone.get_record::<Materials>(id).unwrap().unwrap();
        if back.state != FileState::Live {
            let is_named = step.refused.iter().any(|reason| reason.contains(id.as_str()));
            assert!(is_named || removal.follows_input, "{id} stays in the trash without a word: {step:?}");
            return;
        }
        let contents =
            |file: &MaterialRecord| (file.blake3.clone(), file.spec.terms.metadata.clone(), file.replicas.clone());
        assert_eq!(contents(&back), contents(removed), "{id}");
        let place = |file: &MaterialRecord| (file.spec.terms.case.clone(), file.spec.terms.key.clone());
        let is_new = before.removal().is_none() && !before.is_set_aside();
        assert!(!is_new || place(&back) == place(before) || !step.remarks.is_empty(), "{id} has moved: {step:?}");
        assert_eq!(work_on(&undone, id), work_on(earlier, id), "{id}");
        assert!(back.expiry_in(&undone).unwrap().is_none_or(|end| end >= self.at()), "{id} is due at once: {back:?}");
    }
}

/// Parts, packages and the outputs of unfinished runs are the cluster's own work.
fn is_promised(view: &MemoryState, file: &MaterialRecord) -> bool {
    let run = file.origin.as_ref().and_then(|origin| view.get_record::<Runs>(&origin.run).unwrap());
    let is_own_work = file.is_partial() || file.package_of.is_some() || run.is_some_and(|run| run.ended_at.is_none());
    file.is_complete() && !file.is_deleted_for_good() && !is_own_work
}

/// Whether its case was deleted for good.
fn is_case_gone(view: &MemoryState, file: &MaterialRecord) -> bool {
    file.spec.terms.case.as_ref().is_some_and(|case| {
        let is_deleted = view.get_record::<DeletedCases>(case).unwrap().is_some()
            || view.get_record::<Cases>(case).unwrap().is_none();
        is_deleted && view.get_record::<KeptCases>(case).unwrap().is_none()
    })
}

/// Returns a file's annotations and notes, and all links.
fn work_on(view: &MemoryState, id: &MaterialId) -> MemoryState {
    let prefixes = [
        [vec![AnnotationsById::TAG], key_encoding::material(id)].concat(),
        [vec![Notes::TAG], key_encoding::material(id)].concat(),
        vec![Shares::TAG],
    ];
    let mut work = view.clone();
    work.retain(|key, _| prefixes.iter().any(|prefix| key.starts_with(prefix)));
    work
}
