//! The marks that were drawn on slides, as rows.

use crate::{
    data::{
        encoding::stored_records::StateError,
        records::{
            annotations::{AnnotationRecord, AnnotationTotals},
            materials::Materials,
        },
        state::reader::{SharedState, TableReader as _},
    },
    laboratory::{annotations::pages::page_by_id, search::rows::SelectedFile},
    people::access::{Action, Resource, Subject},
};
use microtome_annotation::Mark;
use microtome_proto::MaterialId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Each is behind `mark.`.
pub(super) const COLUMNS: [&str; 16] = [
    "name",
    "class",
    "comment",
    "shape",
    "author",
    "area_um2",
    "perimeter_um",
    "length_um",
    "points",
    "x_px",
    "y_px",
    "area_px",
    "length_px",
    "changed_by",
    "changed_at",
    "id",
];

/// The width and height of a pixel in µm.
pub type PixelSize = Option<(f64, f64)>;

#[derive(Default)]
pub(super) struct MarkRows {
    /// Those of the next files. Only nodes know them.
    pub(super) pixel_sizes: BTreeMap<MaterialId, PixelSize>,
    without_marks: u64,
    without_size: u64,
    detections: u64,
}

pub(super) fn has_annotations(state: &impl SharedState, file: &SelectedFile) -> Result<bool, StateError> {
    Ok(state.briefly(|view| view.get_record::<AnnotationTotals>(&file.id))?.is_some())
}

impl MarkRows {
    /// Returns the values of [`COLUMNS`] for each mark.
    pub(super) fn of(
        &mut self,
        state: &impl SharedState,
        caller: &Subject,
        file: &SelectedFile,
    ) -> Result<Vec<[Value; 16]>, StateError> {
        let pixel_size = self.pixel_sizes.remove(&file.id).flatten();
        let may_read = state.briefly(|view| match view.get_record::<Materials>(&file.id)? {
            Some(record) => caller.may(view, Action::ReadAnnotations, Resource::Material(&file.id, &record)),
            None => Ok(false),
        })?;
        if !may_read {
            return Ok(Vec::new());
        }
        let mut rows = Vec::new();
        let mut after = None;
        loop {
            let records = state.briefly(|view| page_by_id(view, &file.id, after.take()))?;
            let Some(last) = records.last() else { break };
            after = Some(last.id.clone());
            rows.extend(records.iter().filter_map(|record| self.row(record, pixel_size)));
        }
        self.without_marks += u64::from(rows.is_empty());
        self.without_size += u64::from(!rows.is_empty() && pixel_size.is_none());
        Ok(rows)
    }

    fn row(&mut self, record: &AnnotationRecord, pixel_size: PixelSize) -> Option<[Value; 16]> {
        let feature = serde_json::from_str(record.feature.as_deref()?).ok()?;
        let Some(mark) = Mark::of(&feature) else {
            self.detections += 1;
            return None;
        };
        let in_pixels = mark.size((1.0, 1.0));
        let in_microns = pixel_size.map(|size| mark.size(size)).unwrap_or_default();
        let centre = mark.centre();
        Some([
            json!(mark.name),
            json!(mark.class),
            json!(mark.comment),
            json!(mark.kind()),
            json!(record.created_by),
            json!(in_microns.area),
            json!(in_microns.perimeter),
            json!(in_microns.length),
            json!(mark.points()),
            json!(centre.map(|point| point.x)),
            json!(centre.map(|point| point.y)),
            json!(in_pixels.area),
            json!(in_pixels.length),
            json!(record.author),
            json!(record.at),
            json!(record.id),
        ])
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let counts = [
            ("files without marks, which have no row", self.without_marks),
            (
                "slides whose pixel size is unknown or cannot be read now, and whose marks have no size in µm",
                self.without_size,
            ),
            ("cells, tiles and other detections, which have no row", self.detections),
        ];
        counts.into_iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}")).collect()
    }
}
