use super::*;
use axum::{
    body::Body,
    http::{StatusCode, header},
    routing::{get, post},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::mpsc};
use tower::ServiceExt as _;
use tracing_subscriber::layer::SubscriberExt as _;

const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
const CALLER: &str = "00ad6b7169203331";

#[test]
fn a_url_without_a_path_gets_the_default_path() {
    let url = |text| TraceSettings::new(text, 1).map(|settings| settings.url);
    assert_eq!(url("http://otel:4318").unwrap(), "http://otel:4318/v1/traces");
    assert_eq!(url("http://otel:4318/").unwrap(), "http://otel:4318/v1/traces");
    assert_eq!(url("https://otel/otlp/v1/traces").unwrap(), "https://otel/otlp/v1/traces");
    assert!(url("otel:4318").is_err() && url("grpc://otel:4317").is_err());
}

/// Starts a collector that redirects to itself. Returns its URL, and the path and body of each request.
async fn redirecting_collector() -> (String, mpsc::UnboundedReceiver<(String, String)>) {
    let (sender, requests) = mpsc::unbounded_channel();
    let receive = move |uri: http::Uri, body: String| {
        sender.send((uri.to_string(), body)).unwrap();
        std::future::ready((StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, "/elsewhere")]))
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().fallback(post(receive))).into_future());
    (url, requests)
}

/// Fails with a patient's name in a field, an error and a line of the log. Returns the header for a further call.
async fn failing_upload() -> (StatusCode, Vec<u8>) {
    let error = std::io::Error::other("Lovelace");
    let span = info_span!(target: SPANS, "upload", name = "Lovelace", error = &error as &dyn std::error::Error);
    let parent = span.in_scope(|| {
        tracing::error!("cannot store Lovelace");
        trace_parent().unwrap()
    });
    (StatusCode::INTERNAL_SERVER_ERROR, parent.as_bytes().to_vec())
}

/// One test, because a process has one tracer.
#[tokio::test]
async fn a_callers_trace_is_exported_without_fields_and_only_to_the_configured_url() {
    let _subscriber = tracing::subscriber::set_default(tracing_subscriber::registry().with(trace_layer()));
    let (url, mut requests) = redirecting_collector().await;
    let tracer = Tracer::new(Some(&TraceSettings::new(&url, 0).unwrap()), "node", "node-1", &Metrics::default());
    let router = Tracer::instrument(&tracer, Router::new().route("/files/{name}", get(failing_upload)));
    let call = async |parent: &str| {
        let request = Request::get("/files/Lovelace").header(TRACE_PARENT, parent).header("tracestate", "a=Lovelace");
        let response = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        String::from_utf8(axum::body::to_bytes(response.into_body(), 100).await.unwrap().into()).unwrap()
    };
    let passed_on = call(&format!("00-{TRACE}-{CALLER}-01")).await;
    assert!(call(&format!("00-{TRACE}-{CALLER}-00")).await.ends_with("-00"), "the caller does not record it");
    assert!(call("Lovelace").await.ends_with("-00"), "0 % of the other requests are traced");
    assert_eq!(info_span!(target: SPANS, "image work").in_scope(trace_parent), None, "a step starts no trace");
    let stop = CancellationToken::new();
    stop.cancel();
    tracer.export(stop).await;

    let mut spans = Vec::new();
    while let Ok((path, body)) = requests.try_recv() {
        assert_eq!(path, "/v1/traces");
        assert!(!body.contains("Lovelace") && body.contains("microtome-node"), "{body}");
        let body: Value = serde_json::from_str(&body).unwrap();
        spans.extend(body["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().unwrap().clone());
    }
    let [upload, request] = &spans[..] else { panic!("{spans:#?}") };
    assert_eq!(passed_on, format!("00-{TRACE}-{}-01", upload["spanId"].as_str().unwrap()));
    assert_eq!((&upload["name"], &upload["attributes"]), (&json!("upload"), &json!([])));
    assert_eq!((&upload["parentSpanId"], &request["parentSpanId"]), (&request["spanId"], &json!(CALLER)));
    assert_eq!(request["name"], "GET /files/{name}");
    // OTLP's numbers for a server's span and for an error.
    assert_eq!((&request["kind"], &request["status"]["code"]), (&json!(2), &json!(2)));
    let attributes = json!([
        { "key": METHOD_KEY, "value": { "stringValue": "GET" } },
        { "key": ROUTE_KEY, "value": { "stringValue": "/files/{name}" } },
        { "key": STATUS_KEY, "value": { "intValue": "500" } },
    ]);
    assert_eq!(request["attributes"], attributes);
}
