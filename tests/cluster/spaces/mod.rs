//! Spaces: files under keys, permissions and quotas.

mod concurrent_overwrite;
mod export;
mod files_by_key;
mod permissions;
mod quotas;
mod unicode;

use crate::support::harness::Cluster;
use reqwest::{Method, RequestBuilder, Response};
use serde_json::Value;

/// A file's URL at a coordinator.
fn address(cluster: &Cluster, coordinator: usize, space: &str, key: &str) -> String {
    format!("{}/v1/spaces/{space}/files/{key}", cluster.coordinators[coordinator].url)
}

fn build_request(cluster: &Cluster, method: Method, url: &str, token: Option<&str>) -> RequestBuilder {
    let request = cluster.http.request(method, url);
    match token {
        Some(token) => request.bearer_auth(token),
        None => request,
    }
}

async fn status_and_code(response: Response) -> (u16, String) {
    let status = response.status().as_u16();
    let code = response.json::<Value>().await.ok().and_then(|body| body["code"].as_str().map(str::to_owned));
    (status, code.unwrap_or_default())
}

fn rejection(status: u16, code: &str) -> (u16, String) {
    (status, code.to_owned())
}
