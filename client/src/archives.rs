//! API methods that move materials to and from archives.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    MaterialId,
    archive::{ArchiveListing, ArchiveRecovery, RecoverFromArchive},
    material::Material,
};

impl Client {
    /// `POST /v1/materials/{id}/archive`: starts archiving.
    ///
    /// # Errors
    /// `conflict` if no archive is configured for the material, or a run uses it.
    pub async fn archive_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::archive_material(id)).await
    }

    /// `POST /v1/materials/{id}/unarchive`: starts restoring.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn unarchive_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::unarchive_material(id)).await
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
        self.send_json(&generated_requests::list_unknown_in_archive(name).query("after", after)).await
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
        self.send_json(&generated_requests::recover_from_archive(name, request)?).await
    }
}
