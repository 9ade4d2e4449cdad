//! `/v1/uploads`: tus 1.0.0.

use super::{handlers, metadata, moves};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{conditions, count, idempotency_key, location, material, text},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
        storage::downloads::redirects,
    },
};
use microtome_proto::{Code, tus};
use serde_json::{Value, json};

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Uploads",
        text: "Resumable uploads with tus 1.0.0 (https://tus.io/protocols/resumable-upload): core, creation, \
               creation-with-upload, creation-defer-length, expiration, checksum, checksum-trailer, \
               termination and concatenation. An upload is created at any server and sent to the node that \
               `Location` names.",
        operations: vec![
            capabilities("/v1/uploads", "showAbilities"),
            create("/v1/uploads", "createUpload", "Creates an upload"),
            capabilities(handlers::TUSD_PATH, "showAbilitiesAsTusd"),
            create(handlers::TUSD_PATH, "createUploadAsTusd", "Creates an upload at the path that tusd clients use"),
            Operation::options("/v1/uploads/{id}", "showUploadAbilities", "Shows the tus capabilities for an upload")
                .handler(Requires::Nothing, Gives::Nothing, handlers::options)
                .forwarding(Forwarding::None)
                .with([material()])
                .returns_empty(204, "The extensions and limits.")
                .required_headers(capability_headers())
                .returns_empty(307, "Redirect to the receiving node.")
                .required_headers([location("The same path on that node.")])
                .errors(&[Code::NotFound, Code::NoLeader, Code::NotReady, Code::Unavailable, Code::TooManyRequests]),
            head(),
            download(),
            patch(),
            terminate(),
            method_override(),
            move_upload(),
        ],
    }
}

type ResponseHeader = (&'static str, &'static str, Value);

fn version_header() -> ResponseHeader {
    ("Tus-Resumable", "The tus version in use.", json!({ "const": tus::VERSION }))
}

fn capability_headers() -> [ResponseHeader; 5] {
    [
        version_header(),
        ("Tus-Version", "The supported versions.", json!({ "const": tus::VERSION })),
        ("Tus-Extension", "The extensions.", text()),
        ("Tus-Max-Size", "The largest upload, in bytes.", count()),
        ("Tus-Checksum-Algorithm", "The algorithms of `Upload-Checksum`.", text()),
    ]
}

fn offset() -> ResponseHeader {
    ("Upload-Offset", "Number of bytes stored durably.", count())
}

fn expires() -> ResponseHeader {
    ("Upload-Expires", "When the upload expires if no more data arrives (RFC 9110).", text())
}

pub(crate) fn copies() -> ResponseHeader {
    ("Microtome-Copies", "In the answer that acknowledges the file, whether one node has it or two.", count())
}

fn version_parameter() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "const": tus::VERSION, "type": "string" }));
    Parameter::header("Tus-Resumable", "The client's tus version.", schema).required(tus::VERSION)
}

fn checksum() -> Parameter {
    // Base64 of 20 or 32 bytes. The last character has two padding bits.
    let last = "[AEIMQUYcgkosw048]=";
    let pattern = format!("^(sha1 [0-9A-Za-z+/]{{26}}{last}|(sha256|blake3) [0-9A-Za-z+/]{{42}}{last})$");
    let schema = json!({ "type": "string", "pattern": pattern });
    let text = "Checksum of the body: `sha1`, `sha256` or `blake3`, a space, and the base64 digest.";
    Parameter::header("Upload-Checksum", text, SchemaRef::Inline(schema))
}

fn digits(name: &'static str, text: &'static str) -> Parameter {
    // Numeric headers consist only of digits, without a sign or fraction.
    Parameter::header(name, text, SchemaRef::Inline(json!({ "type": "string", "pattern": "^[0-9]+$" })))
}

fn capabilities(path: &'static str, id: &'static str) -> Operation {
    Operation::options(path, id, "Shows the server's tus capabilities")
        .handler(Requires::Nothing, Gives::Nothing, handlers::options)
        .forwarding(Forwarding::None)
        .returns_empty(204, "The extensions and limits.")
        .required_headers(capability_headers())
}

fn create(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    let text = "Requires `Upload-Length` or `Upload-Defer-Length`, unless `Upload-Concat` concatenates parts. \
                The request may include data as `application/offset+octet-stream`.";
    let metadata = json!({ "type": "string", "maxLength": 8192 });
    let concat = json!({ "type": "string", "maxLength": 49152, "pattern": "^(partial|final;.+)$" });
    Operation::post(path, id, summary)
        .handler(Requires::Cluster(Action::Upload), Gives::Nothing, handlers::create)
        .forwarding(Forwarding::TusCreation)
        .text(text)
        .with([
            version_parameter(),
            digits("Upload-Length", "Upload size in bytes.").example("0"),
            Parameter::header(
                "Upload-Defer-Length",
                "1 if the size is sent later.",
                SchemaRef::Inline(json!({ "type": "string", "const": "1" })),
            ),
            Parameter::header("Upload-Metadata", metadata::DESCRIPTION, SchemaRef::Inline(metadata))
                .example("filename c2xpZGUuc3Zz,filetype aW1hZ2UvdGlmZg=="),
            Parameter::header(
                "Upload-Concat",
                "`partial` for a part, or `final;` followed by the space-separated URLs of the parts to \
                 concatenate.",
                SchemaRef::Inline(concat),
            ),
            checksum(),
            idempotency_key(),
        ])
        .with(conditions())
        .takes_bytes(tus::PATCH_TYPE, false)
        .returns_empty(201, "The upload was created. If data was sent, the offset shows how much is stored durably.")
        .required_headers([location("The upload URL, with a ticket that writes this upload."), version_header()])
        .optional_headers([offset(), expires(), copies()])
        .errors(&[
            Code::FinalUpload,
            Code::NotFound,
            Code::MethodNotAllowed,
            Code::Conflict,
            Code::OffsetMismatch,
            Code::StaleGeneration,
            Code::Gone,
            Code::TusVersion,
            Code::PreconditionFailed,
            Code::HashMismatch,
            Code::RefusedByCheck,
            Code::Locked,
            Code::ChecksumMismatch,
            Code::Upgrading,
            Code::NotChecked,
            Code::NoSpace,
            Code::QuotaExceeded,
        ])
}

/// Adds the redirect to the upload's node.
fn on_upload_node(operation: Operation) -> Operation {
    operation.on_nodes().errors(&[Code::Gone, Code::TusVersion])
}

fn head() -> Operation {
    let operation = Operation::head("/v1/uploads/{id}", "showUpload", "Returns the status of an upload")
        .handler(Requires::Cluster(Action::Upload), Gives::Names, redirects::upload)
        .forwarding(Forwarding::WithoutBody)
        .text("An upload that has all its bytes, and waits for its check or its second copy, is `locked`.")
        .with([material()])
        .returns_empty(200, "The status, in the headers.")
        .required_headers([version_header(), ("Cache-Control", "The response must not be cached.", text())])
        .optional_headers([
            offset(),
            expires(),
            copies(),
            ("Upload-Length", "Upload size in bytes.", count()),
            ("Upload-Defer-Length", "1 if the size is not known yet.", json!({ "const": 1 })),
            ("Upload-Metadata", "The metadata sent by the client. A ticket gets none.", text()),
            ("Upload-Concat", "Whether the upload is a part or a concatenation.", text()),
        ]);
    on_upload_node(operation).errors(&[
        Code::RefusedByCheck,
        Code::Locked,
        Code::PreconditionFailed,
        Code::QuotaExceeded,
    ])
}

fn download() -> Operation {
    let operation = Operation::get("/v1/uploads/{id}", "getUpload", "Downloads a completed upload")
        .handler(Requires::Cluster(Action::Upload), Gives::Recorded, redirects::upload)
        .forwarding(Forwarding::WithoutBody)
        .text("The same as the material's file.")
        .with([material()])
        .returns_bytes(200, "The entire file.", &["*/*"])
        .returns_bytes(206, "The requested range.", &["*/*"])
        .returns_empty(304, "Not modified.");
    on_upload_node(operation).errors(&[Code::RangeNotSatisfiable, Code::RefusedByCheck])
}

fn patch() -> Operation {
    let operation = Operation::patch("/v1/uploads/{id}", "appendToUpload", "Appends data at an offset")
        .handler(Requires::Cluster(Action::Upload), Gives::Nothing, redirects::upload)
        .forwarding(Forwarding::WithoutBody)
        .text(
            "The data is durable once the request succeeds. The last request is answered when two nodes have the file. \
             A newer request takes over the upload, and the older one fails with `locked`.",
        )
        .with([
            material(),
            version_parameter(),
            digits("Upload-Offset", "Offset of the first byte.").required("0"),
            digits("Upload-Length", "The upload size, if it was deferred."),
            checksum(),
        ])
        .takes_bytes(tus::PATCH_TYPE, true)
        .returns_empty(204, "The data is stored durably.")
        .required_headers([version_header(), offset()])
        .optional_headers([
            expires(),
            copies(),
            ("ETag", "Identifies the content, once the upload is complete.", text()),
        ]);
    on_upload_node(operation).errors(PATCH_ERRORS)
}

const PATCH_ERRORS: &[Code] = &[
    Code::FinalUpload,
    Code::Conflict,
    Code::OffsetMismatch,
    Code::StaleGeneration,
    Code::PreconditionFailed,
    Code::UnsupportedMediaType,
    Code::HashMismatch,
    Code::RefusedByCheck,
    Code::Locked,
    Code::ChecksumMismatch,
    Code::NotChecked,
    Code::UploadIdle,
    Code::NoSpace,
    Code::QuotaExceeded,
];

fn move_upload() -> Operation {
    let wish = |name| {
        Parameter::query(
            name,
            "As at the upload's creation, whose demands still count. Not with a ticket.",
            SchemaRef::Inline(text()),
        )
    };
    Operation::post("/v1/uploads/{id}/move", "moveUpload", "Moves an upload away from a node that stays away")
        .handler(Requires::Cluster(Action::Upload), Gives::Nothing, moves::move_upload)
        .text(
            "For a sender whose node does not answer, and who still has the whole file. The material keeps its id. \
             The cluster waits for the node between 20 seconds and 5 minutes, by how much has arrived. \
             The upload's ticket is enough, and `Location` then has it too.",
        )
        .with([material(), wish("node"), wish("zone"), wish("label")])
        .returns_empty(201, "The upload has moved, and begins at its first byte.")
        .required_headers([location("The new upload URL.")])
        .returns_empty(202, "The node is away, but may only be restarting. Ask again.")
        .required_headers([location("The upload URL.")])
        .returns_empty(204, "The node is there, or the upload is complete.")
        .required_headers([location("The upload URL.")])
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::NoSpace])
}

fn terminate() -> Operation {
    let operation =
        Operation::delete("/v1/uploads/{id}", "deleteUpload", "Terminates an upload and deletes its material")
            .handler(Requires::Cluster(Action::Upload), Gives::Nothing, redirects::upload)
            .forwarding(Forwarding::WithoutBody)
            .with([material(), version_parameter()])
            .returns_empty(204, "The upload was deleted.")
            .required_headers([version_header()]);
    on_upload_node(operation).errors(&[Code::Conflict, Code::OnHold, Code::Locked])
}

fn method_override() -> Operation {
    let schema = SchemaRef::Inline(json!({ "type": "string", "enum": ["HEAD", "PATCH", "DELETE"] }));
    let text = "For networks that only allow POST. The request behaves like the method named in the header.";
    let operation = Operation::post("/v1/uploads/{id}", "useUpload", "Tunnels another method through POST")
        .handler(Requires::Cluster(Action::Upload), Gives::Recorded, redirects::upload)
        .forwarding(Forwarding::WithoutBody)
        .text(text)
        .with([
            material(),
            version_parameter(),
            Parameter::header("X-HTTP-Method-Override", "The method to use.", schema).required("DELETE"),
            digits("Upload-Offset", "Offset of the first byte."),
        ])
        .takes_bytes(tus::PATCH_TYPE, false)
        .returns_empty(200, "As with HEAD.")
        .required_headers([version_header()])
        .returns_empty(204, "As with PATCH or DELETE.")
        .required_headers([version_header()]);
    on_upload_node(operation).errors(PATCH_ERRORS).errors(&[Code::MethodNotAllowed])
}
