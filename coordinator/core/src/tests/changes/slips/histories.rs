//! Seeded days of work with slips. After each, all work is there or comes back, and nobody reads more than before.

use super::*;
use crate::{
    data::{commands::edited::Edited, records::cases::Cases},
    tests::{
        people::accounts::create_case,
        support::{delete, histories},
    },
};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// What people have made, and who reads it.
#[derive(Debug, PartialEq)]
struct Work {
    /// Each file with its attributes and its number of notes.
    files: BTreeMap<MaterialId, (BTreeMap<String, String>, usize)>,
    /// Each case with its number of notes.
    cases: BTreeMap<CaseId, usize>,
    readers: BTreeSet<(MaterialId, UserId)>,
    held: BTreeSet<MaterialId>,
}

impl Lab {
    fn work(&self) -> Work {
        let mut work = Work { files: [].into(), cases: [].into(), readers: [].into(), held: [].into() };
        for (id, file) in self.world.view.scan_records::<Materials>(&[], None).map(Result::unwrap) {
            if file.is_deleted() {
                continue;
            }
            for user in [&self.ada, &self.bob, &self.eve].into_iter().filter(|user| self.reads(user, &id)) {
                work.readers.insert((id.clone(), user.clone()));
            }
            if file.hold_reason(self.world.at()).is_some() {
                work.held.insert(id.clone());
            }
            work.files.insert(id.clone(), (file.spec.terms.metadata, self.notes(&Topic::Material(id)).len()));
        }
        for id in self.world.view.scan_keys::<Cases>(&[], None).map(Result::unwrap) {
            work.cases.insert(id.clone(), self.notes(&Topic::Case(id)).len());
        }
        work
    }

    fn do_work(&mut self, work: &Work, [kind, a, b, _]: [u8; 4]) {
        let case = pick(&work.cases, a).unwrap();
        let metadata = [("pid".to_owned(), b.to_string())].into();
        let place = if b % 2 == 0 { CaseOrSpace::Case(case.clone()) } else { CaseOrSpace::Space("study".to_owned()) };
        match (kind % 10, pick(&work.files, b)) {
            (0, Some(file)) => self.add_note(Topic::Material(file)),
            (1, Some(file)) if self.world.material(&file).origin.is_none() => drop(self.result(&file, None)),
            (2, Some(file)) => drop(self.world.apply(move_to(&file, Some(&case)))),
            (3, _) => self.add_note(Topic::Case(case)),
            (4, _) => drop(self.world.apply(create_case(&self.team, &format!("S26-{}", b % 3), ""))),
            (5, _) if a % 3 == 0 => drop(self.world.accept(change_hold(&place, json!({ "legal_hold": "Claim" })))),
            (5, _) => drop(self.world.accept(change_hold(&place, json!({ "release": "Claim" })))),
            (6 | 7, _) => drop(self.upload(StorageOptions { metadata, ..in_case(&case) })),
            _ => drop(self.upload(StorageOptions { metadata, ..in_space("study", &self.world.now_ms.to_string()) })),
        }
    }

    /// Any of it may be refused.
    fn slip(&mut self, work: &Work, [kind, a, ..]: [u8; 4]) {
        let case = pick(&work.cases, a).unwrap();
        let Some(file) = pick(&work.files, a) else { return };
        let terms = self.world.material(&file).spec.terms;
        let eve_reads = json!({ "members": { format!("user:{}", self.eve): "reader" } });
        match (kind % 7, terms.space.zip(terms.key)) {
            (0, Some((space, key))) => drop(self.store(create(7, 1, &self.node), in_space(&space, &key))),
            (1, Some((space, key))) => {
                self.world.apply(Command::Space(SpaceCommand::RemoveFile { space, key, material: file }));
            }
            (2, _) => {
                let number = self.world.snapshot().case(&case).unwrap().unwrap().name;
                self.world.apply(delete_case(&case));
                self.world.apply(create_case(&self.team, &number, ""));
            }
            (3, _) => drop(self.world.apply(configure("Study", eve_reads))),
            (4, _) => {
                let of = Edited::Space("study".to_owned());
                let stale = Command::RequireVersion { of, seen: vec!["from this morning".to_owned()] };
                self.world.apply(Command::Together { commands: vec![stale, configure("study", eve_reads)] });
            }
            (5, _) => {
                for id in work.files.keys() {
                    self.world.apply(delete_file(id, Way::Recent));
                }
            }
            _ => drop(self.world.apply(delete(&file))),
        }
    }
}

fn pick<Key: Clone, Value>(all: &BTreeMap<Key, Value>, choice: u8) -> Option<Key> {
    all.keys().nth(usize::from(choice) % all.len().max(1)).cloned()
}

fn check_slip(lab: &mut Lab, before: &Work, step: [u8; 4]) {
    lab.slip(before, step);
    lab.wait(u64::from(step[2] % 13) * DAY_MS + 120_000);
    let after = lab.work();
    assert!(before.held.is_subset(&after.held), "a held file is gone");
    let deletions = lab.deletions(&Subject::administrator());
    assert!(deletions.len() <= 1, "one slip takes several commands to undo: {deletions:?}");
    for deletion in deletions {
        assert_eq!(lab.undo(&deletion.id).refused, [""; 0]);
    }
    let mut undone = lab.work();
    undone.files.retain(|id, _| before.files.contains_key(id));
    undone.cases.retain(|id, _| before.cases.contains_key(id));
    undone.readers.retain(|(id, _)| before.files.contains_key(id));
    undone.held.retain(|id| before.files.contains_key(id));
    assert_eq!(undone, *before);
    assert!(after.readers.iter().all(|pair| before.readers.contains(pair) || !before.files.contains_key(&pair.0)));
}

proptest! {
    #![proptest_config(histories(3, 8))]

    #[test]
    fn one_slip_loses_nothing_and_opens_nothing(steps in proptest::collection::vec(any::<[u8; 4]>(), 50)) {
        let mut lab = Lab::new();
        for step in steps {
            let before = lab.work();
            if step[3] % 4 == 0 {
                check_slip(&mut lab, &before, step);
            } else {
                lab.do_work(&before, step);
                // What a release lets go of is no part of the next slip.
                lab.wait(0);
                for deletion in lab.deletions(&Subject::administrator()) {
                    lab.undo(&deletion.id);
                }
            }
        }
    }
}
