//! `DELETE` of materials and cases, and `/v1/deletions`.

use crate::{
    core::{
        answers::deletions::{self, Chosen, Portion},
        data::{
            commands::{
                command::Command,
                deletions::{DeletionCommand, Way},
                outcome::Outcome,
            },
            records::{
                actor::Actor,
                materials::{MaterialRecord, Materials},
                spaces::CaseOrSpace,
            },
            state::reader::TableReader as _,
        },
        people::access::Subject,
        storage::trash::giving_way,
    },
    http::{
        App, Shared, access::RequestActor, people::users::handlers::unexpected, response_url_rewriting::json_for,
        safekeeping::audit::clinical_data::Reader, validate::bad_request,
    },
};
use axum::{
    Extension,
    extract::State,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    CaseId, Code, DeletionId, MaterialId, Problem, Timestamp,
    deletion::{DELETION_HEADER, DeleteOptions, Deletion, DeletionStep, DeletionsQuery, RestoreMaterials, Trash},
    limits::PAGE_ITEMS_MAX,
    material::Material,
    page::{Page, PageQuery},
};
use std::slice;

/// Number of kept files that one command takes out of a space.
const LEAVING_MAX: usize = 1_000;

pub(crate) async fn delete_material(
    State(app): Shared,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Query(options): Query<DeleteOptions>,
) -> Result<Response, Problem> {
    let way = way_of(options);
    let record = app.read_state(|view| view.get_record::<Materials>(&id))?;
    app.require_deletable(&id, record.as_ref(), &way)?;
    let command = Command::Deletion(DeletionCommand::DeleteFile { material: id, way });
    let outcome = app.group.propose_by(by, command).await?.into_result()?;
    app.control.notify_nodes(record.iter().flat_map(|record| &record.replicas).map(|replica| &replica.node));
    Ok(accepted(outcome))
}

/// The case's materials follow in the background.
pub(crate) async fn delete_case(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(case): Path<CaseId>,
    Query(options): Query<DeleteOptions>,
) -> Result<Response, Problem> {
    let command = Command::Deletion(DeletionCommand::DeleteCase { case, way: way_of(options) });
    Ok(accepted(app.group.propose_by(by, command).await?.into_result()?))
}

pub(super) fn way_of(options: DeleteOptions) -> Way {
    match options {
        DeleteOptions { for_good: Some(true), .. } => Way::ForGood,
        DeleteOptions { with: Some(deletion), .. } => Way::With(deletion),
        DeleteOptions { apart: Some(true), .. } => Way::Apart,
        _ => Way::Recent,
    }
}

fn accepted(outcome: Outcome) -> Response {
    match outcome {
        Outcome::Deleted { deletion: Some(id) } => {
            (StatusCode::ACCEPTED, [(DELETION_HEADER, id.to_string())]).into_response()
        }
        _ => StatusCode::ACCEPTED.into_response(),
    }
}

pub(super) async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Query(wanted): Query<DeletionsQuery>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Deletion>>, Problem> {
    let space = wanted.space.map(|space| app.stored_space(&caller, &space)).transpose()?;
    let mut page =
        app.read(|snapshot| deletions::list(snapshot.view, &subject, caller.name(), space.as_deref(), &query)).await?;
    if let Some(patient) = wanted.patient {
        page.items = app.read_state(|view| deletions::of_patient(view, page.items, &patient))?;
    }
    Ok(axum::Json(page))
}

pub(super) async fn undo(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<DeletionId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<DeletionStep>, Problem> {
    let Portion { case, materials, next_cursor, loss } = app.portion(&subject, &id, query, false).await?;
    let mut step = app.step_through_deletion(by, DeletionCommand::Undo { case, materials }).await?;
    step.remarks.extend(loss);
    step.next_cursor = next_cursor;
    Ok(axum::Json(step))
}

pub(super) async fn restore(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(RestoreMaterials { materials, replace }): Json<RestoreMaterials>,
) -> Result<axum::Json<DeletionStep>, Problem> {
    if materials.len() > PAGE_ITEMS_MAX as usize {
        return Err(bad_request(format!("{} files: at most {PAGE_ITEMS_MAX} at once", materials.len())));
    }
    app.group.linearize().await?;
    let Chosen { removed, hidden, overwriting, keyless, mut refused } =
        app.read_state(|view| deletions::choose(view, &subject, materials))?;
    let wanted = removed.len();
    let mut step =
        app.step_through_deletion(by.clone(), DeletionCommand::Undo { case: None, materials: removed }).await?;
    // A result that has returned with its input is back too.
    step.done = wanted.saturating_sub(step.refused.len()) as u64;
    for material in hidden {
        let command = Command::RestoreMaterial { material: material.clone() };
        match app.group.propose_by(by.clone(), command).await?.into_result() {
            Ok(_) => step.done += 1,
            Err(problem) => refused.push(format!("{material}: {problem}")),
        }
    }
    if replace {
        let mut swaps = app.step_through_deletion(by, DeletionCommand::TakeKeysBack { materials: overwriting }).await?;
        step.remarks.append(&mut swaps.remarks);
        step.done = step.done.max(swaps.done);
        refused.append(&mut swaps.refused);
    } else {
        refused.extend(keyless.iter().map(|id| {
            format!(
                "{id} was overwritten, and is held outside the trash: 'materials undo {id} --replace' gives it its path"
            )
        }));
    }
    step.refused.append(&mut refused);
    Ok(axum::Json(step))
}

pub(super) async fn materials(
    State(app): Shared,
    reader: Reader,
    client: ClientAddresses,
    Extension(subject): Extension<Subject>,
    Path(id): Path<DeletionId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Material>>, Problem> {
    let Portion { materials, next_cursor, .. } = app.portion(&subject, &id, query, false).await?;
    let items = app.read_local(|snapshot| snapshot.present_removed(&subject, &materials))?;
    reader.got_files(&items);
    Ok(json_for(&client, Page { items, next_cursor }))
}

pub(super) async fn trash(State(app): Shared) -> Result<axum::Json<Trash>, Problem> {
    app.group.linearize().await?;
    app.read_state(|view| giving_way::trash(view, Timestamp::now())).map(axum::Json)
}

pub(super) async fn purge(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<DeletionId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<DeletionStep>, Problem> {
    let Portion { case, materials, next_cursor, .. } = app.portion(&subject, &id, query, true).await?;
    for material in &materials {
        app.require_known_holds(material)?;
    }
    let mut step = app.step_through_deletion(by, DeletionCommand::Purge { case, materials }).await?;
    step.next_cursor = next_cursor;
    Ok(axum::Json(step))
}

impl App {
    /// For a caller who may see the file in the trash.
    pub(in crate::http) fn material_even_in_trash(&self, id: &MaterialId) -> Result<Material, Problem> {
        let mut found =
            self.read_local(|snapshot| snapshot.present_removed(&Subject::anonymous(), slice::from_ref(id)))?;
        found.pop().ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    /// Refuses what the state machine cannot know to refuse.
    pub(super) fn require_deletable(
        &self,
        id: &MaterialId,
        record: Option<&MaterialRecord>,
        way: &Way,
    ) -> Result<(), Problem> {
        if *way != Way::ForGood
            && let Some(removal) = record.and_then(MaterialRecord::removal)
        {
            let detail = format!("{id} is in the trash already, as a part of {}", removal.deletion);
            return Err(Problem::new(Code::NotFound, detail));
        }
        self.require_known_holds(id)
    }

    async fn portion(
        &self,
        subject: &Subject,
        id: &DeletionId,
        query: PageQuery,
        for_good: bool,
    ) -> Result<Portion, Problem> {
        self.read(|snapshot| deletions::portion(snapshot.view, subject, Timestamp::now(), id, query, for_good)).await
    }

    async fn step_through_deletion(
        &self,
        by: Option<Actor>,
        command: DeletionCommand,
    ) -> Result<DeletionStep, Problem> {
        match self.group.propose_by(by, Command::Deletion(command)).await?.into_result()? {
            Outcome::Step(step) => Ok(step),
            _ => Err(unexpected()),
        }
    }

    /// Prepares the removal of a space in small commands, because each blocks the coordinators.
    pub(in crate::http) async fn take_kept_files_out(&self, space: &str) -> Result<(), Problem> {
        let place = CaseOrSpace::Space(space.to_owned());
        while self.read_state(|view| deletions::keeps_files_of(view, &place))? {
            let command = DeletionCommand::LeaveSpace { space: space.to_owned(), records: LEAVING_MAX };
            self.group.propose_by(None, Command::Deletion(command)).await?.into_result()?;
        }
        Ok(())
    }
}
