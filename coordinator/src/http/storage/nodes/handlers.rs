//! `/v1/nodes`.

use crate::{
    core::{answers::node_operations, people::admission::holders::removal_warnings, storage::placement},
    http::{Shared, access::RequestActor, response_url_rewriting::json_for, validate},
};
use axum::extract::State;
use microtome_incoming_http::{
    ClientAddresses,
    extract::{Path, Query},
};
use microtome_proto::{
    Code, NodeId, Problem, Timestamp,
    node::{Candidate, Node},
    node_operation::{NodeOperationResult, Operation, OperationOptions},
    page::{Page, PageQuery},
};
use serde::Deserialize;

pub(crate) async fn list(
    State(app): Shared,
    client: ClientAddresses,
    Query(query): Query<PageQuery>,
) -> Result<axum::Json<Page<Node>>, Problem> {
    app.read(|snapshot| snapshot.nodes(&query)).await.map(|page| json_for(&client, page))
}

pub(crate) async fn show(
    State(app): Shared,
    client: ClientAddresses,
    Path(id): Path<NodeId>,
) -> Result<axum::Json<Node>, Problem> {
    let found = app.read(|snapshot| snapshot.node(&id)).await?;
    found.map(|node| json_for(&client, node)).ok_or_else(|| no_node(&id))
}

pub(crate) async fn operate(
    operation: Operation,
    State(app): Shared,
    Path(id): Path<NodeId>,
    Query(options): Query<OperationOptions>,
    RequestActor(by): RequestActor,
) -> Result<axum::Json<NodeOperationResult>, Problem> {
    if operation == Operation::Remove && !options.force {
        // Only these reports tell of DICOM series that wait on the node.
        app.alerts.collect_health().await?;
    }
    let node = id.clone();
    let preview = app.scan(move |snapshot| node_operations::preview(&snapshot, &node, operation, options)).await?;
    let (mut report, mut rejection) = preview.ok_or_else(|| no_node(&id))?;
    if operation == Operation::Remove
        && let Some(names) = app.control.name_unknown(&id).await?
    {
        if let Some(problem) = &mut rejection {
            problem.detail = format!("{}; {names}", problem.detail);
        }
        report.warnings.push(names);
    }
    if operation == Operation::Remove && app.auth.is_on() {
        report.warnings.extend(app.read_state(|view| removal_warnings(view, &id, app.secret_ids(), Timestamp::now()))?);
        if !app.config.archives.is_empty() {
            report
                .warnings
                .push("it has the archives' keys and credentials. If it is in other hands, change them".to_owned());
        }
    }
    if options.dry_run {
        return Ok(axum::Json(report));
    }
    if let Some(rejection) = rejection {
        return Err(rejection);
    }
    if report.changes {
        app.group.propose_by(by, node_operations::command(&id, operation, options)).await?.into_result()?;
        tracing::info!(node = %id, name = report.name, %operation, force = options.force, "node operation applied");
    }
    if operation == Operation::Remove {
        app.control.observe(|observed| observed.unsigned.forget(id.as_str()));
        // The other nodes must stop honouring its tickets, however rare their heartbeats are.
        app.control.notify_nodes(app.control.nodes_up()?.iter().map(|(node, _)| node));
    }
    if operation == Operation::Drain {
        // Runs in the background because it waits for nodes.
        tokio::spawn(async move { app.control.move_empty_uploads(&id).await });
    }
    Ok(axum::Json(report))
}

fn no_node(id: &NodeId) -> Problem {
    Problem::new(Code::NotFound, format!("there is no node {id}"))
}

/// The query of [`candidates`].
#[derive(Debug, Deserialize)]
pub(crate) struct CandidatesQuery {
    /// Bytes.
    #[serde(default)]
    size: u64,
}

pub(crate) async fn candidates(
    State(app): Shared,
    client: ClientAddresses,
    Query(query): Query<CandidatesQuery>,
) -> Result<axum::Json<Page<Candidate>>, Problem> {
    validate::size(query.size)?;
    let find = app.read(|snapshot| placement::upload_target::candidates(&snapshot, query.size, None));
    Ok(json_for(&client, Page { items: find.await?.unwrap_or_default(), next_cursor: None }))
}
