//! The declaration of an API operation, from which both the router and the OpenAPI description are built.

use super::{
    erased_handler::{ErasedHandler, ResponseFuture},
    handler_types::{HandlerTypes, SchemaRef},
};
use crate::http::{App, access::Requires, leader_forwarding::Forwarding, safekeeping::audit::clinical_data::Gives};
use axum::{
    handler::Handler,
    routing::{self, MethodRouter},
};
use microtome_incoming_http::declared_parts::{DeclaredBody, DeclaredParts};
use microtome_proto::Code;
use schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde_json::Value;
use std::sync::Arc;

/// A group of related operations.
pub(crate) struct ApiTag {
    pub(crate) name: &'static str,
    pub(crate) text: &'static str,
    pub(crate) operations: Vec<Operation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ParameterLocation {
    Path,
    Query,
    Header,
}

impl ParameterLocation {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Path => "path",
            Self::Query => "query",
            Self::Header => "header",
        }
    }
}

/// A parameter of a request.
pub(crate) struct Parameter {
    pub(crate) name: String,
    pub(crate) location: ParameterLocation,
    pub(crate) text: String,
    pub(crate) schema: SchemaRef,
    pub(crate) is_required: bool,
    pub(crate) example: Option<Value>,
}

impl Parameter {
    /// A path parameter with an example value.
    pub(crate) fn path(name: &'static str, text: &'static str, schema: SchemaRef, example: impl Into<Value>) -> Self {
        Self {
            name: name.to_owned(),
            location: ParameterLocation::Path,
            text: text.to_owned(),
            schema,
            is_required: true,
            example: Some(example.into()),
        }
    }

    pub(crate) fn query(name: &str, text: &str, schema: SchemaRef) -> Self {
        Self {
            name: name.to_owned(),
            location: ParameterLocation::Query,
            text: text.to_owned(),
            schema,
            is_required: false,
            example: None,
        }
    }

    /// Describes each field of `T` as an optional query parameter.
    pub(crate) fn fields_of<T: JsonSchema>() -> Vec<Self> {
        let schema = inlining_generator().into_root_schema_for::<T>().to_value();
        let parameter = |(name, field): (&String, &Value)| {
            // An `Option` adds null as its second alternative, which a query cannot express.
            let mut schema = field.pointer("/anyOf/0").unwrap_or(field).clone();
            if let Some(kind) = schema.pointer("/type/0").cloned() {
                schema["type"] = kind;
            }
            Self::query(name, field["description"].as_str().unwrap_or_default(), SchemaRef::Inline(schema))
        };
        schema["properties"].as_object().into_iter().flatten().map(parameter).collect()
    }

    pub(crate) fn header(name: &'static str, text: &'static str, schema: SchemaRef) -> Self {
        Self {
            name: name.to_owned(),
            location: ParameterLocation::Header,
            text: text.to_owned(),
            schema,
            is_required: false,
            example: None,
        }
    }

    pub(crate) fn required(self, example: impl Into<Value>) -> Self {
        Self { is_required: true, ..self.example(example) }
    }

    pub(crate) fn example(self, example: impl Into<Value>) -> Self {
        Self { example: Some(example.into()), ..self }
    }
}

pub(crate) struct BodySpec {
    pub(crate) media_type: &'static str,
    pub(crate) schema: SchemaRef,
    pub(crate) is_required: bool,
    pub(crate) example: Option<Value>,
}

pub(crate) struct HeaderSpec {
    pub(crate) name: &'static str,
    pub(crate) text: &'static str,
    pub(crate) schema: Value,
    pub(crate) is_required: bool,
}

/// An OpenAPI link: another operation, and where its parameters are found in the response.
pub(crate) struct Link {
    pub(crate) name: &'static str,
    pub(crate) operation: &'static str,
    pub(crate) parameters: &'static [(&'static str, &'static str)],
}

pub(crate) struct ResponseSpec {
    pub(crate) status: u16,
    pub(crate) text: &'static str,
    /// Possible media types, all with the same schema. Empty if there is no body.
    pub(crate) media_types: &'static [&'static str],
    pub(crate) schema: SchemaRef,
    pub(crate) headers: Vec<HeaderSpec>,
    pub(crate) links: Vec<Link>,
}

/// An API operation.
pub(crate) struct Operation {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    pub(crate) id: &'static str,
    pub(crate) summary: &'static str,
    pub(crate) text: &'static str,
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) body: Option<BodySpec>,
    pub(crate) responses: Vec<ResponseSpec>,
    /// Possible error codes.
    pub(crate) codes: Vec<Code>,
    /// True if no token is required even with authentication on.
    pub(crate) is_open: bool,
    /// `None` for routes that all servers share, and for the documentation.
    pub(crate) handler: Option<(Requires, MethodRouter<Arc<App>>)>,
    pub(crate) gives: Gives,
    pub(crate) router_path: &'static str,
    pub(crate) forwarding: Forwarding,
    /// The type of the handler's JSON response.
    response_schema: Option<SchemaRef>,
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

const LEADER_ERRORS: &[Code] = &[Code::NoLeader, Code::NotReady, Code::Unavailable];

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
            handler: None,
            gives: Gives::Nothing,
            router_path: path,
            forwarding: Forwarding::Buffered,
            response_schema: None,
        }
    }

    pub(crate) fn get(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("get", path, id, summary)
    }

    pub(crate) fn head(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("head", path, id, summary)
    }

    pub(crate) fn post(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("post", path, id, summary)
    }

    pub(crate) fn put(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("put", path, id, summary)
    }

    pub(crate) fn patch(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("patch", path, id, summary)
    }

    pub(crate) fn delete(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("delete", path, id, summary)
    }

    pub(crate) fn options(path: &'static str, id: &'static str, summary: &'static str) -> Self {
        Self::new("options", path, id, summary)
    }

    /// Sets who may call the operation, what it gives out about patients, and which function serves it. JSON bodies are
    /// described from its signature.
    pub(crate) fn handler<H, T: 'static, Args>(self, required: Requires, gives: Gives, handler: H) -> Self
    where
        H: Handler<T, Arc<App>, Future = ResponseFuture> + HandlerTypes<Args>,
    {
        Self { gives, ..self }.erased_handler(required, ErasedHandler::new(handler), H::request(), H::response())
    }

    fn erased_handler(
        mut self,
        required: Requires,
        handler: ErasedHandler,
        request: Option<(SchemaRef, bool)>,
        response: Option<SchemaRef>,
    ) -> Self {
        let method = match self.method {
            "post" => routing::MethodFilter::POST,
            "put" => routing::MethodFilter::PUT,
            "patch" => routing::MethodFilter::PATCH,
            "delete" => routing::MethodFilter::DELETE,
            "options" => routing::MethodFilter::OPTIONS,
            _ => routing::MethodFilter::GET,
        };
        self.handler = Some((required, routing::on(method, handler)));
        self.response_schema = response;
        if required == Requires::Nothing {
            self = self.open();
        }
        if let Some((schema, is_required)) = request {
            self.body = Some(BodySpec { media_type: "application/json", schema, is_required, example: None });
            self = self.errors(&[Code::UnsupportedMediaType, Code::TooLarge, Code::TooSlow]);
        }
        self.errors(LEADER_ERRORS)
    }

    /// Sets the router's pattern if it differs from the documented path. Several operations may share a pattern.
    pub(crate) fn router_path(self, router_path: &'static str) -> Self {
        Self { router_path, ..self }
    }

    pub(crate) fn forwarding(mut self, forwarding: Forwarding) -> Self {
        if forwarding == Forwarding::None {
            self.codes.retain(|code| !LEADER_ERRORS.contains(code));
        }
        Self { forwarding, ..self }
    }

    pub(crate) fn text(self, text: &'static str) -> Self {
        Self { text, ..self }
    }

    /// Marks the operation as requiring no token.
    pub(crate) fn open(self) -> Self {
        Self { is_open: true, codes: vec![Code::BadRequest, Code::HeadTooLarge, Code::Internal], ..self }
    }

    pub(crate) fn with(mut self, parameters: impl IntoIterator<Item = Parameter>) -> Self {
        self.parameters.extend(parameters);
        self
    }

    /// Sets an example of the request body.
    pub(crate) fn example(self, example: Value) -> Self {
        Self { body: self.body.map(|body| BodySpec { example: Some(example), ..body }), ..self }
    }

    /// A body of plain bytes.
    pub(crate) fn takes_bytes(self, media_type: &'static str, is_required: bool) -> Self {
        let schema = SchemaRef::Inline(serde_json::json!({}));
        let body = BodySpec { media_type, schema, is_required, example: None };
        Self { body: Some(body), ..self }.errors(&[Code::TooLarge, Code::TooSlow])
    }

    /// Adds a response with the JSON type that the handler returns.
    pub(crate) fn returns(self, status: u16, text: &'static str) -> Self {
        debug_assert!(self.response_schema.is_some(), "the handler of {} returns no JSON type", self.id);
        let schema = self.response_schema.clone().unwrap_or(SchemaRef::Inline(Value::Bool(true)));
        self.response(status, text, &["application/json"], schema)
    }

    /// Adds a JSON response that the handler's signature does not show, such as that of a node after a redirect.
    pub(crate) fn returns_json<T: JsonSchema>(self, status: u16, text: &'static str) -> Self {
        self.response(status, text, &["application/json"], SchemaRef::of::<T>())
    }

    /// Adds a response without a schema, in one of these media types.
    pub(crate) fn returns_bytes(self, status: u16, text: &'static str, media_types: &'static [&'static str]) -> Self {
        self.response(status, text, media_types, SchemaRef::Inline(serde_json::json!({})))
    }

    /// Adds a response without a body.
    pub(crate) fn returns_empty(self, status: u16, text: &'static str) -> Self {
        self.returns_bytes(status, text, &[])
    }

    pub(crate) fn response(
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
    pub(crate) fn required_headers(
        self,
        headers: impl IntoIterator<Item = (&'static str, &'static str, Value)>,
    ) -> Self {
        self.headers(true, headers)
    }

    /// Adds optional headers to the last response.
    pub(crate) fn optional_headers(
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
    pub(crate) fn links(mut self, links: impl IntoIterator<Item = Link>) -> Self {
        if let Some(response) = self.responses.last_mut() {
            response.links.extend(links);
        }
        self
    }

    pub(crate) fn errors(mut self, codes: &[Code]) -> Self {
        self.codes.extend(codes);
        self
    }

    /// What a request may have. Anything else is refused.
    pub(crate) fn declared_parts(&self) -> DeclaredParts {
        let in_query = || self.parameters.iter().filter(|parameter| parameter.location == ParameterLocation::Query);
        let is_list = |parameter: &&Parameter| matches!(&parameter.schema, SchemaRef::Inline(schema) if schema["type"] == "array");
        let name = |parameter: &Parameter| parameter.name.clone();
        let body = match &self.body {
            None => DeclaredBody::None,
            Some(BodySpec { media_type: "application/json", schema, .. }) => {
                let schema = schema.clone();
                DeclaredBody::Json(Box::new(move || field_names(&schema)))
            }
            Some(body) if self.forwarding == Forwarding::TusCreation => DeclaredBody::BytesOfType(body.media_type),
            Some(_) => DeclaredBody::Bytes,
        };
        DeclaredParts {
            parameters: in_query().map(name).collect(),
            repeatable: in_query().filter(is_list).map(name).collect(),
            body,
        }
    }
}

fn field_names(schema: &SchemaRef) -> Vec<String> {
    let schema = match schema {
        SchemaRef::Derived(derive) => derive(&mut inlining_generator()).to_value(),
        SchemaRef::Inline(schema) => schema.clone(),
    };
    schema["properties"].as_object().into_iter().flat_map(|fields| fields.keys().cloned()).collect()
}

fn inlining_generator() -> SchemaGenerator {
    SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true).into_generator()
}
