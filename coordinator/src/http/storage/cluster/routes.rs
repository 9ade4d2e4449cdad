//! `/v1/cluster` and `/v1/coordinators`.

use super::{backup, handlers, placement};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{coordinator, dry_run, material},
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::Code;
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Cluster",
        text: "The cluster as a whole, its coordinators, and the balance between its nodes.",
        operations: vec![
            Operation::get("/v1", "showVersion", "Shows the version of this coordinator")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::version)
                .forwarding(Forwarding::None)
                .returns(200, "The version."),
            Operation::get("/v1/cluster", "showCluster", "Shows the cluster and its repair status")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::show)
                .returns(200, "The cluster."),
            Operation::get("/v1/alerts", "listAlerts", "Lists the problems that need an administrator")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::alerts)
                .returns(200, "The alerts, each with its remedy, and the evidence from asking all servers."),
            Operation::post("/v1/alerts/test", "testServices", "Sends test messages, and tries the identity providers")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::self_test)
                .with(Parameter::fields_of::<handlers::TestQuery>())
                .returns(200, "One item for each recipient of alerts, mail server and provider."),
            Operation::get("/v1/cluster/trends", "showTrends", "Shows a day's work and the trend of the room")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::trends)
                .returns(200, "The trends."),
            Operation::get("/v1/cluster/backup", "backUpCluster", "Returns a backup of the cluster state")
                .handler(Requires::Cluster(Action::Administer), Gives::Recorded, backup::show)
                .forwarding(Forwarding::Streaming)
                .text(
                    "One file with users, teams, spaces and the rest of the cluster state, including password \
                     hashes. It ends with a hash, so `microtome cluster restore` rejects incomplete files. It does not \
                     contain the files on the nodes.",
                )
                .returns_bytes(200, "The backup.", &["application/octet-stream"]),
            Operation::post("/v1/cluster/backup/check", "reportBackupCheck", "Reports whether a backup can be read")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, backup::record_check)
                .example(json!({ "result": "unreadable", "cause": "the file is truncated" }))
                .returns_empty(204, "The alerts take it into account.")
                .errors(&[Code::Conflict]),
            Operation::get("/v1/cluster/placement", "showPlacement", "Shows the losses that materials survive")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, placement::status)
                .returns(200, "The losses, the room, and what repairs, drains and moves wait for."),
            Operation::get("/v1/cluster/placement/{id}", "explainPlacement", "Explains where a material lies")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, placement::explain)
                .with([material()])
                .returns(200, "The reason for each node.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/cluster/population", "setPopulation", "Changes the population of stored materials")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, placement::set_population)
                .text("Handles 1,000 materials. While the response has a `next`, send it back as `so_far`.")
                .with([dry_run()])
                .example(json!({ "population": 2, "space": "lab" }))
                .returns(200, "The totals so far.")
                .errors(&[Code::NotFound]),
            Operation::get("/v1/cluster/bandwidth", "showBandwidth", "Shows the limits on background transfers")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::show_bandwidth)
                .returns(200, "The limits."),
            Operation::put("/v1/cluster/bandwidth", "setBandwidth", "Replaces the limits on background transfers")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::set_bandwidth)
                .example(json!({ "clones": 50_000_000 }))
                .returns(200, "The limits. Running transfers follow them within seconds.")
                .errors(&[Code::Conflict]),
            Operation::post("/v1/cluster/rebalance", "rebalance", "Moves replicas until nodes are equally full")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::rebalance)
                .text("Rebalancing stops automatically when it is done.")
                .with([dry_run()])
                .returns(200, "The planned moves."),
            Operation::delete("/v1/cluster/rebalance", "leaveAsItIs", "Cancels rebalancing")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::cancel_rebalance)
                .returns_empty(204, "Cancelled. Completed moves are not undone."),
            Operation::post(
                "/v1/coordinators",
                "addCoordinator",
                "Adds a running coordinator that has an empty data folder",
            )
            .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::add_coordinator)
            .with([dry_run()])
            .example(json!({ "id": 4, "url": "http://10.0.0.4:7400" }))
            .returns(200, "The new list of coordinators.")
            .errors(&[Code::Conflict, Code::VersionGap]),
            Operation::delete("/v1/coordinators/{id}", "removeCoordinator", "Removes a coordinator from the cluster")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::remove_coordinator)
                .with([coordinator(), dry_run()])
                .returns(200, "The remaining coordinators.")
                .errors(&[Code::NotFound, Code::Conflict]),
        ],
    }
}
