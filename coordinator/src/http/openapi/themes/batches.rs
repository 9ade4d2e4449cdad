//! `/v1/batches` and `/v1/schedules`.

use crate::http::openapi::{
    common::{idempotency_key, link, location, next, page},
    words::{Form, Operation, Parameter, Theme},
};
use microtome_proto::{
    BatchId, Code, ScheduleId,
    batch::{Batch, CreateBatch, CreateSchedule, PatchSchedule, Schedule},
    page::Page,
    run::Run,
};
use serde_json::json;

fn batch() -> Parameter {
    Parameter::path("id", "The batch.", Form::of::<BatchId>(), "batch-1")
}

fn schedule() -> Parameter {
    Parameter::path("id", "The schedule.", Form::of::<ScheduleId>(), "schedule-1")
}

pub(super) fn theme() -> Theme {
    Theme {
        name: "Batches",
        text: "Runs one pipeline over many materials, with one run each. Work that is already done is skipped.",
        operations: vec![
            Operation::get("/v1/batches", "listBatches", "Lists the caller's batches, a page at a time")
                .text("Cluster administrators see all batches.")
                .with(page())
                .gives::<Page<Batch>>(200, "A page.")
                .leads([next("listBatches")])
                .led(),
            Operation::post("/v1/batches", "createBatch", "Submits a batch")
                .with([idempotency_key()])
                .takes::<CreateBatch>(json!({ "pipeline": "tissue", "inputs": ["m-0123456789"] }))
                .gives::<Batch>(201, "The batch, with its runs queued.")
                .always([location("The batch.")])
                .leads([link("show", "showBatch"), link("runs", "listBatchRuns"), link("cancel", "cancelBatch")])
                .led()
                .fails(&[
                    Code::NotFound,
                    Code::Conflict,
                    Code::Gone,
                    Code::BadRun,
                    Code::TooManyRequests,
                    Code::Upgrading,
                ]),
            Operation::get("/v1/batches/{id}", "showBatch", "Shows a batch and its failures")
                .with([batch()])
                .gives::<Batch>(200, "The batch.")
                .led()
                .fails(&[Code::NotFound]),
            Operation::get("/v1/batches/{id}/runs", "listBatchRuns", "Lists a batch's runs, a page at a time")
                .text("Includes runs of earlier batches whose results were reused.")
                .with([batch()])
                .with(page())
                .gives::<Page<Run>>(200, "A page.")
                .led()
                .fails(&[Code::NotFound]),
            Operation::post("/v1/batches/{id}/cancel", "cancelBatch", "Cancels a batch and its runs")
                .with([batch()])
                .gives::<Batch>(200, "The updated batch.")
                .led()
                .fails(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        ],
    }
}

pub(super) fn schedules() -> Theme {
    Theme {
        name: "Schedules",
        text: "Batches that start on a schedule, in UTC. Each occurrence fires once, even if the leader changes.",
        operations: vec![
            Operation::get("/v1/schedules", "listSchedules", "Lists the caller's schedules")
                .text("Cluster administrators see all schedules.")
                .gives::<Page<Schedule>>(200, "The schedules.")
                .led(),
            Operation::post("/v1/schedules", "createSchedule", "Creates a schedule")
                .with([idempotency_key()])
                .takes::<CreateSchedule>(json!({
                    "name": "nightly", "cron": "30 2 * * *",
                    "batch": { "pipeline": "tissue", "space": "scanner" },
                }))
                .gives::<Schedule>(201, "The schedule.")
                .always([location("The schedule.")])
                .leads([link("show", "showSchedule"), link("delete", "deleteSchedule")])
                .led()
                .fails(&[Code::NotFound, Code::Conflict, Code::BadRun, Code::Upgrading]),
            Operation::get("/v1/schedules/{id}", "showSchedule", "Shows a schedule")
                .with([schedule()])
                .gives::<Schedule>(200, "The schedule.")
                .led()
                .fails(&[Code::NotFound]),
            Operation::patch("/v1/schedules/{id}", "updateSchedule", "Enables or disables a schedule")
                .with([schedule()])
                .takes::<PatchSchedule>(json!({ "enabled": false }))
                .gives::<Schedule>(200, "The updated schedule.")
                .led()
                .fails(&[Code::NotFound, Code::Upgrading]),
            Operation::delete("/v1/schedules/{id}", "deleteSchedule", "Deletes a schedule")
                .text("Batches that it has started keep running.")
                .with([schedule()])
                .gives_nothing(204, "The schedule was deleted.")
                .led()
                .fails(&[Code::NotFound, Code::Upgrading]),
            Operation::post("/v1/schedules/{id}/run", "runSchedule", "Starts a schedule's batch now")
                .with([schedule()])
                .gives::<Schedule>(200, "The schedule, with the batch that it started.")
                .led()
                .fails(&[Code::NotFound, Code::Conflict, Code::Gone, Code::BadRun, Code::Upgrading]),
        ],
    }
}
