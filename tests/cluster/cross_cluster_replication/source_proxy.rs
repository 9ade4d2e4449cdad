//! A proxy in front of a cluster with one node. It records downloads, and can stall or corrupt them.

use crate::support::harness::Cluster;
use axum::{
    Router,
    body::Body,
    extract::{Request, State},
    http::header,
    response::{IntoResponse as _, Response},
};
use futures_util::{StreamExt as _, stream};
use microtome_proto::MaterialId;
use serde_json::{Value, json};
use std::{
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard},
};
use tokio::net::TcpListener;

#[derive(Default)]
pub(super) struct ProxyState {
    /// The material and first byte of each download.
    pub(super) reads: Vec<(MaterialId, u64)>,
    /// Number of bytes after which a download hangs.
    pub(super) stall_at: Option<usize>,
    pub(super) corrupts: bool,
}

#[derive(Clone)]
pub(super) struct SourceProxy {
    pub(super) url: String,
    coordinator: String,
    http: reqwest::Client,
    state: Arc<Mutex<ProxyState>>,
}

impl SourceProxy {
    pub(super) async fn start(cluster: &Cluster) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (url, coordinator) =
            (format!("http://{}", listener.local_addr().unwrap()), cluster.coordinators[0].url.clone());
        let proxy = Self { url, coordinator, http: cluster.http.clone(), state: Arc::default() };
        tokio::spawn(axum::serve(listener, Router::new().fallback(handle).with_state(proxy.clone())).into_future());
        proxy
    }

    pub(super) fn state(&self) -> MutexGuard<'_, ProxyState> {
        self.state.lock().unwrap()
    }

    fn rewrite(&self, material: &mut Value) {
        let Some(replicas) = material.get_mut("replicas").and_then(Value::as_array_mut) else { return };
        replicas.iter_mut().for_each(|replica| replica["url"] = json!(self.url));
    }
}

async fn handle(State(proxy): State<SourceProxy>, request: Request) -> Response {
    let (request, _) = request.into_parts();
    let upstream = proxy.http.get(format!("{}{}", proxy.coordinator, request.uri));
    let download = request.uri.path().strip_prefix("/v1/materials/").and_then(|rest| rest.strip_suffix("/file"));
    let Some(id) = download else {
        let response = upstream.send().await.unwrap();
        let (status, mut body) = (response.status(), response.json::<Value>().await.unwrap());
        proxy.rewrite(&mut body);
        body.get_mut("items").and_then(Value::as_array_mut).into_iter().flatten().for_each(|item| proxy.rewrite(item));
        return (status, axum::Json(body)).into_response();
    };
    let range = request.headers[header::RANGE].to_str().unwrap();
    let offset = range.trim_start_matches("bytes=").split('-').next().unwrap().parse().unwrap();
    proxy.state().reads.push((id.parse().unwrap(), offset));
    let response = upstream.header(header::RANGE, range).send().await.unwrap();
    let (status, headers) = (response.status(), response.headers().clone());
    let mut bytes = response.bytes().await.unwrap().to_vec();
    let state = proxy.state();
    bytes[0] ^= u8::from(state.corrupts);
    let body = match state.stall_at {
        Some(len) => {
            Body::from_stream(stream::iter([Ok::<_, Infallible>(bytes[..len].to_vec())]).chain(stream::pending()))
        }
        None => Body::from(bytes),
    };
    (status, headers, body).into_response()
}
