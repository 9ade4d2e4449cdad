//! `/v1/batches` and `/v1/schedules`.

use super::{handlers, schedules};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{count, idempotency_key, link, location, next, page},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{BatchId, Code, ScheduleId};
use serde_json::json;

fn batch() -> Parameter {
    Parameter::path("id", "The batch.", SchemaRef::of::<BatchId>(), "batch-1")
}

fn schedule() -> Parameter {
    Parameter::path("id", "The schedule.", SchemaRef::of::<ScheduleId>(), "schedule-1")
}

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Batches",
        text: "Runs one pipeline over many materials, with one run each. Work that is already done is \
               skipped.",
        operations: vec![
            Operation::get("/v1/batches", "listBatches", "Lists the caller's batches, a page at a time")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::list)
                .text("Cluster administrators see all batches.")
                .with(page())
                .returns(200, "A page.")
                .links([next("listBatches")]),
            Operation::post("/v1/batches", "createBatch", "Submits a batch")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::create)
                .with([idempotency_key()])
                .example(json!({ "pipeline": "tissue", "inputs": ["m-0123456789"] }))
                .returns(201, "The batch, with its first 1,000 runs queued.")
                .required_headers([location("The batch.")])
                .links([link("show", "showBatch"), link("runs", "listBatchRuns"), link("cancel", "cancelBatch")])
                .errors(&[
                    Code::NotFound,
                    Code::Conflict,
                    Code::Gone,
                    Code::BadRun,
                    Code::TooManyRequests,
                    Code::Upgrading,
                ]),
            Operation::get("/v1/batches/{id}", "showBatch", "Shows a batch and its failures")
                .handler(Requires::Batch(Action::See), Gives::Names, handlers::show)
                .with([batch()])
                .returns(200, "The batch.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/batches/{id}/runs", "listBatchRuns", "Lists a batch's runs, a page at a time")
                .handler(Requires::Batch(Action::See), Gives::Recorded, handlers::runs)
                .text("Includes runs of earlier batches whose results were reused.")
                .with([batch()])
                .with(page())
                .returns(200, "A page.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/batches/{id}/retry", "retryBatch", "Repeats the failed and cancelled runs of a batch")
                .handler(Requires::Batch(Action::Change), Gives::Names, handlers::retry)
                .text("The new batch has the same inputs, except deleted ones, and reuses the results that exist.")
                .with([batch(), idempotency_key()])
                .with([Parameter::query(
                    "memory_mb",
                    "The memory of each repeated run in MiB. By default, what it had before.",
                    SchemaRef::Inline(count()),
                )])
                .returns(201, "The new batch.")
                .required_headers([location("The new batch.")])
                .errors(&[
                    Code::NotFound,
                    Code::Conflict,
                    Code::Gone,
                    Code::BadRun,
                    Code::TooManyRequests,
                    Code::Upgrading,
                ]),
            Operation::post("/v1/batches/{id}/cancel", "cancelBatch", "Cancels a batch and its runs")
                .handler(Requires::Batch(Action::Change), Gives::Names, handlers::cancel)
                .with([batch()])
                .returns(200, "The updated batch.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        ],
    }
}

pub(crate) fn schedules() -> ApiTag {
    ApiTag {
        name: "Schedules",
        text: "Batches that start on a schedule, in UTC. Each occurrence fires once, even if the leader \
               changes.",
        operations: vec![
            Operation::get("/v1/schedules", "listSchedules", "Lists the caller's schedules")
                .handler(Requires::Cluster(Action::See), Gives::Names, schedules::list)
                .text("Cluster administrators see all schedules.")
                .returns(200, "The schedules."),
            Operation::post("/v1/schedules", "createSchedule", "Creates a schedule")
                .handler(Requires::Cluster(Action::See), Gives::Names, schedules::create)
                .with([idempotency_key()])
                .example(json!({
                    "name": "nightly", "cron": "30 2 * * *",
                    "batch": { "pipeline": "tissue", "space": "scanner" },
                }))
                .returns(201, "The schedule.")
                .required_headers([location("The schedule.")])
                .links([link("show", "showSchedule"), link("delete", "deleteSchedule")])
                .errors(&[Code::NotFound, Code::Conflict, Code::BadRun, Code::Upgrading]),
            Operation::get("/v1/schedules/{id}", "showSchedule", "Shows a schedule")
                .handler(Requires::Schedule(Action::See), Gives::Names, schedules::show)
                .with([schedule()])
                .returns(200, "The schedule.")
                .errors(&[Code::NotFound]),
            Operation::patch("/v1/schedules/{id}", "updateSchedule", "Enables or disables a schedule")
                .handler(Requires::Schedule(Action::Change), Gives::Names, schedules::update)
                .with([schedule()])
                .example(json!({ "enabled": false }))
                .returns(200, "The updated schedule.")
                .errors(&[Code::NotFound, Code::Upgrading]),
            Operation::delete("/v1/schedules/{id}", "deleteSchedule", "Deletes a schedule")
                .handler(Requires::Schedule(Action::Delete), Gives::Nothing, schedules::delete)
                .text("Batches that it has started keep running.")
                .with([schedule()])
                .returns_empty(204, "The schedule was deleted.")
                .errors(&[Code::NotFound, Code::Upgrading]),
            Operation::post("/v1/schedules/{id}/run", "runSchedule", "Starts a schedule's batch now")
                .handler(Requires::Schedule(Action::Change), Gives::Names, schedules::run)
                .with([idempotency_key()])
                .with([schedule()])
                .returns(200, "The schedule, with the batch that it started.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::BadRun, Code::Upgrading]),
        ],
    }
}
