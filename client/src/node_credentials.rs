//! The calls of the internal API with which a node does without the cluster's secret.

use crate::{Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    MaterialId, NodeId, Problem,
    account::Confidential,
    internal::node_credentials::{AdmissionRequest, Admitted, CredentialRequest, NodeCredential, TicketRequest},
    token::Bearer,
    tus,
};
use reqwest::{
    Method,
    header::{AUTHORIZATION, HeaderName, HeaderValue},
};

#[doc(hidden)]
impl Client {
    /// Error codes include `unauthorized` and `version_gap`.
    pub async fn request_admission(&self, request: &AdmissionRequest) -> Result<Admitted, ClientError> {
        self.send_json(&Call::post("/internal/v1/admissions", request)?).await
    }

    pub async fn renew_credential(
        &self,
        node: &NodeId,
        request: &CredentialRequest,
    ) -> Result<NodeCredential, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/credential"), request)?).await
    }

    pub async fn ticket(&self, node: &NodeId, request: &TicketRequest) -> Result<Confidential, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/tickets"), request)?).await
    }

    /// The outer error means that nothing was decided.
    pub async fn confirm_token(&self, node: &NodeId, token: &str) -> Result<Result<Bearer, Problem>, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/nodes/{node}/confirmations"), &token)?).await
    }

    pub async fn redirect_token(&self, material: &MaterialId, token: &str) -> Result<String, ClientError> {
        self.send_json(&Call::post(format!("/internal/v1/materials/{material}/redirect"), &token)?).await
    }

    /// Deletes with the rights of a caller's token.
    pub async fn delete_material_as(&self, material: &MaterialId, token: &str) -> Result<(), ClientError> {
        let bearer = HeaderValue::try_from(format!("Bearer {token}")).unwrap_or(HeaderValue::from_static("Bearer"));
        self.send_delete(&generated_requests::delete_material(material).header(AUTHORIZATION, bearer)).await
    }

    /// Cancels the upload with this tus URL.
    pub async fn terminate_upload(&self, url: &str) -> Result<(), ClientError> {
        let call = Call::new(Method::DELETE, "").at(url).once();
        self.send_delete(&call.header(HeaderName::from_static(tus::RESUMABLE), HeaderValue::from_static(tus::VERSION)))
            .await
    }

    /// Returns the response to a GET as text.
    pub async fn text_at(&self, path: &str) -> Result<String, ClientError> {
        let response = self.send(&Call::get(path)).await?;
        Ok(String::from_utf8_lossy(&response.body).into_owned())
    }
}
