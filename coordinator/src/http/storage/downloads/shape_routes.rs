//! The shapes of a GeoJSON file, by place.

use super::redirects;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::material,
            route_declaration::{Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{
    Code,
    shapes::{ShapeAtPlace, ShapeCounts, ShapePlace, ShapeProgress, ShapeWindow, WINDOW_TYPE},
};

pub(super) fn operations() -> Vec<Operation> {
    vec![
        shapes("/v1/materials/{id}/shapes", "countShapes", "Counts the shapes of a GeoJSON file by class")
            .text("For the cells that a run has found, for example. A node reads the file when it is first asked.")
            .returns_json::<ShapeCounts>(200, "The numbers in the whole file."),
        shapes("/v1/materials/{id}/shapes/window", "getShapesInWindow", "Returns the shapes in a rectangle")
            .text("In pixels of level 0. The manual's page on the viewer describes the encoding, of under 2 MB.")
            .with(required(Parameter::fields_of::<ShapeWindow>()))
            .returns_bytes(200, "Outlines, and dots for shapes that are too small or too many.", &[WINDOW_TYPE]),
        shapes("/v1/materials/{id}/shapes/at", "getShapeAt", "Returns the shape at a place, and its measurements")
            .with(required(Parameter::fields_of::<ShapePlace>()))
            .returns_json::<ShapeAtPlace>(200, "The shape, if there is one."),
    ]
}

fn shapes(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    Operation::get(path, id, summary)
        .handler(Requires::Material(Action::Read), Gives::Recorded, redirects::material)
        .with([material()])
        .returns_json::<ShapeProgress>(202, "The node is still reading the file. Ask again.")
        .on_nodes()
        .errors(&[Code::BadRequest, Code::TooLarge, Code::TooManyRequests])
}

fn required(parameters: Vec<Parameter>) -> impl Iterator<Item = Parameter> {
    parameters.into_iter().map(|parameter| parameter.required(1))
}
