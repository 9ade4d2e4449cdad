//! The API methods for deletions that can be undone.

use crate::{Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    CaseId, Code, DeletionId, MaterialId,
    deletion::{
        DELETION_HEADER, DeleteMaterials, DeleteOptions, DeletedMaterial, Deletion, DeletionStep, RestoreMaterials,
        Trash,
    },
    erasure::{Erase, Erasure},
    material::Material,
    page::{Page, PageQuery},
};

impl Client {
    /// Like [`Self::delete_material`]. Returns the deletion by which it can be undone.
    pub async fn delete_material_with(
        &self,
        id: &MaterialId,
        options: &DeleteOptions,
    ) -> Result<Option<DeletionId>, ClientError> {
        self.delete_with(generated_requests::delete_material(id), options).await
    }

    /// `POST /v1/deletions`. Returns what has become of each file.
    ///
    /// # Errors
    /// Fails if the request is refused as a whole.
    pub async fn delete_materials(
        &self,
        ids: &[MaterialId],
        options: &DeleteOptions,
    ) -> Result<Vec<DeletedMaterial>, ClientError> {
        let mut request = DeleteMaterials::default();
        request.materials = ids.to_vec();
        let call = with_options(generated_requests::delete_materials(&request)?, options);
        let mut maybe_applied = 0;
        let mut files: Vec<DeletedMaterial> = self.send_counting(&call, &mut maybe_applied).await?.json()?;
        if maybe_applied > 0 {
            for file in &mut files {
                if file.problem.take_if(|problem| matches!(problem.code, Code::NotFound | Code::Gone)).is_some() {
                    file.deletion.clone_from(&options.with);
                }
            }
        }
        Ok(files)
    }

    /// Like [`Self::delete_case`]. Returns the deletion by which it can be undone.
    pub async fn delete_case_with(
        &self,
        id: &CaseId,
        options: &DeleteOptions,
    ) -> Result<Option<DeletionId>, ClientError> {
        self.delete_with(generated_requests::delete_case(id), options).await
    }

    /// Fetches a page of `GET /v1/deletions`.
    pub async fn deletions(&self, query: &PageQuery) -> Result<Page<Deletion>, ClientError> {
        self.page(generated_requests::list_deletions(), query).await
    }

    /// Like [`Self::deletions`], for the deleted cases of one patient.
    pub async fn deletions_of_patient(&self, patient: &str, query: &PageQuery) -> Result<Page<Deletion>, ClientError> {
        self.page(generated_requests::list_deletions().query("patient", Some(patient)), query).await
    }

    /// Fetches a page of `GET /v1/deletions/{id}/materials`.
    pub async fn deletion_materials(&self, id: &DeletionId, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        self.page(generated_requests::list_deletion_materials(id), query).await
    }

    /// One step of `POST /v1/deletions/{id}/undo`.
    pub async fn undo_deletion(&self, id: &DeletionId, cursor: Option<&str>) -> Result<DeletionStep, ClientError> {
        self.send_json(&generated_requests::undo_deletion(id).query("cursor", cursor)).await
    }

    /// `POST /v1/deletions/undo`. The answer names each file that does not return.
    ///
    /// # Errors
    /// Fails if the request is refused as a whole.
    pub async fn restore_materials(&self, ids: &[MaterialId], replace: bool) -> Result<DeletionStep, ClientError> {
        self.send_json(&generated_requests::restore_materials(&RestoreMaterials { materials: ids.to_vec(), replace })?)
            .await
    }

    /// `GET /v1/trash`.
    pub async fn trash(&self) -> Result<Trash, ClientError> {
        self.send_json(&generated_requests::get_trash()).await
    }

    /// One step of `POST /v1/deletions/{id}/purge`.
    pub async fn purge_deletion(&self, id: &DeletionId, cursor: Option<&str>) -> Result<DeletionStep, ClientError> {
        self.send_json(&generated_requests::purge_deletion(id).query("cursor", cursor)).await
    }

    /// `POST /v1/erasures`.
    pub async fn erase(&self, wanted: &Erase) -> Result<Erasure, ClientError> {
        self.send_json(&generated_requests::erase(wanted)?).await
    }

    async fn delete_with(&self, call: Call, options: &DeleteOptions) -> Result<Option<DeletionId>, ClientError> {
        let call = with_options(call, options);
        let mut maybe_applied = 0;
        let response = match self.send_counting(&call, &mut maybe_applied).await {
            Err(error) if maybe_applied > 0 && matches!(error.code(), Some(Code::NotFound | Code::Gone)) => {
                return Ok(options.with.clone());
            }
            response => response?,
        };
        Ok(response.headers.get(DELETION_HEADER).and_then(|id| id.to_str().ok()?.parse().ok()))
    }
}

fn with_options(call: Call, options: &DeleteOptions) -> Call {
    call.query("for_good", options.for_good).query("apart", options.apart).query("with", options.with.as_ref())
}
