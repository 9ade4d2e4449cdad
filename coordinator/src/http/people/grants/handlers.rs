//! Lists and ends grants.

use crate::{
    core::{
        answers::grants::{leftovers, list},
        data::{
            commands::{accounts::AccountCommand, command::Command},
            records::accounts::Sessions,
            state::reader::TableReader as _,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{Shared, access::RequestActor, laboratory::shares},
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::extract::Path;
use microtome_proto::{
    Code, Problem, Timestamp, UserId,
    grant::{Grant, Leftover},
    page::Page,
};

pub(super) async fn list(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Page<Grant>>, Problem> {
    let items = app.scan(move |snapshot| list::list(snapshot.view, &subject, Timestamp::now())).await?;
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
