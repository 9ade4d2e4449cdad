//! `/v1/recovery`.

use crate::http::openapi::{
    builder::{ApiTag, Operation, Parameter, SchemaRef},
    common::text,
};
use microtome_proto::{
    Code,
    recovery::{Recover, RecoveryPage},
};
use serde_json::json;

pub(super) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Recovery",
        text: "Files on nodes that the cluster does not know, for example after its state was restored from an older \
               backup. They are kept until they are recovered or deleted here.",
        operations: vec![
            Operation::get(
                "/v1/recovery",
                "listUnknown",
                "Lists files that the cluster does not know, a page at a time",
            )
            .with([Parameter::query("after", "The `next` value of the previous page.", SchemaRef::Inline(text()))])
            .returns::<RecoveryPage>(200, "A page, with the expected result for each file.")
            .needs_leader(),
            Operation::post("/v1/recovery", "recover", "Recovers a page of unknown files, or deletes selected ones")
                .text("Repeat with the response's `next` as `after` until there is none. Safe to retry.")
                .takes::<Recover>(json!({}))
                .returns::<RecoveryPage>(
                    200,
                    "The recovered or deleted files, with notes on anything that could not be restored exactly.",
                )
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        ],
    }
}
