//! Finds and moves the copies of another site's files.

use crate::{
    core::{
        data::commands::{arrivals::ArrivalCommand, command::Command},
        people::access::{Action, Resource, Subject},
    },
    http::{
        Shared,
        access::{RequestActor, Requires},
        openapi::{
            common::material,
            route_declaration::{Operation, Parameter},
        },
        response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::{Gives, Reader},
        validate,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Json, Path, Query},
};
use microtome_proto::{Code, LastingId, MaterialId, Problem, arrival::FollowOriginal, material::Material, page::Page};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

#[derive(Deserialize, JsonSchema)]
struct CopiesQuery {
    /// The original's identity.
    identity: Option<LastingId>,
    /// Adds the files in the trash that have this hash, because the copies of earlier versions have their own identity.
    blake3: Option<String>,
    /// The space of those files. Without it, they are in cases.
    space: Option<String>,
}

pub(super) fn find_route() -> Operation {
    Operation::get("/v1/copies", "findCopies", "Finds the copies of another site's file")
        .handler(Requires::Cluster(Action::See), Gives::Recorded, find)
        .with(Parameter::fields_of::<CopiesQuery>())
        .returns(200, "Those that the caller may read, wherever they are. None without an identity.")
}

pub(super) fn follow_route() -> Operation {
    Operation::post("/v1/materials/{id}/follow", "followOriginal", "Moves a copy like its original")
        .handler(Requires::Material(Action::Move), Gives::Recorded, follow)
        .text("Unlike other moves, this is no decision of a person.")
        .with([material()])
        .example(json!({ "case": "case-1" }))
        .returns_empty(204, "The copy is in that case.")
        .errors(&[Code::NotFound, Code::Conflict, Code::Gone, Code::Upgrading])
}

async fn find(
    State(app): Shared,
    reader: Reader,
    client: ClientAddresses,
    Extension(subject): Extension<Subject>,
    Query(query): Query<CopiesQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let items = match query.identity {
        Some(identity) => {
            app.scan(move |snapshot| {
                snapshot.copies(&subject, &identity, query.blake3.as_deref(), query.space.as_deref())
            })
            .await?
        }
        None => Vec::new(),
    };
    reader.got_files(&items);
    Ok(json_for(&client, Page { items, next_cursor: None }))
}

async fn follow(
    State(app): Shared,
    Path(material): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Extension(subject): Extension<Subject>,
    Json(request): Json<FollowOriginal>,
) -> Result<StatusCode, Problem> {
    if let Some(marker) = &request.replicated_from {
        validate::name("replicated_from", marker)?;
    }
    app.require(&subject, Action::Upload, Resource::Case(&request.case))?;
    app.group.propose_by(by, Command::Arrival(ArrivalCommand::Follow { material, request })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}
