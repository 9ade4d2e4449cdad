//! Reads and changes annotations.

use crate::{
    core::{
        data::{
            commands::{
                annotations::{AnnotationEdit, AnnotationEdits},
                command::Command,
                outcome::Outcome,
            },
            records::{
                actor::Actor,
                annotations::{AnnotationHistory, Annotations},
                materials::{MaterialRecord, Materials},
            },
            state::reader::TableReader as _,
        },
        laboratory::annotations::pages,
        people::{
            access::{Action, Resource, Subject},
            owners::subject_name,
        },
    },
    http::{
        App, Shared,
        access::{RequestActor, forbidden},
        on_other_thread,
        people::users::handlers::unexpected,
        safekeeping::audit::clinical_data::{READ_ANNOTATIONS, Reader},
        validate,
    },
};
use axum::{Extension, extract::State};
use microtome_annotation::repair_stored;
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Code, MaterialId, Problem,
    annotation::{
        AnnotationChange, AnnotationPage, AnnotationQuery, ChangeAnnotations, ChangedAnnotations, check_feature,
    },
    limits::ANNOTATION_CHANGES_MAX,
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize, JsonSchema)]
pub(super) struct RepairQuery {
    /// Replaces outlines that cross or overlap by the area that analyses take.
    repaired: Option<bool>,
}

pub(super) async fn list(
    State(app): Shared,
    reader: Reader,
    Extension(subject): Extension<Subject>,
    Path(id): Path<MaterialId>,
    Query(query): Query<AnnotationQuery>,
    Query(RepairQuery { repaired }): Query<RepairQuery>,
) -> Result<axum::Json<AnnotationPage>, Problem> {
    let may_change = app.may(&subject, Action::Annotate, Resource::Material(&id, &annotated_material(&app, &id)?))?;
    let since = query.since.unwrap_or(0);
    let wants_history = query.history.unwrap_or(false);
    // A comment that was deleted before sharing a link must stay hidden.
    if wants_history && !may_change {
        return Err(forbidden("only those who may change annotations see their earlier versions"));
    }
    let page = if wants_history { pages::page::<AnnotationHistory> } else { pages::page::<Annotations> };
    let page = app.read_state(|view| page(view, &id, since, may_change))?;
    if !page.items.is_empty() {
        reader.got_all(READ_ANNOTATIONS, [id.as_str()]);
    }
    if repaired == Some(true) { repaired_page(page).await } else { Ok(axum::Json(page)) }
}

pub(in crate::http) async fn repaired_page(mut page: AnnotationPage) -> Result<axum::Json<AnnotationPage>, Problem> {
    if page.items.is_empty() {
        return Ok(axum::Json(page));
    }
    on_other_thread(move || {
        page.items.iter_mut().filter_map(|item| item.feature.as_mut()).for_each(repair_stored);
        Ok(axum::Json(page))
    })
    .await
}

pub(super) async fn change(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(id): Path<MaterialId>,
    RequestActor(by): RequestActor,
    Json(ChangeAnnotations { changes }): Json<ChangeAnnotations>,
) -> Result<axum::Json<ChangedAnnotations>, Problem> {
    annotated_material(&app, &id)?;
    let edits = validated_all(changes)?;
    let versions = propose(&app, by, AnnotationEdits { material: id, author: author(&app, &caller)?, edits }).await?;
    Ok(axum::Json(ChangedAnnotations { versions }))
}

pub(super) fn author(app: &App, caller: &Caller) -> Result<String, Problem> {
    let name = app.recorded_name(caller)?;
    app.read_state(|view| subject_name(view, &name))
}

pub(in crate::http) async fn propose(
    app: &App,
    by: Option<Actor>,
    edits: AnnotationEdits,
) -> Result<Vec<Option<u64>>, Problem> {
    match app.group.propose_by(by, Command::Annotate(edits)).await?.into_result()? {
        Outcome::Annotated { versions } => Ok(versions),
        _ => Err(unexpected()),
    }
}

pub(in crate::http) fn validated_all(changes: Vec<AnnotationChange>) -> Result<Vec<AnnotationEdit>, Problem> {
    if changes.len() > ANNOTATION_CHANGES_MAX {
        return Err(validate::bad_request(format!("send at most {ANNOTATION_CHANGES_MAX} changes in one request")));
    }
    changes.into_iter().map(validated).collect()
}

fn validated(AnnotationChange { id, replaces, feature }: AnnotationChange) -> Result<AnnotationEdit, Problem> {
    validate::name("id", &id)?;
    if let Some(Err(reason)) = feature.as_ref().map(check_feature) {
        return Err(validate::bad_request(format!("the annotation '{id}' is not valid: {reason}")));
    }
    Ok(AnnotationEdit { id, replaces, feature: feature.map(|feature| Value::Object(feature).to_string()) })
}

pub(in crate::http) fn annotated_material(app: &App, id: &MaterialId) -> Result<MaterialRecord, Problem> {
    let record = app
        .read_state(|view| view.get_record::<Materials>(id))?
        .filter(|record| !record.is_deleted() && !record.is_partial());
    record.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
}
