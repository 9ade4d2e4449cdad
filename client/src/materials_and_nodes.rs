//! API methods for materials, nodes, coordinators and tiles.

use crate::{ByteStream, Client, ClientError, transport::Call};
use bytes::Bytes;
use microtome_proto::{
    CoordinatorId, MaterialId, NodeId,
    cluster::{AddCoordinator, Cluster as ClusterInfo, Coordinator},
    material::{CreateMaterial, Material, MoveMaterial, PatchMaterial},
    node::{Candidate, Node},
    operation::{
        BeginMaintenance, MaintenanceResult, NodeOperationResult, Operation, OperationOptions, RebalanceResult,
    },
    page::{Page, PageQuery},
    slide::SlideInfo,
};
use reqwest::{Method, header::HeaderValue};
use serde::de::DeserializeOwned;
use std::ops::Range;

/// A tile received from a node.
#[derive(Debug, Clone)]
pub struct Tile {
    /// The whole JPEG.
    pub jpeg: Bytes,
    /// Whether the tile is the stored JPEG data, without re-encoding.
    pub native: bool,
    /// Base URL of the node that served the tile.
    pub server: String,
}

impl Client {
    /// `POST /v1/materials`: reserves space and returns the upload URL, unless the content is already stored.
    ///
    /// # Errors
    /// Error codes include `no_space`.
    pub async fn create_material(&self, request: &CreateMaterial) -> Result<Material, ClientError> {
        self.send_json(&Call::post("/v1/materials", request)?.idempotent()).await
    }

    /// Like [`Self::create_material`], with an explicit idempotency key. All calls with the same `key` return the same
    /// material, even from different processes.
    ///
    /// # Errors
    /// Error codes include `no_space`.
    pub async fn create_material_once(&self, request: &CreateMaterial, key: &str) -> Result<Material, ClientError> {
        self.send_json(&Call::post("/v1/materials", request)?.idempotency_key(key)).await
    }

    /// `GET /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&Call::get(format!("/v1/materials/{id}"))).await
    }

    /// `PUT /v1/materials/{id}/case`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn move_material(&self, id: &MaterialId, to: &MoveMaterial) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::PUT, format!("/v1/materials/{id}/case")).json(to)?).await
    }

    /// `POST /v1/materials/{id}/trash`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `conflict`.
    pub async fn trash_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::POST, format!("/v1/materials/{id}/trash"))).await
    }

    /// `POST /v1/materials/{id}/restore`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `conflict`.
    pub async fn restore_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::POST, format!("/v1/materials/{id}/restore"))).await
    }

    /// Fetches a page of `GET /v1/materials`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn materials(&self, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        self.page("/v1/materials", query).await
    }

    /// Fetches a page of the materials with the given metadata, optionally limited to one space.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn materials_with(
        &self,
        metadata: &[(String, String)],
        space: Option<&str>,
        query: &PageQuery,
    ) -> Result<Page<Material>, ClientError> {
        let call = Call::get("/v1/materials").query("space", space);
        let call = metadata.iter().fold(call, |call, (key, value)| call.query("where", Some(format!("{key}={value}"))));
        self.send_json(&call.query("limit", query.limit).query("cursor", query.cursor.as_deref())).await
    }

    /// `PATCH /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn patch_material(&self, id: &MaterialId, patch: &PatchMaterial) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::PATCH, format!("/v1/materials/{id}")).json(patch)?).await
    }

    /// `DELETE /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn delete_material(&self, id: &MaterialId) -> Result<(), ClientError> {
        self.send_delete(&Call::new(Method::DELETE, format!("/v1/materials/{id}"))).await
    }

    /// Fetches a page of `GET /v1/nodes`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn nodes(&self, query: &PageQuery) -> Result<Page<Node>, ClientError> {
        self.page("/v1/nodes", query).await
    }

    /// `GET /v1/nodes/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn node(&self, id: &NodeId) -> Result<Node, ClientError> {
        self.send_json(&Call::get(format!("/v1/nodes/{id}"))).await
    }

    /// `POST /v1/nodes/{id}/{cordon|uncordon|drain|remove}`. Idempotent.
    ///
    /// # Errors
    /// `conflict` if bytes would be lost, `gone` if the node was removed.
    pub async fn operate(
        &self,
        id: &NodeId,
        operation: Operation,
        options: OperationOptions,
    ) -> Result<NodeOperationResult, ClientError> {
        self.send_json(&Call::new(Method::POST, format!("/v1/nodes/{id}/{operation}")).options(options)).await
    }

    /// `POST /v1/nodes/{id}/maintenance`: for `for_s` seconds, downtime of the node does not trigger repair.
    ///
    /// # Errors
    /// `gone` if the node was removed.
    pub async fn begin_maintenance(
        &self,
        id: &NodeId,
        for_s: u64,
        options: OperationOptions,
    ) -> Result<MaintenanceResult, ClientError> {
        self.send_json(
            &Call::post(format!("/v1/nodes/{id}/maintenance"), &BeginMaintenance { for_s })?.options(options),
        )
        .await
    }

    /// `DELETE /v1/nodes/{id}/maintenance`: ends the maintenance window.
    ///
    /// # Errors
    /// `gone` if the node was removed.
    pub async fn end_maintenance(
        &self,
        id: &NodeId,
        options: OperationOptions,
    ) -> Result<MaintenanceResult, ClientError> {
        self.send_json(&Call::new(Method::DELETE, format!("/v1/nodes/{id}/maintenance")).options(options)).await
    }

    /// `POST /v1/cluster/rebalance`: moves replicas until disk usage is even.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn rebalance(&self, options: OperationOptions) -> Result<RebalanceResult, ClientError> {
        self.send_json(&Call::new(Method::POST, "/v1/cluster/rebalance").options(options)).await
    }

    /// `DELETE /v1/cluster/rebalance`: stops rebalancing.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn stop_rebalance(&self) -> Result<(), ClientError> {
        self.send(&Call::new(Method::DELETE, "/v1/cluster/rebalance")).await.map(|_| ())
    }

    /// Returns the candidate nodes for an upload of `size` bytes, best first.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn candidates(&self, size: u64) -> Result<Page<Candidate>, ClientError> {
        self.send_json(&Call::get("/v1/nodes/candidates").query("size", Some(size))).await
    }

    /// `GET /v1/cluster`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn cluster(&self) -> Result<ClusterInfo, ClientError> {
        self.send_json(&Call::get("/v1/cluster")).await
    }

    /// `POST /v1/coordinators`: adds a coordinator and returns all members. Repeating the call resumes it.
    ///
    /// # Errors
    /// `conflict` if the ID or URL is taken, or no coordinator with an empty data folder runs at the URL.
    pub async fn add_coordinator(
        &self,
        new: &AddCoordinator,
        options: OperationOptions,
    ) -> Result<Vec<Coordinator>, ClientError> {
        self.send_json(&Call::post("/v1/coordinators", new)?.options(options)).await
    }

    /// `DELETE /v1/coordinators/{id}`: removes a coordinator and returns the remaining members.
    ///
    /// # Errors
    /// `conflict` if the cluster could not continue without it.
    pub async fn remove_coordinator(
        &self,
        id: CoordinatorId,
        options: OperationOptions,
    ) -> Result<Vec<Coordinator>, ClientError> {
        self.send_json(&Call::new(Method::DELETE, format!("/v1/coordinators/{id}")).options(options)).await
    }

    /// `GET /v1/materials/{id}/slide`.
    ///
    /// # Errors
    /// Error codes include `not_a_slide` and `unsupported_slide`.
    pub async fn slide_info(&self, id: &MaterialId) -> Result<SlideInfo, ClientError> {
        self.send_json(&Call::get(format!("/v1/materials/{id}/slide"))).await
    }

    /// Fetches a tile of the slide's native grid from the node at `from`, or from any replica.
    ///
    /// # Errors
    /// Error codes include `outside_slide` and `damaged_slide`.
    pub async fn tile(
        &self,
        from: Option<&str>,
        id: &MaterialId,
        level: usize,
        column: u32,
        row: u32,
    ) -> Result<Tile, ClientError> {
        let call = Call::get(format!("/tiles/{id}/{level}/{column}_{row}.jpg"));
        let response = self.send(&if let Some(base) = from { call.at(base) } else { call }).await?;
        let native = response.headers.get("microtome-tile").is_some_and(|kind| kind == "native");
        Ok(Tile { jpeg: response.body, native, server: response.server })
    }

    /// Streams the original file, or a range of it, from any replica.
    ///
    /// # Errors
    /// Error codes include `not_found` and `range_not_satisfiable`.
    pub async fn file(&self, id: &MaterialId, range: Option<Range<u64>>) -> Result<ByteStream, ClientError> {
        self.stream(with_range(Call::get(format!("/v1/materials/{id}/file")), range)).await
    }

    /// Requests the first byte of a file without waiting for a retry. This starts the restore of an archived material.
    ///
    /// # Errors
    /// A problem with the status 503 while the file cannot be read.
    pub async fn probe_file(&self, id: &MaterialId) -> Result<(), ClientError> {
        self.send(&with_range(Call::get(format!("/v1/materials/{id}/file")), Some(0..1)).once()).await.map(drop)
    }

    pub(crate) async fn stream(&self, call: Call) -> Result<ByteStream, ClientError> {
        Ok(ByteStream::new(self.send(&call.streamed()).await?))
    }

    pub(crate) async fn page<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &PageQuery,
    ) -> Result<Page<T>, ClientError> {
        self.send_json(&Call::get(path).query("limit", query.limit).query("cursor", query.cursor.as_deref())).await
    }
}

impl Call {
    /// Adds the `dry_run` and `force` parameters.
    fn options(self, options: OperationOptions) -> Self {
        self.query("dry_run", options.dry_run.then_some(true)).query("force", options.force.then_some(true))
    }
}

/// Adds a `Range` header for the half-open `range`.
pub(crate) fn with_range(call: Call, range: Option<Range<u64>>) -> Call {
    let Some(range) = range.filter(|range| !range.is_empty()) else { return call };
    match HeaderValue::from_str(&format!("bytes={}-{}", range.start, range.end - 1)) {
        Ok(value) => call.header(reqwest::header::RANGE, value),
        Err(_) => call,
    }
}
