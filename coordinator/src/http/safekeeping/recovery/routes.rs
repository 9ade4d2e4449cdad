//! `/v1/recovery`.

use super::handlers;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::text,
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_RECORDS},
    },
};
use microtome_proto::Code;
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Recovery",
        text: "Files on nodes that the cluster does not know, for example after its state was restored from \
               an older backup. They are kept until they are recovered or deleted here.",
        operations: vec![
            Operation::get(
                "/v1/recovery",
                "listUnknown",
                "Lists files that the cluster does not know, a page at a time",
            )
            .handler(Requires::Cluster(Action::Administer), Gives::Always(READ_RECORDS), handlers::list)
            .with([Parameter::query("after", "The `next` value of the previous page.", SchemaRef::Inline(text()))])
            .returns(200, "A page, with the expected result for each file."),
            Operation::post("/v1/recovery", "recover", "Recovers a page of unknown files, or deletes selected ones")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::recover)
                .text("Repeat with the response's `next` as `after` until there is none. Safe to retry.")
                .example(json!({}))
                .returns(
                    200,
                    "The recovered or deleted files, with notes on anything that could not be restored exactly.",
                )
                .errors(&[Code::NotFound, Code::Conflict, Code::OnHold, Code::Upgrading]),
Operation::get("/v1/recovery/state", "showRestoreState", "Shows whether the cluster was restored")
.handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::state)
.returns(200, "The state. A program that mirrors the cluster must not overwrite or delete while a review is waiting."),
Operation::get("/v1/recovery/review", "showReview", "Shows what waits after a restore")
.handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::review)
.returns(200, "The findings."),
Operation::post("/v1/recovery/review/end", "endReview", "Ends the review after a restore")
.handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::end_review)
.example(json!({}))
.returns(200, "The new state.")
.errors(&[Code::Conflict, Code::Upgrading]),
        ],
    }
}
