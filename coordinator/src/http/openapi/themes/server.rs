//! Health checks, metrics and API documentation.

use crate::http::openapi::words::{Form, Operation, Theme};
use microtome_proto::Code;
use serde_json::json;

pub(super) fn theme() -> Theme {
    let text = || Form::Given(json!({ "type": "string" }));
    Theme {
        name: "Server",
        text: "Health checks, metrics and this API description.",
        operations: vec![
            Operation::get("/healthz", "isAlive", "Checks that the server is running").open().answer(
                200,
                "The server is running.",
                &["text/plain"],
                text(),
            ),
            Operation::get("/readyz", "isReady", "Checks that the server is ready")
                .open()
                .answer(200, "The server is ready.", &["text/plain"], text())
                .fails(&[Code::NotReady]),
            Operation::get("/metrics", "getMetrics", "Returns the server's metrics").answer(
                200,
                "In the OpenMetrics text format.",
                &["application/openmetrics-text"],
                text(),
            ),
            Operation::get("/openapi.json", "getDescription", "Returns this description")
                .open()
                .answer(200, "An OpenAPI document.", &["application/json"], Form::Given(json!({ "type": "object" })))
                .tagged(),
            page("/docs", "getDocs", "Returns this description as a page"),
            page("/docs/problems", "getProblems", "Lists every problem with its cause and solution"),
        ],
    }
}

fn page(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    let form = Form::Given(json!({ "type": "string" }));
    Operation::get(path, id, summary).open().answer(200, "The page.", &["text/html"], form).tagged()
}
