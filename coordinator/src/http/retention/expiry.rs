//! `/v1/expiry`.

use crate::{
    core::{
        access::{Action, Resource, Subject},
        retention::place_rule::next_step,
        spaces::records::CaseOrSpace,
    },
    http::{Shared, access::RequestActor, validate::bad_request},
};
use axum::{Extension, extract::State};
use microtome_proto::{
    Problem, Timestamp,
    expiry::{ApplyExpiry, ExpiryChanges, FILES_PER_STEP},
};
use microtome_server::{auth::Caller, extract::Json};

pub(super) async fn apply(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(request): Json<ApplyExpiry>,
) -> Result<axum::Json<ExpiryChanges>, Problem> {
    if request.materials.len() > FILES_PER_STEP {
        return Err(bad_request(format!("name at most {FILES_PER_STEP} materials at once")));
    }
    app.group.linearize().await?;
    let place = app.place_named(&caller, request.case.as_ref(), request.space.as_deref())?;
    match &place {
        CaseOrSpace::Case(id) => app.require(&subject, Action::Read, Resource::Case(id))?,
        CaseOrSpace::Space(name) => app.require_in(&subject, Action::Read, name)?,
    }
    let (changes, commands) = app.read_state(|view| next_step(view, &subject, Timestamp::now(), &place, &request))?;
    if request.apply {
        app.propose_together(by, commands).await?;
    }
    Ok(axum::Json(changes))
}
