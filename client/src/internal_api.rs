//! The internal API between nodes and coordinators. Requires a server token.

use crate::{
    ByteStream, Client, ClientError, error::cause, generated_requests, materials::with_range, transport::Call,
};
use microtome_proto::{
    MaterialId, NodeId, Problem, RunId,
    internal::{
        ASKED_BY, CombinedCalls, DetailedAccessReport, Heartbeat, HeartbeatResponse, Inventory, InventoryResponse,
        InventoryTicket, Located, Reader, Register, Registered, ReplicaReport, RunReport, S3Call, S3Refusal,
        SharedMaterial, SharedPath, TokenUse,
    },
    limits::full_read_timeout,
    material::{CreateMaterial, Material},
    redaction::Redaction,
};
use reqwest::{
    StatusCode,
    header::{HeaderName, HeaderValue},
};
use serde::de::DeserializeOwned;
use std::ops::Range;

impl Client {
    /// Registers a node.
    ///
    /// # Errors
    /// Error codes include `wrong_cluster`.
    pub async fn register(&self, node: &Register) -> Result<Registered, ClientError> {
        self.send_json(&Call::post("/internal/v1/nodes", node)?).await
    }

    /// Starts a node's inventory report.
    ///
    /// # Errors
    /// `not_found` if the node is unknown.
    pub async fn begin_inventory(&self, node: &NodeId) -> Result<InventoryTicket, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/inventory/begin"), &())?).await
    }

    /// Reports one page of a node's inventory.
    ///
    /// # Errors
    /// `not_found` if the node is unknown, `conflict` if it must restart the inventory.
    pub async fn inventory(&self, node: &NodeId, page: &Inventory) -> Result<InventoryResponse, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/inventory"), page)?).await
    }

    /// Sends a node's heartbeat.
    ///
    /// # Errors
    /// `not_found` if the node is unknown.
    pub async fn heartbeat(&self, node: &NodeId, beat: &Heartbeat) -> Result<HeartbeatResponse, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/heartbeat"), beat)?).await
    }

    /// Reports the state of a replica.
    ///
    /// # Errors
    /// `stale_generation` if a newer assignment exists.
    pub async fn replica_report(
        &self,
        node: &NodeId,
        material: &MaterialId,
        report: &ReplicaReport,
    ) -> Result<(), ClientError> {
        let call = Call::post(format!("/internal/v1/nodes/{node}/replicas/{material}"), report)?;
        self.send(&call).await.map(|_| ())
    }

    /// Like [`Self::replica_report`], for several replicas. Returns a result for each.
    ///
    /// # Errors
    /// Error codes include `no_leader`.
    pub async fn replica_reports(
        &self,
        node: &NodeId,
        calls: Vec<(MaterialId, ReplicaReport)>,
    ) -> Result<Vec<Result<(), Problem>>, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/replicas"), &CombinedCalls { calls })?).await
    }

    /// Reports the state of a run's attempt.
    ///
    /// # Errors
    /// `stale_generation` if a newer attempt exists.
    pub async fn run_report(&self, node: &NodeId, run: &RunId, report: &RunReport) -> Result<(), ClientError> {
        self.send(&Call::post(format!("/internal/v1/nodes/{node}/runs/{run}"), report)?).await.map(|_| ())
    }

    /// Returns the locations from which a material can currently be read.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn locate(&self, material: &MaterialId) -> Result<Located, ClientError> {
        self.send_json(&Call::get(format!("/internal/v1/materials/{material}"))).await
    }

    /// Waits a few seconds for an upload to be stored. [`Located::stored_copies`] says whether it is.
    ///
    /// # Errors
    /// Error codes include `gone`, `precondition_failed` and `quota_exceeded`.
    pub async fn until_stored(&self, material: &MaterialId) -> Result<Located, ClientError> {
        self.send_json(&Call::get(format!("/internal/v1/materials/{material}")).query("until_stored", Some(true))).await
    }

    /// Has the node at `node` read and verify its whole replica.
    ///
    /// # Errors
    /// Fails if the replica is missing or damaged, or the node does not respond.
    #[doc(hidden)]
    pub async fn verify_replica(&self, node: &str, material: &MaterialId, size: u64) -> Result<(), ClientError> {
        let url = self.address(&format!("{node}/internal/v1/blobs/{material}/verify"))?;
        let request = self.request(reqwest::Method::POST, url)?;
        let response = request.timeout(full_read_timeout(size)).send().await;
        let response =
            response.map_err(|error| ClientError::Unreachable { servers: node.to_owned(), cause: cause(&error) })?;
        match response.status() {
            StatusCode::NO_CONTENT => Ok(()),
            status => Err(ClientError::protocol(node, format!("the status {status}"))),
        }
    }

    /// Checks against the cluster state whether a user may read a material.
    ///
    /// # Errors
    /// Error codes include `forbidden`, `token_revoked` and `not_found`.
    pub async fn may_read(&self, material: &MaterialId, reader: &Reader) -> Result<(), ClientError> {
        self.send(&Call::post(format!("/internal/v1/materials/{material}/reader"), reader)?).await.map(|_| ())
    }

    /// Returns why a token may not be used for a material now, if so.
    ///
    /// # Errors
    /// Fails if no coordinator decides.
    pub async fn token_refusal(&self, material: &MaterialId, used: &TokenUse) -> Result<Option<Problem>, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/materials/{material}/token"), used)?).await
    }

    /// Checks a share link, and returns the material that its path leads to, if any.
    ///
    /// # Errors
    /// Error codes include `token_revoked`.
    pub async fn resolve_share(&self, link: &SharedPath) -> Result<Option<SharedMaterial>, ClientError> {
        self.send_json(&Call::post("/internal/v1/shares/resolve", link)?).await
    }

    /// Creates a file of a space on behalf of `sender`. Its key must be free, or have a file with the hash `replaced`.
    ///
    /// # Errors
    /// Error codes include `precondition_failed`.
    pub async fn create_material_for(
        &self,
        sender: &str,
        request: &CreateMaterial,
        replaced: Option<&str>,
    ) -> Result<Material, ClientError> {
        let condition = replaced.map_or(("if-none-match", "*".to_owned()), |hash| ("if-match", format!("\"{hash}\"")));
        let mut call = generated_requests::create_material(request)?.idempotent();
        for (name, value) in [condition, (ASKED_BY, sender.to_owned())] {
            let value = HeaderValue::try_from(value).unwrap_or(HeaderValue::from_static("?"));
            call = call.header(HeaderName::from_static(name), value);
        }
        self.send_json(&call).await
    }

    /// Executes an S3 operation on the leader.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn s3<T: DeserializeOwned>(&self, call: &S3Call) -> Result<Result<T, S3Refusal>, ClientError> {
        self.send_json(&Call::post("/internal/v1/s3", call)?).await
    }

    /// Like [`Self::s3`], for several operations. Returns a result for each.
    ///
    /// # Errors
    /// Error codes include `no_leader`.
    pub async fn s3_combined<T: DeserializeOwned>(
        &self,
        calls: Vec<S3Call>,
    ) -> Result<Vec<Result<Result<T, S3Refusal>, Problem>>, ClientError> {
        self.send_json(&Call::post("/internal/v1/s3/combined", &CombinedCalls { calls })?).await
    }

    /// Reports viewings and downloads for the audit log.
    ///
    /// # Errors
    /// Error codes include `no_leader`.
    pub async fn report_detailed_accesses(&self, report: &DetailedAccessReport) -> Result<(), ClientError> {
        self.send(&Call::post("/internal/v1/accesses", report)?).await.map(|_| ())
    }

    /// Like [`Self::delete_material`], on behalf of the user `name`, who is recorded in the audit log.
    ///
    /// # Errors
    /// See [`Self::delete_material`].
    pub async fn delete_material_for(&self, material: &MaterialId, name: &str) -> Result<(), ClientError> {
        let call = generated_requests::delete_material(material);
        // Omit a name that is not a valid header value.
        let call = match HeaderValue::try_from(name) {
            Ok(name) => call.header(HeaderName::from_static(ASKED_BY), name),
            Err(_) => call,
        };
        self.send_delete(&call).await
    }

    /// Streams the leaves of a material's hash tree, from the node with the base URL `node`.
    ///
    /// # Errors
    /// `not_found` if the node has no replica.
    pub async fn leaves(&self, node: &str, material: &MaterialId) -> Result<ByteStream, ClientError> {
        self.stream(Call::get(format!("/internal/v1/blobs/{material}/leaves")).at(node)).await
    }

    /// Like [`Self::data`], for an upload that may still be [arriving](microtome_proto::internal::ArrivingRange).
    ///
    /// # Errors
    /// `locked` or `upload_idle` if the bytes have not come within a few seconds.
    pub async fn arriving(
        &self,
        node: &str,
        material: &MaterialId,
        range: Range<u64>,
    ) -> Result<ByteStream, ClientError> {
        let call = Call::get(format!("/internal/v1/blobs/{material}/arriving")).at(node).once();
        self.stream(call.query("start", Some(range.start)).query("end", Some(range.end))).await
    }

    /// Like [`Self::data`], for a user from whom this much is hidden.
    ///
    /// # Errors
    /// `not_found` if the node has no replica, `forbidden` if the file cannot be redacted.
    pub async fn shared_data(
        &self,
        node: &str,
        (material, hide): (&MaterialId, Redaction),
        range: Range<u64>,
    ) -> Result<ByteStream, ClientError> {
        let call = Call::get(format!("/internal/v1/blobs/{material}/shared/{hide}")).at(node).once();
        self.stream(with_range(call, Some(range))).await
    }

    /// Streams a range of a material's bytes, from the node with the base URL `node`.
    ///
    /// # Errors
    /// `not_found` if the node has no replica.
    pub async fn data(&self, node: &str, material: &MaterialId, range: Range<u64>) -> Result<ByteStream, ClientError> {
        let call = Call::get(format!("/internal/v1/blobs/{material}/data")).at(node);
        self.stream(with_range(call, Some(range))).await
    }
}
