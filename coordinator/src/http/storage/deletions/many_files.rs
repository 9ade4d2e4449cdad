//! `POST /v1/deletions`: deletes many files. Each gets the log entry of a single `DELETE`, but they share the syncs.

use super::handlers::way_of;
use crate::{
    core::{
        changes::removal::may_enter_trash,
        compute::results::dependents::Dependents,
        data::{
            commands::{
                command::Command,
                deletions::{DeletionCommand, Way},
                outcome::Outcome,
            },
            records::{actor::Actor, materials::Materials},
            state::reader::TableReader as _,
        },
        laboratory::arrivals::lookup::successor,
        people::access::{Action, Resource, Subject},
    },
    http::{App, Shared, access::RequestActor, on_other_thread, validate::bad_request},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::extract::{Json, Query};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    deletion::{DeleteMaterials, DeleteOptions, DeletedMaterial},
    limits::PAGE_ITEMS_MAX,
};
use std::{collections::BTreeSet, sync::Arc};

/// Other writes wait for so many.
const ENTRIES_AT_ONCE: usize = 250;

/// A file of the request, as it was before anything was deleted.
struct Doomed {
    id: MaterialId,
    fate: DeletedMaterial,
    may_enter_trash: bool,
    holders: Vec<NodeId>,
}

pub(super) async fn delete(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Query(options): Query<DeleteOptions>,
    Json(DeleteMaterials { materials, .. }): Json<DeleteMaterials>,
) -> Result<axum::Json<Vec<DeletedMaterial>>, Problem> {
    if materials.len() > PAGE_ITEMS_MAX as usize {
        return Err(bad_request(format!("{} files: at most {PAGE_ITEMS_MAX} at once", materials.len())));
    }
    app.group.linearize().await?;
    let mut way = way_of(options);
    let examining = {
        let app = Arc::clone(&app);
        let way = way.clone();
        on_other_thread(move || Ok(materials.into_iter().map(|id| examine(&app, &subject, id, &way)).collect()))
    };
    let mut files: Vec<Doomed> = examining.await?;
    let mut allowed: Vec<_> = files.iter_mut().filter(|file| file.fate.problem.is_none()).collect();
    while !allowed.is_empty() {
        let mut count = allowed.len().min(ENTRIES_AT_ONCE);
        // The file that begins a deletion gives it the id with which the others join.
        if way == Way::Apart
            && let Some(first) = allowed[..count].iter().position(|file| file.may_enter_trash)
        {
            count = first + 1;
        }
        delete_now(&app, by.as_ref(), &mut allowed[..count], &way).await?;
        if way == Way::Apart
            && let Some(deletion) = &allowed[count - 1].fate.deletion
        {
            way = Way::With(deletion.clone());
        }
        allowed.drain(..count);
    }
    app.control.notify_nodes(files.iter().flat_map(|file| &file.holders).collect::<BTreeSet<_>>());
    Ok(axum::Json(files.into_iter().map(|file| file.fate).collect()))
}

fn examine(app: &App, subject: &Subject, id: MaterialId, way: &Way) -> Doomed {
    let mut file = Doomed { id, fate: DeletedMaterial::default(), may_enter_trash: false, holders: Vec::new() };
    file.fate.problem = admit(app, subject, &mut file, way).err();
    file
}

fn admit(app: &App, subject: &Subject, file: &mut Doomed, way: &Way) -> Result<(), Problem> {
    let id = &file.id;
    let record = app.read_state(|view| view.get_record::<Materials>(id))?;
    let resource = record.as_ref().map_or(Resource::MissingMaterial(id), |record| Resource::Material(id, record));
    app.require(subject, Action::Delete, resource)?;
    app.require_deletable(id, record.as_ref(), way)?;
    if app.read_state(|view| successor(view, id))?.is_some() {
        let detail = format!("{id} is an earlier id of a file: use the id from 'microtome materials show {id}'");
        return Err(Problem::new(Code::Conflict, detail));
    }
    let record = record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))?;
    file.fate.results = app.read_state(|view| Dependents::of(view, id, &record))?.counts(Timestamp::now());
    file.fate.is_in_source = record.source.is_some();
    file.may_enter_trash = app.read_state(|view| may_enter_trash(view, id, &record))?;
    file.holders = record.replicas.into_iter().map(|replica| replica.node).collect();
    Ok(())
}

async fn delete_now(app: &App, by: Option<&Actor>, files: &mut [&mut Doomed], way: &Way) -> Result<(), Problem> {
    let command =
        |id: &MaterialId| Command::Deletion(DeletionCommand::DeleteFile { material: id.clone(), way: way.clone() });
    let commands: Vec<_> = files.iter().map(|file| command(&file.id)).collect();
    for (file, outcome) in files.iter_mut().zip(app.group.propose_all_by(by, &commands).await?) {
        match outcome.into_result() {
            Ok(Outcome::Deleted { deletion }) => file.fate.deletion = deletion,
            other => file.fate.problem = other.err(),
        }
    }
    Ok(())
}
