//! `/v1/nodes`.

use super::{admission_keys, handlers, maintenance};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::{dry_run, next, node, page},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{Code, limits::MATERIAL_SIZE_MAX, node_operation::Operation as NodeOperation};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    let size = json!({ "type": "integer", "minimum": 0, "maximum": MATERIAL_SIZE_MAX, "default": 0 });
    let force = || SchemaRef::Inline(json!({ "type": "boolean", "default": false }));
    ApiTag {
        name: "Nodes",
        text: "Storage nodes and their administration. All operations on a node are idempotent.",
        operations: vec![
            Operation::get("/v1/nodes", "listNodes", "Lists nodes with their reports, a page at a time")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::list)
                .with(page())
                .returns(200, "A page.")
                .links([next("listNodes")]),
            Operation::get("/v1/nodes/candidates", "listCandidates", "Lists candidate nodes for an upload, best first")
                .handler(Requires::Cluster(Action::Upload), Gives::Nothing, handlers::candidates)
                .with([Parameter::query("size", "The upload's length in bytes.", SchemaRef::Inline(size))])
                .returns(200, "The candidate nodes.")
                .errors(&[Code::TooLarge]),
            Operation::get("/v1/nodes/{id}", "showNode", "Shows a node")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::show)
                .with([node()])
                .returns(200, "The node.")
                .errors(&[Code::NotFound]),
            node_operation(
                NodeOperation::Cordon,
                "/v1/nodes/{id}/cordon",
                "cordonNode",
                "Stops placing new work on a node",
            ),
            node_operation(
                NodeOperation::Uncordon,
                "/v1/nodes/{id}/uncordon",
                "uncordonNode",
                "Resumes placing work on a node and cancels any drain",
            ),
            node_operation(NodeOperation::Drain, "/v1/nodes/{id}/drain", "drainNode", "Moves all data off a node"),
            Operation::post("/v1/nodes/{id}/maintenance", "beginMaintenance", "Starts a node's maintenance")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, maintenance::start)
                .text(
                    "During maintenance, nothing new is placed on the node. Its absence triggers no repair, except \
                     for materials without a verified replica on another reachable node. Maintenance ends \
                     automatically. It is rejected if stopping the node's machine would stop the cluster or make a \
                     material unreadable, unless `force` is set. Machines in maintenance count as stopped.",
                )
                .with([node(), dry_run(), Parameter::query("force", "Starts it even if that is not safe.", force())])
                .example(json!({ "for_s": 7200 }))
                .returns(200, "The result, or a preview for a dry run.")
                .errors(&[Code::NotFound, Code::Gone, Code::Conflict]),
            Operation::delete("/v1/nodes/{id}/maintenance", "endMaintenance", "Ends a node's maintenance")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, maintenance::end)
                .with([node(), dry_run()])
                .returns(200, "The result, or a preview for a dry run.")
                .errors(&[Code::NotFound, Code::Gone]),
            node_operation(
                NodeOperation::Remove,
                "/v1/nodes/{id}/remove",
                "removeNode",
                "Permanently removes a node from the cluster",
            )
            .text("Rejected if data would be lost, unless `force` is set.")
            .with([Parameter::query("force", "Removes the node even if data is lost.", force())]),
            admission_keys::list_route(),
            admission_keys::create_route(),
            admission_keys::end_route(),
        ],
    }
}

fn node_operation(kind: NodeOperation, path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    let handler = move |app, node, options, by| handlers::operate(kind, app, node, options, by);
    Operation::post(path, id, summary)
        .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handler)
        .with([node(), dry_run()])
        .returns(200, "The result, or a preview for a dry run.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone])
}
