//! API methods for sources.

use crate::{ByteStream, Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    MaterialId, NodeId,
    internal::sources::SourceCall,
    page::{Page, PageQuery},
    source::{AttachSource, RequestScan, Source},
    source_findings::{AnswerFindings, AnsweredFindings, Finding},
};
use serde::de::DeserializeOwned;

impl Client {
    /// `GET /v1/sources`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn sources(&self) -> Result<Vec<Source>, ClientError> {
        self.send_json(&generated_requests::list_sources()).await
    }

    /// `GET /v1/sources/{space}`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn source(&self, space: &str) -> Result<Source, ClientError> {
        self.send_json(&generated_requests::show_source(space)).await
    }

    /// `PUT /v1/sources/{space}`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn attach_source(&self, space: &str, request: &AttachSource) -> Result<Source, ClientError> {
        self.send_json(&generated_requests::attach_source(space, request)?).await
    }

    /// `POST /v1/sources/{space}/scans`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn scan_source(&self, space: &str, request: &RequestScan) -> Result<Source, ClientError> {
        self.send_json(&generated_requests::scan_source(space, request)?).await
    }

    /// `GET /v1/sources/{space}/findings`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn findings(&self, space: &str, page: &PageQuery) -> Result<Page<Finding>, ClientError> {
        self.page(generated_requests::list_findings(space), page).await
    }

    /// `POST /v1/sources/{space}/answers`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn answer_findings(
        &self,
        space: &str,
        request: &AnswerFindings,
    ) -> Result<AnsweredFindings, ClientError> {
        self.send_json(&generated_requests::answer_findings(space, request)?).await
    }

    /// `POST /v1/sources/{space}/detach`.
    ///
    /// # Errors
    /// `forbidden` for all but administrators.
    pub async fn detach_source(&self, space: &str) -> Result<Source, ClientError> {
        self.send_json(&generated_requests::detach_source(space)).await
    }

    #[doc(hidden)]
    pub async fn source_call<T: DeserializeOwned>(&self, node: &NodeId, call: &SourceCall) -> Result<T, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/sources"), call)?).await
    }

    #[doc(hidden)]
    pub async fn source_hashes(
        &self,
        node: &str,
        material: &MaterialId,
        blake3: &str,
    ) -> Result<ByteStream, ClientError> {
        let call = Call::get(format!("/internal/v1/blobs/{material}/hashes")).at(node).once();
        self.stream(call.query("blake3", Some(blake3))).await
    }
}
