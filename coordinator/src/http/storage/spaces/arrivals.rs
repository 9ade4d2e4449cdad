//! What a sender asks and says about the files that it has sent.

use super::routes::space;
use crate::{
    core::{
        data::{
            commands::{arrivals::ArrivalCommand, command::Command},
            records::materials::arrival::Address,
        },
        laboratory::arrivals::repeats::Delivery,
        people::access::{Action, Resource, Subject},
    },
    http::{
        Shared,
        access::{RequestActor, Requires},
        list_problem,
        openapi::{
            common::page,
            handler_types::SchemaRef,
            route_declaration::{Operation, Parameter},
        },
        safekeeping::audit::clinical_data::Gives,
        validate,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, Problem,
    arrival::{ArrivedFiles, RenameFile, SentMaterials},
    limits::{FILE_KEY_LEN_MAX, PAGE_ITEMS_MAX},
    space::FilesQuery,
};
use serde_json::json;

pub(super) fn list_route() -> Operation {
    let prefix = SchemaRef::Inline(json!({ "type": "string", "maxLength": FILE_KEY_LEN_MAX }));
    Operation::get("/v1/spaces/{space}/arrivals", "listArrivals", "Lists what has arrived in a space")
        .handler(Requires::Space(Action::See), Gives::Names, list)
        .text("Has the files that the caller may read or has sent, and the caller's own that have left the space.")
        .with([space(), Parameter::query("prefix", "Filters by key prefix.", prefix)])
        .with(page())
        .returns(200, "A page.")
        .errors(&[Code::NotFound])
}

pub(super) fn rename_route() -> Operation {
    Operation::post("/v1/spaces/{space}/renames", "renameFile", "Gives a file another key")
        .handler(Requires::Space(Action::Upload), Gives::Recorded, rename)
        .text("A file that has left the space stays where it is, and is known by the new key from now on.")
        .with([space()])
        .example(json!({ "from": "inbox/a.svs", "to": "2026/a.svs", "blake3": "0".repeat(64) }))
        .returns_empty(204, "The file was renamed.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::PreconditionFailed, Code::Upgrading])
}

pub(super) fn lost_route() -> Operation {
    Operation::post("/v1/arrivals/lost", "findLostUploads", "Finds the caller's uploads that must be sent again")
        .handler(Requires::Cluster(Action::See), Gives::Names, lost)
        .example(json!({ "materials": [] }))
        .returns(200, "Those that have no verified copy. Deleted files are not among them.")
}

async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Path(space): Path<String>,
    Query(query): Query<FilesQuery>,
) -> Result<axum::Json<ArrivedFiles>, Problem> {
    // Like an administrator, an anonymous reader has no owner.
    app.require(&subject, Action::See, Resource::Cluster)?;
    if query.prefix.as_ref().is_some_and(|prefix| prefix.len() > FILE_KEY_LEN_MAX) {
        return Err(validate::bad_request(format!("prefix has more than {FILE_KEY_LEN_MAX} bytes")));
    }
    let space = app.stored_space(&caller, &space)?;
    app.require(&subject, Action::See, Resource::Folder(&space, query.prefix.as_deref().unwrap_or_default()))?;
    let page = app.scan(move |snapshot| Ok(snapshot.arrivals(&subject, &space, &query))).await?;
    page.map(axum::Json).map_err(list_problem)
}

async fn rename(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(space): Path<String>,
    Json(request): Json<RenameFile>,
) -> Result<StatusCode, Problem> {
    validate::file_key(&request.from)?;
    validate::file_key(&request.to)?;
    let space = app.stored_space(&caller, &space)?;
    let sender = subject.owner();
    let delivery = Delivery {
        address: Address::in_space(&space, &app.stored_key(&space, &request.from)?),
        sender: sender.as_ref(),
        blake3: &validate::blake3(&request.blake3)?,
        is_key_derived: true,
    };
    for (material, record) in app.read_state(|view| delivery.earlier(view))? {
        // The key that a file has left is its sender's alone.
        if record.spec.lineage.departed_from.is_some()
            || app.may(&subject, Action::Change, Resource::Material(&material, &record))?
        {
            let from = record.arrival().key.unwrap_or_default();
            let to = app.stored_key(&space, &request.to)?;
            app.group
                .propose_by(by, Command::Arrival(ArrivalCommand::Rename { material, from, to }))
                .await?
                .into_result()?;
            return Ok(StatusCode::NO_CONTENT);
        }
    }
    Err(Problem::new(
        Code::NotFound,
        format!("there is no file with this hash under '{}' that you may rename", request.from),
    ))
}

async fn lost(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Json(sent): Json<SentMaterials>,
) -> Result<axum::Json<SentMaterials>, Problem> {
    if sent.materials.len() > PAGE_ITEMS_MAX as usize {
        return Err(validate::bad_request(format!("ask about at most {PAGE_ITEMS_MAX} materials at once")));
    }
    let mut lost = SentMaterials::default();
    lost.materials = app.scan(move |snapshot| snapshot.lost_among(subject.owner().as_ref(), sent.materials)).await?;
    Ok(axum::Json(lost))
}
