//! The routes of selections, attributes and tables.

use super::{attributes, columns, selections, sheets, tables, undo};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        json_lines::{JSON_LINES, ProgressQuery},
        leader_forwarding::Forwarding,
        openapi::{
            common::page,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::{
    Code,
    selection::{Selection, SelectionOrder},
    sheet::{AttachOptions, AttachReport},
    table::TableQuery,
};
use serde_json::json;

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Studies",
        text: "Selects files by a filter, changes their attributes, and joins those with their results.",
        operations: vec![
Operation::get("/v1/selection", "listSelection", "Lists the selected files with their columns, a page at a time")
.handler(Requires::Cluster(Action::See), Gives::Recorded, selections::list)
.with(Parameter::fields_of::<Selection>()).with(Parameter::fields_of::<SelectionOrder>()).with(page())
.returns(200, "A page.").errors(&[Code::NotFound]),
Operation::get("/v1/table", "getTable", "Joins files with their attributes and results")
.handler(Requires::Cluster(Action::See), Gives::Recorded, tables::get).forwarding(Forwarding::Streaming)
.text("The `end` has `notes` and `columns`. Each column has its `key` in the rows, a `title`, a \
                     `kind`, and in `otherwise` the value of rows that lack it.")
.with(Parameter::fields_of::<Selection>()).with(Parameter::fields_of::<TableQuery>())
.returns_bytes(200, "Objects with `row` or `progress`, then one with `end` or `problem`.", &[JSON_LINES]).errors(&[Code::NotFound]),
Operation::post("/v1/attributes/import", "attachSheet", "Attaches the rows of a sheet to the selected files")
.handler(Requires::Cluster(Action::See), Gives::Recorded, sheets::attach).forwarding(Forwarding::Streaming)
.text("Reads CSV, TSV and XLSX. Check `stored` in the report.")
.with(Parameter::fields_of::<Selection>()).with(Parameter::fields_of::<AttachOptions>()).with(Parameter::fields_of::<ProgressQuery>())
.takes_bytes("application/octet-stream", true).returns_json::<AttachReport>(200, "The report.")
.returns_bytes(202, "Objects with `progress`, then one with `report` or `problem`.", &[JSON_LINES]).errors(&[Code::NotFound, Code::Gone, Code::Conflict, Code::Upgrading]),
Operation::post("/v1/attributes/undo", "undoSheet", "Undoes the last sheet in the places of the selected files")
.handler(Requires::Cluster(Action::See), Gives::Recorded, undo::undo)
.text("All files that the sheet has changed get their earlier values, also those that are not selected.")
.with(Parameter::fields_of::<Selection>()).example(json!({ "dry_run": true }))
.returns(200, "The report.").errors(&[Code::NotFound, Code::Gone, Code::Conflict, Code::Upgrading]),
Operation::post("/v1/columns", "correctColumns", "Corrects how attributes are read in the places of the selected files")
.handler(Requires::Cluster(Action::See), Gives::Recorded, columns::correct)
.text("It takes the right to change all files that have these attributes. No stored value changes.")
.with(Parameter::fields_of::<Selection>()).example(json!({ "columns": ["Age"], "type": "number", "missing": ["-"] }))
.returns(200, "The descriptions.").errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
Operation::post("/v1/attributes", "setAttributes", "Changes the metadata of files")
.handler(Requires::Cluster(Action::See), Gives::Names, attributes::set)
.text("It takes the right to rename. Files that cannot be changed are reported, and the others are changed.")
.example(json!({ "materials": ["m-0123456789"], "values": { "Patient ID": "00123" } }))
.returns(200, "What was changed.")
.errors(&[Code::NotFound, Code::Gone, Code::Conflict, Code::Upgrading]),
],
    }
}
