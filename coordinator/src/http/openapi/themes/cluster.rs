//! `/v1/cluster` and `/v1/coordinators`.

use crate::http::openapi::{
    common::{coordinator, dry_run},
    words::{Operation, Theme},
};
use microtome_proto::{
    Code,
    cluster::{AddCoordinator, Cluster, Coordinator},
    operation::Rebalanced,
};
use serde_json::json;

pub(super) fn theme() -> Theme {
    Theme {
        name: "Cluster",
        text: "The cluster as a whole, its coordinators, and the balance between its nodes.",
        operations: vec![
            Operation::get("/v1/cluster", "showCluster", "Shows the cluster and its repair status")
                .gives::<Cluster>(200, "The cluster.")
                .led(),
            Operation::get("/v1/cluster/backup", "backUpCluster", "Returns a backup of the cluster state")
                .text(
                    "One file with users, teams, spaces and the rest of the cluster state, including password \
                     hashes. It ends with a hash, so `microtome restore` rejects incomplete files. It does not \
                     contain the files on the nodes.",
                )
                .gives_bytes(200, "The backup.", &["application/octet-stream"])
                .led(),
            Operation::post("/v1/cluster/rebalance", "rebalance", "Moves replicas until nodes are equally full")
                .text("Rebalancing stops automatically when it is done.")
                .with([dry_run()])
                .gives::<Rebalanced>(200, "The planned moves.")
                .led(),
            Operation::delete("/v1/cluster/rebalance", "leaveAsItIs", "Cancels rebalancing")
                .gives_nothing(204, "Cancelled. Completed moves are not undone.")
                .led(),
            Operation::post(
                "/v1/coordinators",
                "addCoordinator",
                "Adds a running coordinator that has an empty data folder",
            )
            .with([dry_run()])
            .takes::<AddCoordinator>(json!({ "id": 4, "url": "http://10.0.0.4:7400" }))
            .gives::<Vec<Coordinator>>(200, "The new list of coordinators.")
            .led()
            .fails(&[Code::Conflict, Code::VersionGap]),
            Operation::delete("/v1/coordinators/{id}", "removeCoordinator", "Removes a coordinator from the cluster")
                .with([coordinator(), dry_run()])
                .gives::<Vec<Coordinator>>(200, "The remaining coordinators.")
                .led()
                .fails(&[Code::NotFound, Code::Conflict]),
        ],
    }
}
