//! API methods that archive materials and protect them against deletion.

use crate::{Client, ClientError, transport::Call};
use microtome_proto::{
    MaterialId,
    archive::{ArchiveListing, ArchiveRecovery, RecoverFromArchive},
    hold::PatchHold,
    material::Material,
    text::percent_encoded,
};
use reqwest::Method;

impl Client {
    /// `POST /v1/materials/{id}/archive`: starts archiving.
    ///
    /// # Errors
    /// `conflict` if no archive is configured for the material, or a run uses it.
    pub async fn archive_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::POST, format!("/v1/materials/{id}/archive"))).await
    }

    /// `POST /v1/materials/{id}/unarchive`: starts restoring.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn unarchive_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::POST, format!("/v1/materials/{id}/unarchive"))).await
    }

    /// `PATCH /v1/materials/{id}/hold`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn patch_hold(&self, id: &MaterialId, patch: &PatchHold) -> Result<Material, ClientError> {
        self.send_json(&Call::new(Method::PATCH, format!("/v1/materials/{id}/hold")).json(patch)?).await
    }

    /// `GET /v1/recovery/archives/{name}`: lists a page of the materials in an archive that the cluster does not know there.
    ///
    /// # Errors
    /// Error codes include `archive_unavailable`.
    pub async fn unknown_in_archive(
        &self,
        name: &str,
        after: Option<&MaterialId>,
    ) -> Result<ArchiveListing, ClientError> {
        self.send_json(&Call::get(format!("/v1/recovery/archives/{}", percent_encoded(name))).query("after", after))
            .await
    }

    /// `POST /v1/recovery/archives/{name}`.
    ///
    /// # Errors
    /// Error codes include `archive_unavailable`.
    pub async fn recover_from_archive(
        &self,
        name: &str,
        request: &RecoverFromArchive,
    ) -> Result<Vec<ArchiveRecovery>, ClientError> {
        self.send_json(&Call::post(format!("/v1/recovery/archives/{}", percent_encoded(name)), request)?).await
    }
}
