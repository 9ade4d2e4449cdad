//! Simulated folders, and a keeper that scans them with the real comparison.

use crate::{
    answers::source_upkeep::{known_files, scan_notes},
    changes::sources::answers::refusal,
    data::{
        commands::{
            annotations::{AnnotationEdit, AnnotationEdits},
            attributes::AttributeRows,
            command::Command,
            outcome::Outcome,
            sources::SourceCommand,
            spaces::SpaceCommand,
        },
        encoding::key_encoding,
        records::{
            annotations::Annotations,
            materials::{MaterialRecord, Materials},
            sources::{SourceRecord, Sources, TotalsOfSources},
            space_files::FilesByKey,
        },
        state::reader::TableReader as _,
    },
    laboratory::sources::{findings::findings, roots::SourceRoot},
    tests::{invariants, support::*},
};
use microtome_proto::{
    MaterialId, NodeId, RunId,
    internal::{
        Inspection,
        sources::{CheckedFile, FileTask, ListedItem, SampledFile, ScanNote, SourceMaterial, Stamp},
    },
    material::Content,
    run::{Output, Tails},
    source::SourceScan,
    source_findings::{Finding, FindingAnswer, FindingKind},
    space::PatchSpace,
};
use microtome_source_changes::{Comparison, Files, Notes};
use std::{collections::BTreeMap, convert::Infallible, io};

/// All files have it, so that only their content tells them apart.
const SIZE: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Bytes {
    pub(super) pixels: u64,
    /// A sample covers it.
    pub(super) label: u64,
    /// No sample covers it.
    pub(super) middle: u64,
}

impl Bytes {
    pub(super) const fn of(pixels: u64) -> Self {
        Self { pixels, label: 0, middle: 0 }
    }

    fn sample(self) -> String {
        format!("{} {}", self.pixels, self.label)
    }

    fn hash(self) -> String {
        format!("{self:?}")
    }

    /// Slides with pixels from 1,000 on are larger.
    const fn picture(self) -> [u64; 2] {
        [500 + self.pixels / 1_000, 400]
    }
}

#[derive(Default)]
pub(super) struct Folder(pub(super) BTreeMap<String, (Bytes, Stamp)>);

impl Files for Folder {
    type Entry = ();

    fn is_bucket(&self) -> bool {
        false
    }

    fn size_if_ready(&self, (): &(), _: &ListedItem) -> Result<u64, ScanNote> {
        Ok(SIZE)
    }

    fn key_of(&self, item: &ListedItem) -> Option<String> {
        Some(item.path.clone())
    }

    fn sample(&self, item: &ListedItem) -> io::Result<String> {
        Ok(self.0[&item.path].0.sample())
    }

    fn hash(&self, item: &ListedItem) -> io::Result<String> {
        Ok(self.0[&item.path].0.hash())
    }

    fn picture(&self, item: &ListedItem) -> Option<[u64; 2]> {
        Some(self.0[&item.path].0.picture())
    }

    fn explain(&self, error: &io::Error) -> ScanNote {
        ScanNote::new(FindingKind::Unreadable, error.to_string())
    }
}

/// Files are named as `SPACE/PATH`.
pub(super) struct Facility {
    pub(super) world: TestCluster,
    node: NodeId,
    pub(super) folders: BTreeMap<String, Folder>,
    /// Gives times and inodes.
    clock: i64,
}

fn split(file: &str) -> (&str, String) {
    let (space, path) = file.split_once('/').unwrap();
    (space, path.to_owned())
}

impl Facility {
    pub(super) fn new(spaces: &[&str]) -> Self {
        let mut world = TestCluster::new();
        let node = world.node("keeper", None);
        let mut facility = Self { world, node, folders: BTreeMap::new(), clock: 0 };
        for space in spaces {
            facility.attach(space, space);
        }
        facility
    }

    pub(super) fn attach(&mut self, space: &str, folder: &str) {
        let root = SourceRoot { name: "root".to_owned(), location: "/share".to_owned(), space: None };
        self.step(space, SourceCommand::Attach(root.settings(folder.to_owned())));
        self.folders.entry(space.to_owned()).or_default();
    }

    pub(super) fn configure(&mut self, space: &str, patch: PatchSpace) {
        self.world.accept(Command::Space(SpaceCommand::Configure { space: space.to_owned(), patch, replace: false }));
    }

    pub(super) fn step(&mut self, space: &str, step: SourceCommand) {
        self.world.now_ms += 1;
        self.world.accept(Command::Source { space: space.to_owned(), step });
    }

    fn tick(&mut self) -> i64 {
        self.clock += 1;
        self.clock
    }

    pub(super) fn get(&self, file: &str) -> Option<(Bytes, Stamp)> {
        let (space, path) = split(file);
        self.folders[space].0.get(&path).copied()
    }

    fn set(&mut self, file: &str, bytes: Bytes, stamp: Stamp) {
        let changed = self.tick();
        let (space, path) = split(file);
        self.folders.get_mut(space).unwrap().0.insert(path, (bytes, Stamp { changed, ..stamp }));
    }

    pub(super) fn write(&mut self, file: &str, bytes: Bytes) {
        let now = self.tick();
        self.set(file, bytes, Stamp { size: SIZE, modified: now, changed: now, inode: now.unsigned_abs() });
    }

    /// Keeps the inode and the time of modification. With the same bytes, that is `chmod`.
    pub(super) fn write_in_secret(&mut self, file: &str, bytes: Bytes) {
        self.set(file, bytes, self.get(file).unwrap().1);
    }

    pub(super) fn remove(&mut self, file: &str) -> Option<(Bytes, Stamp)> {
        let (space, path) = split(file);
        self.folders.get_mut(space).unwrap().0.remove(&path)
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        if let Some((bytes, stamp)) = self.remove(from) {
            self.set(to, bytes, stamp);
        }
    }

    pub(super) fn source(&self, space: &str) -> SourceRecord {
        self.world.view.get_record::<Sources>(&space.to_owned()).unwrap().unwrap()
    }

    /// Returns the summary of the scan.
    pub(super) fn scan(&mut self, space: &str) -> String {
        let folder = &self.folders[space];
        let item = |(path, (_, stamp)): (&String, &(Bytes, Stamp))| {
            ((), ListedItem { path: path.clone(), stamp: *stamp, parts: None })
        };
        let mut changes = Vec::new();
        let mut report = SourceScan::default();
        let comparison = Comparison {
            files: folder,
            record: |change| {
                changes.push(change);
                Ok::<_, Infallible>(())
            },
            known: &known_files(&self.world.view, space, None).unwrap(),
            stored_notes: &scan_notes(&self.world.view, space, None).unwrap().into_iter().collect(),
            notes: Notes::default(),
            accepts_missing: true,
            report: &mut report,
        };
        comparison.run(folder.0.iter().map(item).collect()).unwrap();
        let next = self.tick().to_string();
        self.step(space, SourceCommand::Record { revision: self.source(space).scans.revision, next, changes });
        self.step(space, SourceCommand::EndScan { scan: report.into(), landmarks: Vec::new() });
        self.source(space).scans.last.unwrap().summary()
    }

    /// Leaves out the files that are no longer as they were listed, whose reads fail.
    pub(super) fn due(&self, space: &str, task: FileTask) -> Vec<(SourceMaterial, Bytes)> {
        let due = self.source(space).due(&self.world.view, space, self.world.at(), task, None).unwrap();
        let with_bytes = |(_, file): (_, SourceMaterial)| {
            let (bytes, stamp) = *self.folders[space].0.get(&file.item.path)?;
            (stamp == file.item.stamp).then_some((file, bytes))
        };
        due.into_iter().filter_map(with_bytes).collect()
    }

    pub(super) fn take_samples(&mut self, space: &str) {
        let sampled = |(file, bytes): (SourceMaterial, Bytes)| SampledFile {
            material: file.material,
            stamp: file.item.stamp,
            sample: bytes.sample(),
        };
        self.step(space, SourceCommand::Sampled(self.due(space, FileTask::Sample).into_iter().map(sampled).collect()));
    }

    pub(super) fn hash(&mut self, space: &str) {
        let inspection =
            Inspection { content: Content::Slide { barcode: None }, shows_tissue: Some(true), dicom: None };
        let checked = |(file, bytes): (SourceMaterial, Bytes)| CheckedFile {
            inspection: file.blake3.is_none().then(|| inspection.clone()),
            material: file.material,
            stamp: file.item.stamp,
            blake3: bytes.hash(),
            scan: None,
            sample: Some(bytes.sample()),
            picture: Some(bytes.picture()),
        };
        let due = [self.due(space, FileTask::HashWanted), self.due(space, FileTask::Hash)].concat();
        self.step(space, SourceCommand::Checked(due.into_iter().map(checked).collect()));
    }

    /// Scans and hashes all sources, until nothing is left to do.
    pub(super) fn settle(&mut self) {
        let mut spaces: Vec<_> = self.folders.keys().cloned().collect();
        spaces.retain(|space| !self.source(space).is_detached);
        for space in spaces.iter().cycle().take(3 * spaces.len()) {
            self.scan(space);
            self.take_samples(space);
            self.hash(space);
        }
        self.check();
    }

    pub(super) fn check(&self) {
        invariants::check(&self.world.view);
        for space in self.folders.keys() {
            let totals = self.world.view.get_record::<TotalsOfSources>(space).unwrap().unwrap_or_default();
            let in_source =
                |(_, record): &(_, MaterialRecord)| record.present_source().is_some_and(|file| file.space == *space);
            assert_eq!(totals.files, self.materials().into_iter().filter(in_source).count() as u64, "{space}");
        }
    }

    /// The files of all sources that are not deleted.
    pub(super) fn materials(&self) -> Vec<(MaterialId, MaterialRecord)> {
        let all = self.world.view.scan_records::<Materials>(&[], None).map(Result::unwrap);
        all.filter(|(_, record)| record.source.is_some() && !record.is_deleted()).collect()
    }

    pub(super) fn at(&self, file: &str) -> Option<MaterialId> {
        let (space, path) = split(file);
        self.world.view.get_record::<FilesByKey>(&(space.to_owned(), path)).unwrap()
    }

    pub(super) fn annotate(&mut self, material: &MaterialId, name: &str) {
        let edits = vec![AnnotationEdit { id: name.to_owned(), replaces: None, feature: Some("{}".to_owned()) }];
        self.world.accept(Command::Annotate(AnnotationEdits {
            material: material.clone(),
            author: "ada".to_owned(),
            edits,
        }));
    }

    pub(super) fn annotations(&self, material: &MaterialId) -> Vec<String> {
        let prefix = key_encoding::material(material);
        let mut names: Vec<_> =
            self.world.view.scan_records::<Annotations>(&prefix, None).map(|it| it.unwrap().1.id).collect();
        names.sort();
        names
    }

    pub(super) fn set_attribute(&mut self, material: &MaterialId, name: &str, value: &str) {
        let rows = vec![(material.clone(), vec![value.to_owned()])];
        self.world.accept(Command::SetAttributes(AttributeRows { names: vec![name.to_owned()], rows, sheet: None }));
    }

    /// Returns the run and its output.
    pub(super) fn analyse(&mut self, material: &MaterialId) -> (RunId, MaterialId) {
        let run = self.world.submit(&[material]);
        let attempt = self.world.assign_run(&run, &self.node);
        let mut create = create_output(&run, attempt, &self.node);
        if let Some(space) = self.world.material(material).spec.terms.space {
            create = under(&space, "", None, create);
        }
        let Outcome::Material { material: output, generation, .. } = self.world.accept(create) else { panic!() };
        self.world.verify(&output, &self.node, generation);
        let outputs = vec![Output { name: "mask.png".to_owned(), material: output.clone() }];
        let result = serde_json::json!({ "fraction": 0.5 });
        self.world.accept(Command::RunDone {
            run: run.clone(),
            attempt,
            outputs,
            result,
            bytes_moved: 0,
            logs: Tails::default(),
        });
        (run, output)
    }

    pub(super) fn findings(&self, space: &str) -> Vec<Finding> {
        findings(&self.world.view, space).unwrap()
    }

    pub(super) fn questions(&self, space: &str) -> Vec<Finding> {
        self.findings(space).into_iter().filter(|finding| finding.kind == FindingKind::Question).collect()
    }

    /// Returns the reason if the answer is refused.
    pub(super) fn answer(&mut self, space: &str, finding: &Finding, answer: FindingAnswer) -> Option<String> {
        let refused = refusal(&self.world.view, space, &finding.id, answer).unwrap();
        if refused.is_none() {
            let seed = self.tick().to_string();
            self.step(space, SourceCommand::Answer { finding: finding.id.clone(), answer, seed });
        }
        refused
    }
}
