//! `/v1/cluster` and `/v1/coordinators`.

use crate::http::openapi::{
    builder::{ApiTag, Operation},
    common::{coordinator, dry_run},
};
use microtome_proto::{
    Code,
    cluster::{AddCoordinator, Cluster, Coordinator},
    operation::RebalanceResult,
};
use serde_json::json;

pub(super) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Cluster",
        text: "The cluster as a whole, its coordinators, and the balance between its nodes.",
        operations: vec![
            Operation::get("/v1/cluster", "showCluster", "Shows the cluster and its repair status")
                .returns::<Cluster>(200, "The cluster.")
                .needs_leader(),
            Operation::get("/v1/cluster/backup", "backUpCluster", "Returns a backup of the cluster state")
                .text(
                    "One file with users, teams, spaces and the rest of the cluster state, including password \
                     hashes. It ends with a hash, so `microtome restore` rejects incomplete files. It does not \
                     contain the files on the nodes.",
                )
                .returns_bytes(200, "The backup.", &["application/octet-stream"])
                .needs_leader(),
            Operation::post("/v1/cluster/rebalance", "rebalance", "Moves replicas until nodes are equally full")
                .text("Rebalancing stops automatically when it is done.")
                .with([dry_run()])
                .returns::<RebalanceResult>(200, "The planned moves.")
                .needs_leader(),
            Operation::delete("/v1/cluster/rebalance", "leaveAsItIs", "Cancels rebalancing")
                .returns_empty(204, "Cancelled. Completed moves are not undone.")
                .needs_leader(),
            Operation::post(
                "/v1/coordinators",
                "addCoordinator",
                "Adds a running coordinator that has an empty data folder",
            )
            .with([dry_run()])
            .takes::<AddCoordinator>(json!({ "id": 4, "url": "http://10.0.0.4:7400" }))
            .returns::<Vec<Coordinator>>(200, "The new list of coordinators.")
            .needs_leader()
            .errors(&[Code::Conflict, Code::VersionGap]),
            Operation::delete("/v1/coordinators/{id}", "removeCoordinator", "Removes a coordinator from the cluster")
                .with([coordinator(), dry_run()])
                .returns::<Vec<Coordinator>>(200, "The remaining coordinators.")
                .needs_leader()
                .errors(&[Code::NotFound, Code::Conflict]),
        ],
    }
}
