//! API methods for intake and consultations.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    CaseId, MaterialId, TeamId,
    announcement::{AnnouncedCase, Announcement},
    consultation::{CreateConsultation, CreatedConsultation},
    intake::{FileSlide, IntakeRule, Mismatch, MismatchQuery, PlannedFiling},
    webhook::WebhookSecret,
};

impl Client {
    /// `GET /v1/teams/{id}/intake`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn intake_rule(&self, id: &TeamId) -> Result<IntakeRule, ClientError> {
        self.send_json(&generated_requests::show_intake_rule(id)).await
    }

    /// `PUT /v1/teams/{id}/intake`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn set_intake_rule(&self, id: &TeamId, rule: &IntakeRule) -> Result<(), ClientError> {
        self.send(&generated_requests::set_intake_rule(id, rule)?).await.map(drop)
    }

    /// `POST /v1/teams/{id}/intake/preview`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn preview_intake_rule(&self, id: &TeamId, rule: &IntakeRule) -> Result<Vec<PlannedFiling>, ClientError> {
        self.send_json(&generated_requests::preview_intake_rule(id, rule)?).await
    }

    /// `POST /v1/teams/{id}/intake/filings`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn file_slide(&self, id: &TeamId, slide: &FileSlide) -> Result<(), ClientError> {
        self.send(&generated_requests::file_slide(id, slide)?).await.map(drop)
    }

    /// `POST /v1/teams/{id}/intake/arrivals`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn apply_intake_rule(&self, id: &TeamId, material: &MaterialId) -> Result<PlannedFiling, ClientError> {
        self.send_json(&generated_requests::apply_intake_rule(id, &serde_json::json!({ "material": material }))?).await
    }

    /// `POST /v1/teams/{id}/intake/announcements`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn announce_slides(
        &self,
        id: &TeamId,
        announcement: &Announcement,
    ) -> Result<AnnouncedCase, ClientError> {
        self.send_json(&generated_requests::announce_slides(id, announcement)?).await
    }

    /// `GET /v1/cases/{id}/announcement`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn announcement(&self, id: &CaseId) -> Result<AnnouncedCase, ClientError> {
        self.send_json(&generated_requests::show_announcement(id)).await
    }

    /// `POST /v1/webhook-secrets`.
    ///
    /// # Errors
    /// `conflict` if the cluster has no secret.
    pub async fn webhook_secret(&self, url: &str) -> Result<WebhookSecret, ClientError> {
        self.send_json(&generated_requests::show_webhook_secret(&serde_json::json!({ "url": url }))?).await
    }

    /// `POST /v1/cases/{id}/mismatches`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn mismatches(&self, id: &CaseId, query: &MismatchQuery) -> Result<Vec<Mismatch>, ClientError> {
        self.send_json(&generated_requests::find_mismatches(id, query)?).await
    }

    /// `POST /v1/cases/{id}/consultations`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn create_consultation(
        &self,
        id: &CaseId,
        new: &CreateConsultation,
    ) -> Result<CreatedConsultation, ClientError> {
        self.send_json(&generated_requests::create_consultation(id, new)?.idempotent()).await
    }
}
