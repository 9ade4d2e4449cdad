//! The API methods that carry the later fields of materials, cases, spaces, teams and intake rules.

use crate::{Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    BatchId, CaseId, Code, Extended, MaterialId, TeamId,
    account::{CreateCase, CreateCaseAdditions, FullCase, FullTeam},
    batch::{CreateSchedule, FullBatch, FullCreateBatch, FullSchedule},
    intake::{FullIntakeRule, FullPlannedFiling},
    material::{CreateMaterial, CreateMaterialAdditions, FullMaterial},
    share::{CreateShare, CreateShareAdditions, CreatedShare},
    space::{FullPatchSpace, FullSpace},
};
use serde::de::DeserializeOwned;

impl Client {
    /// Like [`Self::material`].
    pub async fn material_extended(&self, id: &MaterialId) -> Result<FullMaterial, ClientError> {
        self.send_json(&generated_requests::show_material(id)).await
    }

    /// Like [`Self::case`].
    pub async fn case_extended(&self, id: &CaseId) -> Result<FullCase, ClientError> {
        self.send_json(&generated_requests::show_case(id)).await
    }

    /// Like [`Self::space`].
    pub async fn space_extended(&self, name: &str) -> Result<FullSpace, ClientError> {
        self.send_json(&generated_requests::show_space(name)).await
    }

    /// Like [`Self::put_space`].
    pub async fn put_space_extended(&self, name: &str, patch: &FullPatchSpace) -> Result<FullSpace, ClientError> {
        self.send_json(&generated_requests::describe_space(name, patch)?).await
    }

    /// Like [`Self::patch_space`].
    pub async fn patch_space_extended(&self, name: &str, patch: &FullPatchSpace) -> Result<FullSpace, ClientError> {
        self.send_json(&generated_requests::update_space(name, patch)?).await
    }

    /// Like [`Self::team`].
    pub async fn team_extended(&self, id: &TeamId) -> Result<FullTeam, ClientError> {
        self.send_json(&generated_requests::show_team(id)).await
    }

    /// Like [`Self::intake_rule`].
    pub async fn intake_rule_extended(&self, id: &TeamId) -> Result<FullIntakeRule, ClientError> {
        self.send_json(&generated_requests::show_intake_rule(id)).await
    }

    /// Like [`Self::set_intake_rule`].
    pub async fn set_intake_rule_extended(&self, id: &TeamId, rule: &FullIntakeRule) -> Result<(), ClientError> {
        self.send(&generated_requests::set_intake_rule(id, rule)?).await.map(drop)
    }

    /// Like [`Self::preview_intake_rule`].
    pub async fn preview_intake_rule_extended(
        &self,
        id: &TeamId,
        rule: &FullIntakeRule,
    ) -> Result<Vec<FullPlannedFiling>, ClientError> {
        self.send_json(&generated_requests::preview_intake_rule(id, rule)?).await
    }

    /// Like [`Self::create_material`]. A server of an earlier version gets the request without `added`.
    pub async fn create_material_extended(
        &self,
        request: &CreateMaterial,
        added: &CreateMaterialAdditions,
    ) -> Result<FullMaterial, ClientError> {
        let call = generated_requests::create_material(&Extended::new(request, added))?;
        self.create_extended(call, || generated_requests::create_material(request)).await
    }

    /// Like [`Self::create_case`]. A server of an earlier version gets the request without `added`.
    pub async fn create_case_extended(
        &self,
        request: &CreateCase,
        added: &CreateCaseAdditions,
    ) -> Result<FullCase, ClientError> {
        let call = generated_requests::create_case(&Extended::new(request, added))?;
        self.create_extended(call, || generated_requests::create_case(request)).await
    }

    /// Like [`Self::create_share`].
    pub async fn create_share_extended(
        &self,
        request: &CreateShare,
        added: &CreateShareAdditions,
    ) -> Result<CreatedShare, ClientError> {
        self.send_json(&generated_requests::create_share(&Extended::new(request, added))?.idempotent()).await
    }

    /// Like [`Self::create_batch`].
    pub async fn create_batch_extended(&self, request: &FullCreateBatch) -> Result<FullBatch, ClientError> {
        self.send_json(&generated_requests::create_batch(request)?.idempotent()).await
    }

    /// Like [`Self::batch`].
    pub async fn batch_extended(&self, id: &BatchId) -> Result<FullBatch, ClientError> {
        self.send_json(&generated_requests::show_batch(id)).await
    }

    /// Like [`Self::create_schedule`].
    pub async fn create_schedule_extended(
        &self,
        request: &CreateSchedule<FullCreateBatch>,
    ) -> Result<FullSchedule, ClientError> {
        self.send_json(&generated_requests::create_schedule(request)?.idempotent()).await
    }

    pub(crate) async fn create_extended<T: DeserializeOwned>(
        &self,
        call: Call,
        plain: impl FnOnce() -> Result<Call, ClientError>,
    ) -> Result<T, ClientError> {
        match self.send_json(&call.idempotent()).await {
            Err(ClientError::Problem(problem))
                if problem.code == Code::BadRequest && problem.detail.contains("unknown field") =>
            {
                self.send_json(&plain()?.idempotent()).await
            }
            created => created,
        }
    }
}
