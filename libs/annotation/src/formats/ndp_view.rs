//! The XML of Hamamatsu NDP.view (`.ndpa`), in nanometres from the centre of the glass.

use super::{
    drawing::Drawing,
    unknown_format,
    xml_elements::{XmlElements, number},
};
use crate::{
    SlideFrame,
    collector::Collector,
    crossing_limit::check_corners,
    error::{ReadError, Result},
    geometry::{Extent, Geometry, Point, Shape},
    properties::colour_of_text,
};
use std::mem::take;

/// A saved view, which may have an annotation.
#[derive(Default)]
struct ViewState {
    title: String,
    details: String,
    colour: Option<[u8; 3]>,
    xs: Vec<f64>,
    ys: Vec<f64>,
    radius: Option<f64>,
    is_open: bool,
}

pub(super) fn read(mut elements: XmlElements<'_>, slide: Option<&SlideFrame>, collector: &mut Collector) -> Result<()> {
    // The format has an origin of its own.
    (collector.offset, collector.report.bounds_offset) = ([0; 2], None);
    let mut view = ViewState::default();
    while let Some(element) = elements.next()? {
        check_corners(view.xs.len())?;
        let text = element.text.trim();
        match element.name.as_str() {
            "annotations" => {}
            "ndpviewstate" => take(&mut view).add_to(collector, slide)?,
            _ if !elements.is_inside("ndpviewstate") => return Err(unknown_format()),
            "title" => text.clone_into(&mut view.title),
            "details" => text.clone_into(&mut view.details),
            "coordformat" if !text.eq_ignore_ascii_case("nanometers") => {
                return Err(ReadError::invalid(format!(
                    "its coordinates are in '{text}', and only 'nanometers' are read"
                )));
            }
            "annotation" => view.colour = colour_of_text(element.attribute("color")),
            // The view has an x and a y too.
            _ if !elements.is_inside("annotation") => {}
            "x" | "x1" | "x2" => view.xs.push(number(text)?),
            "y" | "y1" | "y2" => view.ys.push(number(text)?),
            "radius" => view.radius = Some(number(text)?),
            "closed" => view.is_open = text == "0",
            _ => {}
        }
    }
    Ok(())
}

impl ViewState {
    fn add_to(self, collector: &mut Collector, slide: Option<&SlideFrame>) -> Result<()> {
        let pixel = |x, y| -> Result<Point> {
            let reason = "NDP.view counts from the centre of the glass, whose place on this slide is unknown: import the file to its Hamamatsu slide, while that can be viewed";
            slide.and_then(|slide| slide.pixel_at(x, y)).ok_or_else(|| ReadError::invalid(reason))?.checked()
        };
        let geometry = match (self.radius, &self.xs[..], &self.ys[..]) {
            (Some(radius), [x], [y]) => {
                Geometry::ellipse(&Extent::around(&[pixel(x - radius, y - radius)?, pixel(x + radius, y + radius)?]))
            }
            (_, xs, ys) if xs.len() == ys.len() => {
                let points = xs.iter().zip(ys).map(|(x, y)| pixel(*x, *y)).collect::<Result<_>>()?;
                if self.is_open { Shape::LineString(points) } else { Shape::of_corners(points) }.into()
            }
            _ => return Err(ReadError::invalid(format!("a point of '{}' lacks its x or y", self.title))),
        };
        Drawing { geometry, name: self.title, comment: self.details, colour: self.colour }.add_to(collector, "", None)
    }
}
