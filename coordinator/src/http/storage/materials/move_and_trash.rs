//! Moves materials between cases, and into and out of the trash.

use crate::{
    core::{
        compute::results::dependents::Dependents,
        data::{
            commands::{command::Command, edited::Edited},
            records::{materials::Materials, place::Place},
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        Shared,
        access::{RequestActor, forbidden},
        joint_changes::Seen,
        response_url_rewriting::json_for,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp,
    material::{Material, MaterialState, MoveMaterial},
    run::ResultCounts,
};

pub(super) async fn move_to_case(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Extension(subject): Extension<Subject>,
    seen: Seen,
    Json(MoveMaterial { case }): Json<MoveMaterial>,
) -> Result<axum::Json<Material>, Problem> {
    if let Some(case) = &case {
        app.require(&subject, Action::Upload, Resource::Case(case))?;
    } else {
        let owner = app.read_state(|view| view.get_record::<Materials>(&id))?.and_then(|record| record.spec.owner);
        if !app.may(&subject, Action::Read, Resource::FilesIn(&Place { case: None, space: None, owner }))? {
            return Err(forbidden("outside a case, only its uploader would see the file: move it to another case"));
        }
    }
    app.propose_edit(by, Edited::Material(id.clone()), seen, vec![Command::MoveToCase { material: id.clone(), case }])
        .await?;
    Ok(json_for(&client, app.local_material(&id)?))
}

pub(super) async fn trash(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    app.group.linearize().await?;
    app.require_known_holds(&id)?;
    let before = app.material_even_in_trash(&id)?;
    app.group.propose_by(by, Command::TrashMaterial { material: id.clone() }).await?.into_result()?;
    // If that was final, a file without replicas has no record any more.
    let material = app.material_even_in_trash(&id).unwrap_or(Material { state: MaterialState::Deleting, ..before });
    Ok(json_for(&client, material))
}

pub(super) async fn restore(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    if let Some(record) = app.read_state(|view| view.get_record::<Materials>(&id))?
        && record.has_lost_its_key()
    {
        let detail = format!("{id} was overwritten, and goes to the trash only when its hold ends: get it by its id");
        return Err(Problem::new(Code::Conflict, detail));
    }
    app.group.propose_by(by, Command::RestoreMaterial { material: id.clone() }).await?.into_result()?;
    Ok(json_for(&client, app.local_material(&id)?))
}

pub(super) async fn count_results(
    State(app): Shared,
    Path(id): Path<MaterialId>,
) -> Result<axum::Json<ResultCounts>, Problem> {
    app.material(&id).await?;
    let counts = app.scan(move |snapshot| match snapshot.view.get_record::<Materials>(&id)? {
        Some(record) => Ok(Dependents::of(snapshot.view, &id, &record)?.counts(Timestamp::now())),
        None => Ok(ResultCounts::default()),
    });
    counts.await.map(axum::Json)
}
