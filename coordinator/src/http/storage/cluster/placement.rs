//! The placement of replicas, and their number.

use crate::{
    core::{
        data::{commands::command::Command, records::actor::Actor},
        storage::replicas::population,
    },
    http::{App, Shared, access::RequestActor, validate},
};
use axum::{Extension, extract::State};
use futures_util::future::try_join_all;
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    limits::PAGE_ITEMS_MAX,
    node_operation::OperationOptions,
    placement::{PlacementExplanation, PlacementStatus, PopulationChange, SetPopulation},
};

pub(crate) async fn status(State(app): Shared) -> Result<axum::Json<PlacementStatus>, Problem> {
    app.group.linearize().await?;
    let totals = app.control.planner_status().await?.placement;
    let attendance = app.alerts.attendance();
    let status = app.read_local(|snapshot| snapshot.placement_status(&totals, &attendance, app.config.population))?;
    Ok(axum::Json(status))
}

pub(crate) async fn explain(
    State(app): Shared,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<PlacementExplanation>, Problem> {
    let found = app.read(|snapshot| snapshot.explain_placement(&id)).await?;
    found.map(axum::Json).ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
}

pub(crate) async fn set_population(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
    Json(mut request): Json<SetPopulation>,
) -> Result<axum::Json<PopulationChange>, Problem> {
    let population = request.population;
    validate::population(population)?;
    let selections = [!request.materials.is_empty(), request.space.is_some(), request.all];
    if selections.iter().filter(|is_given| **is_given).count() != 1 || request.materials.len() > PAGE_ITEMS_MAX as usize
    {
        return Err(validate::bad_request(format!(
            "give one of 'materials' (at most {PAGE_ITEMS_MAX}), 'space' and 'all'"
        )));
    }
    app.group.linearize().await?;
    request.materials.iter().try_for_each(|id| app.local_material(id).map(drop))?;
    request.space = request.space.map(|space| app.stored_space(&caller, &space)).transpose()?;
    let (change, materials) =
        app.scan(move |snapshot| population::next_page(&snapshot, &request, Timestamp::now())).await?;
    if !options.dry_run {
        try_join_all(materials.iter().map(|id| app.set_population(by.clone(), id, population))).await?;
    }
    Ok(axum::Json(change))
}

impl App {
    /// Does nothing if the material has been deleted in the meantime.
    pub(crate) async fn set_population(
        &self,
        by: Option<Actor>,
        id: &MaterialId,
        population: u32,
    ) -> Result<(), Problem> {
        let command = Command::UpdateMaterial { material: id.clone(), name: None, population: Some(population) };
        match self.group.propose_by(by, command).await?.into_result() {
            Err(problem) if matches!(problem.code, Code::NotFound | Code::Gone) => Ok(()),
            outcome => outcome.map(drop),
        }
    }
}
