//! `POST /v1/uploads/{id}/move`: a sender whose node does not answer asks for another.

use super::handlers::upload_url;
use crate::{
    control::upload_moves::UploadPlace,
    core::{
        data::{records::materials::Materials, state::reader::TableReader as _},
        people::access::{Action, Subject},
        storage::placement::node_preference::NodePreference,
    },
    http::{Shared, access::forbidden, validate::bad_request},
};
use axum::{
    Extension,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    auth::{Caller, set_redirect_token},
    extract::{Path, Query},
};
use microtome_proto::{Code, MaterialId, Problem, material::CreateMaterial};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize)]
pub(crate) struct MoveQuery {
    node: Option<String>,
    zone: Option<String>,
    label: Option<String>,
}

pub(crate) async fn move_upload(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Path(id): Path<MaterialId>,
    Query(query): Query<MoveQuery>,
) -> Result<Response, Problem> {
    app.group.linearize().await?;
    let record = match app.read_state(|view| view.get_record::<Materials>(&id))? {
        Some(record) if !record.is_deleted() && caller.owns(record.spec.owner.as_ref()) => record,
        _ => return Err(Problem::new(Code::NotFound, format!("there is no upload of {id}"))),
    };
    if caller.ticket().is_some() {
        app.require_on(&subject, Action::Upload, &id)?;
        if query.node.is_some() || query.zone.is_some() || query.label.is_some() {
            return Err(forbidden("a ticket does not choose the upload's node: leave out 'node', 'zone' and 'label'"));
        }
    }
    if record.is_partial() || record.pending_parts().is_some() {
        return Err(Problem::new(Code::Conflict, "an upload in parts cannot move: upload the file again"));
    }
    let wishes = CreateMaterial { node: query.node, zone: query.zone, label: query.label, ..CreateMaterial::default() };
    let preference = NodePreference::from_request(&wishes).map_err(bad_request)?;
    // A new leader does not know how much has arrived.
    let received = app.local_material(&id)?.replicas.iter().find_map(|replica| replica.offset).unwrap_or(record.size);
    let control = Arc::clone(&app.control);
    let material = id.clone();
    // A sender that hangs up must not leave the upload on a node that has not heard of it.
    let moving = tokio::spawn(async move { control.leave_absent_node(&material, received, preference).await });
    let status = match moving.await.map_err(|error| Problem::new(Code::Internal, error.to_string()))?? {
        UploadPlace::Unchanged => StatusCode::NO_CONTENT,
        UploadPlace::Awaited => StatusCode::ACCEPTED,
        UploadPlace::Moved => StatusCode::CREATED,
    };
    let mut response = (status, [(header::LOCATION, upload_url(&app.local_material(&id)?)?)]).into_response();
    if let Some(ticket) = caller.reusable_ticket() {
        set_redirect_token(ticket, &mut response)?;
    }
    Ok(response)
}
