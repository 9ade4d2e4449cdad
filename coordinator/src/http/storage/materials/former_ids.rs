//! Keeps the ids of repeats and of predecessors working.

use crate::{
    core::laboratory::arrivals::lookup::{original_id, successor},
    http::{App, Shared},
};
use axum::{
    body::Body,
    extract::{OriginalUri, Request, State},
    http::{Method, Uri},
    middleware::Next,
    response::{IntoResponse as _, Redirect, Response},
};
use microtome_incoming_http::auth::{new_ticket, token_hash};
use microtome_proto::{Code, MaterialId, Problem, account::Confidential, token::now_s};

/// Opening the link again begins another visit.
const GUEST_VISIT_S: u64 = 3_600;
/// What precedes a material's id in a path.
const ROUTES: [&str; 7] = ["/v1/materials/", "/view/", "/tiles/", "/regions/", "/dzi/", "/iiif/2/", "/iiif/3/"];

/// Middleware that puts the present id into the path. It runs before the router, so the file's own rights apply.
pub(in crate::http) async fn follow(State(app): Shared, request: Request, next: Next) -> Response {
    if !request.method().is_safe() || !request.uri().path().starts_with("/v1/materials/") {
        return follow_once(&app, request, next).await;
    }
    let (head, body) = request.into_parts();
    let target = || present_uri(&app, &head.method, &head.uri)?.ok();
    let before = target();
    let response = follow_once(&app, Request::from_parts(head.clone(), body), next.clone()).await;
    // A slide that was completed during the request has left its predecessor in the trash.
    if response.status().is_client_error() && target() != before {
        return follow_once(&app, Request::from_parts(head, Body::empty()), next).await;
    }
    response
}

async fn follow_once(app: &App, mut request: Request, next: Next) -> Response {
    if let Some(found) = present_uri(app, request.method(), request.uri()) {
        let uri = match found {
            Ok(uri) => uri,
            Err(problem) => return problem.into_response(),
        };
        if uri.path().starts_with("/view/") {
            // The fragment has a position, in the coordinates of the predecessor.
            let page = with_guest_token(app, request.uri(), &uri).await.unwrap_or_else(|| uri.to_string());
            return Redirect::temporary(&format!("{page}#")).into_response();
        }
        request.extensions_mut().insert(OriginalUri(uri.clone()));
        *request.uri_mut() = uri;
    }
    next.run(request).await
}

/// A ticket in the address names one material. Its holder gets a like one for the successor, which ends with it.
async fn with_guest_token(app: &App, former: &Uri, page: &Uri) -> Option<String> {
    let token = page.query()?.split('&').find_map(|pair| pair.strip_prefix("token="))?;
    let guest = app.auth.caller_of(Confidential(token.to_owned())).await.ok()?;
    let bearer = guest.bearer()?;
    let ticket = guest.ticket()?;
    let mut grantor = guest.grantor();
    if ticket.material.as_str() != former.path().strip_prefix("/view/")? || app.subject(&guest).is_err() {
        return None;
    }
    grantor.parent.token = Some(token_hash(token));
    let left_s = bearer.validity.until_s.checked_sub(now_s())?;
    let id = page.path().strip_prefix("/view/")?.parse().ok()?;
    let ticket = new_ticket(&id, ticket.scope.clone(), ticket.user.clone()).ok()?;
    let issued = app.auth.issue_ticket(&guest, &grantor, ticket, left_s.min(GUEST_VISIT_S)).ok()?;
    Some(format!("/view/{id}?token={}", issued.token))
}

fn present_uri(app: &App, method: &Method, uri: &Uri) -> Option<Result<Uri, Problem>> {
    let path = uri.path_and_query()?.as_str();
    let route = ROUTES.into_iter().find(|route| path.starts_with(route))?;
    let rest = &path[route.len()..];
    let (former, rest) = rest.split_at(rest.find(['/', '?', '.', '_']).unwrap_or(rest.len()));
    let former: MaterialId = former.parse().ok()?;
    let (id, record) = app.read_state(|view| successor(view, &former)).ok()??;
    let lineage = &record.spec.lineage;
    let deletes = (method == Method::DELETE && !rest.starts_with('/')) || rest.starts_with("/trash");
    if lineage.repeats.contains(&former) {
        // Whoever takes back an upload does not mean the slide in its case.
        if deletes && lineage.departed_from.is_some() {
            return None;
        }
    } else if !ROUTES[..2].contains(&route) {
        // A predecessor's coordinates would be other tissue.
        return None;
    } else if !method.is_safe() && (deletes || rest.starts_with("/annotations")) {
        let detail = format!(
            "{former} was completed by a later upload: open the slide again, or use the id from 'microtome materials show {former}'"
        );
        return Some(Err(Problem::new(Code::Conflict, detail)));
    }
    format!("{route}{id}{rest}").parse().ok().map(Ok)
}

impl App {
    /// Replaces the ids of repeats in the body of a request.
    pub(crate) fn use_original_ids(&self, ids: &mut [MaterialId]) -> Result<(), Problem> {
        for id in ids {
            *id = self.read_state(|view| original_id(view, id))?;
        }
        Ok(())
    }
}
