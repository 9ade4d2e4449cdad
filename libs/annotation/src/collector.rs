//! Makes the objects of any format fit for storing: placed, valid, small enough, and each with an id of its own.

use crate::{
    area::Area,
    error::{ReadError, Result},
    feature::{Feature, derived_id},
    geometry::{Extent, Point, Shape},
};
use microtome_proto::{
    annotation_files::ImportReport,
    limits::{ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX, CONTROL_BODY_LEN_MAX},
};
use std::collections::HashMap;

/// Leaves room for the rest of a request that changes or analyses the annotation.
pub(crate) const FEATURE_LEN_MAX: usize = CONTROL_BODY_LEN_MAX - (8 << 10);
/// As in `[1,2],`.
pub(crate) const POINT_LEN_MIN: usize = 6;
/// From this number on, the parts of a shape are taken for cells, which must not merge where they touch.
const CELLS_MIN: usize = 20;

/// A feature as text, which takes the least memory.
#[derive(Debug)]
pub(crate) struct Collected {
    pub(crate) id: String,
    pub(crate) is_anonymous: bool,
    pub(crate) text: String,
    pub(crate) extent: Extent,
}

impl Collected {
    pub(crate) fn parse(&self) -> Result<Feature> {
        Ok(Feature { is_anonymous: self.is_anonymous, ..Feature::from_text(&self.text)? })
    }
}

#[derive(Default)]
pub(crate) struct Collector {
    /// Added to all coordinates.
    pub(crate) offset: [i64; 2],
    pub(crate) features: Vec<Collected>,
    pub(crate) report: ImportReport,
    uses_of_ids: HashMap<String, u32>,
    len: u64,
}

impl Collector {
    pub(crate) fn add(&mut self, mut feature: Feature) -> Result<()> {
        feature.geometry.shape.shift(self.offset);
        let mut repair = None;
        if let Some(nucleus) = &mut feature.nucleus {
            nucleus.shape.shift(self.offset);
            repair = nucleus.shape.repair()?;
        }
        feature.nucleus.take_if(|nucleus| nucleus.shape.point_count() == 0);
        if let Some(note) = self.add_placed(feature)?.or(repair) {
            self.report.repaired += 1;
            self.report.note(note);
        }
        Ok(())
    }

    /// Returns a note if the shape was changed.
    fn add_placed(&mut self, mut feature: Feature) -> Result<Option<&'static str>> {
        let shape = &mut feature.geometry.shape;
        if has_cells_to_separate(shape) {
            return self.add_divided(feature);
        }
        let repair = shape.repair()?;
        if shape.point_count() == 0 {
            self.report.skip("the shape is empty or encloses no area");
            return Ok(None);
        }
        let (extent, given_id) = (shape.extent(), feature.id.clone());
        feature.id = self.free_id(&given_id);
        let text = feature.to_text()?;
        if text.len() > FEATURE_LEN_MAX {
            return self.add_divided(Feature { id: given_id, ..feature });
        }
        self.len += text.len() as u64;
        if self.len > ANNOTATIONS_LEN_MAX || self.features.len() as u64 == ANNOTATIONS_MAX {
            return Err(ReadError::slide_is_full());
        }
        self.uses_of_ids.insert(feature.id.clone(), 0);
        self.features.push(Collected { id: feature.id, is_anonymous: feature.is_anonymous, text, extent });
        Ok(repair)
    }

    /// Objects that share an id get ids by their order, so that a second import finds them.
    fn free_id(&mut self, given: &str) -> String {
        let mut id = given.to_owned();
        while self.uses_of_ids.contains_key(&id)
            && let Some(uses) = self.uses_of_ids.get_mut(given)
        {
            *uses += 1;
            id = derived_id(&format!("{given} {uses}"));
        }
        id
    }

    fn add_divided(&mut self, mut feature: Feature) -> Result<Option<&'static str>> {
        let shape = std::mem::replace(&mut feature.geometry.shape, Shape::MultiPoint(Vec::new()));
        if feature.to_text()?.len() > FEATURE_LEN_MAX / 2 {
            return Err(ReadError::too_large("an annotation is larger than 1 MiB: give it fewer properties"));
        }
        for part in divided(shape)? {
            self.add_placed(Feature { geometry: feature.geometry.with_shape(part), ..feature.clone() })?;
        }
        Ok(Some("repaired: a very large shape, or a group of cells, became several annotations"))
    }
}

/// Some segmenters write all cells of a class as one shape.
pub(crate) fn has_cells_to_separate(shape: &Shape) -> bool {
    let parts = shape.polygons();
    let count = |polygons| Area::of(polygons).map(|area| area.into_polygons().len()).ok();
    parts.len() >= CELLS_MIN
        && (shape.point_count() * POINT_LEN_MIN > FEATURE_LEN_MAX
            || count(parts).is_none_or(|merged| Some(merged) < parts.chunks(1).map(count).sum()))
}

/// Returns the parts of a shape, or else its halves.
fn divided(shape: Shape) -> Result<Vec<Shape>> {
    let whole = shape.extent();
    Ok(match shape {
        Shape::Point(_) => vec![shape],
        Shape::MultiPoint(points) => {
            points.chunks(points.len().div_ceil(2)).map(|half| Shape::MultiPoint(half.to_vec())).collect()
        }
        Shape::LineString(points) => {
            let middle = points.len() / 2;
            [&points[..=middle], &points[middle..]].map(|half| Shape::LineString(half.to_vec())).into()
        }
        Shape::MultiLineString(lines) => lines.into_iter().map(Shape::LineString).collect(),
        Shape::MultiPolygon(polygons) => polygons.into_iter().map(Shape::Polygon).collect(),
        Shape::Polygon(polygon) => {
            let (Extent { min, max }, centre, area) = (whole, whole.centre(), Area::of(&[polygon])?);
            let (start, end) = if max.x - min.x > max.y - min.y {
                (Point::new(centre.x, min.y), Point::new(centre.x, max.y))
            } else {
                (Point::new(min.x, centre.y), Point::new(max.x, centre.y))
            };
            [Extent { min, max: end }, Extent { min: start, max }]
                .map(|half| Shape::of_polygons(area.within(&half).into_polygons()))
                .into()
        }
    })
}
