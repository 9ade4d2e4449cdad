//! `/v1/standby`.

use super::{files, records, roles};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::material,
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::{Gives, READ_RECORDS},
    },
};
use microtome_proto::{Code, standby::PageOptions};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    let administrators = Requires::Cluster(Action::Administer);
    let text = || SchemaRef::Inline(json!({ "type": "string" }));
    ApiTag {
        name: "Standby",
        text: "A second cluster with the same contents, as `microtome cluster replicate --all` keeps it. For administrators.",
        operations: vec![
            Operation::get("/v1/standby", "showStandby", "Shows how this cluster relates to another")
                .handler(administrators, Gives::Nothing, roles::show)
                .returns(200, "Its role."),
            Operation::put("/v1/standby", "standBy", "Makes this cluster a standby")
                .handler(administrators, Gives::Nothing, roles::stand_by)
                .text("It refuses changes from then on, and ends the uploads that are under way.")
                .example(json!({ "source": "c-0123456789abc", "contents": "empty" }))
                .returns(200, "Its role.")
                .errors(&[Code::Conflict, Code::Upgrading]),
            Operation::post("/v1/standby/take-over", "takeOver", "Puts a standby in charge")
                .handler(administrators, Gives::Nothing, roles::take_over)
                .example(json!({ "force": false }))
                .returns(200, "Its role.")
                .errors(&[Code::Conflict, Code::Upgrading]),
            Operation::get("/v1/standby/records", "readRecords", "Reads the records that another cluster lacks")
                .handler(administrators, Gives::Always(READ_RECORDS), records::read)
                .text("They hold password hashes, so a request from another machine needs TLS.")
                .with([Parameter::query(
                    "position",
                    "The other cluster's position. Any other text begins a full comparison.",
                    text(),
                )])
                .returns_bytes(200, "A page, to be passed on as it is.", &["application/octet-stream"])
                .errors(&[Code::EncryptionNeeded, Code::Upgrading]),
            Operation::post(
                "/v1/standby/records",
                "takeRecords",
                "Mirrors or merges a page of another cluster's records",
            )
            .handler(administrators, Gives::Names, records::take)
            .forwarding(Forwarding::Streaming)
            .with(Parameter::fields_of::<PageOptions>())
            .takes_bytes("application/octet-stream", true)
            .returns(200, "What was new.")
            .errors(&[
                Code::Conflict,
                Code::PreconditionFailed,
                Code::TooLarge,
                Code::EncryptionNeeded,
                Code::Upgrading,
            ]),
            Operation::get("/v1/standby/missing", "listMissingFiles", "Lists the files whose bytes cannot be read")
                .handler(administrators, Gives::Names, files::missing)
                .with([Parameter::query("after", "The `next_cursor` of the previous page.", text())])
                .returns(200, "A page of them."),
            Operation::post(
                "/v1/materials/{id}/refill",
                "refillMaterial",
                "Lets the bytes of such a file be sent again",
            )
            .handler(administrators, Gives::Recorded, files::refill)
            .with([material()])
            .returns(
                200,
                "Where to send them. It has no `upload_url` if they are not needed, and takes no other bytes.",
            )
            .errors(&[Code::NotFound, Code::Gone, Code::NoSpace, Code::Upgrading]),
        ],
    }
}
