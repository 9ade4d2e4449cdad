//! API methods for the annotations of a slide.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    MaterialId,
    annotation::{AnnotationPage, AnnotationQuery, ChangeAnnotations, ChangedAnnotations},
};

impl Client {
    /// `GET /v1/materials/{id}/annotations`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn annotations(&self, id: &MaterialId, query: AnnotationQuery) -> Result<AnnotationPage, ClientError> {
        let call = generated_requests::list_annotations(id);
        self.send_json(&call.query("since", query.since).query("history", query.history)).await
    }

    /// `POST /v1/materials/{id}/annotations`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `too_large`.
    pub async fn change_annotations(
        &self,
        id: &MaterialId,
        changes: &ChangeAnnotations,
    ) -> Result<ChangedAnnotations, ClientError> {
        self.send_json(&generated_requests::change_annotations(id, changes)?).await
    }
}
