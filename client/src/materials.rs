//! API methods for materials and their files.

use crate::{ByteStream, Client, ClientError, generated_requests, transport::Call};
use microtome_proto::{
    MaterialId,
    hold::PatchHold,
    material::{CreateMaterial, Material, MoveMaterial, PatchMaterial},
    page::{Page, PageQuery},
    run::ResultCounts,
};
use reqwest::header::HeaderValue;
use std::ops::Range;

impl Client {
    /// `POST /v1/materials`: reserves space and returns the upload URL, unless it answers with a stored file.
    ///
    /// # Errors
    /// Error codes include `no_space`.
    pub async fn create_material(&self, request: &CreateMaterial) -> Result<Material, ClientError> {
        self.send_creation(request, Call::idempotent).await
    }

    /// Like [`Self::create_material`], with an explicit idempotency key. All calls with the same `key` return the same
    /// material, even from different processes.
    ///
    /// # Errors
    /// Error codes include `no_space`.
    pub async fn create_material_once(&self, request: &CreateMaterial, key: &str) -> Result<Material, ClientError> {
        self.send_creation(request, |call| call.idempotency_key(key)).await
    }

    async fn send_creation(
        &self,
        request: &CreateMaterial,
        with_key: impl Fn(Call) -> Call,
    ) -> Result<Material, ClientError> {
        match self.send_json(&with_key(generated_requests::create_material(request)?)).await {
            // Version 0.9.0 does not know the option, and skips a stored file without being asked.
            Err(ClientError::Problem(problem)) if problem.detail.contains("unknown field `skip_if_stored`") => {
                let request = CreateMaterial { skip_if_stored: false, ..request.clone() };
                self.send_json(&with_key(generated_requests::create_material(&request)?)).await
            }
            answer => answer,
        }
    }

    /// `GET /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::show_material(id)).await
    }

    /// `PUT /v1/materials/{id}/case`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `not_found`.
    pub async fn move_material(&self, id: &MaterialId, to: &MoveMaterial) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::move_material(id, to)?).await
    }

    /// `POST /v1/materials/{id}/trash`: like [`Self::delete_material`], but returns the material.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `conflict`.
    pub async fn trash_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::trash_material(id)).await
    }

    /// `GET /v1/materials/{id}/results`.
    ///
    /// # Errors
    /// Error codes include `not_found` and `forbidden`.
    pub async fn result_counts(&self, id: &MaterialId) -> Result<ResultCounts, ClientError> {
        self.send_json(&generated_requests::count_results(id)).await
    }

    /// `POST /v1/materials/{id}/restore`.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `conflict`.
    pub async fn restore_material(&self, id: &MaterialId) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::restore_material(id)).await
    }

    /// Fetches a page of `GET /v1/materials`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn materials(&self, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        self.page(generated_requests::list_materials(), query).await
    }

    /// Fetches a page of the materials with the given metadata, optionally limited to one space.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn materials_with(
        &self,
        metadata: &[(String, String)],
        space: Option<&str>,
        query: &PageQuery,
    ) -> Result<Page<Material>, ClientError> {
        let call = generated_requests::list_materials().query("space", space);
        let call = metadata.iter().fold(call, |call, (key, value)| call.query("where", Some(format!("{key}={value}"))));
        self.page(call, query).await
    }

    /// `PATCH /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn patch_material(&self, id: &MaterialId, patch: &PatchMaterial) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::update_material(id, patch)?).await
    }

    /// `DELETE /v1/materials/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn delete_material(&self, id: &MaterialId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_material(id)).await
    }

    /// Streams the original file, or a range of it, from any replica.
    ///
    /// # Errors
    /// Error codes include `not_found` and `range_not_satisfiable`.
    pub async fn file(&self, id: &MaterialId, range: Option<Range<u64>>) -> Result<ByteStream, ClientError> {
        self.stream(with_range(generated_requests::get_file(id), range)).await
    }

    /// Requests the first byte of a file without waiting for a retry. This starts the restore of an archived material.
    ///
    /// # Errors
    /// A problem with the status 503 while the file cannot be read.
    pub async fn probe_file(&self, id: &MaterialId) -> Result<(), ClientError> {
        self.send(&with_range(generated_requests::get_file(id), Some(0..1)).once()).await.map(drop)
    }

    /// `PATCH /v1/materials/{id}/hold`.
    ///
    /// # Errors
    /// `forbidden` if the caller is not an administrator.
    pub async fn patch_hold(&self, id: &MaterialId, patch: &PatchHold) -> Result<Material, ClientError> {
        self.send_json(&generated_requests::hold_material(id, patch)?).await
    }
}

/// Adds a `Range` header for the half-open `range`.
pub(crate) fn with_range(call: Call, range: Option<Range<u64>>) -> Call {
    let Some(range) = range.filter(|range| !range.is_empty()) else { return call };
    match HeaderValue::from_str(&format!("bytes={}-{}", range.start, range.end - 1)) {
        Ok(value) => call.header(reqwest::header::RANGE, value),
        Err(_) => call,
    }
}
