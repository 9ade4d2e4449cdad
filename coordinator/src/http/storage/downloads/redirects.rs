//! Redirects requests for a material's data to a node that has it.

use crate::{
    core::{
        answers::sources::offline,
        data::{records::materials::Materials, state::reader::TableReader as _},
    },
    http::{App, Shared, storage::relay::HOLDERS},
};
use axum::{
    extract::{OriginalUri, State},
    http::{StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use microtome_incoming_http::extract::Path;
use microtome_proto::{Code, MaterialId, Problem, internal::Located};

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
    node.map(|node| redirect(&node, &uri, &[])).ok_or_else(|| unavailable(&id))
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
        let node = match choose(self.answering(&located.holders), uri).or(located.receiving) {
            Some(node) => Some(node),
            None => self.read_local(|snapshot| snapshot.furthest_clone_url(id))?,
        };
        if node.is_none()
            && let Some(record) = self.read_state(|view| view.get_record::<Materials>(id))?
            && let Some(problem) = offline(id, &record)
        {
            return Err(problem);
        }
        node.map(|node| redirect(&node, uri, &located.holders)).ok_or_else(|| unavailable(id))
    }

    /// A test call finds a dead node seconds before its heartbeats are missed. A client may still reach what this
    /// coordinator does not, so all are left if none answers.
    fn answering(&self, holders: &[String]) -> Vec<String> {
        let mut answering = holders.to_vec();
        answering.retain(|node| !self.group.peers().node_calls.has_failed(node));
        if answering.is_empty() { holders.to_vec() } else { answering }
    }
}

/// `holders` has the least busy node first. That order changes only with heartbeats, so a burst of tiles would all go to
/// one node. Images are therefore spread by a hash of their URL, which also keeps caches effective.
fn choose(holders: Vec<String>, uri: &Uri) -> Option<String> {
    let path = uri.path();
    let is_image = ["/tiles/", "/regions/", "/dzi/", "/iiif/"].iter().any(|start| path.starts_with(start))
        && ![".dzi", "info.json"].iter().any(|end| path.ends_with(end));
    if !is_image {
        return holders.into_iter().next();
    }
    let parameters = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.starts_with("token="));
    let image: String = parameters.chain([path]).collect();
    holders.into_iter().min_by_key(|node| *blake3::hash(format!("{node} {image}").as_bytes()).as_bytes())
}

fn unavailable(id: &MaterialId) -> Problem {
    Problem::new(Code::Unavailable, format!("none of the nodes that hold {id} is reachable"))
}

fn redirect(node: &str, uri: &Uri, holders: &[String]) -> Response {
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    (StatusCode::TEMPORARY_REDIRECT, [(header::LOCATION, format!("{node}{path}")), (HOLDERS, holders.join(" "))])
        .into_response()
}

/// Parses an id. The IIIF Image API requires 404 even for malformed identifiers.
fn parse_iiif_id(id: &str) -> Result<MaterialId, Problem> {
    id.parse().map_err(|_| Problem::new(Code::NotFound, format!("'{id}' is not a material id")))
}

fn parse_dzi_name(name: &str, suffix: &str) -> Result<MaterialId, Problem> {
    let id = name.strip_suffix(suffix).and_then(|id| id.parse().ok());
    id.ok_or_else(|| Problem::new(Code::NotFound, format!("a Deep Zoom address is /dzi/ID{suffix}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_are_spread_evenly_and_other_requests_go_to_the_least_busy_node() {
        let chosen = |holders: [&str; 3], uri: String| choose(holders.map(str::to_owned).into(), &uri.parse().unwrap());
        let mut counts = std::collections::BTreeMap::new();
        for column in 0..900 {
            let node = chosen(["a", "b", "c"], format!("/tiles/m-1/0/{column}_0.jpg?token=1"));
            assert_eq!(node, chosen(["c", "a", "b"], format!("/tiles/m-1/0/{column}_0.jpg?token=2")));
            *counts.entry(node).or_insert(0) += 1;
            assert_eq!(chosen(["b", "a", "c"], format!("/iiif/3/m-{column}/info.json")).unwrap(), "b");
        }
        assert!(counts.len() == 3 && counts.values().all(|count| (250..350).contains(count)), "{counts:?}");
    }
}
