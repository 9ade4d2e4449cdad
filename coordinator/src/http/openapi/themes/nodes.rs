//! `/v1/nodes`.

use crate::http::openapi::{
    common::{dry_run, next, node, page},
    words::{Form, Operation, Parameter, Theme},
};
use microtome_proto::{
    Code,
    limits::MATERIAL_SIZE_MAX,
    node::{Candidate, Node},
    operation::{BeginMaintenance, Maintained, Operated},
    page::Page,
};
use serde_json::json;

pub(super) fn theme() -> Theme {
    let size = json!({ "type": "integer", "minimum": 0, "maximum": MATERIAL_SIZE_MAX, "default": 0 });
    let force = Form::Given(json!({ "type": "boolean", "default": false }));
    Theme {
        name: "Nodes",
        text: "Storage nodes and their administration. All operations are idempotent.",
        operations: vec![
            Operation::get("/v1/nodes", "listNodes", "Lists nodes with their reports, a page at a time")
                .with(page())
                .gives::<Page<Node>>(200, "A page.")
                .leads([next("listNodes")])
                .led(),
            Operation::get("/v1/nodes/candidates", "listCandidates", "Lists candidate nodes for an upload, best first")
                .with([Parameter::query("size", "The upload's length in bytes.", Form::Given(size))])
                .gives::<Page<Candidate>>(200, "The candidate nodes.")
                .led()
                .fails(&[Code::TooLarge]),
            Operation::get("/v1/nodes/{id}", "showNode", "Shows a node")
                .with([node()])
                .gives::<Node>(200, "The node.")
                .led()
                .fails(&[Code::NotFound]),
            act("/v1/nodes/{id}/cordon", "cordonNode", "Stops placing new work on a node"),
            act("/v1/nodes/{id}/uncordon", "uncordonNode", "Resumes placing work on a node and cancels any drain"),
            act("/v1/nodes/{id}/drain", "drainNode", "Moves all data off a node"),
            Operation::post("/v1/nodes/{id}/maintenance", "beginMaintenance", "Starts a node's maintenance")
                .text(
                    "During maintenance, nothing new is placed on the node. Its absence triggers no repair, except \
                     for materials without a verified replica on another reachable node. Maintenance ends \
                     automatically.",
                )
                .with([node(), dry_run()])
                .takes::<BeginMaintenance>(json!({ "for_s": 7200 }))
                .gives::<Maintained>(200, "The result, or a preview for a dry run.")
                .led()
                .fails(&[Code::NotFound, Code::Gone]),
            Operation::delete("/v1/nodes/{id}/maintenance", "endMaintenance", "Ends a node's maintenance")
                .with([node(), dry_run()])
                .gives::<Maintained>(200, "The result, or a preview for a dry run.")
                .led()
                .fails(&[Code::NotFound, Code::Gone]),
            act("/v1/nodes/{id}/remove", "removeNode", "Permanently removes a node from the cluster")
                .text("Rejected if data would be lost, unless `force` is set.")
                .with([Parameter::query("force", "Removes the node even if data is lost.", force)]),
        ],
    }
}

fn act(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    Operation::post(path, id, summary)
        .with([node(), dry_run()])
        .gives::<Operated>(200, "The result, or a preview for a dry run.")
        .led()
        .fails(&[Code::NotFound, Code::Conflict, Code::Gone])
}
