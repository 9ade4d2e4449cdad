//! `DELETE` of materials and cases, and `/v1/deletions`.

use crate::{
    core::{
        access::Subject,
        command::{Actor, Command},
        deletions::{
            commands::{DeletionCommand, Way},
            views::{self, Portion},
        },
        materials::records::{MaterialRecord, Materials},
        outcome::Outcome,
        spaces::records::CaseOrSpace,
        state::reader::TableReader as _,
    },
    http::{App, Shared, access::RequestActor, users::handlers::unexpected},
};
use axum::{
    Extension,
    extract::State,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    CaseId, Code, DeletionId, MaterialId, Problem,
    deletion::{DELETION_HEADER, DeleteOptions, Deletion, DeletionStep, DeletionsQuery},
    page::{Page, PageQuery},
};
use microtome_server::{
    auth::Caller,
    extract::{Path, Query},
};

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
    let mut page = app.read(|snapshot| views::list(snapshot.view, &subject, caller.name(), &query)).await?;
    if let Some(patient) = wanted.patient {
        page.items = app.read_state(|view| views::of_patient(view, page.items, &patient))?;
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
    let Portion { case, materials, next_cursor } =
        app.read(|snapshot| views::portion(snapshot.view, &subject, &id, query.cursor, false)).await?;
    app.step_through_deletion(by, DeletionCommand::Undo { case, materials }, next_cursor).await
}

pub(super) async fn purge(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(id): Path<DeletionId>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<DeletionStep>, Problem> {
    let Portion { case, materials, next_cursor } =
        app.read(|snapshot| views::portion(snapshot.view, &subject, &id, query.cursor, true)).await?;
    for material in &materials {
        app.require_known_holds(material)?;
    }
    app.step_through_deletion(by, DeletionCommand::Purge { case, materials }, next_cursor).await
}

impl App {
    /// Refuses what the state machine cannot know to refuse.
    pub(super) fn require_deletable(
        &self,
        id: &MaterialId,
        record: Option<&MaterialRecord>,
        way: &Way,
    ) -> Result<(), Problem> {
        if *way != Way::ForGood && record.is_some_and(|record| record.kept().is_some()) {
            return Err(Problem::new(Code::NotFound, format!("there is no material {id}")));
        }
        self.require_known_holds(id)
    }

    async fn step_through_deletion(
        &self,
        by: Option<Actor>,
        command: DeletionCommand,
        next_cursor: Option<String>,
    ) -> Result<axum::Json<DeletionStep>, Problem> {
        let Outcome::Step(mut step) = self.group.propose_by(by, Command::Deletion(command)).await?.into_result()?
        else {
            return Err(unexpected());
        };
        step.next_cursor = next_cursor;
        Ok(axum::Json(step))
    }

    /// Prepares the removal of a space in small commands, because each blocks the coordinators.
    pub(in crate::http) async fn take_kept_files_out(&self, space: &str) -> Result<(), Problem> {
        let place = CaseOrSpace::Space(space.to_owned());
        while self.read_state(|view| views::keeps_files_of(view, &place))? {
            let command = DeletionCommand::LeaveSpace { space: space.to_owned(), records: LEAVING_MAX };
            self.group.propose_by(None, Command::Deletion(command)).await?.into_result()?;
        }
        Ok(())
    }
}
