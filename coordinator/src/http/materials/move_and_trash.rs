//! Moves materials between cases, and into and out of the trash.

use crate::{
    core::{command::Command, materials::records::Materials, state::reader::TableReader as _},
    http::{
        Shared,
        access::{RequestActor, forbidden},
        response_url_rewriting::json_for,
    },
};
use axum::{Extension, extract::State};
use microtome_proto::{
    MaterialId, Problem,
    material::{Material, MoveMaterial},
};
use microtome_server::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path},
};

pub(super) async fn move_to_case(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Extension(caller): Extension<Caller>,
    Json(MoveMaterial { case }): Json<MoveMaterial>,
) -> Result<axum::Json<Material>, Problem> {
    if let Some(case) = &case {
        app.role_in_case(&caller, case).await?;
    } else {
        let principal = app.principal(&caller)?;
        let owner = app.read_state(|view| view.get_record::<Materials>(&id))?.and_then(|record| record.spec.owner);
        if !app.read_state(|view| principal.rights_outside_cases(view, None, owner.as_ref()))?.read {
            return Err(forbidden("outside a case, only its uploader would see the file: move it to another case"));
        }
    }
    app.group.propose_by(by, Command::MoveToCase { material: id.clone(), case }).await?.into_result()?;
    app.control.description_changed(&id);
    Ok(json_for(&client, app.local_material(&id)?))
}

pub(super) async fn trash(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    app.group.propose_by(by, Command::TrashMaterial { material: id.clone() }).await?.into_result()?;
    Ok(json_for(&client, app.local_material(&id)?))
}

pub(super) async fn restore(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<Material>, Problem> {
    app.group.propose_by(by, Command::RestoreMaterial { material: id.clone() }).await?.into_result()?;
    Ok(json_for(&client, app.local_material(&id)?))
}
