//! Builder types for describing operations. The OpenAPI document and the HTML pages are generated from them.

use microtome_proto::Code;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

/// A group of related operations.
pub(super) struct ApiTag {
    pub(super) name: &'static str,
    pub(super) text: &'static str,
    pub(super) operations: Vec<Operation>,
}

pub(super) enum SchemaRef {
    /// Derived from a Rust type.
    Derived(fn(&mut SchemaGenerator) -> Schema),
    /// A literal JSON Schema.
    Inline(Value),
}

impl SchemaRef {
    pub(super) fn of<T: JsonSchema>() -> Self {
        Self::Derived(|generator| generator.subschema_for::<T>())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParameterLocation {
    Path,
    Query,
    HeaderSpec,
}

impl ParameterLocation {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Path => "path",
            Self::Query => "query",
            Self::HeaderSpec => "header",
        }
    }
}

/// A parameter of a request.
pub(super) struct Parameter {
    pub(super) name: &'static str,
    pub(super) location: ParameterLocation,
    pub(super) text: &'static str,
    pub(super) schema: SchemaRef,
    pub(super) is_required: bool,
    pub(super) example: Option<Value>,
}

impl Parameter {
    /// A path parameter with an example value.
    pub(super) fn path(name: &'static str, text: &'static str, schema: SchemaRef, example: impl Into<Value>) -> Self {
        Self { name, location: ParameterLocation::Path, text, schema, is_required: true, example: Some(example.into()) }
    }

    pub(super) fn query(name: &'static str, text: &'static str, schema: SchemaRef) -> Self {
        Self { name, location: ParameterLocation::Query, text, schema, is_required: false, example: None }
    }

    pub(super) fn header(name: &'static str, text: &'static str, schema: SchemaRef) -> Self {
        Self { name, location: ParameterLocation::HeaderSpec, text, schema, is_required: false, example: None }
    }

    pub(super) fn required(self, example: impl Into<Value>) -> Self {
        Self { is_required: true, ..self.example(example) }
    }

    pub(super) fn example(self, example: impl Into<Value>) -> Self {
        Self { example: Some(example.into()), ..self }
    }
}

pub(super) struct BodySpec {
    pub(super) media_type: &'static str,
    pub(super) schema: SchemaRef,
    pub(super) is_required: bool,
    pub(super) example: Option<Value>,
}

pub(super) struct HeaderSpec {
    pub(super) name: &'static str,
    pub(super) text: &'static str,
    pub(super) schema: Value,
    pub(super) is_required: bool,
}

/// An OpenAPI link: another operation, and where its parameters are found in the response.
pub(super) struct Link {
    pub(super) name: &'static str,
    pub(super) operation: &'static str,
    pub(super) parameters: &'static [(&'static str, &'static str)],
}

pub(super) struct ResponseSpec {
    pub(super) status: u16,
    pub(super) text: &'static str,
    /// Possible media types, all with the same schema. Empty if there is no body.
    pub(super) media_types: &'static [&'static str],
    pub(super) schema: SchemaRef,
    pub(super) headers: Vec<HeaderSpec>,
    pub(super) links: Vec<Link>,
}

/// An API operation.
pub(super) struct Operation {
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) id: &'static str,
    pub(super) summary: &'static str,
    pub(super) text: &'static str,
    pub(super) parameters: Vec<Parameter>,
    pub(super) body: Option<BodySpec>,
    pub(super) responses: Vec<ResponseSpec>,
    /// Possible error codes.
    pub(super) codes: Vec<Code>,
    /// True if no token is required even with authentication on.
    pub(super) is_open: bool,
}

/// Error codes that any authenticated operation can return.
const COMMON_ERRORS: &[Code] = &[
    Code::BadRequest,
    Code::Unauthorized,
    Code::TokenExpired,
    Code::MaterialTokenExpired,
    Code::Forbidden,
    Code::TokenRevoked,
    Code::NoRights,
    Code::HeadTooLarge,
    Code::TooManyRequests,
    Code::Internal,
    Code::NotReady,
];

impl Operation {
    fn new(method: &'static str, path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self {
            method,
            path,
            id,
            summary,
            text: "",
            parameters: Vec::new(),
            body: None,
            responses: Vec::new(),
            codes: COMMON_ERRORS.to_vec(),
            is_open: false,
        }
    }

    pub(super) fn get(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("get", path, id, summary)
    }

    pub(super) fn head(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("head", path, id, summary)
    }

    pub(super) fn post(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("post", path, id, summary)
    }

    pub(super) fn put(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("put", path, id, summary)
    }

    pub(super) fn patch(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("patch", path, id, summary)
    }

    pub(super) fn delete(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("delete", path, id, summary)
    }

    pub(super) fn options(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("options", path, id, summary).open()
    }

    pub(super) fn text(self, text: &'static str) -> Self {
        Self { text, ..self }
    }

    /// Marks the operation as requiring no token.
    pub(super) fn open(self) -> Self {
        Self { is_open: true, codes: vec![Code::BadRequest, Code::HeadTooLarge, Code::Internal], ..self }
    }

    pub(super) fn with(mut self, parameters: impl IntoIterator<Item = Parameter>) -> Self {
        self.parameters.extend(parameters);
        self
    }

    /// A JSON body.
    pub(super) fn takes<T: JsonSchema>(self, example: Value) -> Self {
        self.takes_json(SchemaRef::of::<T>(), true, example)
    }

    /// An optional JSON body.
    pub(super) fn may_take<T: JsonSchema>(self, example: Value) -> Self {
        self.takes_json(SchemaRef::of::<T>(), false, example)
    }

    fn takes_json(self, schema: SchemaRef, is_required: bool, example: Value) -> Self {
        let body = BodySpec { media_type: "application/json", schema, is_required, example: Some(example) };
        Self { body: Some(body), ..self }.errors(&[Code::UnsupportedMediaType, Code::TooLarge, Code::TooSlow])
    }

    /// A body of plain bytes.
    pub(super) fn takes_bytes(self, media_type: &'static str, is_required: bool) -> Self {
        let schema = SchemaRef::Inline(serde_json::json!({}));
        let body = BodySpec { media_type, schema, is_required, example: None };
        Self { body: Some(body), ..self }.errors(&[Code::TooLarge, Code::TooSlow])
    }

    /// Adds a JSON response.
    pub(super) fn returns<T: JsonSchema>(self, status: u16, text: &'static str) -> Self {
        self.response(status, text, &["application/json"], SchemaRef::of::<T>())
    }

    /// Adds a response without a schema, in one of these media types.
    pub(super) fn returns_bytes(self, status: u16, text: &'static str, media_types: &'static [&'static str]) -> Self {
        self.response(status, text, media_types, SchemaRef::Inline(serde_json::json!({})))
    }

    /// Adds a response without a body.
    pub(super) fn returns_empty(self, status: u16, text: &'static str) -> Self {
        self.returns_bytes(status, text, &[])
    }

    pub(super) fn response(
        mut self,
        status: u16,
        text: &'static str,
        media_types: &'static [&'static str],
        schema: SchemaRef,
    ) -> Self {
        let (headers, links) = (Vec::new(), Vec::new());
        self.responses.push(ResponseSpec { status, text, media_types, schema, headers, links });
        self
    }

    /// Adds required headers to the last response.
    pub(super) fn required_headers(
        self,
        headers: impl IntoIterator<Item = (&'static str, &'static str, Value)>,
    ) -> Self {
        self.headers(true, headers)
    }

    /// Adds optional headers to the last response.
    pub(super) fn optional_headers(
        self,
        headers: impl IntoIterator<Item = (&'static str, &'static str, Value)>,
    ) -> Self {
        self.headers(false, headers)
    }

    fn headers(
        mut self,
        is_required: bool,
        headers: impl IntoIterator<Item = (&'static str, &'static str, Value)>,
    ) -> Self {
        let headers = headers.into_iter().map(|(name, text, schema)| HeaderSpec { name, text, schema, is_required });
        if let Some(response) = self.responses.last_mut() {
            response.headers.extend(headers);
        }
        self
    }

    /// Adds links to the last response.
    pub(super) fn links(mut self, links: impl IntoIterator<Item = Link>) -> Self {
        if let Some(response) = self.responses.last_mut() {
            response.links.extend(links);
        }
        self
    }

    pub(super) fn errors(mut self, codes: &[Code]) -> Self {
        self.codes.extend(codes);
        self
    }

    /// Adds the errors of operations that need the leader.
    pub(super) fn needs_leader(self) -> Self {
        self.errors(&[Code::NoLeader, Code::NotReady, Code::Unavailable])
    }
}
