//! Lists the files that lack their bytes, and takes those.

use crate::http::{Shared, response_url_rewriting::json_for};
use axum::extract::State;
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Path, Query},
};
use microtome_proto::{MaterialId, Problem, material::Material, standby::MissingFiles};
use serde::Deserialize;

#[derive(Deserialize)]
pub(super) struct After {
    after: Option<String>,
}

pub(super) async fn missing(
    State(app): Shared,
    Query(After { after }): Query<After>,
) -> Result<axum::Json<MissingFiles>, Problem> {
    let after = after.and_then(|after| hex::decode(after).ok());
    let repairs = app.control.last_planner_status().map_or(0, |planner| planner.healing.materials);
    app.scan(move |snapshot| snapshot.missing_files(after.as_deref(), repairs)).await.map(axum::Json)
}

pub(super) async fn refill(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<Material>, Problem> {
    app.group.linearize().await?;
    let upload = Box::pin(app.control.refill(&id)).await?;
    let mut material = app.local_material(upload.as_ref().unwrap_or(&id))?;
    if upload.is_none() {
        material.upload_url = None;
    }
    Ok(json_for(&client, material))
}
