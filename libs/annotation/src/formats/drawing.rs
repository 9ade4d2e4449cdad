//! An object of an XML format. These have no holes, but mark some outlines as excluded from others.

use crate::{
    area::Area,
    collector::{Collector, POINT_LEN_MIN},
    error::{ReadError, Result},
    feature::{Feature, derived_id},
    geometry::{Extent, Geometry, Shape},
    properties::{CLASS, COLOUR, METADATA, NAME, OBJECT_TYPE, Properties},
};
use microtome_proto::limits::{ANNOTATIONS_LEN_MAX, ANNOTATIONS_MAX};
use serde_json::{Map, json};

const EXCLUSIONS_MAX: usize = 10_000;
/// The corners of an exclusion count once for each outline near it.
const CUT_CORNERS_MAX: usize = 20_000_000;

pub(super) struct Drawing {
    pub(super) geometry: Geometry,
    pub(super) name: String,
    pub(super) comment: String,
    pub(super) colour: Option<[u8; 3]>,
}

impl Drawing {
    /// Without a class, the drawing itself gets the class's colour.
    pub(super) fn add_to(self, collector: &mut Collector, class: &str, class_colour: Option<[u8; 3]>) -> Result<()> {
        let classification =
            class_colour.map_or_else(|| json!({ NAME: class }), |colour| json!({ NAME: class, COLOUR: colour }));
        let members = [
            (OBJECT_TYPE, Some(json!("annotation"))),
            (NAME, (!self.name.is_empty()).then(|| json!(self.name))),
            (CLASS, (!class.is_empty()).then_some(classification)),
            (COLOUR, self.colour.or(class_colour.filter(|_| class.is_empty())).map(|colour| json!(colour))),
            (METADATA, (!self.comment.is_empty()).then(|| json!({ "ANNOTATION_DESCRIPTION": self.comment }))),
        ];
        let properties: Properties =
            members.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect();
        let id = derived_id(&serde_json::to_string(&(&self.geometry, &properties))?);
        collector.add(Feature {
            id,
            is_anonymous: true,
            geometry: self.geometry,
            nucleus: None,
            properties,
            other_members: Map::new(),
        })
    }
}

/// Limits the drawings that wait for their colours and exclusions, which come later in the file.
#[derive(Default)]
pub(super) struct DrawingBudget {
    count: u64,
    len: u64,
}

impl DrawingBudget {
    pub(super) fn spend(&mut self, drawing: &Drawing, class: &str) -> Result<()> {
        self.count += 1;
        self.len += (drawing.geometry.shape.point_count() * POINT_LEN_MIN
            + drawing.name.len()
            + drawing.comment.len()
            + class.len()) as u64;
        if self.count > ANNOTATIONS_MAX || self.len > ANNOTATIONS_LEN_MAX {
            Err(ReadError::slide_is_full())
        } else {
            Ok(())
        }
    }
}

struct Exclusion {
    shape: Shape,
    extent: Extent,
    is_used: bool,
}

#[derive(Default)]
pub(super) struct Exclusions {
    all: Vec<Exclusion>,
    corners_cut: usize,
}

impl Exclusions {
    pub(super) fn add(&mut self, shape: Shape) -> Result<()> {
        if self.all.len() == EXCLUSIONS_MAX {
            return Err(ReadError::too_large(format!("it has more than {EXCLUSIONS_MAX} excluded regions")));
        }
        self.all.push(Exclusion { extent: shape.extent(), shape, is_used: false });
        Ok(())
    }

    pub(super) fn unused(&self) -> usize {
        self.all.iter().filter(|exclusion| !exclusion.is_used).count()
    }

    /// An outline that lies wholly in an exclusion is an island in that hole, and stays.
    pub(super) fn cut_from(&mut self, geometry: &mut Geometry, collector: &mut Collector) -> Result<()> {
        let extent = geometry.shape.extent();
        let near: Vec<_> = self.all.iter_mut().filter(|exclusion| exclusion.extent.touches(&extent)).collect();
        if near.is_empty() || geometry.shape.dimensions() < 2 {
            return Ok(());
        }
        let (whole, mut holes) = (Area::of(geometry.shape.polygons())?, Vec::new());
        for exclusion in near {
            let may_surround = exclusion.extent.contains(&extent);
            self.corners_cut +=
                exclusion.shape.point_count() + if may_surround { geometry.shape.point_count() } else { 0 };
            if self.corners_cut > CUT_CORNERS_MAX {
                return Err(ReadError::too_large(
                    "too many outlines overlap excluded regions: put them into a layer or group of their own",
                ));
            }
            if !(may_surround && whole.without(&Area::of(exclusion.shape.polygons())?)?.is_empty()) {
                holes.extend_from_slice(exclusion.shape.polygons());
                exclusion.is_used = true;
            }
        }
        let rest = whole.without(&Area::of(&holes)?)?;
        if rest.is_smaller_than(&whole) {
            *geometry = geometry.with_shape(Shape::of_polygons(rest.into_polygons()));
            collector.report.note("with excluded regions cut out");
        }
        Ok(())
    }
}
