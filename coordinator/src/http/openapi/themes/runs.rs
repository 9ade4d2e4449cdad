//! `/v1/runs` and `/v1/events`.

use crate::http::openapi::{
    common::{count, idempotency_key, link, location, next, page, run},
    words::{Form, Operation, Parameter, Theme},
};
use microtome_proto::{
    Code,
    page::Page,
    run::{CreateRun, LogStream, Output, Run},
};
use serde_json::json;

pub(super) fn theme() -> Theme {
    Theme {
        name: "Runs",
        text: "Analyses, executed on the node that holds the data.",
        operations: vec![
            Operation::get("/v1/runs", "listRuns", "Lists runs, a page at a time")
                .with(page())
                .gives::<Page<Run>>(200, "A page.")
                .leads([next("listRuns")])
                .led(),
            create(),
            Operation::get("/v1/runs/{id}", "showRun", "Shows a run")
                .with([run()])
                .gives::<Run>(200, "The run.")
                .led()
                .fails(&[Code::NotFound]),
            Operation::get("/v1/runs/{id}/outputs", "listOutputs", "Lists a run's outputs")
                .with([run()])
                .gives::<Page<Output>>(200, "The materials that the run created.")
                .led()
                .fails(&[Code::NotFound]),
            logs(),
            change("/v1/runs/{id}/pause", "pauseRun", "Pauses a run"),
            change("/v1/runs/{id}/resume", "resumeRun", "Resumes a paused run"),
            change("/v1/runs/{id}/cancel", "cancelRun", "Cancels a run"),
            Operation::get("/v1/events", "listen", "Streams changes")
                .text(
                    "Server-sent events. `run`, `batch`, `material` and `node` contain the object's current state; \
                     `material_deleted` and `node_removed` contain an id. Reload the lists after `missed` or a lost \
                     connection. Events are filtered by the caller's read access.",
                )
                .gives_bytes(200, "The event stream.", &["text/event-stream"])
                .led(),
        ],
    }
}

fn create() -> Operation {
    Operation::post("/v1/runs", "createRun", "Submits a run")
        .with([idempotency_key()])
        .takes::<CreateRun>(json!({ "pipeline": "tissue", "inputs": ["m-0123456789"] }))
        .gives::<Run>(201, "The queued run.")
        .always([location("The run.")])
        .leads([link("show", "showRun"), link("outputs", "listOutputs"), link("cancel", "cancelRun")])
        .led()
        .fails(&[Code::NotFound, Code::Conflict, Code::Gone, Code::BadRun, Code::TooManyRequests, Code::Upgrading])
}

fn change(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    Operation::post(path, id, summary).with([run()]).gives::<Run>(200, "The updated run.").led().fails(&[
        Code::NotFound,
        Code::Conflict,
        Code::Upgrading,
    ])
}

fn logs() -> Operation {
    let follow = json!({ "type": "boolean", "default": false });
    Operation::get("/v1/runs/{id}/logs/{stream}", "getLog", "Returns a run's log")
        .with([
            run(),
            Parameter::path("stream", "The output stream.", Form::of::<LogStream>(), "stdout"),
            Parameter::query("offset", "Byte offset to start at.", Form::Given(count())),
            Parameter::query("follow", "Whether to keep streaming until the run ends.", Form::Given(follow)),
        ])
        .gives_bytes(200, "The log. Only the start and end of a very long log are kept.", &["text/plain"])
        .perhaps([(
            "Microtome-Log",
            "The node is unavailable, so only the last lines are returned.",
            json!({ "const": "last-lines" }),
        )])
        .led()
        .fails(&[Code::NotFound])
}
