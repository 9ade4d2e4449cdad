//! `/v1/sites`.

use super::{copies, handlers};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_RECORDS},
    },
};
use microtome_proto::{Code, copies::ChangesQuery};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    let link = json!({ "scope": { "space": "lab" }, "is_target": false, "peer": "https://annex:7400 lab" });
    let id =
        Parameter::path("id", "The site.", SchemaRef::Inline(json!({ "type": "string" })), "site-0123456789abcdef");
    let conflict = Parameter::path(
        "id",
        "The conflict.",
        SchemaRef::Inline(json!({ "type": "string" })),
        "conflict-0123456789abcdef",
    );
    ApiTag {
        name: "Sites",
        text: "Replications to and from other clusters, as `microtome cluster replicate` reports them.",
        operations: vec![
            Operation::get("/v1/sites", "listSites", "Lists replications")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::list)
                .returns(200, "The replications."),
            Operation::put("/v1/sites", "registerSite", "Registers a replication, or changes its settings")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::register)
                .text("For the writers of the space, or the administrators of the team.")
                .example(json!({ "link": link, "keep_s": 2_592_000, "max_delay_s": 93_600 }))
                .returns(200, "The replication.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
            Operation::patch("/v1/sites", "reportSite", "Records the result of a round")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::report)
                .text("For those who may register the replication.")
                .example(json!({ "link": link, "result": "complete", "took_s": 4 }))
                .returns_empty(204, "It is recorded.")
                .errors(&[Code::NotFound, Code::Upgrading]),
            Operation::get("/v1/copies/changes", "listScopeChanges", "Lists what has changed in a space or team")
.handler(Requires::Cluster(Action::See), Gives::Always(READ_RECORDS), copies::changes).with(Parameter::fields_of::<ChangesQuery>())
.returns(200, "A page of what the caller may read. It is empty without a space or team.").errors(&[Code::NotFound]),
Operation::post("/v1/copies/work", "copyWork", "Stores notes, annotations and runs from another site")
.handler(Requires::Cluster(Action::See), Gives::Names, copies::take_work)
.text("For those who may register the replication. Unless an administrator sends them, authors are marked as copied.")
.example(json!({ "scope": { "space": "lab" }, "items": [] })).returns_empty(204, "All is stored.")
.errors(&[Code::NotFound, Code::Gone, Code::Conflict, Code::Upgrading]),
Operation::get("/v1/conflicts", "listConflicts", "Lists what two sites have changed in different ways")
                .handler(Requires::Cluster(Action::Administer), Gives::Always(READ_RECORDS), handlers::conflicts)
                .returns(200, "The first 1,000."),
            Operation::delete("/v1/conflicts/{id}", "dismissConflict", "Takes a conflict off the list")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::dismiss)
                .with([conflict])
                .returns_empty(204, "It is not listed.")
                .errors(&[Code::Conflict]),
            Operation::delete("/v1/sites/{id}", "forgetSite", "Forgets a replication that was given up")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::forget)
                .with([id])
                .returns_empty(204, "It is no longer watched. No file is changed.")
                .errors(&[Code::NotFound, Code::Upgrading]),
        ],
    }
}
