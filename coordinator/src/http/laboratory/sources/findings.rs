//! Lists what scans have left out or doubt, and takes the answers.

use crate::{
    core::{
        changes::sources::answers::refusal, data::commands::sources::SourceCommand,
        laboratory::sources::findings::findings,
    },
    http::{Shared, access::RequestActor, validate},
};
use axum::{Extension, extract::State};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path, Query},
};
use microtome_proto::{
    Problem,
    limits::{PAGE_ITEMS_DEFAULT, PAGE_ITEMS_MAX, SOURCE_ANSWERS_MAX},
    page::{Page, PageQuery},
    source_findings::{AnswerFindings, AnsweredFindings, Finding},
};
use std::collections::BTreeSet;

pub(super) async fn list(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Finding>>, Problem> {
    app.group.linearize_by_lease().await?;
    let space = app.stored_space(&caller, &space)?;
    app.require_source(&space)?;
    let limit = query.limit.unwrap_or(PAGE_ITEMS_DEFAULT);
    if !(1..=PAGE_ITEMS_MAX).contains(&limit) {
        return Err(validate::bad_request(format!("limit must be between 1 and {PAGE_ITEMS_MAX}")));
    }
    let start = match query.cursor.as_deref() {
        None | Some("") => 0,
        Some(cursor) => usize::from_str_radix(cursor, 16).unwrap_or(usize::MAX),
    };
    let all = app.scan(move |snapshot| findings(snapshot.view, &space)).await?;
    let end = start.saturating_add(limit as usize);
    let next_cursor = (end < all.len()).then(|| format!("{end:08x}"));
    Ok(axum::Json(Page { items: all.into_iter().take(end).skip(start).collect(), next_cursor }))
}

/// Each finding is answered by itself, because two may concern the same earlier slide.
pub(super) async fn answer(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(space): Path<String>,
    RequestActor(by): RequestActor,
    Json(request): Json<AnswerFindings>,
) -> Result<axum::Json<AnsweredFindings>, Problem> {
    app.group.linearize_by_lease().await?;
    let space = app.stored_space(&caller, &space)?;
    app.require_source(&space)?;
    if request.ids.len() > SOURCE_ANSWERS_MAX {
        return Err(validate::bad_request(format!("one request answers at most {SOURCE_ANSWERS_MAX} findings")));
    }
    let answer = request.answer;
    let mut outcome = AnsweredFindings::default();
    for id in BTreeSet::from_iter(request.ids) {
        if let Some(reason) = app.read_state(|view| refusal(view, &space, &id, answer))? {
            outcome.refused.insert(id, reason);
            continue;
        }
        let seed = format!("{:032x}", rand::random::<u128>());
        app.change_source(by.clone(), &space, SourceCommand::Answer { finding: id, answer, seed }).await?;
        outcome.answered += 1;
    }
    Ok(axum::Json(outcome))
}
