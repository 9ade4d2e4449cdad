//! `POST /v1/erasures`.

use crate::{
    core::{
        data::{
            commands::{command::Command, deletions::DeletionCommand},
            records::{actor::Actor, annotations::AnnotationsToDelete},
            state::reader::TableReader as _,
        },
        safekeeping::erasure::{receipt, scope::Scope},
    },
    http::{App, Shared, access::RequestActor, list_problem, validate::bad_request},
};
use axum::extract::State;
use microtome_incoming_http::extract::Json;
use microtome_proto::{
    CaseId, Code, MaterialId, NodeId, Problem, Timestamp,
    erasure::{ERASED_MAX, Erase, Erasure},
    node::Availability,
};
use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// Number of files, cases or annotations in one command, which blocks the coordinators.
const FILES_PER_COMMAND: usize = 100;
const ANNOTATIONS_PER_COMMAND: usize = 1_000;
/// A node that has not deleted its replicas after this time is named in the receipt.
const NODE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn erase(
    State(app): Shared,
    RequestActor(by): RequestActor,
    Json(wanted): Json<Erase>,
) -> Result<axum::Json<Erasure>, Problem> {
    if wanted.cases.len() + wanted.materials.len() > ERASED_MAX {
        return Err(bad_request(format!(
            "one erasure takes at most {ERASED_MAX} cases and files: erase them in parts"
        )));
    }
    let is_preview = wanted.dry_run;
    let scope = app.scan(move |snapshot| Ok(Scope::of(snapshot.view, &wanted, Timestamp::now()))).await?;
    let scope = scope.map_err(list_problem)?;
    let cases: Vec<_> = scope.cases.keys().cloned().collect();
    let stored: Vec<_> = scope.records().map(|(id, _)| id.clone()).collect();
    let began_at = scope.began_at();
    let mut erasure = app.scan(move |snapshot| receipt::preview(snapshot.view, &scope)).await?;
    for id in &stored {
        app.require_known_holds(id)?;
    }
    let mut away = app.holders_that_are_away(&stored)?;
    if !is_preview {
        if let Some(reason) = erasure.held.first() {
            return Err(Problem::new(Code::OnHold, format!("nothing was erased: {reason}")));
        }
        // A request that is given up must not leave half an erasure.
        let work = tokio::spawn(erase_in_steps(Arc::clone(&app), by, cases, erasure.materials.clone(), stored.clone()));
        work.await.map_err(|error| Problem::new(Code::Internal, format!("the erasure has failed: {error}")))??;
        erasure.erased_at = Some(Timestamp::now());
        away = app.wait_for_nodes(&stored).await?;
    }
    // Last, because a disk may have failed during the erasure.
    if let Some(since) = began_at {
        erasure.remains.splice(..0, app.read_local(|snapshot| receipt::on_lost_disks(&snapshot, since))?);
    }
    for node in away {
        let name = app.read_local(|snapshot| snapshot.node(&node))?.map_or_else(|| node.to_string(), |node| node.name);
        erasure.remains.insert(0, receipt::on_node(&name));
    }
    Ok(axum::Json(erasure))
}

async fn erase_in_steps(
    app: Arc<App>,
    by: Option<Actor>,
    cases: Vec<CaseId>,
    files: Vec<MaterialId>,
    stored: Vec<MaterialId>,
) -> Result<(), Problem> {
    if cases.is_empty() && files.is_empty() {
        return Ok(());
    }
    for some in files.chunks(FILES_PER_COMMAND) {
        app.erase_some(by.as_ref(), &[], some).await?;
    }
    for some in cases.chunks(FILES_PER_COMMAND) {
        app.erase_some(by.as_ref(), some, &[]).await?;
    }
    for material in stored {
        while app.read_state(|view| view.get_record::<AnnotationsToDelete>(&material))?.is_some() {
            let purge = Command::PurgeAnnotations { material: material.clone(), records: ANNOTATIONS_PER_COMMAND };
            app.group.propose(purge).await?.into_result()?;
        }
    }
    // The coordinators rewrite their folders after the last step, when the annotations are gone too.
    app.erase_some(by.as_ref(), &[], &[]).await
}

impl App {
    async fn erase_some(&self, by: Option<&Actor>, cases: &[CaseId], files: &[MaterialId]) -> Result<(), Problem> {
        let command = DeletionCommand::Erase { cases: cases.to_vec(), materials: files.to_vec() };
        self.group.propose_by(by.cloned(), Command::Deletion(command)).await?.into_result().map(drop)
    }

    fn holders_that_are_away(&self, files: &[MaterialId]) -> Result<BTreeSet<NodeId>, Problem> {
        let mut away = BTreeSet::new();
        for id in self.read_state(|view| receipt::holders(view, files))? {
            if self.read_local(|snapshot| snapshot.node(&id))?.is_some_and(|node| node.availability != Availability::Up)
            {
                away.insert(id);
            }
        }
        Ok(away)
    }

    /// Returns the nodes that still have replicas.
    async fn wait_for_nodes(&self, files: &[MaterialId]) -> Result<BTreeSet<NodeId>, Problem> {
        let deadline = Instant::now() + NODE_TIMEOUT;
        self.control.notify_nodes(&self.read_state(|view| receipt::holders(view, files))?);
        loop {
            let holders = self.read_state(|view| receipt::holders(view, files))?;
            if deadline <= Instant::now() || holders == self.holders_that_are_away(files)? {
                return Ok(holders);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
