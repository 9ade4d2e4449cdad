//! `/v1/materials/{id}/annotations`.

use super::handlers;
use crate::{
    core::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::material,
            route_declaration::{ApiTag, Operation, Parameter},
        },
    },
};
use microtome_proto::{Code, annotation::AnnotationQuery};
use serde_json::json;

const PATH: &str = "/v1/materials/{id}/annotations";

pub(crate) fn api_tag() -> ApiTag {
    let point = json!({ "type": "Feature", "geometry": { "type": "Point", "coordinates": [120, 80] } });
    ApiTag {
        name: "Annotations",
        text: "Versioned GeoJSON features on a slide. Members of its case and writers of its space can change them.",
        operations: vec![
            Operation::get(PATH, "listAnnotations", "Lists annotations, or their changes since a version")
                .handler(Requires::Material(Action::ReadAnnotations), handlers::list)
                .with([material()])
                .with(Parameter::fields_of::<AnnotationQuery>())
                .returns(200, "A page.")
                .errors(&[Code::NotFound]),
            Operation::post(PATH, "changeAnnotations", "Creates, replaces and deletes annotations")
                .handler(Requires::Material(Action::Annotate), handlers::change)
                .text("A change is skipped if it would overwrite another version than the one that it names.")
                .with([material()])
                .example(json!({ "changes": [{ "id": "mitosis-1", "feature": point }] }))
                .returns(200, "The result of each change.")
                .errors(&[Code::NotFound, Code::Gone, Code::Upgrading]),
        ],
    }
}
