//! Decides which annotations of a file are new, and which stored ones they replace.

use crate::{
    SlideFrame,
    collector::{Collected, Collector, FEATURE_LEN_MAX},
    error::{ReadError, Result},
    feature::is_uuid,
    formats::{self, geojson::GeoJsonReader},
    geometry::Point,
    merge::{self, TOLERANCE},
};
use microtome_proto::{
    Code,
    annotation_files::{AnnotationOrigin, ImportOptions, ImportReport},
    limits::{ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX},
};
use std::{
    collections::{BTreeSet, HashMap},
    io::{Read, Seek},
    mem::take,
    ops::Range,
};

/// Stored annotations at one place with which an imported one is compared.
const CANDIDATES_MAX: usize = 32;
const PREVIEW_OUTLINES_MAX: usize = 500;
const PREVIEW_CORNERS_MAX: usize = 100;

/// The current version of an annotation.
#[derive(Debug)]
pub struct StoredAnnotation {
    pub id: String,
    pub version: u64,
    /// `None` if it is deleted.
    pub feature: Option<String>,
}

/// An annotation to write.
#[derive(Debug)]
pub struct PlannedEdit {
    pub id: String,
    pub replaces: Option<u64>,
    pub feature: String,
}

/// The changes that import a file.
#[derive(Debug)]
pub struct ImportPlan {
    pub edits: Vec<PlannedEdit>,
    pub report: ImportReport,
}

/// Reads a file of any known format. Without `slide`, nothing is moved or found to be outside.
///
/// # Errors
/// Fails if the file is unreadable, exceeds a limit, or would replace annotations although `options` do not allow it.
pub fn plan_import(
    file: &mut dyn SeekRead,
    stored: Vec<StoredAnnotation>,
    slide: Option<&SlideFrame>,
    options: ImportOptions,
) -> Result<ImportPlan> {
    let (mut stored, mut collector) = (StoredSet::new(stored), Collector::default());
    collector.report.bounds_offset = slide.and_then(|slide| slide.bounds_offset);
    if options.origin == Some(AnnotationOrigin::Bounds) {
        collector.offset = collector.report.bounds_offset.unwrap_or_default();
    }
    formats::read(file, slide, &|id| stored.own_id(id), &mut collector)?;
    let Collector { features, mut report, .. } = collector;
    for _ in features.iter().filter(|feature| slide.is_some_and(|slide| !slide.extent.touches(&feature.extent))) {
        report.outside += 1;
        report.note("outside the slide: check that the file belongs to this slide");
    }
    if slide.is_none() {
        report.notes.insert(
            "not compared with the slide's size and bounds, because it cannot be opened now".to_owned(),
            features.len() as u64,
        );
    }
    if options.dry_run == Some(true) {
        report.preview = preview(&features)?;
    }
    let (total, may_replace) = (features.len(), options.replace == Some(true));
    let edits = stored.edits_for(features, may_replace, &mut report)?;
    if report.replaced > 0 && !may_replace {
        let other_cause =
            report.bounds_offset.map(|[x, y]| format!(", perhaps by the origin, whose offset is {x}, {y}"));
        let reason = format!(
            "{} of {total} annotations differ from stored ones with the same IDs or shapes{}",
            report.replaced,
            other_cause.unwrap_or_default()
        );
        return Err(ReadError::new(Code::Conflict, reason));
    }
    stored.check_room(&edits)?;
    Ok(ImportPlan { edits, report })
}

/// A file. A ZIP archive is read from its end.
pub trait SeekRead: Read + Seek {}

impl<T: Read + Seek> SeekRead for T {}

fn preview(features: &[Collected]) -> Result<Vec<Vec<[f64; 2]>>> {
    let outline = |feature: &Collected| {
        let shape = feature.parse()?.geometry.shape;
        let path = shape.paths().into_iter().max_by_key(|path| path.len()).unwrap_or_default();
        Ok(path
            .iter()
            .step_by(path.len() / PREVIEW_CORNERS_MAX + 1)
            .chain(path.last())
            .map(|at| [at.x, at.y])
            .collect())
    };
    features.iter().step_by(features.len() / PREVIEW_OUTLINES_MAX + 1).map(outline).collect()
}

struct Record {
    /// `None` if it is deleted.
    version: Option<u64>,
    len: usize,
}

/// The stored annotations, read like a file, so that both sides have the same form.
struct StoredSet {
    records: HashMap<String, Record>,
    features: Vec<Collected>,
    /// Features that share a record, which has child objects or several geometries.
    groups: Vec<Range<usize>>,
}

impl StoredSet {
    fn new(stored: Vec<StoredAnnotation>) -> Self {
        let mut set = Self { records: HashMap::new(), features: Vec::new(), groups: Vec::new() };
        for StoredAnnotation { id, version, feature } in stored {
            let mut collector = Collector::default();
            // One that is unreadable can still be replaced by its id.
            if feature.as_ref().is_some_and(|text| GeoJsonReader::read_stored(text, &id, &mut collector).is_ok()) {
                let (start, count) = (set.features.len(), collector.features.len());
                set.groups.extend((count > 1).then_some(start..start + count));
                set.features.append(&mut collector.features);
            }
            set.records.insert(
                id,
                Record { version: feature.is_some().then_some(version), len: feature.map_or(0, |text| text.len()) },
            );
        }
        set
    }

    /// Returns the id under which an object of the file is stored, if `given` identifies it. The number of a row does not.
    fn own_id(&self, given: &str) -> Option<String> {
        if self.records.contains_key(given) && given.parse::<u64>().is_err() {
            return Some(given.to_owned());
        }
        let upper = is_uuid(given).then(|| given.to_ascii_uppercase())?;
        Some(if self.records.contains_key(&upper) { upper } else { given.to_ascii_lowercase() })
    }

    fn edit(&self, id: String, feature: String) -> PlannedEdit {
        PlannedEdit { replaces: self.records.get(&id).and_then(|record| record.version), id, feature }
    }

    fn edits_for(
        &mut self,
        features: Vec<Collected>,
        may_replace: bool,
        report: &mut ImportReport,
    ) -> Result<Vec<PlannedEdit>> {
        let (mut edits, mut replaced) = (Vec::new(), BTreeSet::new());
        for (partner, new) in self.partners(&features)?.into_iter().zip(features) {
            let Some(index) = partner else {
                let edit = self.edit(new.id, new.text);
                *(if edit.replaces.is_some() { &mut report.replaced } else { &mut report.added }) += 1;
                edits.push(edit);
                continue;
            };
            let old = &mut self.features[index];
            if old.text != new.text
                && let Some(changed) = merge::changed(new.parse()?, &old.parse()?, may_replace)
            {
                old.text = changed.to_text()?;
                replaced.insert(index);
                report.replaced += 1;
            } else {
                report.unchanged += 1;
            }
        }
        // The rest of a group would be lost with its record. That is written last, in case the import is interrupted.
        for group in &self.groups {
            if replaced.range(group.clone()).next().is_some() {
                replaced.extend(group.clone());
            }
        }
        for index in replaced {
            let (id, text) = (take(&mut self.features[index].id), take(&mut self.features[index].text));
            edits.push(self.edit(id, text));
        }
        edits.sort_by_key(|edit| edit.replaces.is_some());
        Ok(edits)
    }

    /// Finds the stored feature for each of the file, by its id or else by its content. None is used twice.
    fn partners(&self, features: &[Collected]) -> Result<Vec<Option<usize>>> {
        let mut by_id: HashMap<_, _> =
            self.features.iter().enumerate().map(|(index, feature)| (&feature.id, index)).collect();
        let mut partners: Vec<_> = features.iter().map(|feature| by_id.remove(&feature.id)).collect();
        let pixel = |at: Point, [across, down]: [f64; 2]| [(at.x + across) as i64, (at.y + down) as i64];
        let mut by_place: BTreeSet<_> =
            by_id.into_values().map(|index| (pixel(self.features[index].extent.centre(), [0.0; 2]), index)).collect();
        for (partner, feature) in partners.iter_mut().zip(features).filter(|(partner, _)| partner.is_none()) {
            let around = [[-1.0, -1.0], [-1.0, 1.0], [1.0, -1.0], [1.0, 1.0]];
            let pixels =
                BTreeSet::from(around.map(|signs| pixel(feature.extent.centre(), signs.map(|sign| sign * TOLERANCE))));
            let candidates: Vec<_> = pixels
                .into_iter()
                .flat_map(|at| by_place.range((at, 0)..(at, usize::MAX)).take(CANDIDATES_MAX))
                .copied()
                .collect();
            for candidate @ (_, index) in candidates {
                let old = &self.features[index];
                if old.extent.min.is_near(&feature.extent.min, 1.0)
                    && merge::is_same_annotation(&feature.parse()?, &old.parse()?)
                {
                    by_place.remove(&candidate);
                    *partner = Some(index);
                    break;
                }
            }
        }
        Ok(partners)
    }

    /// The limits must hold after every edit, because the edits are stored in several steps.
    fn check_room(&self, edits: &[PlannedEdit]) -> Result<()> {
        let (mut count, mut len) = (self.records.len(), self.records.values().map(|record| record.len).sum::<usize>());
        for PlannedEdit { id, feature, .. } in edits {
            if feature.len() > FEATURE_LEN_MAX {
                return Err(ReadError::too_large(format!(
                    "the annotation '{id}' would be larger than 1 MiB: simplify its shape"
                )));
            }
            let old = self.records.get(id);
            count += usize::from(old.is_none());
            len = (len + feature.len()).saturating_sub(old.map_or(0, |record| record.len));
            if count as u64 > ANNOTATIONS_MAX || len as u64 > ANNOTATIONS_LEN_MAX {
                return Err(ReadError::slide_is_full());
            }
        }
        Ok(())
    }
}
