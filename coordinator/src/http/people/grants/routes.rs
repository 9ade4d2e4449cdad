//! `/v1/grants`.

use super::handlers;
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::Code;
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Grants",
        text: "Sessions, service tokens, consultations, share links and S3 key pairs. None allows more than its parent may do now.",
        operations: vec![
            Operation::get("/v1/grants", "listGrants", "Lists grants, the newest first")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::list)
                .text("Callers see their own, and the links to what they may share. Administrators see all.")
                .returns(200, "The grants."),
            Operation::delete("/v1/grants/{id}", "endGrant", "Ends a grant")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::end)
                .with([Parameter::path(
                    "id",
                    "The grant.",
                    SchemaRef::Inline(json!({ "type": "string" })),
                    "share-0123456789abc",
                )])
                .returns_empty(204, "It no longer works.")
                .errors(&[Code::NotFound]),
        ],
    }
}
