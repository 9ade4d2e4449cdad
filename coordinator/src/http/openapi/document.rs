//! Builds the OpenAPI 3.1 document.

use super::{
    handler_types::SchemaRef,
    plain_schemas::{plain_definitions, plain_schema},
    route_declaration::{ApiTag, BodySpec, Operation, Parameter, ResponseSpec},
};
use microtome_proto::{Code, Problem, token::may_be_anonymous};
use schemars::{
    SchemaGenerator,
    generate::{Contract, SchemaSettings},
};
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, iter};

/// The version of OpenAPI.
const OPENAPI: &str = "3.1.0";
const ABOUT: &str = "Microtome stores whole-slide images on storage nodes and processes them in place. Any coordinator or node \
     accepts any request, and handles it, passes it on, or redirects (307) to a server that can. Errors are problem \
     details (RFC 9457) with a stable `code`; /docs/problems lists their causes and solutions. Under /v1, an unknown \
     parameter or field is refused.";

const BYTES: &str = "application/octet-stream";

/// Schema generators. Requests and responses need separate ones, because different fields are optional.
struct Schemas {
    request: SchemaGenerator,
    response: SchemaGenerator,
}

impl Schemas {
    fn new() -> Self {
        let generator = |contract: Contract| {
            let settings = SchemaSettings::draft2020_12().with(|settings| {
                settings.definitions_path = "/components/schemas".into();
                settings.meta_schema = None;
                settings.contract = contract;
            });
            settings.into_generator()
        };
        Self { request: generator(Contract::Deserialize), response: generator(Contract::Serialize) }
    }

    fn request(&mut self, source: &SchemaRef) -> Value {
        resolve(&mut self.request, source)
    }

    fn response(&mut self, source: &SchemaRef) -> Value {
        resolve(&mut self.response, source)
    }

    fn into_all(mut self) -> Map<String, Value> {
        let mut all = self.request.take_definitions(true);
        all.extend(self.response.take_definitions(true));
        plain_definitions(&all)
    }
}

fn resolve(generator: &mut SchemaGenerator, source: &SchemaRef) -> Value {
    plain_schema(match source {
        SchemaRef::Derived(schema) => schema(generator).to_value(),
        SchemaRef::Inline(schema) => schema.clone(),
    })
}

/// Builds the document. It has no security requirements if authentication is off.
pub(super) fn document(api_tags: &[ApiTag], checks_tokens: bool) -> Value {
    let mut schemas = Schemas::new();
    let mut responses = Map::new();
    let mut paths: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
    for tag in api_tags {
        for operation in &tag.operations {
            let operation_json = operation_json(tag, operation, checks_tokens, &mut schemas, &mut responses);
            paths.entry(operation.path).or_default().insert(operation.method.to_owned(), operation_json);
        }
    }
    let tags: Vec<_> = api_tags.iter().map(|tag| json!({ "name": tag.name, "description": tag.text })).collect();
    let security = if checks_tokens { security_requirements() } else { Vec::new() };
    let mut document = json!({
        "openapi": OPENAPI,
        "info": {
            "title": "Microtome",
            "version": env!("CARGO_PKG_VERSION"),
            "description": ABOUT,
            "license": { "name": "MIT OR Apache-2.0", "identifier": "MIT OR Apache-2.0" },
        },
        "servers": [{ "url": "/", "description": "The server that serves this document." }],
        "tags": tags,
        "security": security,
        "paths": paths,
        "components": {
            "schemas": schemas.into_all(),
            "responses": responses,
            "securitySchemes": {
                "bearer": {
                    "type": "http",
                    "scheme": "bearer",
                    "bearerFormat": "JWT",
                    "description": "A token from 'microtome login', 'microtome cluster token', or your identity provider.",
                },
                "query": {
                    "type": "apiKey",
                    "in": "query",
                    "name": "token",
                    "description": "The token as a query parameter, for images and links that cannot set a header.",
                },
                "cookie": {
                    "type": "apiKey",
                    "in": "cookie",
                    "name": "microtome_token",
                    "description": "The token as a cookie, for GET and HEAD only.",
                },
            },
        },
    });
    add_integer_limits(&mut document);
    document
}

/// The alternative authentication schemes.
fn security_requirements() -> Vec<Value> {
    vec![json!({ "bearer": [] }), json!({ "query": [] }), json!({ "cookie": [] })]
}

/// Adds `maximum` to unsigned integers, since `format` is only an annotation in JSON Schema.
fn add_integer_limits(value: &mut Value) {
    let fields = match value {
        Value::Object(fields) => fields,
        Value::Array(items) => return items.iter_mut().for_each(add_integer_limits),
        _ => return,
    };
    let largest = match fields.get("format").and_then(Value::as_str) {
        Some("uint32") => Some(u64::from(u32::MAX)),
        Some("uint64") => Some(u64::MAX),
        _ => None,
    };
    if let Some(largest) = largest {
        fields.entry("maximum").or_insert(largest.into());
    }
    fields.values_mut().for_each(add_integer_limits);
}

fn operation_json(
    tag: &ApiTag,
    operation: &Operation,
    checks_tokens: bool,
    schemas: &mut Schemas,
    shared: &mut Map<String, Value>,
) -> Value {
    let mut operation_json = Map::from_iter([
        ("operationId".to_owned(), json!(operation.id)),
        ("summary".to_owned(), json!(operation.summary)),
        ("tags".to_owned(), json!([tag.name])),
        ("x-gives".to_owned(), json!(operation.gives.name())),
    ]);
    let mut add = |name: &str, value: Value| operation_json.insert(name.to_owned(), value);
    if !operation.text.is_empty() {
        add("description", json!(operation.text));
    }
    if operation.is_open {
        add("security", json!([]));
    } else if checks_tokens && allows_anonymous(operation) {
        // An empty requirement makes authentication optional.
        add("security", iter::once(json!({})).chain(security_requirements()).collect());
    }
    let parameters: Vec<_> = operation.parameters.iter().map(|spec| parameter(spec, schemas)).collect();
    if !parameters.is_empty() {
        add("parameters", parameters.into());
    }
    if let Some(spec) = &operation.body {
        add("requestBody", body(spec, schemas));
    }
    let mut responses = Map::new();
    for spec in &operation.responses {
        responses.insert(spec.status.to_string(), response_json(spec, schemas));
    }
    let mut add_error = |status: String, mut name: String, mut response: Value| {
        // HEAD responses have no body.
        if operation.method == "head" {
            name.insert_str(0, "Head");
        } else {
            let schema = schemas.response(&SchemaRef::of::<Problem>());
            response["content"] = json!({ "application/problem+json": { "schema": schema } });
        }
        responses.insert(status, json!({ "$ref": format!("#/components/responses/{name}") }));
        shared.insert(name, response);
    };
    for (status, codes) in by_status(&operation.codes, checks_tokens) {
        let name = codes.iter().map(|code| format!("{code:?}")).collect();
        add_error(status.to_string(), name, problem(status, &codes));
    }
    // A generated client returns nothing for a status that is not described, such as one that a later version adds.
    for statuses in ["4XX", "5XX"] {
        add_error(statuses.to_owned(), "OtherProblem".to_owned(), json!({ "description": "Another problem." }));
    }
    add("responses", responses.into());
    operation_json.into()
}

/// Whether the operation allows anonymous access to public spaces.
fn allows_anonymous(operation: &Operation) -> bool {
    operation.method.to_uppercase().parse().is_ok_and(|method| may_be_anonymous(&method, operation.path))
}

/// Groups error codes by status. Omits 401 if authentication is off.
pub(super) fn by_status(codes: &[Code], checks_tokens: bool) -> BTreeMap<u16, Vec<Code>> {
    let mut all: BTreeMap<u16, Vec<Code>> = BTreeMap::new();
    for code in Code::ALL.iter().filter(|code| codes.contains(code)) {
        if checks_tokens || code.status() != 401 {
            all.entry(code.status()).or_default().push(*code);
        }
    }
    all
}

fn parameter(spec: &Parameter, schemas: &mut Schemas) -> Value {
    let mut object = json!({
        "name": spec.name,
        "in": spec.location.name(),
        "description": spec.text,
        "required": spec.is_required,
        "schema": schemas.request(&spec.schema),
    });
    if let Some(example) = &spec.example {
        object["example"] = example.clone();
    }
    object
}

fn body(spec: &BodySpec, schemas: &mut Schemas) -> Value {
    let mut content = content(spec.media_type, schemas.request(&spec.schema));
    if let Some(example) = &spec.example {
        content["example"] = example.clone();
    }
    json!({ "required": spec.is_required, "content": { spec.media_type: content } })
}

fn response_json(spec: &ResponseSpec, schemas: &mut Schemas) -> Value {
    let mut object = json!({ "description": spec.text });
    for media_type in spec.media_types {
        object["content"][media_type] = content(media_type, schemas.response(&spec.schema));
        // openapi-python-client knows no other type for bytes, and leaves out an answer that lacks it.
        if !is_json(media_type) && !is_text(media_type) {
            object["content"][BYTES] = content(BYTES, json!({}));
        }
    }
    if !spec.headers.is_empty() {
        let headers = spec.headers.iter().map(|header| {
            let schema = plain_schema(header.schema.clone());
            let object = json!({ "description": header.text, "required": header.is_required, "schema": schema });
            (header.name.to_owned(), object)
        });
        object["headers"] = Map::from_iter(headers).into();
    }
    if !spec.links.is_empty() {
        let links = spec.links.iter().map(|link| {
            let parameters = link.parameters.iter().map(|(name, from)| ((*name).to_owned(), json!(from)));
            let object = json!({ "operationId": link.operation, "parameters": Map::from_iter(parameters) });
            (link.name.to_owned(), object)
        });
        object["links"] = Map::from_iter(links).into();
    }
    object
}

/// Builds a media type object. A body that is declared with the empty schema is described by its media type.
fn content(media_type: &str, declared: Value) -> Value {
    let schema = if declared != json!({}) || is_json(media_type) {
        declared
    } else if is_text(media_type) {
        json!({ "type": "string" })
    } else {
        json!({ "type": "string", "format": "binary" })
    };
    json!({ "schema": schema })
}

fn is_json(media_type: &str) -> bool {
    media_type == "application/json" || media_type.ends_with("+json")
}

fn is_text(media_type: &str) -> bool {
    media_type.starts_with("text/")
}

/// Builds the error response for one status, without its body. The codes are in `x-codes` and not in the schema, so that
/// a generated client has one type for all errors.
fn problem(status: u16, codes: &[Code]) -> Value {
    let each: Vec<_> = codes.iter().map(|code| format!("`{code}`: {}.", code.title())).collect();
    let mut object = json!({ "description": each.join(" "), "x-codes": codes });
    let header =
        |text: &str, body_schema: Value| json!({ "description": text, "required": true, "schema": body_schema });
    if status == 401 {
        object["headers"] =
            json!({ "WWW-Authenticate": header("The authentication scheme.", json!({ "type": "string" })) });
    }
    if Problem::new(codes.first().copied().unwrap_or(Code::Internal), "").retry_after_s.is_some() {
        let seconds = json!({ "type": "integer", "minimum": 1 });
        object["headers"] = json!({ "Retry-After": header("Seconds to wait before retrying.", seconds) });
    }
    object
}

/// Returns the schemas used in both requests and responses, so that a test can compare them.
#[cfg(test)]
pub(super) fn names_in_both(api_tags: &[ApiTag]) -> Vec<(String, Value, Value)> {
    let mut schemas = Schemas::new();
    let mut responses = Map::new();
    for tag in api_tags {
        for operation in &tag.operations {
            let _ = operation_json(tag, operation, true, &mut schemas, &mut responses);
        }
    }
    let (request, response) = (schemas.request.take_definitions(true), schemas.response.take_definitions(true));
    request
        .into_iter()
        .filter_map(|(name, schema)| Some((name.clone(), schema, response.get(&name)?.clone())))
        .collect()
}
