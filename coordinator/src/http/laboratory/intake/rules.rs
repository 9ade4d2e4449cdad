//! Sets and tries rules, and applies them to slides that are there already.

use super::handlers;
use crate::{
    control::intake::scan_report,
    core::{
        answers::intake_preview::Preview,
        data::{
            commands::{command::Command, edited::Edited, intake::IntakeCommand},
            records::intake::IntakeRules,
            state::reader::TableReader as _,
        },
        laboratory::intake::{
            numbers::check_new_examples,
            plan::{filing, reported},
            sources::SlideReader,
        },
        people::access::{Action, Resource, Subject},
    },
    http::{
        App, Shared,
        access::RequestActor,
        joint_changes::{Seen, Versioned},
        laboratory::search::handlers::with_index,
        validate,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    auth::Caller,
    extract::{Json, Path},
};
use microtome_proto::{
    Code, Problem, TeamId,
    intake::{ApplyRule, IntakeRule, PlannedFiling, RULE_ITEMS_MAX},
};
use std::sync::Arc;

fn stored_rule(app: &App, team: &TeamId) -> Result<IntakeRule, Problem> {
    Ok(app.read_state(|view| view.get_record::<IntakeRules>(team))?.unwrap_or_default())
}

pub(super) async fn rule(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    Path(team): Path<TeamId>,
) -> Result<Versioned<IntakeRule>, Problem> {
    let version = app.version_header(&Edited::IntakeRule(team.clone()))?;
    let mut rule = stored_rule(&app, &team)?;
    // A webhook's address often has a secret in it.
    if !app.may(&subject, Action::Manage, Resource::Team(&team))? {
        rule.notify.clear();
    }
    Ok((version, axum::Json(rule)))
}

/// A request that leaves out an optional field must not erase it.
fn complete_and_check(rule: &mut IntakeRule, before: &IntakeRule) -> Result<(), Problem> {
    keep_unless_given(&mut rule.barcodes, before.barcodes.as_ref());
    keep_unless_given(&mut rule.ignored_sources, before.ignored_sources.as_ref());
    rule.from_administrators = match rule.from_administrators {
        None => before.from_administrators,
        Some(false) => None,
        on => on,
    };
    let barcodes = rule.barcodes.as_deref().unwrap_or_default();
    for barcode in barcodes {
        validate::name("a barcode", &barcode.text)?;
        validate::name("its number", &barcode.accession)?;
    }
    if (rule.examples.len() + barcodes.len()).max(rule.spaces.len()) > RULE_ITEMS_MAX {
        return Err(validate::bad_request(format!(
            "a rule has at most {RULE_ITEMS_MAX} examples and {RULE_ITEMS_MAX} spaces"
        )));
    }
    for example in &rule.examples {
        let pieces =
            [&example.part, &example.block, &example.stain].into_iter().flatten().filter(|piece| !piece.is_empty());
        pieces
            .chain([&example.text, &example.accession])
            .try_for_each(|text| validate::name("an example or its piece", text))?;
    }
    check_new_examples(rule, before).map_err(validate::bad_request)?;
    rule.spaces.iter().try_for_each(|space| validate::space_name(space))
}

fn keep_unless_given<T: Clone>(list: &mut Option<Vec<T>>, before: Option<&Vec<T>>) {
    match list {
        None => *list = before.cloned(),
        Some(given) if given.is_empty() => *list = None,
        Some(_) => {}
    }
}

pub(super) async fn set_rule(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    seen: Seen,
    Json(mut rule): Json<IntakeRule>,
) -> Result<StatusCode, Problem> {
    app.check_notify(&rule.notify)?;
    let before = stored_rule(&app, &team)?;
    complete_and_check(&mut rule, &before)?;
    if rule.from_administrators > before.from_administrators {
        app.require(&app.subject(&caller)?, Action::Administer, Resource::Cluster)?;
    }
    for space in rule.spaces.iter_mut().filter(|space| !before.spaces.contains(space)) {
        app.require(&app.subject(&caller)?, Action::Administer, Resource::Cluster)?;
        *space = app.stored_space(&caller, space)?;
    }
    app.propose_edit(
        by,
        Edited::IntakeRule(team.clone()),
        seen,
        vec![Command::Intake(IntakeCommand::SetRule { team, rule })],
    )
    .await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn preview(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Path(team): Path<TeamId>,
    Json(mut rule): Json<IntakeRule>,
) -> Result<axum::Json<Vec<PlannedFiling>>, Problem> {
    complete_and_check(&mut rule, &stored_rule(&app, &team)?)?;
    let preview = app.read_state(|view| Preview::new(view, &team, rule))?;
    let (candidates, preview) =
        with_index(Arc::clone(&app), &caller, move |_, _, index| Ok((preview.candidates(index), preview))).await?;
    let subject = app.subject(&caller)?;
    app.scan(move |snapshot| preview.list(snapshot.view, &subject, &candidates)).await.map(axum::Json)
}

pub(super) async fn apply(
    State(app): Shared,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Path(team): Path<TeamId>,
    Json(ApplyRule { material, .. }): Json<ApplyRule>,
) -> Result<axum::Json<PlannedFiling>, Problem> {
    handlers::fileable(&app, &subject, &team, &material)?;
    let unread = || {
        Problem::new(
            Code::Conflict,
            format!(
                "the label of {material} cannot be read now: see that it is a slide whose node is up, or file it by hand"
            ),
        )
    };
    let (.., scan) = scan_report(&app.control, material.clone()).await.and_then(Result::ok).ok_or_else(unread)?;
    let record = app
        .read_state(|view| reported(view, &material, scan))?
        .filter(|record| record.scan().is_some())
        .ok_or_else(unread)?;
    let rule = stored_rule(&app, &team)?;
    let reader = SlideReader::new(&team, &rule);
    let (planned, filing) = app.read_state(|view| {
        Ok((
            Preview::new(view, &team, rule)?.plan(view, &material, &record)?,
            filing(view, &reader, &material, &record)?,
        ))
    })?;
    if planned.moves {
        app.group.propose_by(by, Command::Intake(IntakeCommand::File(Box::new(filing)))).await?.into_result()?;
    }
    Ok(axum::Json(planned))
}
