//! `/v1/deletions`.

use super::{erasure, handlers, many_files};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{next, page, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{
    Code, DeletionId,
    deletion::{DeleteOptions, DeletionsQuery},
};
use serde_json::{Value, json};

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Deletions",
        text: "What the trash keeps of deleted, overwritten and expired files.",
        operations: vec![
            Operation::get("/v1/trash", "getTrash", "Says how far back the trash reaches")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::trash)
                .returns(200, "Its period."),
            Operation::get(
                "/v1/deletions",
                "listDeletions",
                "Lists the deletions that the caller may undo, newest first",
            )
            .handler(Requires::Cluster(Action::See), Gives::Names, handlers::list)
            .with(Parameter::fields_of::<DeletionsQuery>())
            .with(page())
            .returns(200, "A page.")
            .links([next("listDeletions")]),
            Operation::post("/v1/deletions", "deleteMaterials", "Deletes many materials")
                .handler(Requires::Cluster(Action::See), Gives::Names, many_files::delete)
                .text("Does for each file what `DELETE /v1/materials/{id}` does. One that is refused does not stop the others.")
                .with(Parameter::fields_of::<DeleteOptions>())
                .example(json!({ "materials": ["m-0123456789"] }))
                .returns(200, "What has become of each, in the order of the request.")
                .errors(&[Code::Upgrading]),
            Operation::post("/v1/deletions/undo", "restoreMaterials", "Takes many materials out of the trash")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::restore)
                .text("Inputs return before their results. One that is refused does not stop the others.")
                .example(json!({ "materials": ["m-0123456789"] }))
                .returns(200, "What is back, and what is not.")
                .errors(&[Code::Conflict, Code::Upgrading]),
            Operation::get("/v1/deletions/{id}/materials", "listDeletionMaterials", "Lists the files of a deletion")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::materials)
                .text("Has those that the caller may bring back, without the results that return with them.")
                .with([deletion()])
                .with(page())
                .returns(200, "A page, which may be empty although another follows.")
                .links([next("listDeletionMaterials")])
                .errors(&[Code::NotFound]),
            step(
                Operation::post("/v1/deletions/{id}/undo", "undoDeletion", "Brings back what a deletion has taken")
                    .handler(Requires::Cluster(Action::See), Gives::Names, handlers::undo),
            ),
            step(
                Operation::post("/v1/deletions/{id}/purge", "purgeDeletion", "Makes a deletion final")
                    .handler(Requires::Cluster(Action::See), Gives::Names, handlers::purge),
            )
            .errors(&[Code::OnHold]),
            Operation::post("/v1/erasures", "erase", "Erases cases and files, and says what remains")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, erasure::erase)
                .text("Also takes their links, and their names and regions in runs. If anything is held, nothing is erased.")
                .example(json!({ "cases": ["case-1"], "dry_run": true }))
                .returns(200, "The preview or the receipt.")
                .errors(&[Code::NotFound, Code::OnHold, Code::Conflict, Code::Upgrading]),
        ],
    }
}

fn deletion() -> Parameter {
    Parameter::path("id", "The deletion.", SchemaRef::of::<DeletionId>(), "deletion-1")
}

fn step(operation: Operation) -> Operation {
    let [_, cursor] = page();
    operation
        .text("Takes up to 500 of the files that the caller could have deleted. Repeat it while there is a `next_cursor`.")
        .with([deletion(), cursor])
        .returns(200, "What this step has done.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading])
}

/// The response header of a `DELETE` that can be undone.
pub(crate) fn deletion_header() -> (&'static str, &'static str, Value) {
    ("Microtome-Deletion", "The deletion by which this can be undone. Absent if it is final.", text())
}
