//! Redirects requests for a material's data to the least busy node that has it.

use crate::http::{App, Shared};
use axum::{
    extract::{OriginalUri, State},
    http::{StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_proto::{Code, MaterialId, Problem, internal::Located};
use microtome_server::extract::Path;

/// `/v1/materials/{id}/file`, `/v1/materials/{id}/slide`, `/v1/materials/{id}/icc`, `/regions/{id}`.
pub(crate) async fn material(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path(id): Path<MaterialId>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&id, &uri).await
}

/// `/v1/materials/{id}/associated/{name}`, `/v1/materials/{id}/files/…`.
pub(crate) async fn material_part(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path((id, _)): Path<(MaterialId, String)>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&id, &uri).await
}

/// `/tiles/{id}/…`.
pub(crate) async fn tile(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path((id, _)): Path<(MaterialId, String)>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&id, &uri).await
}

/// `/dzi/{id}.dzi`.
pub(crate) async fn deep_zoom(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path(name): Path<String>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&parse_dzi_name(&name, ".dzi")?, &uri).await
}

/// `/dzi/{id}_files/…`.
pub(crate) async fn deep_zoom_tile(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path((name, _)): Path<(String, String)>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&parse_dzi_name(&name, "_files")?, &uri).await
}

/// `/iiif/{version}/{id}`.
pub(crate) async fn iiif(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path((_, id)): Path<(String, String)>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&parse_iiif_id(&id)?, &uri).await
}

/// `/iiif/{version}/{id}/…`.
pub(crate) async fn iiif_rest(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path((_, id, _)): Path<(String, String, String)>,
) -> Result<Response, Problem> {
    app.redirect_to_replica(&parse_iiif_id(&id)?, &uri).await
}

/// `/v1/uploads/{id}`. Redirects to the node that is receiving or has received the upload.
pub(crate) async fn upload(
    State(app): Shared,
    OriginalUri(uri): OriginalUri,
    Path(id): Path<MaterialId>,
) -> Result<Response, Problem> {
    let located = app.located(&id).await?;
    let node = located.receiving.or_else(|| located.holders.into_iter().next());
    node.map(|node| redirect(&node, &uri)).ok_or_else(|| unavailable(&id))
}

impl App {
    /// Returns the nodes that store or are receiving a material.
    pub(crate) async fn located(&self, id: &MaterialId) -> Result<Located, Problem> {
        self.group.linearize_by_lease().await?;
        let located = self.read_local(|snapshot| snapshot.locate(id))?;
        located.ok_or_else(|| Problem::new(Code::NotFound, format!("there is no material {id}")))
    }

    pub(crate) async fn redirect_to_replica(&self, id: &MaterialId, uri: &Uri) -> Result<Response, Problem> {
        let located = self.located(id).await?;
        self.require_visible(id)?;
        if located.archived {
            return Err(self.restore_for_reading(id).await);
        }
        // The receiving node may have finished without having reported it yet.
        let node = match located.holders.into_iter().next().or(located.receiving) {
            Some(node) => Some(node),
            None => self.read_local(|snapshot| snapshot.furthest_clone_url(id))?,
        };
        node.map(|node| redirect(&node, uri)).ok_or_else(|| unavailable(id))
    }
}

fn unavailable(id: &MaterialId) -> Problem {
    Problem::new(Code::Unavailable, format!("none of the nodes that hold {id} is reachable"))
}

fn redirect(node: &str, uri: &Uri) -> Response {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    (StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, format!("{node}{path}"))]).into_response()
}

/// Parses an id. The IIIF Image API requires 404 even for malformed identifiers.
fn parse_iiif_id(id: &str) -> Result<MaterialId, Problem> {
    id.parse().map_err(|_| Problem::new(Code::NotFound, format!("'{id}' is not a material id")))
}

fn parse_dzi_name(name: &str, suffix: &str) -> Result<MaterialId, Problem> {
    let id = name.strip_suffix(suffix).and_then(|id| id.parse().ok());
    id.ok_or_else(|| Problem::new(Code::NotFound, format!("a Deep Zoom address is /dzi/ID{suffix}")))
}
