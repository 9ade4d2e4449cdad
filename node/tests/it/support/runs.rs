//! Run routes of the fake coordinator. It records reports and assigns output uploads to the node under test.

use super::{FakeCoordinator, coordinator::FakeCoordinatorState, material};
use axum::{
    Json, Router,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse as _, Response},
    routing::post,
};
use microtome_proto::{
    Code, Generation, MaterialId, Problem, RunId, Timestamp,
    internal::{Order, Reserve, RunDetails, RunReport, UploadContext},
    material::{CreateMaterial, Material, MaterialState, StorageOptions},
};
use std::sync::Arc;

/// Recorded requests and configured responses for runs.
#[derive(Debug, Default)]
pub struct FakeRunState {
    pub reports: Vec<(RunId, RunReport)>,
    /// Number of rejected reports.
    pub rejected: u64,
    /// Rejects run reports with this code.
    pub rejects_reports: Option<Code>,
    /// Rejects material creation with this code.
    pub rejects_materials: Option<Code>,
    /// Number of material creations to reject with `gone`.
    pub gone: u64,
    /// Idempotency key, request and id of each created material.
    pub created: Vec<(String, CreateMaterial, MaterialId)>,
}

type Fake = State<Arc<FakeCoordinator>>;

pub fn routes() -> Router<Arc<FakeCoordinator>> {
    Router::new().route("/internal/v1/nodes/{id}/runs/{run}", post(report)).route("/v1/materials", post(create))
}

/// An order to run `tissue`.
pub fn tissue(run: u64, attempt: u64, inputs: &[&MaterialId]) -> Order {
    Order::Run {
        run: RunId::from_counter(run),
        attempt: Generation(attempt),
        pipeline: "tissue".to_owned(),
        inputs: inputs.iter().map(|&id| id.clone()).collect(),
        parameters: serde_json::json!({}).into(),
        particulars: RunDetails::default(),
    }
}

impl FakeCoordinator {
    /// Waits for a run report that satisfies `condition`, and returns it.
    pub async fn run_report(&self, what: &str, condition: impl Fn(&RunReport) -> bool) -> RunReport {
        let find = |seen: &FakeCoordinatorState| {
            seen.runs.reports.iter().map(|(_, report)| report).find(|report| condition(report)).cloned()
        };
        self.wait(what, |seen| find(seen).is_some()).await;
        find(&self.seen()).unwrap()
    }
}

async fn report(State(fake): Fake, Path((_, run)): Path<(String, RunId)>, Json(report): Json<RunReport>) -> Response {
    let rejection = fake.seen().runs.rejects_reports;
    if let Some(code) = rejection {
        fake.update(|seen| seen.runs.rejected += 1);
        return Problem::new(code, "the test wants it").into_response();
    }
    fake.update(|seen| seen.runs.reports.push((run, report)));
    StatusCode::NO_CONTENT.into_response()
}

async fn create(State(fake): Fake, headers: HeaderMap, Json(request): Json<CreateMaterial>) -> Response {
    let rejection = fake.seen().runs.rejects_materials;
    if let Some(code) = rejection {
        return Problem::new(code, "the test wants it").into_response();
    }
    let gone = fake.seen().runs.gone;
    if let Some(left) = gone.checked_sub(1) {
        fake.update(|seen| seen.runs.gone = left);
        return Problem::new(Code::Gone, "the test wants it").into_response();
    }
    let key = headers["idempotency-key"].to_str().unwrap().to_owned();
    let (node, known, id) = {
        let seen = fake.seen();
        let known = seen.runs.created.iter().find(|(other, ..)| *other == key).map(|(.., id)| id.clone());
        let next = material(1000 + seen.runs.created.len() as u32);
        (seen.registered.last().unwrap().url.clone(), known.is_some(), known.unwrap_or(next))
    };
    if !known {
        let reserve = Reserve {
            material: id.clone(),
            generation: Generation(1),
            size: request.size,
            name: request.name.clone(),
            media_type: request.media_type.clone().unwrap(),
            blake3: request.blake3.clone(),
            concat: None,
            owner: None,
            metadata: None,
            belonging: UploadContext::default(),
            gives_back: false,
            follows: None,
            description: None,
        };
        let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
        let reserved = http.post(format!("{node}/internal/v1/uploads")).json(&reserve).send().await.unwrap();
        assert_eq!(reserved.status(), StatusCode::NO_CONTENT);
        fake.update(|seen| seen.runs.created.push((key, request.clone(), id.clone())));
    }
    let created = Material {
        name: request.name,
        size: request.size,
        size_unknown: false,
        media_type: request.media_type.unwrap(),
        blake3: request.blake3,
        state: if known { MaterialState::Ready } else { MaterialState::Receiving },
        population: 1,
        population_live: 0,
        replicas: Vec::new(),
        created_at: Timestamp::now(),
        terms: StorageOptions::default(),
        owner: None,
        used_at: None,
        content: None,
        trashed_until: None,
        follows_place: false,
        awaits_second_copy: false,
        has_arrived: false,
        accepted_with_one_copy: false,
        archive: None,
        hold: Default::default(),
        check: None,
        origin: request.origin,
        upload_url: (!known).then(|| format!("{node}/v1/uploads/{id}")),
        view: format!("/view/{id}"),
        id,
        identity: None,
        arrival: None,
        parts: Vec::new(),
        continues: None,
        completed_by: None,
        predecessors: Vec::new(),
        is_moved: false,
        placed_at: None,
        attached: Vec::new(),
        source: None,
        own_hold: None,
        deletion: None,
    };
    (StatusCode::CREATED, Json(created)).into_response()
}
