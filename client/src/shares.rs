//! API methods for share links.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    ShareId,
    page::Page,
    share::{CreateShare, CreatedShare, Share},
};

impl Client {
    /// `POST /v1/shares`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn create_share(&self, request: &CreateShare) -> Result<CreatedShare, ClientError> {
        self.send_json(&generated_requests::create_share(request)?).await
    }

    /// `GET /v1/shares`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn shares(&self) -> Result<Page<Share>, ClientError> {
        self.send_json(&generated_requests::list_shares()).await
    }

    /// `DELETE /v1/shares/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn revoke_share(&self, id: &ShareId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::revoke_share(id)).await
    }
}
