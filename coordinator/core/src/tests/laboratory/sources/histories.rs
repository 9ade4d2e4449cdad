//! Random changes to three sources, before and after verification, while people work and answer.

use super::facility::{Bytes, Facility};
use crate::{
    data::records::materials::MaterialRecord,
    tests::support::{delete, histories},
};
use microtome_proto::{
    MaterialId, RunId,
    source_findings::FindingAnswer,
    space::{PatchSpace, Visibility},
};
use proptest::{collection::vec, prelude::*};
use std::collections::{BTreeMap, BTreeSet};

const SPACES: [&str; 3] = ["one", "other", "wide"];

struct Work {
    bytes: Bytes,
    /// Whether its slide had a sample before anything else happened to it.
    can_follow: bool,
    is_private: bool,
}

struct History {
    lab: Facility,
    /// The pixels that each material had when it was listed.
    pixels: BTreeMap<MaterialId, u64>,
    work: BTreeMap<String, Work>,
    runs: Vec<(RunId, u64)>,
    removed: Vec<Bytes>,
    last_seed: u64,
    /// The pixels whose work a person has let into the wide space.
    released: BTreeSet<u64>,
}

fn file_named(number: usize) -> String {
    format!("{}/{}.svs", SPACES[number % 3], number / 3 % 4)
}

impl History {
    fn new() -> Self {
        let mut lab = Facility::new(&SPACES);
        lab.configure("wide", PatchSpace { visibility: Some(Visibility::Public), ..PatchSpace::default() });
        let mut history = Self {
            lab,
            pixels: BTreeMap::new(),
            work: BTreeMap::new(),
            runs: Vec::new(),
            removed: Vec::new(),
            last_seed: 0,
            released: BTreeSet::new(),
        };
        for number in 0..6 {
            history.step(0, number, 0);
        }
        for space in SPACES {
            history.scan(space);
        }
        history
    }

    fn new_bytes(&mut self) -> Bytes {
        self.last_seed += 1;
        Bytes::of(self.last_seed)
    }

    /// Returns the file that a material would be read from now.
    fn bytes_of(&self, record: &MaterialRecord) -> Option<Bytes> {
        let file = record.present_source()?;
        let (bytes, stamp) = self.lab.get(&format!("{}/{}", file.space, file.item.path))?;
        (stamp == file.item.stamp).then_some(bytes)
    }

    fn scan(&mut self, space: &str) {
        self.lab.scan(space);
        self.check();
    }

    fn step(&mut self, kind: usize, one: usize, other: usize) {
        let file = file_named(one);
        let space = SPACES[one % 3];
        let present = self.lab.get(&file).map(|(bytes, _)| bytes);
        match (kind, present) {
            (0, _) => {
                let bytes = self.new_bytes();
                self.lab.write(&file, bytes);
            }
            (1, Some(_)) => {
                let bytes = self.new_bytes();
                self.lab.write_in_secret(&file, bytes);
            }
            (2, Some(bytes)) => self.lab.write_in_secret(&file, bytes),
            (3, Some(bytes)) => self.lab.write(&file, bytes),
            (4, Some(bytes)) => self.lab.write(&file_named(other), bytes),
            (5 | 6, _) => self.lab.rename(&file, &file_named(other)),
            (7, _) => self.removed.extend(self.lab.remove(&file).map(|(bytes, _)| bytes)),
            (8, _) => self.removed.pop().into_iter().for_each(|bytes| self.lab.write(&file, bytes)),
            (9, Some(bytes)) => self.lab.write_in_secret(&file, Bytes { label: other as u64, ..bytes }),
            (10, Some(bytes)) => self.lab.write(&file, Bytes { middle: other as u64, ..bytes }),
            (11..=13, _) => self.work_on(&file, other),
            (14..=16, _) => self.scan(space),
            (17, _) => self.lab.take_samples(space),
            (18, _) => self.lab.hash(space),
            (19, _) => self.answer(space),
            (20, _) => self.delete(&file),
            _ => {}
        }
    }

    fn work_on(&mut self, file: &str, variety: usize) {
        let Some(material) = self.lab.at(file) else { return };
        let record = self.lab.world.material(&material);
        let Some(bytes) = self.bytes_of(&record) else { return };
        if variety.is_multiple_of(4) {
            self.runs.push((self.lab.analyse(&material).0, bytes.pixels));
        }
        let name = format!("work {}", self.work.len());
        self.lab.annotate(&material, &name);
        let space = record.spec.terms.space.unwrap();
        // The keeper usually comes before the next change.
        let can_follow = !variety.is_multiple_of(5);
        if can_follow {
            self.lab.take_samples(&space);
        }
        self.work.insert(name, Work { bytes, can_follow, is_private: space != "wide" });
    }

    fn delete(&mut self, file: &str) {
        let Some(material) = self.lab.at(file) else { return };
        for name in self.lab.annotations(&material) {
            self.work.get_mut(&name).unwrap().bytes = Bytes::of(0);
        }
        self.runs.retain(|(run, _)| self.lab.world.run(run).inputs[0] != material);
        self.lab.world.accept(delete(&material));
    }

    /// A person looks at both slides, and says the truth.
    fn answer(&mut self, space: &str) {
        self.scan(space);
        while let Some(question) = self.lab.questions(space).pop() {
            let pixels = self.lab.get(&format!("{space}/{}", question.path)).unwrap().0.pixels;
            let is_same = question.earlier.as_ref().is_some_and(|earlier| self.pixels[earlier] == pixels);
            if is_same {
                self.released.insert(pixels);
            }
            let answer = if is_same { FindingAnswer::Same } else { FindingAnswer::New };
            assert_eq!(self.lab.answer(space, &question, answer), None);
            self.scan(space);
        }
    }

    fn check(&mut self) {
        let mut found = BTreeSet::new();
        for (id, record) in self.lab.materials() {
            let names = self.lab.annotations(&id);
            if let Some(bytes) = self.bytes_of(&record) {
                self.pixels.insert(id.clone(), bytes.pixels);
            }
            for name in names {
                let work = &self.work[&name];
                assert_eq!(work.bytes.pixels, self.pixels[&id], "{name} is shown on other pixels");
                let is_wide = record.spec.terms.space.as_deref() == Some("wide");
                assert!(
                    !(is_wide && work.is_private) || self.released.contains(&work.bytes.pixels),
                    "{name} has leaked"
                );
                found.insert(name);
            }
        }
        for (name, work) in &self.work {
            assert!(found.contains(name) || work.bytes == Bytes::of(0), "{name} is lost");
        }
        for (id, pixels) in &self.runs {
            let run = self.lab.world.run(id);
            assert!(run.result.is_some() && self.pixels[&run.inputs[0]] == *pixels, "{id} is lost, or on other pixels");
        }
    }

    /// Once all is answered, work is with a file whenever one that is listed has its bytes.
    fn check_end(&mut self) {
        for _ in 0..3 {
            for space in SPACES {
                self.scan(space);
                self.lab.take_samples(space);
                self.lab.hash(space);
                self.answer(space);
            }
        }
        self.lab.check();
        let materials = self.lab.materials();
        let listed: BTreeSet<_> = materials.iter().filter_map(|(_, record)| self.bytes_of(record)).collect();
        for (id, record) in materials.iter().filter(|(_, record)| record.present_source().is_none()) {
            for name in self.lab.annotations(id) {
                let work = &self.work[&name];
                let has_its_bytes = record.blake3.as_ref().is_none_or(|hash| *hash == format!("{:?}", work.bytes))
                    && record.source.as_ref().unwrap().sample
                        == Some(format!("{} {}", work.bytes.pixels, work.bytes.label));
                assert!(
                    !(work.can_follow && has_its_bytes && listed.contains(&work.bytes)),
                    "{name} has stayed behind: {record:?}"
                );
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(112), ..histories(40, 150) })]

    #[test]
    fn work_follows_the_bytes_and_is_never_lost_misplaced_or_leaked(steps in vec((0..21_usize, 0..12_usize, 0..12_usize), 60)) {
        let mut history = History::new();
        for (kind, one, other) in steps {
            history.step(kind, one, other);
        }
        history.check_end();
    }
}
