//! `/v1/shares`.

use super::{annotations, contents, gallery, handlers, reading_link};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::idempotency_key,
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, ShareId};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Shares",
        text: "Links and S3 key pairs, with which programs use the files of a space, a case or a material without a login.",
        operations: vec![
            Operation::get("/v1/shares", "listShares", "Lists shares, the newest first")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::list)
                .text("Callers see their own shares, and those of everything that they may share.")
                .returns(200, "The shares."),
            Operation::post("/v1/shares", "createShare", "Creates a share")
                .handler(Requires::Cluster(Action::Delegate), Gives::Names, handlers::create)
.with([idempotency_key()])
                .text(
                    "A link takes the right to manage the space, to edit the case or to change the material. Those from \
                     whom a space hides something may create links to it too. Every reader may create an S3 key pair. \
                     A link that would show nothing is refused with `conflict`.",
                )
                .example(json!({ "target": { "space": "lab" }, "expires_in_s": 2_592_000, "label": "QuPath" }))
                .returns(201, "The share, and its link or secret key.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
            Operation::delete("/v1/shares/{id}", "revokeShare", "Revokes a share")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::revoke)
                .with([Parameter::path("id", "The share.", SchemaRef::of::<ShareId>(), "share-0123456789abc")])
                .returns_empty(204, "The link no longer works.")
                .errors(&[Code::NotFound]),
            contents::route(),
            gallery::route(),
            annotations::route(),
            reading_link::route(),
        ],
    }
}
