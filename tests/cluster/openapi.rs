//! The OpenAPI description lists exactly the served routes and methods. `cargo xtask openapi` checks the request and
//! response schemas.

use crate::support::harness::{Cluster, loopback, token};
use reqwest::{Method, StatusCode, header};
use serde_json::Value;
use std::{collections::BTreeSet, fs, path::Path};

const SECRET: &str = "a secret for tests of the description";
/// Pages of the web console, which are not part of the API.
const PAGES: [&str; 2] = ["/", "/view/{id}"];
/// Source folders that define routes.
const SOURCES: [&str; 3] = ["coordinator/src/http", "node/src/http", "libs/incoming_http/src"];

/// Fills the path parameters with their examples.
fn example_path(path: &str, operations: &Value) -> String {
    let operations = operations.as_object().unwrap();
    let parameters = operations.values().filter_map(|operation| operation["parameters"].as_array()).flatten();
    parameters.filter(|parameter| parameter["in"] == "path").fold(path.to_owned(), |path, parameter| {
        let (name, example) = (parameter["name"].as_str().unwrap(), &parameter["example"]);
        path.replace(&format!("{{{name}}}"), &example.as_str().map_or_else(|| example.to_string(), str::to_owned))
    })
}

#[tokio::test]
async fn described_paths_serve_exactly_the_described_methods() {
    let specs = loopback(2);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let (coordinator, node) = (&cluster.coordinators[0].url, &cluster.nodes[0].url);
    // The description is available from any server without a token.
    let description: Value = serde_json::from_slice(&cluster.get(&format!("{node}/openapi.json")).await).unwrap();
    assert_eq!(description["openapi"], "3.1.0");
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() > 30, "{}", paths.len());
    for (path, operations) in paths {
        let trace = cluster.http.request(Method::TRACE, format!("{coordinator}{}", example_path(path, operations)));
        let response = cluster.send(&trace.bearer_auth(token(SECRET))).await;
        assert_eq!(response.status(), StatusCode::METHOD_NOT_ALLOWED, "{path} is not served");
        let allowed = response.headers()[header::ALLOW].to_str().unwrap().to_lowercase();
        let mut served: BTreeSet<_> = allowed.split(',').map(str::trim).collect();
        let described: BTreeSet<_> = operations.as_object().unwrap().keys().map(String::as_str).collect();
        // Every GET route also serves HEAD.
        if described.contains("get") && !described.contains("head") {
            served.remove("head");
        }
        assert_eq!(served, described, "{path}");
    }
}

#[tokio::test]
async fn documentation_pages_are_public_and_list_error_codes() {
    let specs = loopback(2);
    let cluster = Cluster::start_at(&specs[..1], &specs[1..], Some(SECRET)).await;
    let (coordinator, node) = (&cluster.coordinators[0].url, &cluster.nodes[0].url);
    for path in ["/docs", "/docs/problems"] {
        let page = cluster.get_response(&format!("{node}{path}")).await;
        assert_eq!(page.headers()[header::CONTENT_TYPE], "text/html; charset=utf-8", "{path}");
        let tag = page.headers()[header::ETAG].clone();
        let again = cluster.http.get(format!("{coordinator}{path}")).header(header::IF_NONE_MATCH, tag);
        assert_eq!(cluster.send(&again).await.status(), StatusCode::NOT_MODIFIED, "{path}");
    }
    // A problem's `type` links to its documentation.
    let (_, problem) = cluster.get_problem(&format!("{coordinator}/v1/cluster")).await;
    let (page, anchor) = problem["type"].as_str().unwrap().split_once('#').unwrap();
    let page = String::from_utf8(cluster.get(&format!("{coordinator}{page}")).await).unwrap();
    assert!(anchor == "unauthorized" && page.contains("id=\"unauthorized\""), "{problem}");
}

#[tokio::test]
async fn every_route_is_described() {
    let cluster = Cluster::start(1, 0).await;
    let url = format!("{}/openapi.json", cluster.coordinators[0].url);
    let description: Value = serde_json::from_slice(&cluster.get(&url).await).unwrap();
    let paths: Vec<_> = description["paths"].as_object().unwrap().keys().collect();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let routes: BTreeSet<_> = SOURCES.iter().flat_map(|folder| routes(&root.join(folder))).collect();
    assert!(routes.len() > 20, "{routes:?}");
    // OpenStack specifies the Swift API, and DICOM STOW-RS. An upload check is handed its URL whole.
    for route in routes.iter().filter(|route| {
        !["/internal/", "/swift/", "/dicomweb/", "/checks/"].iter().any(|start| route.starts_with(start))
            && !PAGES.contains(&route.as_str())
    }) {
        assert!(paths.iter().any(|path| matches_route(path, route)), "{route} is served and not described");
    }
}

/// Extracts the route patterns from the sources under `folder`.
fn routes(folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.file_stem().is_some_and(|name| name == "tests") {
            continue;
        }
        if path.is_dir() {
            found.extend(routes(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(&path).unwrap();
            // Ignore routes in test code.
            let source = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let named = [".route(", "const ROUTE: &str ="].iter().flat_map(|word| source.split(word).skip(1));
            let addresses = named.filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next());
            found.extend(addresses.map(str::to_owned));
        }
    }
    found
}

/// Whether a described path matches a route pattern.
fn matches_route(path: &str, route: &str) -> bool {
    let (mut parts, mut own) = (path.split('/'), route.split('/'));
    loop {
        match (parts.next(), own.next()) {
            (None, None) => return true,
            (Some(_), Some(any)) if any.starts_with("{*") => return true,
            (Some(part), Some(own)) if part == own || own.starts_with('{') => {}
            _ => return false,
        }
    }
}

#[test]
fn paths_match_route_patterns() {
    assert!(matches_route("/tiles/{id}/{level}/{column}_{row}.jpg", "/tiles/{id}/{*rest}"));
    assert!(matches_route("/v1/nodes/{id}/cordon", "/v1/nodes/{id}/{act}"));
    assert!(!matches_route("/v1/nodes/{id}", "/v1/nodes/{id}/{act}") && !matches_route("/v1/nodes", "/v1/runs"));
}
