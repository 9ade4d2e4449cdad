//! API methods for files that exist on nodes but are missing from the cluster state.

use crate::{Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    MaterialId, NodeId,
    recovery::{
        DescriptionExchange, DescriptionsRequest, MaterialDescription, Recover, RecoveryPage, VersionedDescription,
    },
    review::{EndReview, RestoreState, Review},
};

impl Client {
    /// `GET /v1/recovery`: fetches the page that follows `after`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn unknown_files(&self, after: Option<&MaterialId>) -> Result<RecoveryPage, ClientError> {
        self.send_json(&generated_requests::list_unknown().query("after", after)).await
    }

    /// `POST /v1/recovery`.
    ///
    /// # Errors
    /// `not_found` if a file to be deleted is not among the unknown ones.
    pub async fn recover(&self, request: &Recover) -> Result<RecoveryPage, ClientError> {
        self.send_json(&generated_requests::recover(request)?).await
    }

    /// `GET /v1/recovery/state`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn restore_state(&self) -> Result<RestoreState, ClientError> {
        self.send_json(&generated_requests::show_restore_state()).await
    }

    /// `GET /v1/recovery/review`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn review(&self) -> Result<Review, ClientError> {
        self.send_json(&generated_requests::show_review()).await
    }

    /// `POST /v1/recovery/review/end`.
    ///
    /// # Errors
    /// `conflict` while nodes have not reported, or have unknown files.
    pub async fn end_review(&self, request: &EndReview) -> Result<RestoreState, ClientError> {
        self.send_json(&generated_requests::end_review(request)?).await
    }

    /// Shows the coordinators a node's descriptions, and returns those that it should store.
    ///
    /// # Errors
    /// Error codes include `no_leader`.
    pub async fn exchange_descriptions(
        &self,
        node: &NodeId,
        request: &DescriptionExchange,
    ) -> Result<Vec<(MaterialId, VersionedDescription)>, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/descriptions"), request)?).await
    }

    /// Fetches the material descriptions that a node stores next to its replicas.
    ///
    /// # Errors
    /// Error codes include `no_leader`.
    pub async fn descriptions(
        &self,
        node: &NodeId,
        materials: &[MaterialId],
    ) -> Result<Vec<(MaterialId, MaterialDescription)>, ClientError> {
        let request = DescriptionsRequest { materials: materials.to_vec() };
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/descriptions"), &request)?).await
    }
}
