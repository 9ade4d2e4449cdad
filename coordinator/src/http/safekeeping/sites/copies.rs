//! Lists what has changed in a space or team, and takes the work on its copies.

use super::handlers::require_scope;
use crate::{
    core::{
        answers::{
            replicated_changes::{JournalExcerpt, ScopePosition, is_in_scope, scope_changes},
            worklist::name_if_allowed,
        },
        data::{
            commands::{
                command::Command,
                second_sites::{Copier, SiteCommand},
            },
            records::worklist::Topic,
        },
        people::{
            access::{Action, Resource, Subject},
            owners::subject_name,
        },
    },
    http::{
        App, Shared, access::RequestActor, laboratory::annotations::handlers::validated_all,
        response_url_rewriting::rewrite, validate,
    },
};
use axum::{Extension, extract::State, http::StatusCode};
use microtome_incoming_http::{
    ClientAddresses,
    auth::Caller,
    extract::{Json, Query},
};
use microtome_proto::{
    Code, Problem,
    copies::{COPIED_ITEMS_MAX, ChangesQuery, CopiedItem, CopiedRun, CopiedWork, ScopeChanges},
    limits::{RUN_INPUTS_MAX, RUN_OUTPUTS_MAX, RUN_PARAMETERS_DEPTH_MAX},
    site::SiteScope,
};

/// For the JSON of a tie with the most notes, and for the text of a conflict.
const ITEM_LEN_MAX: usize = 256 << 10;
const AUTHOR_LEN_MAX: usize = 1_024;

pub(super) async fn changes(
    State(app): Shared,
    client: ClientAddresses,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    Query(query): Query<ChangesQuery>,
) -> Result<axum::Json<ScopeChanges>, Problem> {
    app.group.linearize().await?;
    let scope = if let Some(space) = query.space {
        let space = app.stored_space(&caller, &space)?;
        app.require_in(&subject, Action::Read, &space)?;
        SiteScope::Space(space)
    } else if let Some(team) = query.team {
        app.require(&subject, Action::Read, Resource::Team(&team))?;
        SiteScope::Team(team)
    } else {
        return Ok(axum::Json(ScopeChanges::default()));
    };
    if !app.read_local(|snapshot| snapshot.has_scopes())? {
        return Err(Problem::new(Code::NotReady, "the files are still being indexed after an upgrade"));
    }
    let position: ScopePosition = serde_json::from_str(&query.position.unwrap_or_default()).unwrap_or_default();
    let asked = position.clone();
    let excerpt = app.read_with_journal(move |_, journal| Ok(JournalExcerpt::of(journal, &asked))).await?;
    let mut page = app.scan(move |snapshot| scope_changes(&snapshot, &subject, &scope, position, excerpt)).await?;
    for listed in &mut page.files {
        rewrite(&client, &mut listed.file);
    }
    Ok(axum::Json(page))
}

pub(super) async fn take_work(
    State(app): Shared,
    Extension(caller): Extension<Caller>,
    Extension(subject): Extension<Subject>,
    RequestActor(by): RequestActor,
    Json(mut work): Json<CopiedWork>,
) -> Result<StatusCode, Problem> {
    require_scope(&app, &caller, &subject, &mut work.scope).await?;
    if work.items.len() > COPIED_ITEMS_MAX {
        return Err(validate::bad_request(format!("send at most {COPIED_ITEMS_MAX} items in one request")));
    }
    let checks = Checks { app: &app, subject: &subject, scope: &work.scope };
    work.items.iter().try_for_each(|item| checks.item(item))?;
    let id = app.recorded_name(&caller)?;
    let name = app.read_state(|view| subject_name(view, &id))?;
    let copier = Copier { id, name, owner: subject.owner(), is_administrator: subject.sees_everything() };
    app.group.propose_by(by, Command::Site(SiteCommand::CopyWork { copier, work })).await?.into_result()?;
    Ok(StatusCode::NO_CONTENT)
}

struct Checks<'a> {
    app: &'a App,
    subject: &'a Subject,
    scope: &'a SiteScope,
}

impl Checks<'_> {
    fn item(&self, item: &CopiedItem) -> Result<(), Problem> {
        match item {
            CopiedItem::Tie { on, tie } => {
                check_len("a tie", &serde_json::json!(tie).to_string(), ITEM_LEN_MAX)?;
                self.right(Action::Annotate, on)
            }
            CopiedItem::Note { on, note } => {
                validate::prose("a note", &note.text)?;
                check_author(&note.signature)?;
                note.annotation.iter().try_for_each(|id| validate::name("annotation", id))?;
                self.right(Action::Annotate, on)
            }
            CopiedItem::DeletedNote { on, .. } => self.right(Action::Annotate, on),
            CopiedItem::Annotation { on, change, author, created_by, .. } => {
                validated_all(vec![change.clone()])?;
                check_depth(change.feature.iter().flat_map(|feature| feature.values()))?;
                check_author(author)?;
                check_author(created_by)?;
                self.right(Action::Annotate, on.as_str())
            }
            CopiedItem::Run(run) => self.run(run),
            CopiedItem::Conflict(text) => check_len("a conflict", text, ITEM_LEN_MAX),
        }
    }

    fn run(&self, run: &CopiedRun) -> Result<(), Problem> {
        validate::name("pipeline", &run.pipeline)?;
        check_author(&run.name)?;
        if !(1..=RUN_INPUTS_MAX).contains(&run.inputs.len()) || !(1..=RUN_OUTPUTS_MAX).contains(&run.outputs.len()) {
            return Err(validate::bad_request(format!(
                "a run has 1 to {RUN_INPUTS_MAX} inputs and 1 to {RUN_OUTPUTS_MAX} outputs"
            )));
        }
        check_depth(run.result.iter().chain([&run.parameters]))?;
        run.inputs.iter().try_for_each(|input| self.right(Action::Read, input.as_str()))?;
        for output in &run.outputs {
            validate::file_key(&output.name)?;
            // It will be deleted with its input.
            self.right(Action::Delete, output.material.as_str())?;
        }
        Ok(())
    }

    fn right(&self, action: Action, id: &str) -> Result<(), Problem> {
        if let Some(topic) = Topic::parse(id)
            && self.app.read_state(|view| is_in_scope(view, self.scope, &topic))?
            && self.app.read_state(|view| name_if_allowed(view, self.subject, action, &topic))?.is_some()
        {
            return Ok(());
        }
        Err(Problem::new(Code::NotFound, format!("{id:.40} is not in {}, or you may not change it", self.scope)))
    }
}

fn check_len(what: &str, text: &str, len_max: usize) -> Result<(), Problem> {
    if text.len() > len_max {
        Err(validate::bad_request(format!("{what} has more than {len_max} bytes")))
    } else {
        Ok(())
    }
}

/// Without authentication, authors have no name.
fn check_author(name: &str) -> Result<(), Problem> {
    if name.contains(char::is_control) {
        return Err(validate::bad_request("a name has a control character"));
    }
    check_len("a name", name, AUTHOR_LEN_MAX)
}

/// The log could not read back an entry that is nested as deeply as a request may be.
fn check_depth<'a>(mut values: impl Iterator<Item = &'a serde_json::Value>) -> Result<(), Problem> {
    if values.any(|value| validate::depth(value) > RUN_PARAMETERS_DEPTH_MAX) {
        return Err(validate::bad_request(format!("a value is nested deeper than {RUN_PARAMETERS_DEPTH_MAX} levels")));
    }
    Ok(())
}
