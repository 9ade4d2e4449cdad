//! `/v1/runs` and `/v1/events`.

use super::{handlers, logs};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        events,
        leader_forwarding::Forwarding,
        openapi::{
            common::{count, idempotency_key, link, location, material, next, page, run},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_RESULTS},
    },
};
use microtome_proto::{Code, run::LogStream};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Runs",
        text: "Analyses, executed on the node that holds the data.",
        operations: vec![
            Operation::get("/v1/runs", "listRuns", "Lists runs, a page at a time")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::list)
                .with(page())
                .returns(200, "A page.")
                .links([next("listRuns")]),
            create(),
            Operation::get("/v1/runs/{id}", "showRun", "Shows a run")
                .handler(Requires::Run(Action::See), Gives::Recorded, handlers::show)
                .with([run()])
                .returns(200, "The run.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/runs/{id}/outputs", "listOutputs", "Lists a run's outputs")
                .handler(Requires::Run(Action::Read), Gives::Always(READ_RESULTS), handlers::outputs)
                .with([run()])
                .returns(200, "The materials that the run created.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/runs/{id}/provenance", "showProvenance", "Shows what a run computed from")
                .handler(Requires::Run(Action::Read), Gives::Always(READ_RESULTS), handlers::provenance)
                .with([run()])
                .returns(200, "Its package, parameters, inputs and databases, with their hashes.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/materials/{id}/analyses", "listAnalyses", "Lists a slide's results")
                .handler(Requires::Material(Action::Read), Gives::Recorded, handlers::results)
                .with([material()])
                .returns(200, "For each analysis and region, the current result, or else an outdated one with the reason.")
                .errors(&[Code::NotFound]),
            logs(),
            change(
                Operation::post("/v1/runs/{id}/pause", "pauseRun", "Pauses a run")
                    .handler(Requires::Run(Action::Change), Gives::Recorded, handlers::pause),
            ),
            change(
                Operation::post("/v1/runs/{id}/resume", "resumeRun", "Resumes a paused run")
                    .handler(Requires::Run(Action::Change), Gives::Recorded, handlers::resume),
            ),
            change(
                Operation::post("/v1/runs/{id}/cancel", "cancelRun", "Cancels a run")
                    .handler(Requires::Run(Action::Change), Gives::Recorded, handlers::cancel),
            ),
            Operation::get("/v1/events", "listen", "Streams changes")
                .handler(Requires::Cluster(Action::See), Gives::Recorded, events::listen)
                .forwarding(Forwarding::Streaming)
                .text(
                    "Server-sent events. `run`, `batch`, `material` and `node` contain the object's current state; \
                     `material_deleted` and `node_removed` contain an id. So do `notes`, for a case or slide, `annotations`, for a slide whose annotations \
                     have changed, and `case`, for a case that has changed or \
                     lost a material. Each event has an id, and `position` has nothing else. `missed` says that there is a gap: \
                     reload the lists. Events are filtered by the caller's present read access.",
                )
                .with([Parameter::header(
                    "Last-Event-ID",
                    "The id of the last event that was received, from any coordinator. The stream goes on after it, or \
                     begins with `missed`.",
                    SchemaRef::Inline(json!({ "type": "string" })),
                )])
                .returns_bytes(200, "The event stream.", &["text/event-stream"]),
        ],
    }
}

fn create() -> Operation {
    Operation::post("/v1/runs", "createRun", "Submits a run")
        .handler(Requires::Cluster(Action::See), Gives::Recorded, handlers::create)
        .with([idempotency_key()])
        .example(json!({ "pipeline": "tissue", "inputs": ["m-0123456789"] }))
        .returns(201, "The queued run.")
        .required_headers([location("The run.")])
        .links([link("show", "showRun"), link("outputs", "listOutputs"), link("cancel", "cancelRun")])
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::BadRun, Code::TooManyRequests, Code::Upgrading])
}

fn change(operation: Operation) -> Operation {
    operation.with([run()]).returns(200, "The updated run.").errors(&[Code::NotFound, Code::Conflict, Code::Upgrading])
}

fn logs() -> Operation {
    let follow = json!({ "type": "boolean", "default": false });
    Operation::get("/v1/runs/{id}/logs/{stream}", "getLog", "Returns a run's log")
        .handler(Requires::Run(Action::Read), Gives::Always(READ_RESULTS), logs::show)
        .forwarding(Forwarding::Streaming)
        .with([
            run(),
            Parameter::path("stream", "The output stream.", SchemaRef::of::<LogStream>(), "stdout"),
            Parameter::query("offset", "Byte offset to start at.", SchemaRef::Inline(count())),
            Parameter::query("follow", "Whether to keep streaming until the run ends.", SchemaRef::Inline(follow)),
        ])
        .returns_bytes(200, "The log. Only the start and end of a very long log are kept.", &["text/plain"])
        .optional_headers([(
            "Microtome-Log",
            "The node is unavailable, so only the last lines are returned.",
            json!({ "const": "last-lines" }),
        )])
        .errors(&[Code::NotFound])
}
