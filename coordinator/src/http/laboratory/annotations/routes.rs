//! `/v1/materials/{id}/annotations`.

use super::{export, handlers, import};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        json_lines::{JSON_LINES, ProgressQuery},
        leader_forwarding::Forwarding,
        openapi::{
            common::material,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_ANNOTATIONS},
    },
};
use microtome_proto::{
    Code,
    annotation::AnnotationQuery,
    annotation_files::{ImportOptions, ImportReport},
};
use serde_json::json;

const PATH: &str = "/v1/materials/{id}/annotations";

/// Reasons for which the bounds of a slide are unknown.
const BOUNDS_ERRORS: &[Code] = &[Code::Conflict, Code::NotASlide, Code::UnsupportedSlide, Code::DamagedSlide];

pub(crate) fn api_tag() -> ApiTag {
    let point = json!({ "type": "Feature", "geometry": { "type": "Point", "coordinates": [120, 80] } });
    ApiTag {
        name: "Annotations",
        text: "Versioned GeoJSON features on a slide. Members of its case and writers of its space can change them.",
        operations: vec![
            Operation::get(PATH, "listAnnotations", "Lists annotations, or their changes since a version")
                .handler(Requires::Material(Action::ReadAnnotations), Gives::Recorded, handlers::list)
                .with([material()])
                .with(Parameter::fields_of::<AnnotationQuery>())
                .with(Parameter::fields_of::<handlers::RepairQuery>())
                .returns(200, "A page.")
                .errors(&[Code::NotFound]),
            Operation::post(PATH, "changeAnnotations", "Creates, replaces and deletes annotations")
                .handler(Requires::Material(Action::Annotate), Gives::Recorded, handlers::change)
                .text("A change is skipped if it would overwrite another version than the one that it names.")
                .with([material()])
                .example(json!({ "changes": [{ "id": "mitosis-1", "feature": point }] }))
                .returns(200, "The result of each change.")
                .errors(&[Code::NotFound, Code::Gone, Code::Upgrading]),
            Operation::post(
                "/v1/materials/{id}/annotations/import",
                "importAnnotations",
                "Imports a file of annotations",
            )
            .handler(Requires::Material(Action::Annotate), Gives::Recorded, import::import)
            .forwarding(Forwarding::Streaming)
            .text("Reads GeoJSON and the XML of ImageScope, ASAP and NDP.view, also in gzip or ZIP.")
            .with([material()])
            .with(Parameter::fields_of::<ImportOptions>())
            .with(Parameter::fields_of::<ProgressQuery>())
            .takes_bytes("application/octet-stream", true)
            .returns_json::<ImportReport>(200, "The report.")
            .returns_bytes(202, "Objects with `progress`, then one with `report` or `problem`.", &[JSON_LINES])
            .errors(&[Code::NotFound, Code::Gone, Code::Upgrading])
            .errors(BOUNDS_ERRORS),
            Operation::get(
                "/v1/materials/{id}/annotations/export",
                "exportAnnotations",
                "Exports the annotations as GeoJSON",
            )
            .handler(Requires::Material(Action::ReadAnnotations), Gives::Always(READ_ANNOTATIONS), export::export)
            .forwarding(Forwarding::Streaming)
            .with([material()])
            .with(Parameter::fields_of::<export::ExportQuery>())
            .returns_bytes(200, "A feature collection.", &[export::GEOJSON])
            .optional_headers([(
                "Microtome-Bounds-Offset",
                "The corner of the scanned area as `X,Y`.",
                json!({ "type": "string" }),
            )])
            .errors(&[Code::NotFound])
            .errors(BOUNDS_ERRORS),
        ],
    }
}
