//! Parameters and responses shared by many operations.

use super::{
    handler_types::SchemaRef,
    route_declaration::{Link, Operation, Parameter},
};
use microtome_proto::{
    Code, CoordinatorId, MaterialId, NodeId, RunId, UserId,
    limits::{PAGE_ITEMS_DEFAULT, PAGE_ITEMS_MAX, POPULATION_MAX},
};
use serde_json::{Value, json};

pub(crate) fn material() -> Parameter {
    Parameter::path("id", "The material.", SchemaRef::of::<MaterialId>(), "m-0123456789")
}

pub(crate) fn node() -> Parameter {
    Parameter::path("id", "The node.", SchemaRef::of::<NodeId>(), "n-1")
}

pub(crate) fn run() -> Parameter {
    Parameter::path("id", "The run.", SchemaRef::of::<RunId>(), "r-1")
}

/// Links to an operation on the resource in the response.
pub(crate) fn link(name: &'static str, operation: &'static str) -> Link {
    Link { name, operation, parameters: &[("path.id", "$response.body#/id")] }
}

pub(crate) fn user() -> Parameter {
    Parameter::path("id", "The user.", SchemaRef::of::<UserId>(), "u-1")
}

pub(crate) fn coordinator() -> Parameter {
    Parameter::path("id", "The coordinator id.", SchemaRef::of::<CoordinatorId>(), 4)
}

/// Pagination parameters.
pub(crate) fn page() -> [Parameter; 2] {
    let limit = json!({
        "type": "integer", "minimum": 1, "maximum": PAGE_ITEMS_MAX, "default": PAGE_ITEMS_DEFAULT,
    });
    let cursor = json!({ "type": "string", "pattern": "^([0-9a-f]{2})*$" });
    [
        Parameter::query("limit", "Maximum number of entries.", SchemaRef::Inline(limit)),
        Parameter::query("cursor", "The `next_cursor` of the previous page.", SchemaRef::Inline(cursor)),
    ]
}

/// Links to the next page.
pub(crate) fn next(list: &'static str) -> Link {
    Link { name: "next", operation: list, parameters: &[("query.cursor", "$response.body#/next_cursor")] }
}

pub(crate) fn idempotency_key() -> Parameter {
    let text = "A retry with the same key creates nothing new. Reusing the key for a different request is an error.";
    Parameter::header(
        "Idempotency-Key",
        text,
        SchemaRef::Inline(json!({ "type": "string", "pattern": "^[!-~]{1,128}$" })),
    )
}

pub(crate) fn dry_run() -> Parameter {
    let schema = json!({ "type": "boolean", "default": false });
    Parameter::query("dry_run", "Reports the effect without changing anything.", SchemaRef::Inline(schema))
}

/// Preconditions for writing to a key.
pub(crate) fn conditions() -> [Parameter; 2] {
    let tags = json!({ "type": "string", "pattern": r#"^(\*|(W/)?"[!#-+.-~-]*"( *, *(W/)?"[!#-+.-~-]*"){0,15})$"# });
    let none = json!({ "type": "string", "const": "*" });
    [
        Parameter::header(
            "If-Match",
            "`*`, or a list of `ETag`s, one of which must match the current file.",
            SchemaRef::Inline(tags),
        ),
        Parameter::header("If-None-Match", "`*`: the key must not exist.", SchemaRef::Inline(none)),
    ]
}

pub(crate) fn population() -> Parameter {
    let schema = json!({ "type": "integer", "minimum": 1, "maximum": POPULATION_MAX });
    Parameter::query("population", "Number of replicas. Defaults to the cluster's setting.", SchemaRef::Inline(schema))
}

/// A non-negative integer.
pub(crate) fn count() -> Value {
    json!({ "type": "integer", "minimum": 0 })
}

pub(crate) fn text() -> Value {
    json!({ "type": "string" })
}

/// The `Location` response header.
pub(crate) fn location(text: &'static str) -> (&'static str, &'static str, Value) {
    ("Location", text, json!({ "type": "string", "format": "uri-reference" }))
}

impl Operation {
    /// Adds the redirect to a server that has the data.
    pub(crate) fn on_nodes(self) -> Self {
        self.returns_empty(307, "Redirect to a server that has the data. The query is preserved.")
            .required_headers([location("The same path and query on that server.")])
            .errors(&[Code::NotFound, Code::Restoring, Code::ArchiveUnavailable])
    }

    /// Adds the version of an editable record to the last response.
    pub(crate) fn with_version(self) -> Self {
        self.optional_headers([("ETag", "Its version, for `If-Match` in a change.", text())])
    }

    /// Lets a change depend on the version that its sender has seen.
    pub(crate) fn unless_changed(self) -> Self {
        let meaning =
            "The `ETag` with which the record was read. If somebody has changed it since, nothing is changed.";
        self.with([Parameter::header("If-Match", meaning, SchemaRef::Inline(text()))])
            .errors(&[Code::PreconditionFailed])
    }

    /// Adds `ETag` and conditional requests.
    pub(crate) fn with_etag(self) -> Self {
        let tag = || ("ETag", "Identifies this exact content.", json!({ "type": "string", "pattern": "^\"[^\"]+\"$" }));
        let cached =
            Parameter::header("If-None-Match", "The `ETag` of the client's cached copy.", SchemaRef::Inline(text()));
        let expected = Parameter::header("If-Match", "The required `ETag`, or `*`.", SchemaRef::Inline(text()));
        let operation = self.required_headers([tag()]).with([cached, expected]);
        operation.returns_empty(304, "Not modified.").required_headers([tag()]).errors(&[Code::PreconditionFailed])
    }
}
