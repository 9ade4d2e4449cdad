//! API methods for shares and other grants.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    ShareId,
    grant::Grant,
    link_contents::{LinkContents, PreviewLink},
    page::Page,
    share::{CreateShare, CreatedShare, Share},
};

impl Client {
    /// `POST /v1/shares`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn create_share(&self, request: &CreateShare) -> Result<CreatedShare, ClientError> {
        self.send_json(&generated_requests::create_share(request)?.idempotent()).await
    }

    /// `POST /v1/link/preview`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn preview_link(&self, link: &PreviewLink) -> Result<LinkContents, ClientError> {
        self.send_json(&generated_requests::preview_link(link)?).await
    }

    /// `GET /v1/shares`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn shares(&self) -> Result<Page<Share>, ClientError> {
        self.send_json(&generated_requests::list_shares()).await
    }

    /// `GET /v1/grants`.
    ///
    /// # Errors
    /// Error codes include `unauthorized`.
    pub async fn grants(&self) -> Result<Page<Grant>, ClientError> {
        self.send_json(&generated_requests::list_grants()).await
    }

    /// `DELETE /v1/grants/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn end_grant(&self, id: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::end_grant(id)).await
    }

    /// `DELETE /v1/shares/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn revoke_share(&self, id: &ShareId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::revoke_share(id)).await
    }
}
