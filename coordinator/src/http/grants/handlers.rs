//! Lists and ends grants, and creates guest links.

use crate::{
    core::{
        access::{Action, Resource, Subject},
        accounts::{commands::AccountCommand, records::Sessions},
        command::Command,
        grants::{leftovers, views},
        shares::{commands::ShareCommand, records::ShareRecord, views::policy},
        state::reader::TableReader as _,
    },
    http::{
        Shared,
        access::{RequestActor, forbidden},
        accounts::tokens::lifetime_s,
        shares,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_proto::{
    Code, MaterialId, Problem, ShareId, Timestamp, UserId,
    grant::{Grant, Leftover},
    page::Page,
    share::ShareTarget,
    token::{CreateToken, Grantor, IssuedToken, Parent},
};
use microtome_server::{
    auth::{Caller, token_hash},
    extract::{Json, Path},
};

pub(super) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Page<Grant>>, Problem> {
    let items = app.scan(move |snapshot| views::list(snapshot.view, &subject, Timestamp::now())).await?;
    Ok(axum::Json(Page { items, next_cursor: None }))
}

pub(crate) async fn leftovers(
    State(app): Shared,
    Path(id): Path<UserId>,
) -> Result<axum::Json<Vec<Leftover>>, Problem> {
    if app.read(|snapshot| snapshot.user(&id)).await?.is_none() {
        return Err(Problem::new(Code::NotFound, format!("there is no user {id}")));
    }
    app.scan(move |snapshot| leftovers::list(snapshot.view, &id, Timestamp::now())).await.map(axum::Json)
}

pub(super) async fn end(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    by: RequestActor,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    if let Ok(share) = id.parse() {
        return shares::handlers::revoke(State(app), Extension(subject), by, Path(share)).await;
    }
    let missing = || Problem::new(Code::NotFound, format!("there is no grant '{id:.60}' that you may end"));
    let session = id.parse().map_err(|_| missing())?;
    let user = app.read(|snapshot| snapshot.view.get_record::<Sessions>(&session)).await?.ok_or_else(missing)?.user;
    if !app.may(&subject, Action::Change, Resource::User(&user))? {
        return Err(missing());
    }
    app.group.propose_by(by.0, Command::Account(AccountCommand::EndSession { user, session })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn create_guest_link(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<MaterialId>,
    body: Option<Json<CreateToken>>,
) -> Result<(StatusCode, axum::Json<IssuedToken>), Problem> {
    let (seconds, share) = (lifetime_s(body)?, ShareId::from_random(rand::random()));
    let record =
        ShareRecord { is_guest_link: true, ..app.new_share(&caller, ShareTarget::Material(id.clone()), seconds)? };
    let hide = app.read(|snapshot| policy(snapshot.view, &subject, &record)).await??;
    if !hide.is_nothing() {
        return Err(forbidden(&format!(
            "links to {id} must hide the {hide}, which a guest link cannot: share the file instead"
        )));
    }
    let parent = Parent { share: Some(share.clone()), ..app.parent(&caller)? };
    let issued = app.auth.material_token(&caller, &Grantor { parent, ..caller.grantor() }, &id, seconds)?;
    let record = Box::new(ShareRecord { token_hash: token_hash(&issued.token), ..record });
    app.group.propose_by(by, Command::Share(ShareCommand::Create { share, record })).await?.into_result()?;
    Ok((StatusCode::CREATED, axum::Json(issued)))
}
