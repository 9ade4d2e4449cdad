//! `/v1/sources`.

use super::{findings, handlers};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        openapi::{
            common::page,
            route_declaration::{ApiTag, Operation},
        },
        safekeeping::audit::clinical_data::Gives,
        storage::spaces::routes::space,
    },
};
use microtome_proto::Code;
use serde_json::json;

const ADMINISTRATOR: Requires = Requires::Cluster(Action::Administer);
const ERRORS: &[Code] = &[Code::NotFound, Code::Conflict, Code::Upgrading];

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Sources",
        text: "A space can have one folder or S3 bucket whose files are served where they are. It is never written to.",
        operations: vec![
            Operation::get("/v1/sources", "listSources", "Lists all sources")
                .handler(ADMINISTRATOR, Gives::Names, handlers::list)
                .returns(200, "The sources, by space."),
            Operation::get("/v1/sources/{space}", "showSource", "Shows a source and its last scan")
                .handler(ADMINISTRATOR, Gives::Names, handlers::show)
                .with([space()])
                .returns(200, "The source.")
                .errors(&[Code::NotFound]),
            Operation::put("/v1/sources/{space}", "attachSource", "Attaches a source, or changes it")
                .handler(ADMINISTRATOR, Gives::Names, handlers::attach)
                .text(
                    "Creates the space if needed, and requests a scan. In a new location, known files are recognised.",
                )
                .with([space()])
                .example(json!({ "location": "/mnt/slides" }))
                .returns(200, "The source.")
                .errors(ERRORS),
            Operation::post("/v1/sources/{space}/scans", "scanSource", "Requests a scan")
                .handler(ADMINISTRATOR, Gives::Names, handlers::scan)
                .text("It has ended when `last_scan.request` reaches this `requested_scan`.")
                .with([space()])
                .example(json!({}))
                .returns(200, "The source.")
                .errors(ERRORS),
            Operation::get("/v1/sources/{space}/findings", "listFindings", "Lists what scans have left out or doubt")
                .handler(ADMINISTRATOR, Gives::Names, findings::list)
                .with([space()])
                .with(page())
                .returns(200, "A page. The most urgent come first.")
                .errors(&[Code::NotFound]),
            Operation::post("/v1/sources/{space}/answers", "answerFindings", "Answers findings, and requests a scan")
                .handler(ADMINISTRATOR, Gives::Names, findings::answer)
                .with([space()])
                .example(json!({ "ids": ["m-0123456789"], "answer": "same" }))
                .returns(200, "How many have taken the answer, and why the others have not.")
                .errors(ERRORS),
            Operation::post("/v1/sources/{space}/detach", "detachSource", "Stops reading a source")
                .handler(ADMINISTRATOR, Gives::Nothing, handlers::detach)
                .text("Its materials stay. Those without replicas are offline until it is attached again.")
                .with([space()])
                .returns(200, "The source.")
                .errors(ERRORS),
        ],
    }
}
