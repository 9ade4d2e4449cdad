//! The XML of ASAP, in pixels. A group becomes a class.

use super::{
    drawing::{Drawing, DrawingBudget, Exclusions},
    xml_elements::XmlElements,
};
use crate::{
    collector::Collector,
    crossing_limit::check_corners,
    error::Result,
    geometry::{Extent, Point, Shape},
    properties::colour_of_text,
};
use microtome_proto::limits::ANNOTATIONS_MAX;
use std::collections::HashMap;

/// Every annotation has it unless somebody has chosen another.
const DEFAULT_COLOUR: [u8; 3] = [0xf4, 0xfa, 0x58];
/// CAMELYON's groups for normal tissue within a tumour, each with those of the tumour.
const CAMELYON_GROUPS: [(&str, &[&str]); 3] =
    [("_2", &["_0", "_1"]), ("Exclusion", &["Tumor"]), ("normal", &["metastases"])];

pub(super) fn read(mut elements: XmlElements<'_>, collector: &mut Collector) -> Result<()> {
    let (mut drawings, mut budget) = (Vec::new(), DrawingBudget::default());
    let (mut coordinates, mut group_colours) = (Vec::new(), HashMap::new());
    while let Some(element) = elements.next()? {
        check_corners(coordinates.len())?;
        let (name, colour) = (element.attribute("Name").to_owned(), colour_of_text(element.attribute("Color")));
        match element.name.as_str() {
            "Coordinate" => coordinates.push((element.attribute("Order").parse::<u32>().ok(), element.position()?)),
            "Annotation" => {
                coordinates.sort_by_key(|(order, _)| *order);
                let shape = shape(element.attribute("Type"), coordinates.drain(..).map(|(_, point)| point).collect());
                let group = Some(element.attribute("PartOfGroup")).filter(|group| *group != "None").unwrap_or_default();
                let drawing = Drawing { geometry: shape.into(), name, comment: String::new(), colour };
                budget.spend(&drawing, group)?;
                drawings.push((group.to_owned(), drawing));
            }
            "Group" if (group_colours.len() as u64) < ANNOTATIONS_MAX => {
                group_colours.extend(colour.map(|colour| (name, colour)));
            }
            _ => {}
        }
    }
    for (normal, tumour) in CAMELYON_GROUPS {
        if !drawings.iter().any(|(group, _)| tumour.contains(&group.as_str())) {
            continue;
        }
        let mut exclusions = Exclusions::default();
        for (_, drawing) in drawings.iter().filter(|(group, _)| group == normal) {
            exclusions.add(drawing.geometry.shape.clone())?;
        }
        for (_, drawing) in drawings.iter_mut().filter(|(group, _)| tumour.contains(&group.as_str())) {
            exclusions.cut_from(&mut drawing.geometry, collector)?;
        }
    }
    drawings.into_iter().try_for_each(|(group, mut drawing)| {
        let class_colour = group_colours.get(&group).copied().or(drawing.colour);
        drawing.colour.take_if(|colour| *colour == DEFAULT_COLOUR || Some(*colour) == class_colour);
        drawing.add_to(collector, &group, class_colour)
    })
}

/// A spline becomes the polygon through its points.
fn shape(kind: &str, points: Vec<Point>) -> Shape {
    match kind.to_lowercase().as_str() {
        "dot" | "pointset" => Shape::of_points(points),
        "measurement" => Shape::LineString(points),
        "rectangle" if points.len() == 2 => Shape::of_corners(Extent::around(&points).ring()),
        _ => Shape::of_corners(points),
    }
}
