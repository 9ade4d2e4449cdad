//! Answers the nodes that read, scan and hash sources.

use crate::{
    core::{
        answers::{
            source_upkeep::{known_files, scan_notes},
            sources::offline,
        },
        data::{
            commands::sources::SourceCommand,
            records::{
                materials::Materials,
                sources::{SourceRecord, SourceSettings, Sources},
            },
            state::reader::TableReader as _,
        },
        storage::cluster::role::is_standby,
    },
    http::{App, Shared, validate},
};
use axum::{
    extract::State,
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::{Json, Path};
use microtome_proto::{
    Code, MaterialId, NodeId, Problem, Timestamp,
    account::Confidential,
    internal::sources::{FileChange, FileTask, NewFile, OpenOrder, Reach, SourceCall, SourceOrder, Upkeep},
    token::{Pass, Transfer},
};
use std::collections::BTreeMap;

/// Of the cause of a failed read.
const CAUSE_CHARS_MAX: usize = 400;

/// `POST /internal/v1/nodes/{id}/sources`.
pub(in crate::http) async fn answer(
    State(app): Shared,
    Path(node): Path<NodeId>,
    Json(call): Json<SourceCall>,
) -> Result<Response, Problem> {
    app.group.linearize_by_lease().await?;
    match call {
        SourceCall::Poll(seen) => poll(&app, &node, seen).await.map(json),
        SourceCall::Open(id) => open(&app, node, &id).map(json),
        SourceCall::Doubt(id) => {
            if let Some(order) = open(&app, node, &id)? {
                app.change_source(None, &order.space, SourceCommand::Doubt(id)).await?;
            }
            Ok(json(()))
        }
        SourceCall::Read(id, failure) => note_read(&app, &node, id, failure).await.map(json),
        SourceCall::Upkeep(space, step) => {
            if app.read_local(|snapshot| snapshot.keeper(&space))?.as_ref() != Some(&node) {
                return Err(Problem::new(
                    Code::StaleGeneration,
                    format!("{node} does not keep the source of '{space}'"),
                ));
            }
            upkeep(&app, node, space, step).await
        }
    }
}

async fn note_read(app: &App, node: &NodeId, id: MaterialId, failure: Option<String>) -> Result<(), Problem> {
    let record = app.read_state(|view| view.get_record::<Materials>(&id))?;
    let Some(file) = record.and_then(|record| record.source) else { return Ok(()) };
    let failure = failure.map(|cause| cause.chars().take(CAUSE_CHARS_MAX).collect());
    // Many readers may report one failure.
    if file.failure == failure || !app.read_local(|snapshot| snapshot.reaches_source(node, &file.space))? {
        return Ok(());
    }
    app.change_source(None, &file.space, SourceCommand::Read(id, failure)).await
}

fn json(value: impl serde::Serialize) -> Response {
    axum::Json(value).into_response()
}

/// Attaches the roots that name a space, and notes those that have moved.
async fn follow_configuration(app: &App, sources: &BTreeMap<String, SourceRecord>) -> Result<(), Problem> {
    let roots = app.config.source_roots.get();
    for root in roots.iter() {
        if let Some(space) = &root.space
            && !sources.contains_key(space)
        {
            app.change_source(None, space, SourceCommand::Attach(root.settings(String::new()))).await?;
        }
    }
    for (space, source) in sources.iter().filter(|(_, source)| !source.is_detached) {
        let SourceSettings { place, location: known, .. } = &source.settings;
        if let Some(root) = roots.iter().find(|root| root.name == place.root)
            && let SourceSettings { location, .. } = root.settings(place.folder.clone())
            && location != *known
        {
            app.change_source(
                None,
                space,
                SourceCommand::Attach(SourceSettings { location, ..source.settings.clone() }),
            )
            .await?;
        }
    }
    Ok(())
}

async fn poll(app: &App, node: &NodeId, mut seen: BTreeMap<String, Reach>) -> Result<Vec<SourceOrder>, Problem> {
    let sources = app.read_state(|view| view.scan_records::<Sources>(&[], None).collect())?;
    if !app.read_state(is_standby)? {
        follow_configuration(app, &sources).await?;
    }
    app.control.observe(|observed| {
        for (space, source) in &sources {
            observed.sources.entry(space.clone()).or_default().note(source, node, seen.remove(space));
        }
    });
    app.read_local(|snapshot| snapshot.source_orders(node))
}

fn open(app: &App, node: NodeId, id: &MaterialId) -> Result<Option<OpenOrder>, Problem> {
    let Some(record) = app.read_state(|view| view.get_record::<Materials>(id))? else { return Ok(None) };
    let mut readers = app.read_local(|snapshot| snapshot.source_readers(&record))?;
    if readers.is_empty()
        && record.replicas.is_empty()
        && let Some(problem) = offline(id, &record)
    {
        // As `unavailable`, the node would ask again and again.
        return Err(Problem { way_out: problem.way_out, ..Problem::new(Code::Conflict, problem.detail) });
    }
    let (Some(_), Some(file), Some(source)) = (readers.remove(&node), record.for_reader(id), record.source) else {
        return Ok(None);
    };
    let mut ticket = None;
    if app.auth.is_on() && !readers.is_empty() {
        ticket = Some(Confidential(app.auth.sign_pass(Pass::Ticket {
            node,
            material: id.clone(),
            transfer: Transfer::FetchHashes,
        })?));
    }
    Ok(Some(OpenOrder { space: source.space, file, peers: readers.into_values().collect(), ticket }))
}

fn set_scanning(app: &App, space: String, node: Option<NodeId>) {
    app.control.observe(|observed| observed.sources.entry(space).or_default().set_scanning(node));
}

async fn upkeep(app: &App, node: NodeId, space: String, step: Upkeep) -> Result<Response, Problem> {
    let source = app.require_source(&space)?;
    let now = Timestamp::now();
    match step {
        Upkeep::BeginScan { is_first } => {
            let order = source.scan_order(now, is_first);
            set_scanning(app, space, order.is_some().then_some(node));
            Ok(json(order))
        }
        Upkeep::Known { after } => app.scan(move |snapshot| known_files(snapshot.view, &space, after)).await.map(json),
        Upkeep::Notes { after } => app.scan(move |snapshot| scan_notes(snapshot.view, &space, after)).await.map(json),
        Upkeep::Due { task: FileTask::Sample, after } => {
            app.scan(move |snapshot| source.due(snapshot.view, &space, now, FileTask::Sample, after)).await.map(json)
        }
        Upkeep::Due { task, after } => app.read_state(|view| source.due(view, &space, now, task, after)).map(json),
        Upkeep::Sampled(files) => app.change_source(None, &space, SourceCommand::Sampled(files)).await.map(json),
        Upkeep::Record { revision, changes } => {
            for change in &changes {
                if let FileChange::New(NewFile { key, .. })
                | FileChange::Doubted(NewFile { key, .. })
                | FileChange::Found { key, .. } = change
                {
                    validate::file_key(key)?;
                }
            }
            let next = format!("{:032x}", rand::random::<u128>());
            app.change_source(None, &space, SourceCommand::Record { revision, next: next.clone(), changes }).await?;
            Ok(json(next))
        }
        Upkeep::EndScan { scan, landmarks } => {
            app.change_source(None, &space, SourceCommand::EndScan { scan, landmarks }).await?;
            set_scanning(app, space, None);
            Ok(json(()))
        }
        Upkeep::Checked(mut files) => {
            for file in &mut files {
                file.blake3 = validate::blake3(&file.blake3)?;
            }
            app.change_source(None, &space, SourceCommand::Checked(files)).await.map(json)
        }
    }
}
