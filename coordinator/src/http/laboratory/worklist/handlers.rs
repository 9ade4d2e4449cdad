//! Assigns cases, and reads and writes notes.

use crate::{
    core::{
        answers::worklist,
        data::{
            commands::{command::Command, edited::Edited, intake::IntakeCommand, worklist::WorklistCommand},
            records::{
                actor::Actor,
                annotations::AnnotationsById,
                worklist::{NoteContent, Notes, SlideReaders, Topic},
            },
            state::reader::TableReader as _,
        },
        people::{
            access::{Action, Subject},
            owners::owner_of,
        },
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        joint_changes::Seen,
        repeatable_request::RepeatableRequest,
        safekeeping::audit::clinical_data::{READ_NOTES, Reader},
        validate,
    },
};
use axum::{
    Extension,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    CaseId, Code, MaterialId, Problem, UserId,
    intake::SLIDES_MAX,
    note::{CreateNote, Note, NoteNotice},
    worklist::{Colleague, ColleaguesQuery, PatchAssignment},
};
use serde_json::json;

pub(super) async fn assign(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Path(case): Path<CaseId>,
    seen: Seen,
    Json(patch): Json<PatchAssignment>,
) -> Result<StatusCode, Problem> {
    if patch.expected_slides.flatten().is_some_and(|slides| !(1..=SLIDES_MAX).contains(&(slides as usize))) {
        return Err(validate::bad_request(format!("a case can expect 1 to {SLIDES_MAX} slides")));
    }
    let mut commands = Vec::new();
    if let Some(name) = patch.assignee {
        let assignee = name.map(|name| participant(&app, &name, &Topic::Case(case.clone()))).transpose()?;
        commands.push(Command::Worklist(WorklistCommand::Assign { case: case.clone(), assignee }));
    }
    if let Some(slides) = patch.expected_slides {
        commands.push(Command::Intake(IntakeCommand::Expect { case: case.clone(), slides }));
    }
    if let Some(priority) = patch.priority {
        commands.push(Command::Worklist(WorklistCommand::SetPriority { case: case.clone(), priority }));
    }
    app.propose_edit(by, Edited::Case(case), seen, commands).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn notes(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Path(id): Path<String>,
) -> Result<axum::Json<Vec<Note>>, Problem> {
    let topic = topic(&app, &subject, &id)?;
    let notes = app.read_state(|view| worklist::notes(view, &topic))?;
    if !notes.is_empty() {
        reader.got_all(READ_NOTES, [id.as_str()]);
    }
    Ok(axum::Json(notes))
}

pub(super) async fn add_note(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(actor): RequestActor,
    Path(id): Path<String>,
    headers: HeaderMap,
    Json(note): Json<CreateNote>,
) -> Result<StatusCode, Problem> {
    let topic = topic(&app, &app.subject(&caller)?, &id)?;
    validate::prose("a note", &note.text)?;
    let request = RepeatableRequest::begin(&app, &caller, &headers, json!(["add_note", id, note])).await?;
    let CreateNote { text, annotation, to } = note;
    if let Some(annotation) = &annotation {
        let version = match &topic {
            Topic::Material(id) => {
                app.read_state(|view| view.get_record::<AnnotationsById>(&(id.clone(), annotation.clone())))?
            }
            Topic::Case(_) => None,
        };
        version.ok_or_else(|| validate::bad_request(format!("{id} has no such annotation: wait until it is saved")))?;
    }
    let to = to.map(|name| participant(&app, &name, &topic)).transpose()?;
    let (by, account) = (app.recorded_name(&caller)?, app.account_of(&caller)?);
    let signature = app
        .read_state(|view| worklist::person(view, account))?
        .map_or_else(|| by.clone(), |user| user.display_name.unwrap_or(user.name));
    let content = NoteContent { text, by, signature, annotation, to };
    request.propose(&app, actor, Command::Worklist(WorklistCommand::AddNote { topic, content })).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn delete_note(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path((id, number)): Path<(String, u64)>,
) -> Result<StatusCode, Problem> {
    let topic = topic(&app, &subject, &id)?;
    let note = app
        .read_state(|view| view.get_record::<Notes>(&(topic.clone(), number)))?
        .ok_or_else(|| Problem::new(Code::NotFound, format!("{id} has no note {number}")))?;
    if note.content.by != app.recorded_name(&caller)? && !subject.sees_everything() {
        return Err(forbidden("only its author and the cluster's administrators may delete a note"));
    }
    propose(&app, by, WorklistCommand::DeleteNote { topic, number }).await
}

pub(super) async fn notices(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
) -> Result<axum::Json<Vec<NoteNotice>>, Problem> {
    let user = app.account_of(&caller)?;
    let notices =
        user.map_or(Ok(Vec::new()), |user| app.read_state(|view| worklist::notices(view, &subject, &user)))?;
    reader.got_all(READ_NOTES, notices.iter().map(|notice| notice.on.as_str()));
    Ok(axum::Json(notices))
}

pub(super) async fn dismiss_notice(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(number): Path<u64>,
) -> Result<StatusCode, Problem> {
    let Some(user) = app.account_of(&caller)? else { return Ok(StatusCode::NO_CONTENT) };
    propose(&app, None, WorklistCommand::DismissNotice { user, number }).await
}

pub(super) async fn colleagues(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Query(query): Query<ColleaguesQuery>,
) -> Result<axum::Json<Vec<Colleague>>, Problem> {
    let found = app.read_state(|view| match &query.space {
        Some(space) => worklist::colleagues_in_space(view, &subject, space),
        None => worklist::colleagues(view, &subject),
    })?;
    Ok(axum::Json(found))
}

pub(super) async fn mark_seen(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(material): Path<MaterialId>,
) -> Result<StatusCode, Problem> {
    let reader = app.recorded_name(&caller)?;
    if app.read_state(|view| view.get_record::<SlideReaders>(&(material.clone(), reader.clone())))?.is_some() {
        return Ok(StatusCode::NO_CONTENT);
    }
    propose(&app, None, WorklistCommand::MarkSeen { material, reader }).await
}

async fn propose(app: &App, by: Option<Actor>, command: WorklistCommand) -> Result<StatusCode, Problem> {
    app.group.propose_by(by, Command::Worklist(command)).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

/// Checks the rights again, because the guard of materials lets the id of a case through.
fn topic(app: &App, subject: &Subject, id: &str) -> Result<Topic, Problem> {
    let topic = Topic::parse(id).ok_or_else(|| validate::bad_request("the path has no valid id".to_owned()))?;
    let allowed = app.read_state(|view| worklist::name_if_allowed(view, subject, Action::Annotate, &topic))?;
    allowed.map(|_| topic).ok_or_else(|| Problem::new(Code::NotFound, format!("there is no {id}")))
}

/// Finds a user who may work on the topic. The refusal does not tell whether the user exists.
fn participant(app: &App, name: &str, topic: &Topic) -> Result<UserId, Problem> {
    validate::name("user", name)?;
    let found = app.read_state(|view| {
        let Some(user) = worklist::person(view, worklist::user_by_name_or_id(view, name)?)? else { return Ok(None) };
        let subject = Subject::of_owner(view, Some(&owner_of(&user.id)))?;
        Ok(worklist::name_if_allowed(view, &subject, Action::Annotate, topic)?.map(|_| user.id))
    })?;
    found.ok_or_else(|| {
        validate::bad_request(format!(
            "{name} is not among those who work on {}: add them to its team first",
            topic.id()
        ))
    })
}
