//! `/v1/uploads`: tus 1.0.0.

use crate::http::openapi::{
    common::{conditions, count, idempotency_key, location, material, text},
    words::{Form, Operation, Parameter, Theme},
};
use microtome_proto::{Code, tus};
use serde_json::{Value, json};

pub(super) fn theme() -> Theme {
    Theme {
        name: "Uploads",
        text: "Resumable uploads with tus 1.0.0 (https://tus.io/protocols/resumable-upload): core, creation, \
               creation-with-upload, creation-defer-length, expiration, checksum, checksum-trailer, termination and \
               concatenation. An upload is created at any server and sent to the node that `Location` names.",
        operations: vec![
            abilities("/v1/uploads", "showAbilities"),
            create("/v1/uploads", "createUpload", "Creates an upload"),
            abilities("/files/", "showAbilitiesAsTusd"),
            create("/files/", "createUploadAsTusd", "Creates an upload at the path that tusd clients use"),
            Operation::options("/v1/uploads/{id}", "showUploadAbilities", "Shows the tus capabilities for an upload")
                .with([material()])
                .gives_nothing(204, "The extensions and limits.")
                .always(of_server())
                .gives_nothing(307, "Redirect to the receiving node.")
                .always([location("The same path on that node.")])
                .fails(&[Code::NotFound, Code::NoLeader, Code::NotReady, Code::Unavailable, Code::TooManyRequests]),
            head(),
            download(),
            patch(),
            terminate(),
            instead(),
        ],
    }
}

type Told = (&'static str, &'static str, Value);

fn spoken() -> Told {
    ("Tus-Resumable", "The tus version in use.", json!({ "const": tus::VERSION }))
}

fn of_server() -> [Told; 5] {
    [
        spoken(),
        ("Tus-Version", "The supported versions.", json!({ "const": tus::VERSION })),
        ("Tus-Extension", "The extensions.", text()),
        ("Tus-Max-Size", "The largest upload, in bytes.", count()),
        ("Tus-Checksum-Algorithm", "The algorithms of `Upload-Checksum`.", text()),
    ]
}

fn offset() -> Told {
    ("Upload-Offset", "Number of bytes stored durably.", count())
}

fn expires() -> Told {
    ("Upload-Expires", "When the upload expires if no more data arrives (RFC 9110).", text())
}

fn speaks() -> Parameter {
    let form = Form::Given(json!({ "const": tus::VERSION, "type": "string" }));
    Parameter::header("Tus-Resumable", "The client's tus version.", form).required(tus::VERSION)
}

fn checksum() -> Parameter {
    // Base64 of 20 or 32 bytes. The last character has two padding bits.
    let last = "[AEIMQUYcgkosw048]=";
    let pattern = format!("^(sha1 [0-9A-Za-z+/]{{26}}{last}|(sha256|blake3) [0-9A-Za-z+/]{{42}}{last})$");
    let form = json!({ "type": "string", "pattern": pattern });
    let text = "Checksum of the body: `sha1`, `sha256` or `blake3`, a space, and the base64 digest.";
    Parameter::header("Upload-Checksum", text, Form::Given(form))
}

fn digits(name: &'static str, text: &'static str) -> Parameter {
    // Numeric headers consist only of digits, without a sign or fraction.
    Parameter::header(name, text, Form::Given(json!({ "type": "string", "pattern": "^[0-9]+$" })))
}

fn abilities(path: &'static str, id: &'static str) -> Operation {
    Operation::options(path, id, "Shows the server's tus capabilities")
        .gives_nothing(204, "The extensions and limits.")
        .always(of_server())
}

fn create(path: &'static str, id: &'static str, summary: &'static str) -> Operation {
    let text = "Requires `Upload-Length` or `Upload-Defer-Length`, unless `Upload-Concat` concatenates parts. The request \
         may include data as `application/offset+octet-stream`.";
    let metadata = json!({ "type": "string", "maxLength": 8192 });
    let concat = json!({ "type": "string", "maxLength": 49152, "pattern": "^(partial|final;.+)$" });
    Operation::post(path, id, summary)
        .text(text)
        .with([
            speaks(),
            digits("Upload-Length", "Upload size in bytes.").example("0"),
            Parameter::header(
                "Upload-Defer-Length",
                "1 if the size is sent later.",
                Form::Given(json!({ "type": "string", "const": "1" })),
            ),
            Parameter::header(
                "Upload-Metadata",
                "Pairs of a key and a base64 value, separated by commas: `filename`, `filetype`, `population`, `blake3`, \
                 `space`, `key`, `case`, `private`, `expires_in_s`, `idle_expires_in_s`, `node`, `zone`, `label`. All others are \
                 kept as the material's metadata.",
                Form::Given(metadata),
            )
            .example("filename c2xpZGUuc3Zz,filetype aW1hZ2UvdGlmZg=="),
            Parameter::header(
                "Upload-Concat",
                "`partial` for a part, or `final;` followed by the space-separated URLs of the parts to concatenate.",
                Form::Given(concat),
            ),
            checksum(),
            idempotency_key(),
        ])
        .with(conditions())
        .takes_bytes(tus::PATCH_TYPE, false)
        .gives_nothing(201, "The upload was created. If data was sent, the offset shows how much is stored durably.")
        .always([location("The upload URL."), spoken()])
        .perhaps([offset(), expires()])
        .led()
        .fails(&[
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
fn elsewhere(operation: Operation) -> Operation {
    operation.on_nodes().fails(&[Code::Gone, Code::TusVersion])
}

fn head() -> Operation {
    let operation = Operation::head("/v1/uploads/{id}", "showUpload", "Returns the status of an upload")
        .with([material()])
        .gives_nothing(200, "The status, in the headers.")
        .always([spoken(), ("Cache-Control", "The response must not be cached.", text())])
        .perhaps([
            offset(),
            expires(),
            ("Upload-Length", "Upload size in bytes.", count()),
            ("Upload-Defer-Length", "1 if the size is not known yet.", json!({ "const": 1 })),
            ("Upload-Metadata", "The metadata sent by the client.", text()),
            ("Upload-Concat", "Whether the upload is a part or a concatenation.", text()),
        ]);
    elsewhere(operation).fails(&[Code::RefusedByCheck, Code::Locked])
}

fn download() -> Operation {
    let operation = Operation::get("/v1/uploads/{id}", "getUpload", "Downloads a completed upload")
        .text("The same as the material's file.")
        .with([material()])
        .gives_bytes(200, "The entire file.", &["*/*"])
        .gives_bytes(206, "The requested range.", &["*/*"])
        .gives_nothing(304, "Not modified.");
    elsewhere(operation).fails(&[Code::RangeNotSatisfiable, Code::RefusedByCheck])
}

fn patch() -> Operation {
    let operation = Operation::patch("/v1/uploads/{id}", "appendToUpload", "Appends data at an offset")
        .text("The data is durable once the request succeeds. A newer request takes over the upload, and the older one \
             fails with `locked`.")
        .with([
            material(),
            speaks(),
            digits("Upload-Offset", "Offset of the first byte.").required("0"),
            digits("Upload-Length", "The upload size, if it was deferred."),
            checksum(),
        ])
        .takes_bytes(tus::PATCH_TYPE, true)
        .gives_nothing(204, "The data is stored durably.")
        .always([spoken(), offset()])
        .perhaps([expires(), ("ETag", "Identifies the content, once the upload is complete.", text())]);
    elsewhere(operation).fails(PATCH_FAILS)
}

const PATCH_FAILS: &[Code] = &[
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

fn terminate() -> Operation {
    let operation = Operation::delete("/v1/uploads/{id}", "deleteUpload", "Terminates an upload and deletes its material")
        .with([material(), speaks()])
        .gives_nothing(204, "The upload was deleted.")
        .always([spoken()]);
    elsewhere(operation).fails(&[Code::Conflict, Code::Locked])
}

fn instead() -> Operation {
    let form = Form::Given(json!({ "type": "string", "enum": ["HEAD", "PATCH", "DELETE"] }));
    let text = "For networks that only allow POST. The request behaves like the method named in the header.";
    let operation = Operation::post("/v1/uploads/{id}", "useUpload", "Tunnels another method through POST")
        .text(text)
        .with([
            material(),
            speaks(),
            Parameter::header("X-HTTP-Method-Override", "The method to use.", form).required("DELETE"),
            digits("Upload-Offset", "Offset of the first byte."),
        ])
        .takes_bytes(tus::PATCH_TYPE, false)
        .gives_nothing(200, "As with HEAD.")
        .always([spoken()])
        .gives_nothing(204, "As with PATCH or DELETE.")
        .always([spoken()]);
    elsewhere(operation).fails(PATCH_FAILS).fails(&[Code::MethodNotAllowed])
}
