//! `/v1/audit`.

use super::{clinical_data::Gives, handlers};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{next, page},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
    },
};
use microtome_proto::audit::{AuditFilter, AuditFormat};

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Audit",
        text: "Who has changed, viewed or downloaded what. The entries are chained by hashes.",
        operations: vec![
            Operation::get("/v1/audit", "listAudit", "Lists the audit log, newest first")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::list)
                .text("With a filter, a page can be short or empty although `next_cursor` leads to more entries.")
                .with(Parameter::fields_of::<AuditFilter>())
                .with(page())
                .returns(200, "A page.")
                .links([next("listAudit")]),
            Operation::get("/v1/audit/head", "getAuditHead", "Returns the newest hash of the audit log")
                .handler(Requires::Cluster(Action::Administer), Gives::Nothing, handlers::head)
                .text("Keep it outside the cluster. As long as an intact log has it, no earlier entry was rewritten.")
                .returns(200, "The number and the hash of the newest entry."),
            Operation::get("/v1/audit/exports/{format}", "exportAudit", "Returns all matching entries as one file")
                .handler(Requires::Cluster(Action::Administer), Gives::Names, handlers::export)
                .forwarding(Forwarding::Streaming)
                .with([Parameter::path("format", "The file format.", SchemaRef::of::<AuditFormat>(), "csv")])
                .with(Parameter::fields_of::<AuditFilter>())
                .returns_bytes(200, "The entries, newest first.", &["text/csv", "application/x-ndjson"]),
        ],
    }
}
