//! API methods for pipelines, runs, batches and schedules.

use crate::{ByteStream, Client, ClientError, generated_requests};
use microtome_proto::{
    BatchId, MaterialId, RunId, ScheduleId,
    batch::{Batch, CreateBatch, CreateSchedule, PatchSchedule, Schedule},
    page::{Page, PageQuery},
    pipeline::{CheckPipeline, NewPipeline, Pipeline, PipelineCheck},
    provenance::Provenance,
    run::{CreateRun, LogStream, Run},
};

impl Client {
    /// `GET /v1/pipelines`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn pipelines(&self) -> Result<Page<Pipeline>, ClientError> {
        self.send_json(&generated_requests::list_pipelines()).await
    }

    /// `GET /v1/pipelines/{id}`. Accepts an ID, `NAME@VERSION`, or `NAME` for the latest version.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn pipeline(&self, name: &str) -> Result<Pipeline, ClientError> {
        self.send_json(&generated_requests::show_pipeline(name)).await
    }

    /// `POST /v1/pipelines`: installs a previously uploaded package.
    ///
    /// # Errors
    /// `conflict` if the package already belongs to another pipeline.
    pub async fn install_pipeline(&self, package: &MaterialId) -> Result<Pipeline, ClientError> {
        self.create_pipeline(&NewPipeline { package: package.clone(), space: None, layer: None }).await
    }

    /// Like [`Client::install_pipeline`], into a space or with a layer.
    ///
    /// # Errors
    /// `forbidden` if the space does not allow pipelines.
    pub async fn create_pipeline(&self, request: &NewPipeline) -> Result<Pipeline, ClientError> {
        self.send_json(&generated_requests::install_pipeline(request)?.idempotent()).await
    }

    /// `POST /v1/pipeline-checks`.
    ///
    /// # Errors
    /// `forbidden` or `conflict` if the installation would be refused.
    pub async fn check_pipeline(&self, request: &CheckPipeline) -> Result<PipelineCheck, ClientError> {
        self.send_json(&generated_requests::check_pipeline(request)?).await
    }

    /// `DELETE /v1/pipelines/{id}`.
    ///
    /// # Errors
    /// `conflict` if the pipeline has unfinished runs.
    pub async fn remove_pipeline(&self, name: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::remove_pipeline(name)).await
    }

    /// `POST /v1/runs`.
    ///
    /// # Errors
    /// Error codes include `bad_run`.
    pub async fn create_run(&self, request: &CreateRun) -> Result<Run, ClientError> {
        self.send_json(&generated_requests::create_run(request)?.idempotent()).await
    }

    /// `GET /v1/runs/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn run(&self, id: &RunId) -> Result<Run, ClientError> {
        self.send_json(&generated_requests::show_run(id)).await
    }

    /// `GET /v1/runs/{id}/provenance`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn provenance(&self, id: &RunId) -> Result<Provenance, ClientError> {
        self.send_json(&generated_requests::show_provenance(id)).await
    }

    /// Fetches a page of `GET /v1/runs`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn runs(&self, query: &PageQuery) -> Result<Page<Run>, ClientError> {
        self.page(generated_requests::list_runs(), query).await
    }

    /// `POST /v1/runs/{id}/pause`.
    ///
    /// # Errors
    /// `conflict` if its program has ended.
    pub async fn pause_run(&self, id: &RunId) -> Result<Run, ClientError> {
        self.send_json(&generated_requests::pause_run(id)).await
    }

    /// `POST /v1/runs/{id}/resume`.
    ///
    /// # Errors
    /// `conflict` if the run is not paused.
    pub async fn resume_run(&self, id: &RunId) -> Result<Run, ClientError> {
        self.send_json(&generated_requests::resume_run(id)).await
    }

    /// `POST /v1/runs/{id}/cancel`.
    ///
    /// # Errors
    /// `conflict` if it has already finished.
    pub async fn cancel_run(&self, id: &RunId) -> Result<Run, ClientError> {
        self.send_json(&generated_requests::cancel_run(id)).await
    }

    /// `GET /v1/runs/{id}/logs/{stream}`: streams a log from `offset`, with `follow` until the run finishes.
    ///
    /// # Errors
    /// Error codes include `not_found` and `unavailable`.
    pub async fn run_log(
        &self,
        id: &RunId,
        stream: LogStream,
        offset: u64,
        follow: bool,
    ) -> Result<ByteStream, ClientError> {
        let call = generated_requests::get_log(id, stream);
        self.stream(call.query("offset", Some(offset)).query("follow", follow.then_some(true))).await
    }

    /// `POST /v1/batches`.
    ///
    /// # Errors
    /// Error codes include `bad_run`.
    pub async fn create_batch(&self, request: &CreateBatch) -> Result<Batch, ClientError> {
        self.send_json(&generated_requests::create_batch(request)?.idempotent()).await
    }

    /// `GET /v1/batches/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn batch(&self, id: &BatchId) -> Result<Batch, ClientError> {
        self.send_json(&generated_requests::show_batch(id)).await
    }

    /// Fetches a page of `GET /v1/batches`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn batches(&self, query: &PageQuery) -> Result<Page<Batch>, ClientError> {
        self.page(generated_requests::list_batches(), query).await
    }

    /// Fetches a page of `GET /v1/batches/{id}/runs`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn batch_runs(&self, id: &BatchId, query: &PageQuery) -> Result<Page<Run>, ClientError> {
        self.page(generated_requests::list_batch_runs(id), query).await
    }

    /// `POST /v1/batches/{id}/retry`. Returns the new batch.
    ///
    /// # Errors
    /// `conflict` if the batch is running or has nothing to repeat.
    pub async fn retry_batch(&self, id: &BatchId) -> Result<Batch, ClientError> {
        self.retry_batch_with_memory(id, None).await
    }

    /// Like [`Self::retry_batch`], with another limit of memory in MiB for the repeated runs.
    ///
    /// # Errors
    /// Also `bad_run` if no node has that much, or the pipeline's space may not use it.
    pub async fn retry_batch_with_memory(&self, id: &BatchId, memory_mb: Option<u64>) -> Result<Batch, ClientError> {
        self.send_json(&generated_requests::retry_batch(id).query("memory_mb", memory_mb).idempotent()).await
    }

    /// `POST /v1/batches/{id}/cancel`.
    ///
    /// # Errors
    /// `conflict` if it has already finished.
    pub async fn cancel_batch(&self, id: &BatchId) -> Result<Batch, ClientError> {
        self.send_json(&generated_requests::cancel_batch(id)).await
    }

    /// `POST /v1/schedules`.
    ///
    /// # Errors
    /// `bad_request` if the cron expression is invalid.
    pub async fn create_schedule(&self, request: &CreateSchedule) -> Result<Schedule, ClientError> {
        self.send_json(&generated_requests::create_schedule(request)?.idempotent()).await
    }

    /// `GET /v1/schedules`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn schedules(&self) -> Result<Page<Schedule>, ClientError> {
        self.send_json(&generated_requests::list_schedules()).await
    }

    /// `PATCH /v1/schedules/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn patch_schedule(&self, id: &ScheduleId, patch: &PatchSchedule) -> Result<Schedule, ClientError> {
        self.send_json(&generated_requests::update_schedule(id, patch)?).await
    }

    /// `POST /v1/schedules/{id}/run`: starts the schedule's batch now.
    ///
    /// # Errors
    /// `conflict` if the previous batch is still in progress.
    pub async fn run_schedule(&self, id: &ScheduleId) -> Result<Schedule, ClientError> {
        self.send_json(&generated_requests::run_schedule(id).idempotent()).await
    }

    /// `DELETE /v1/schedules/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn delete_schedule(&self, id: &ScheduleId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_schedule(id)).await
    }
}
