//! `/v1/pipelines`.

use super::{handlers, installation};
use crate::{
    core::people::access::Action,
    http::{
        access::Requires,
        leader_forwarding::Forwarding,
        openapi::{
            common::{idempotency_key, link, location},
            handler_types::SchemaRef,
            route_declaration::{ApiTag, Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
    },
};
use microtome_proto::Code;
use serde_json::json;

fn pipeline() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "type": "string", "minLength": 1 }));
    Parameter::path("id", "The pipeline id, `NAME@VERSION`, or just the name for the newest version.", schema, "tissue")
}

fn document() -> Parameter {
    let schema = SchemaRef::Inline(json!({ "type": "string", "minLength": 1 }));
    Parameter::path("path", "The file's path in the package.", schema, "README.md")
}

pub(crate) fn api_tag() -> ApiTag {
    ApiTag {
        name: "Pipelines",
        text: "The analyses that runs execute, either built in or installed from packages.",
        operations: vec![
            Operation::get("/v1/pipelines", "listPipelines", "Lists pipelines, including those being installed")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::list)
                .returns(200, "The pipelines."),
            Operation::post("/v1/pipelines", "installPipeline", "Installs a package")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, installation::install)
                .forwarding(Forwarding::PackageUpload)
                .text(
                    "The package is either an existing material or the request body: a file in \
                     multipart/form-data, or application/zip, application/gzip, application/x-xz or \
                     application/zstd. A node validates it, and it cannot be run until `state` is `ready`. For \
                     cluster administrators and, with `space`, for the writers of a space that allows pipelines.",
                )
                .with([idempotency_key()])
                .example(json!({ "package": "m-0123456789" }))
                .returns(201, "Installation has started.")
                .required_headers([location("The pipeline.")])
                .links([link("show", "showPipeline"), link("remove", "removePipeline")])
                .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading]),
            Operation::post("/v1/pipeline-checks", "checkPipeline", "Checks an installation before its upload")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, installation::check)
                .example(json!({ "source_hash": "4f1c" }))
                .returns(200, "Nothing is known against it.")
                .errors(&[Code::Conflict, Code::BadRun]),
            Operation::get("/v1/pipelines/{id}", "showPipeline", "Shows a pipeline")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::show)
                .with([pipeline()])
                .returns(200, "The pipeline.")
                .errors(&[Code::NotFound]),
            Operation::get(
                "/v1/pipelines/{id}/documents/{path}",
                "readPipelineDocument",
                "Reads an icon or a document of a package",
            )
            .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::document)
            .router_path("/v1/pipelines/{id}/documents/{*path}")
            .forwarding(Forwarding::Streaming)
            .text(
                "Serves the files listed as `icon` and `documents` in the manifest, with media types based on \
                 their names. Browsers do not execute any of their content.",
            )
            .with([pipeline(), document()])
            .returns_bytes(
                200,
                "The file.",
                &["image/svg+xml", "image/png", "text/markdown", "application/octet-stream"],
            )
            .errors(&[Code::NotFound, Code::Unavailable]),
            Operation::delete("/v1/pipelines/{id}", "removePipeline", "Removes an installed pipeline")
                .handler(Requires::Cluster(Action::See), Gives::Nothing, handlers::remove)
                .text(
                    "Also deletes its package. Rejected while the pipeline has unfinished runs. For cluster \
                     administrators and, in a space, for its managers and the installer.",
                )
                .with([pipeline()])
                .returns_empty(204, "The pipeline was removed.")
                .errors(&[Code::NotFound, Code::Conflict, Code::Upgrading]),
        ],
    }
}
