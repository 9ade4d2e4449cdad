//! Health checks, metrics and API documentation.

use super::{
    handler_types::SchemaRef,
    route_declaration::{ApiTag, Operation},
};
use microtome_proto::Code;
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    let text = || SchemaRef::Inline(json!({ "type": "string" }));
    ApiTag {
        name: "Server",
        text: "Health checks, metrics and this API description.",
        operations: vec![
            Operation::get("/healthz", "isAlive", "Checks that the server is running").open().response(
                200,
                "The server is running.",
                &["text/plain"],
                text(),
            ),
            Operation::get("/readyz", "isReady", "Checks that the server is ready")
                .open()
                .response(200, "The server is ready.", &["text/plain"], text())
                .errors(&[Code::NotReady]),
            Operation::get("/metrics", "getMetrics", "Returns the server's metrics").response(
                200,
                "In the OpenMetrics text format.",
                &["application/openmetrics-text"],
                text(),
            ),
            Operation::get("/openapi.json", "getDescription", "Returns this description")
                .open()
                .response(
                    200,
                    "An OpenAPI document.",
                    &["application/json"],
                    SchemaRef::Inline(json!({ "type": "object" })),
                )
                .with_etag(),
            page("/docs", "getDocs", "Returns this description as a page"),
            page("/docs/problems", "getProblems", "Lists every problem with its cause and solution"),
        ],
    }
}

fn page(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    let schema = SchemaRef::Inline(json!({ "type": "string" }));
    Operation::get(path, id, summary).open().response(200, "The page.", &["text/html"], schema).with_etag()
}
