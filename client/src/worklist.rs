//! API methods for the assignments and notes of cases.

use crate::{Client, ClientError, generated_requests, search::with_fields};
use microtome_proto::{
    CaseId,
    note::{CreateNote, Note},
    search::{CaseSearch, FoundCase, MaterialSearch, SearchPage},
    worklist::{MaterialsWithProgress, PatchAssignment, VerdictQuery, WorklistQuery},
};

impl Client {
    /// `GET /v1/search/materials`, with verdicts.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn search_slides(
        &self,
        search: &MaterialSearch,
        verdict: VerdictQuery,
    ) -> Result<MaterialsWithProgress, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::search_materials(), search), &verdict)).await
    }

    /// `GET /v1/search/cases`, with assignees and priorities.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn worklist(
        &self,
        search: &CaseSearch,
        work: &WorklistQuery,
    ) -> Result<SearchPage<FoundCase>, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::search_cases(), search), work)).await
    }

    /// `PATCH /v1/cases/{id}/assignment`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn assign_case(&self, id: &CaseId, patch: &PatchAssignment) -> Result<(), ClientError> {
        self.send(&generated_requests::assign_case(id, patch)?).await.map(drop)
    }

    /// `GET /v1/cases/{id}/notes`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn case_notes(&self, id: &CaseId) -> Result<Vec<Note>, ClientError> {
        self.send_json(&generated_requests::list_case_notes(id)).await
    }

    /// `POST /v1/cases/{id}/notes`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn add_case_note(&self, id: &CaseId, note: &CreateNote) -> Result<(), ClientError> {
        self.send(&generated_requests::add_case_note(id, note)?.idempotent()).await.map(drop)
    }
}
