//! API methods for the keys with which servers join.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    admission::{AdmissionKey, CreateAdmissionKey},
    page::Page,
};

impl Client {
    /// `GET /v1/admission-keys`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn admission_keys(&self) -> Result<Page<AdmissionKey>, ClientError> {
        self.send_json(&generated_requests::list_admission_keys()).await
    }

    /// `POST /v1/admission-keys`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `upgrading`.
    pub async fn create_admission_key(&self, request: &CreateAdmissionKey) -> Result<AdmissionKey, ClientError> {
        self.send_json(&generated_requests::create_admission_key(request)?).await
    }

    /// `DELETE /v1/admission-keys/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn end_admission_key(&self, id: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::end_admission_key(id)).await
    }
}
