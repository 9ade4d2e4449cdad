//! Attaches a sheet: reads it, previews its changes, and stores them.

use super::attributes::AttributeWriter;
use crate::{
    core::{
        changes::attributes::apply::preview,
        compute::selection::{
            Selected,
            describing::{Describing, NewValues},
        },
        data::{commands::attributes::DescribeColumns, records::actor::Actor},
        laboratory::{attributes::entries::check_names, search::rows::SelectedFile},
    },
    http::{
        App, Shared,
        access::RequestActor,
        json_lines::{self, ProgressQuery},
        list_problem, on_other_thread,
        safekeeping::audit::clinical_data::Reader,
        spool::SpooledFile,
        storage::spaces::unicode::nfc,
        validate::bad_request,
    },
};
use axum::{Extension, body::Body, extract::State, response::Response};
use microtome_incoming_http::{auth::Caller, extract::Query};
use microtome_proto::{
    MaterialId, Problem, Timestamp,
    attributes::AttributeChanges,
    columns::ColumnDescription,
    search::MaterialKind,
    selection::Selection,
    sheet::{AttachOptions, AttachReport},
};
use microtome_sheet::{Assignment, Attributes, Plan, Target};
use std::{collections::BTreeSet, io::BufReader, sync::Arc};
use tokio::sync::watch;

#[expect(clippy::too_many_arguments, reason = "the API description is made from the extractors")]
pub(super) async fn attach(
    State(app): Shared,
    reader: Reader,
    Extension(caller): Extension<Caller>,
    RequestActor(by): RequestActor,
    Query(selection): Query<Selection>,
    Query(options): Query<AttachOptions>,
    Query(query): Query<ProgressQuery>,
    body: Body,
) -> Result<Response, Problem> {
    let (progress, watcher) = watch::channel(0.0);
    let file = app.spool.receive(body, &app.config.data_dir, progress.clone()).await?;
    let attachment = Arc::new(Attachment { app, reader, caller, by, selection, options, progress });
    json_lines::import(attachment.run(file), watcher, query).await
}

struct Attachment {
    app: Arc<App>,
    reader: Reader,
    caller: Caller,
    by: Option<Actor>,
    selection: Selection,
    options: AttachOptions,
    progress: watch::Sender<f64>,
}

/// All that an attachment would store.
struct Planned {
    sheet: Plan,
    /// The files that change, each with its row.
    changes: Vec<(MaterialId, Assignment)>,
    descriptions: Vec<DescribeColumns>,
}

struct StoredAttributes<'a>(&'a Selected);

impl Attributes for StoredAttributes<'_> {
    fn names(&self) -> Vec<String> {
        self.0.columns.attributes()
    }

    fn values(&self, name: &str) -> Vec<&str> {
        self.0.values_of(name)
    }

    fn description(&self, target: usize, form: &str) -> Option<&ColumnDescription> {
        self.0.files[target].description(form)
    }
}

impl Attachment {
    async fn run(self: Arc<Self>, file: SpooledFile) -> Result<AttachReport, Problem> {
        let _turn = self.app.spool.turn.lock().await;
        let selected = self.select().await?;
        let all = self.app.select_places(&self.caller, &self.selection).await?;
        let sheet = Timestamp::now();
        let own = Arc::clone(&self);
        let Planned { sheet: mut plan, changes, descriptions } =
            on_other_thread(move || own.plan(file, selected, &all, sheet)).await?;
        let is_complete = plan.report.ambiguous.count == 0 && plan.report.changes.refused.count == 0;
        if self.options.dry_run == Some(true) || !(is_complete || self.options.partial == Some(true)) {
            return Ok(plan.report);
        }
        self.app.describe_columns(self.by.as_ref(), descriptions).await?;
        let mut writer = AttributeWriter::new(&self.app, &self.caller, self.by.clone(), &plan.report.columns);
        writer.sheet = Some(sheet);
        for (done, (id, assignment)) in changes.iter().enumerate() {
            writer.add(id.clone(), plan.values(*assignment)).await?;
            self.progress.send_replace(0.5 + done as f64 / changes.len() as f64 / 2.0);
        }
        writer.flush().await?;
        // Otherwise the first filter would wait for the changed rows.
        drop(self.select().await);
        plan.report.stored = true;
        Ok(plan.report)
    }

    async fn select(&self) -> Result<Selected, Problem> {
        self.app.select_with(&self.caller, self.selection.clone(), |selector| selector.defers_places = true).await
    }

    fn plan(
        &self,
        file: SpooledFile,
        mut selected: Selected,
        all: &Selected,
        sheet: Timestamp,
    ) -> Result<Planned, Problem> {
        selected.sort_by_path();
        let targets: Vec<_> = selected.files.iter().map(target).collect();
        let stored = StoredAttributes(&selected);
        let mut plan =
            microtome_sheet::plan(BufReader::new(file), &targets, &stored, &self.options).map_err(bad_request)?;
        plan.report.notes.extend_from_slice(&selected.notes);
        plan.report.columns = plan.report.columns.iter().map(|name| nfc(name)).collect();
        check_names(&plan.report.columns)
            .map_err(|reason| bad_request(format!("{reason}. Rename the column, or give --omit")))?;
        let subject = self.app.subject(&self.caller)?;
        let mut changes = Vec::new();
        let mut accepted = Vec::new();
        let mut counts = AttributeChanges::default();
        for &assignment in &plan.assignments {
            let id = &selected.files[assignment.target].id;
            let values = plan.values(assignment);
            let refused_before = counts.refused.count;
            if self.app.read_state(|view| preview(view, &subject, id, &plan.report.columns, &values, &mut counts))? {
                changes.push((id.clone(), assignment));
            }
            if counts.refused.count == refused_before {
                accepted.push(assignment);
            }
        }
        selected.check_places(accepted.iter().map(|it| &selected.files[it.target])).map_err(list_problem)?;
        plan.report.changes = counts;
        let written: Vec<_> = changes.iter().map(|(_, assignment)| *assignment).collect();
        plan.report.overwritten = plan.overwritten(&written, &targets, &stored);
        let mut descriptions = describe(&mut plan, &accepted, &selected, all);
        // A sheet that changes nothing leaves the one before it to be undone.
        let changed: BTreeSet<_> = written.iter().map(|it| selected.files[it.target].place()).collect();
        for command in descriptions.iter_mut().filter(|command| changed.contains(&command.place)) {
            command.sheet = Some(sheet);
        }
        // The report can then tell stored values, also in a dry run.
        if plan.report.attribute.is_some() || plan.report.columns.iter().any(|name| all.has_attribute(name)) {
            self.reader.got_rows(plan.assignments.iter().map(|it| &selected.files[it.target]));
        }
        Ok(Planned { sheet: plan, changes, descriptions })
    }
}

/// Describes the sheet's columns as they will be in its places, and reports that.
fn describe(plan: &mut Plan, accepted: &[Assignment], selected: &Selected, all: &Selected) -> Vec<DescribeColumns> {
    let mut describing = Describing::new(all, accepted.iter().map(|it| &selected.files[it.target]));
    for (position, name) in plan.report.columns.iter().enumerate() {
        let values: NewValues<'_> =
            accepted.iter().map(|it| (selected.files[it.target].sequence, plan.value(*it, position))).collect();
        describing.add(name, &values, plan.is_text[position]);
    }
    let (commands, found) = describing.finish();
    plan.report.descriptions = found.descriptions;
    plan.report.notes.extend(found.notes);
    commands
}

fn target(file: &SelectedFile) -> Target<'_> {
    Target {
        path: &file.path,
        name: &file.name,
        barcodes: &file.barcodes,
        case: &file.case,
        place: file.case_id.as_ref().map_or(&file.space, |id| id.as_str()),
        is_slide: file.kind == MaterialKind::Slide,
        stain: file.guessed_stain(),
    }
}
