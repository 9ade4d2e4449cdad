//! The XML of Aperio ImageScope: layers (`Annotation`) of regions, in pixels. A layer becomes a class.

use super::{
    drawing::{Drawing, DrawingBudget, Exclusions},
    unknown_format,
    xml_elements::{Element, XmlElements, number},
};
use crate::{
    SlideFrame,
    collector::Collector,
    crossing_limit::check_corners,
    error::Result,
    geometry::{Extent, Geometry, Point, Shape},
    properties::unpack_colour,
};
use std::mem::take;

/// Relative. Programs round the pixel size.
const PIXEL_SIZE_TOLERANCE: f64 = 0.02;

#[derive(Default)]
struct Layer {
    regions: Vec<Drawing>,
    negatives: Exclusions,
    /// People name a layer here too.
    first_attribute: String,
}

pub(super) fn read(
    root: &Element,
    mut elements: XmlElements<'_>,
    slide: Option<&SlideFrame>,
    collector: &mut Collector,
) -> Result<()> {
    let (mut layer, mut budget) = (Layer::default(), DrawingBudget::default());
    let (mut vertices, mut comment) = (Vec::new(), String::new());
    while let Some(element) = elements.next()? {
        check_corners(vertices.len())?;
        match element.name.as_str() {
            // HALO writes `V`.
            "Vertex" | "V" if elements.is_inside("Region") => vertices.push(element.position()?),
            "Attribute" if elements.is_inside("Region") => {
                comment.extend(comment.is_empty().then(|| element.attribute("Value")));
            }
            "Attribute" if layer.first_attribute.is_empty() => {
                let texts = ["Value", "Name"].map(|key| element.attribute(key));
                layer.first_attribute.extend(texts.into_iter().find(|text| !matches!(*text, "" | "Description")));
            }
            "Region" => {
                let (geometry, name) = (geometry(&element, take(&mut vertices)), element.attribute("Text").to_owned());
                let region = Drawing { geometry, name, comment: take(&mut comment), colour: None };
                budget.spend(&region, "")?;
                if matches!(element.attribute("NegativeROA").to_lowercase().as_str(), "1" | "true") {
                    layer.negatives.add(region.geometry.shape)?;
                } else {
                    layer.regions.push(region);
                }
            }
            "Annotation" => take(&mut layer).add_to(collector, &element)?,
            "Coordinate" | "ndpviewstate" => return Err(unknown_format()),
            _ => {}
        }
    }
    layer.add_to(collector, root)?;
    if let (Ok(stated), Some((actual, _))) =
        (number(root.attribute("MicronsPerPixel")), slide.and_then(|slide| slide.microns_per_pixel))
        && stated > 0.0
        && (stated / actual - 1.0).abs() > PIXEL_SIZE_TOLERANCE
    {
        let note = format!(
            "drawn on pixels of {stated:.4} µm, but this slide has {actual:.4} µm: check that the file belongs to it"
        );
        collector.report.notes.insert(note, collector.features.len() as u64);
    }
    Ok(())
}

impl Layer {
    fn add_to(mut self, collector: &mut Collector, element: &Element) -> Result<()> {
        let class = Some(element.attribute("Name")).filter(|name| !name.is_empty()).unwrap_or(&self.first_attribute);
        let colour =
            element.attribute("LineColor").parse().ok().map(unpack_colour).map(|[blue, green, red]| [red, green, blue]);
        for mut region in self.regions {
            self.negatives.cut_from(&mut region.geometry, collector)?;
            region.add_to(collector, class, colour)?;
        }
        (0..self.negatives.unused())
            .for_each(|_| collector.report.skip("a negative region lies in no region of its layer"));
        Ok(())
    }
}

/// Scripts use the type for other purposes, so it counts only if the vertices fit it.
fn geometry(region: &Element, vertices: Vec<Point>) -> Geometry {
    let kind = Some(region.attribute("GeoShape")).filter(|kind| !kind.is_empty()).unwrap_or(region.attribute("Type"));
    match (kind, vertices.len()) {
        ("1" | "Rectangle", 2) => Shape::of_corners(Extent::around(&vertices).ring()).into(),
        ("2" | "Ellipse", 2 | 4) => Geometry::ellipse(&Extent::around(&vertices)),
        ("5" | "Points", _) => Shape::of_points(vertices).into(),
        // Arrows and rulers have two vertices.
        _ => Shape::of_corners(vertices).into(),
    }
}
