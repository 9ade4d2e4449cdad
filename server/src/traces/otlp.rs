//! The JSON encoding of OTLP's `ExportTraceServiceRequest`. Ids are hexadecimal, 64-bit integers are strings, and
//! enums are numbers. Attribute names follow OpenTelemetry's semantic conventions for HTTP servers.

use super::span::{Operation, SpanData};
use serde_json::{Value, json};
use std::time::UNIX_EPOCH;

const KIND_INTERNAL: u8 = 1;
const KIND_SERVER: u8 = 2;
const STATUS_ERROR: u8 = 2;

/// Describes the server that records the spans.
pub(super) fn resource(role: &str, instance: &str) -> Value {
    json!({ "attributes": [
        text("service.name", &format!("microtome-{role}")),
        text("service.version", env!("CARGO_PKG_VERSION")),
        text("service.instance.id", instance),
    ] })
}

/// Returns the body of an export request.
pub(super) fn encode(resource: &Value, spans: &[SpanData]) -> Vec<u8> {
    let scope = json!({ "scope": { "name": "microtome" }, "spans": spans.iter().map(span).collect::<Value>() });
    json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [scope] }] }).to_string().into_bytes()
}

fn span(data: &SpanData) -> Value {
    let start = data.started_at.duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut span = json!({
        "traceId": format!("{:032x}", data.context.trace_id),
        "spanId": format!("{:016x}", data.context.span_id),
        "startTimeUnixNano": start.as_nanos().to_string(),
        "endTimeUnixNano": (start + data.duration).as_nanos().to_string(),
    });
    if let Some(parent_id) = data.parent_id {
        span["parentSpanId"] = format!("{parent_id:016x}").into();
    }
    match &data.operation {
        Operation::Step(name) => (span["name"], span["kind"]) = ((*name).into(), KIND_INTERNAL.into()),
        Operation::Request { method, route, status } => {
            let name = route.as_ref().map_or_else(|| (*method).to_owned(), |route| format!("{method} {route}"));
            (span["name"], span["kind"]) = (name.into(), KIND_SERVER.into());
            let attributes = [
                Some(text("http.request.method", method)),
                route.as_ref().map(|route| text("http.route", route)),
                status
                    .map(|code| json!({ "key": "http.response.status_code", "value": { "intValue": code.as_str() } })),
            ];
            span["attributes"] = attributes.into_iter().flatten().collect();
            if status.is_some_and(|status| status.is_server_error()) {
                span["status"] = json!({ "code": STATUS_ERROR });
            }
        }
    }
    span
}

fn text(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}
