//! `/v1/holds`.

use crate::{
    core::{
        answers::holds,
        data::commands::{command::Command, holds::HoldCommand},
    },
    http::{
        Shared, access::RequestActor, response_url_rewriting::json_for, safekeeping::audit::clinical_data::Reader,
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Query},
};
use microtome_proto::{
    Problem, Timestamp,
    hold::{ChangePlaceHold, PlaceHold},
    material::Material,
    page::{Page, PageQuery},
};

pub(super) async fn places(
    State(app): Shared,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<PlaceHold>>, Problem> {
    app.read(|snapshot| holds::places(snapshot.view, &query)).await.map(axum::Json)
}

pub(super) async fn files(
    State(app): Shared,
    reader: Reader,
    client: ClientAddresses,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let page = app.read(|snapshot| holds::files(&snapshot, Timestamp::now(), &query)).await?;
    reader.got_files(&page.items);
    Ok(json_for(&client, page))
}

pub(super) async fn change(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Json(change): Json<ChangePlaceHold>,
) -> Result<axum::Json<PlaceHold>, Problem> {
    if let Some(reason) = &change.legal_hold {
        validate::name("legal_hold", reason)?;
    }
    app.group.linearize().await?;
    let place = app.place_named(&caller, change.case.as_ref(), change.space.as_deref())?;
    let command = Command::Hold(HoldCommand::Change { place: place.clone(), change });
    app.group.propose_by(by, command).await?.into_result()?;
    app.read_state(|view| holds::of_place(view, &place)).map(axum::Json)
}
