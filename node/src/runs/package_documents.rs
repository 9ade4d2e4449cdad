//! Serves the icons and documents of packages to coordinators.

use super::{RunExecutor, attempt_state::AttemptHandle, error::AttemptError};
use crate::spawn_helpers::blocking;
use axum::{body::Body, extract::State};
use microtome_incoming_http::extract::{Path, Query};
use microtome_pipeline::remove_tree;
use microtome_proto::{Code, MaterialId, PipelineId, Problem, internal};
use serde::Deserialize;
use std::sync::Arc;
use tokio_util::io::ReaderStream;

#[derive(Debug, Deserialize)]
pub(crate) struct DocumentParams {
    path: String,
}

/// `GET /internal/v1/packages/{pipeline}/{material}?path=…`: returns a file listed in the package's manifest. Unpacks
/// the package if necessary.
pub(crate) async fn read(
    State(runs): State<Arc<RunExecutor>>,
    Path((pipeline, material)): Path<(PipelineId, MaterialId)>,
    Query(DocumentParams { path }): Query<DocumentParams>,
) -> Result<Body, Problem> {
    let work = runs.folder.join(format!("documents-{:032x}", rand::random::<u128>()));
    let handle = AttemptHandle::new(&runs.store.stop, &runs.slots, false);
    let package = internal::Package { pipeline, material };
    let package = Box::pin(runs.packages.get(&runs.store, &package, &work, &handle)).await;
    // The archive may have been linked or downloaded into this folder.
    if let Err(error) = blocking(move || remove_tree(&work)).await {
        tracing::warn!(%error, "cannot remove the temporary folder of a package");
    }
    let package = package.map_err(|error| {
        let (code, reason) = match error {
            AttemptError::Failed(reason, _) => (Code::NotFound, reason),
            AttemptError::Rejected(reason) | AttemptError::Mended(reason) => (Code::Unavailable, reason),
            AttemptError::Stopped | AttemptError::Stale | AttemptError::OutputDeleted => {
                (Code::Unavailable, "the node is stopping".to_owned())
            }
        };
        Problem::new(code, reason)
    })?;
    let not_found =
        || Problem::new(Code::NotFound, format!("the package has no icon or document '{}'", path.escape_debug()));
    if !package.manifest.icon.iter().chain(&package.manifest.documents).any(|listed| *listed == path) {
        return Err(not_found());
    }
    let file = tokio::fs::File::open(package.folder.join(&path)).await.map_err(|_| not_found())?;
    Ok(Body::from_stream(ReaderStream::new(file)))
}
