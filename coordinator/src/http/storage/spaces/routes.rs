//! `/v1/spaces`, and the files that they serve under keys.

use super::{
    arrivals, files, handlers,
    put_file::{self, time_to_live},
};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{conditions, idempotency_key, next, page, population, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Link, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
        storage::{downloads::file_routes::download, uploads::routes::copies},
    },
};
use microtome_proto::{
    Code,
    limits::{FILE_KEY_LEN_MAX, FILE_KEY_PATTERN, NAME_LEN_MAX, NAME_PATTERN},
    space::Space,
};
use serde_json::{Value, json};

fn name_schema() -> SchemaRef {
    SchemaRef::Inline(json!({ "type": "string", "minLength": 1, "maxLength": NAME_LEN_MAX, "pattern": NAME_PATTERN }))
}

/// The `space` query parameter.
pub(crate) fn in_space(text: &'static str) -> Parameter {
    Parameter::query("space", text, name_schema())
}

pub(crate) fn space() -> Parameter {
    Parameter::path("space", "The space. A slash in its name is written `%2F`.", name_schema(), "lab")
}

fn key() -> Parameter {
    let schema =
        json!({ "type": "string", "minLength": 1, "maxLength": FILE_KEY_LEN_MAX, "pattern": FILE_KEY_PATTERN });
    let text = "The file's key: names separated by slashes, none of them `.` or `..`. Slashes are not escaped.";
    Parameter::path("key", text, SchemaRef::Inline(schema), "reports/9107.pdf")
}

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Spaces",
        text: "Shared storage areas that serve files by key, with their own members, quotas and expiry.",
        operations: vec![
            Operation::get("/v1/spaces", "listSpaces", "Lists the spaces that the caller has access to, by name")
                .handler(Requires::Cluster(Action::See), Gives::Names, handlers::list)
                .with(page())
                .returns(200, "A page.")
                .links([next("listSpaces")]),
            Operation::get("/v1/spaces/{space}", "showSpace", "Shows a space")
                .handler(Requires::Space(Action::See), Gives::Names, handlers::show)
                .with([space()])
                .returns(200, "The space.")
                .with_version()
                .errors(&[Code::NotFound]),
            put(),
            Operation::patch("/v1/spaces/{space}", "updateSpace", "Changes a space")
                .handler(Requires::Space(Action::Manage), Gives::Names, handlers::patch)
                .unless_changed()
                .text(
                    "Omitted fields are unchanged, and null removes a value. Managers can change the members, and \
                       cluster administrators all settings.",
                )
                .with([space()])
                .example(json!({ "members": { "user:u-2": null } }))
                .returns(200, "The updated space.")
                .errors(&[Code::NotFound]),
            Operation::delete("/v1/spaces/{space}", "deleteSpace", "Deletes an empty space")
                .handler(Requires::Space(Action::Administer), Gives::Nothing, handlers::delete)
                .with([space()])
                .returns_empty(204, "The space was deleted.")
                .errors(&[Code::NotFound, Code::Conflict]),
            Operation::post("/v1/spaces/{space}/arrivals", "tellArrival", "Notifies people that files have arrived")
                .handler(Requires::Space(Action::Upload), Gives::Nothing, handlers::notify_arrival)
                .with([idempotency_key()])
                .text(
                    "Sends one notification for all files under the prefix, with a link to the page that lists \
                       them.",
                )
                .with([space()])
                .example(json!({
                    "prefix": "260101_M0123/", "files": 4211, "bytes": 25_000_000_000_u64,
                    "notify": ["mailto:ada@lab.example"]
                }))
                .returns_empty(202, "The notifications are queued.")
                .errors(&[Code::Conflict, Code::NotFound]),
            arrivals::list_route(),
            arrivals::rename_route(),
            arrivals::lost_route(),
            list_files(),
            read_file(),
            write_file(),
            delete_file(),
        ],
    }
}

fn put() -> Operation {
    let link = |name, operation| Link { name, operation, parameters: &[("path.space", "$response.body#/name")] };
    let links = || [link("show", "showSpace"), link("update", "updateSpace"), link("files", "listFilesOfSpace")];
    Operation::put("/v1/spaces/{space}", "describeSpace", "Creates a space or replaces its settings")
        .handler(Requires::Space(Action::Administer), Gives::Names, handlers::put)
        .unless_changed()
        .text("Omitted fields are reset to their defaults. For cluster administrators.")
        .with([space()])
        .example(json!({ "members": { "user:u-2": "manager" }, "quota_bytes": 1_000_000_000 }))
        .returns_json::<Space>(201, "The new space.")
        .links(links())
        .returns_json::<Space>(200, "The updated space.")
        .links(links())
}

fn list_files() -> Operation {
    let prefix = json!({ "type": "string", "maxLength": FILE_KEY_LEN_MAX });
    let delimiter = json!({ "type": "string", "enum": ["/", ""] });
    let whole_names =
        "Whether `prefix` must end at a `/` or be a whole path. One that matches only within a name is then refused.";
    let delimits = "With `/`, keys that contain a slash after the prefix are grouped in `prefixes`.";
    Operation::get("/v1/spaces/{space}/files", "listFilesOfSpace", "Lists the files of a space by their keys")
        .handler(Requires::Space(Action::Read), Gives::Names, files::list)
        .with([
            space(),
            Parameter::query("prefix", "Filters by key prefix.", SchemaRef::Inline(prefix)),
            Parameter::query("whole_names", whole_names, SchemaRef::Inline(json!({ "type": "boolean" }))),
            Parameter::query("delimiter", delimits, SchemaRef::Inline(delimiter)),
        ])
        .with(page())
        .returns(200, "A page.")
        .errors(&[Code::NotFound])
}

fn read_file() -> Operation {
    let location = ("Location", "URL of the material's file on a node.", json!({ "type": "string", "format": "uri" }));
    Operation::get("/v1/spaces/{space}/files/{key}", "getFileOfSpace", "Redirects to the file with this key")
        .handler(Requires::Space(Action::Read), Gives::Recorded, files::read)
        .router_path("/v1/spaces/{space}/files/{*key}")
        .text("A node serves it as the material's file, with range support and an `ETag`.")
        .with([space(), key(), download()])
        .returns_empty(307, "Redirect to a node. The query is preserved.")
        .required_headers([location])
        .errors(&[Code::NotFound, Code::Gone])
}

fn material() -> (&'static str, &'static str, Value) {
    ("Microtome-Material", "Id of the material.", json!({ "type": "string" }))
}

fn etag() -> (&'static str, &'static str, Value) {
    ("ETag", "Identifies this exact content.", text())
}

fn placement() -> [Parameter; 3] {
    let meaning = "Where the first replica goes, as in the creation of a material.";
    ["node", "zone", "label"].map(|name| Parameter::query(name, meaning, SchemaRef::Inline(text())))
}

fn write_file() -> Operation {
    let text = "Once the request succeeds, readers of the key get the new file. `Content-Type` is stored. An \
                interrupted request leaves the previous file in place.";
    let location = ("Location", "URL of the file.", json!({ "type": "string", "format": "uri-reference" }));
    Operation::put("/v1/spaces/{space}/files/{key}", "putFileOfSpace", "Stores a file under a key")
        .handler(Requires::Space(Action::Upload), Gives::Recorded, put_file::create)
        .router_path("/v1/spaces/{space}/files/{*key}")
        .forwarding(Forwarding::FileUpload)
        .text(text)
        .with([space(), key(), population()])
        .with(time_to_live())
        .with(placement())
        .with(conditions())
        .takes_bytes("application/octet-stream", false)
        .returns_empty(201, "The file was created.")
        .required_headers([material(), location])
        .optional_headers([etag(), copies()])
        .returns_empty(204, "The file replaced an existing one.")
        .required_headers([material()])
        .optional_headers([etag(), copies()])
        .errors(&[
            Code::NotFound,
            Code::Conflict,
            Code::Gone,
            Code::PreconditionFailed,
            Code::RefusedByCheck,
            Code::Locked,
            Code::Upgrading,
            Code::NotChecked,
            Code::NoSpace,
            Code::QuotaExceeded,
        ])
}

fn delete_file() -> Operation {
    Operation::delete("/v1/spaces/{space}/files/{key}", "deleteFileOfSpace", "Deletes the file with this key")
        .handler(Requires::Space(Action::Read), Gives::Nothing, files::delete)
        .router_path("/v1/spaces/{space}/files/{*key}")
        .with([space(), key()])
        .with(conditions())
        .returns_empty(204, "The file was deleted.")
        .errors(&[Code::NotFound, Code::Conflict, Code::OnHold, Code::Gone, Code::PreconditionFailed])
}
