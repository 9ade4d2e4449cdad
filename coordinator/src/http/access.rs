//! Authorisation that depends on the cluster state. The guard runs before all routes and denies by default.
//!
//! Each route has a [`RequiredPermission`]. Handlers do the checks that depend on the request body (see
//! [`super::storage_options`]). The rules themselves are in [`Principal`].

use super::{App, Shared, leader};
use crate::{
    control::unreadable,
    core::{
        access::{Principal, Rights},
        command::Actor,
        state_reader::{StateError, StateReader, TableReader as _},
        tables::{Materials, Sessions, Users},
    },
};
use axum::{
    RequestPartsExt as _,
    extract::{FromRequestParts, MatchedPath, RawPathParams, Request, State},
    http::{HeaderValue, Method, StatusCode, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp, UserId,
    internal::{ASKED_BY, Reader},
    material::Owner,
    token::Role,
};
use microtome_server::auth::Caller;
use std::sync::Arc;

/// The permission that a route requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequiredPermission {
    /// Any valid token.
    Token,
    /// Checked by the handler, which inspects the body or filters a list.
    Handler,
    /// A valid token, plus the handler's own checks.
    TokenAndHandler,
    /// Read access to the material in the path.
    Read,
    /// Permission to change that material.
    Change,
    /// Permission to delete that material.
    Delete,
    /// Cluster administrator. This is the default for unlisted routes.
    Administrator,
}

impl RequiredPermission {
    fn of(method: &Method, route: &str) -> Self {
        let reads = matches!(*method, Method::GET | Method::HEAD);
        match (method.as_str(), route) {
            ("POST", "/v1/materials" | "/v1/uploads" | "/files/") => Self::Handler,
            ("POST", "/v1/spaces/{space}/arrivals") => Self::Handler,
            (_, "/v1/materials" | "/v1/spaces") if reads => Self::Handler,
            (_, "/v1/spaces/{space}" | "/v1/spaces/{space}/files" | "/v1/spaces/{space}/files/{*key}") => Self::Handler,
            (_, "/v1/me") if reads => Self::Token,
            ("PATCH", "/v1/me") => Self::TokenAndHandler,
            ("PUT", "/v1/me/password") | ("POST", "/v1/logout" | "/v1/tokens/revoke") => Self::Token,
            // The handler checks ownership.
            (_, "/v1/users/{id}" | "/v1/users/{id}/sessions") if reads => Self::TokenAndHandler,
            ("DELETE", "/v1/users/{id}/sessions/{session}") => Self::TokenAndHandler,
            (_, "/v1/people") if reads => Self::TokenAndHandler,
            (_, route) if is_owned_resource_route(route) => Self::TokenAndHandler,
            (_, "/v1/runs" | "/v1/runs/{id}" | "/v1/runs/{id}/outputs" | "/v1/runs/{id}/logs/{stream}") if reads => {
                Self::TokenAndHandler
            }
            ("POST", "/v1/runs" | "/v1/runs/{id}/pause" | "/v1/runs/{id}/resume" | "/v1/runs/{id}/cancel") => {
                Self::TokenAndHandler
            }
            // Events are filtered by read access.
            (_, "/v1/events") if reads => Self::TokenAndHandler,
            ("PATCH", "/v1/materials/{id}") => Self::Change,
            ("DELETE", "/v1/materials/{id}") => Self::Delete,
            ("POST", "/v1/materials/{id}/tokens") => Self::Read,
            (_, "/v1/cluster" | "/v1/nodes" | "/v1/nodes/candidates" | "/v1/nodes/{id}") if reads => Self::Token,
            (_, "/v1/pipelines" | "/v1/pipelines/{id}" | "/v1/pipelines/{id}/documents/{*path}") if reads => {
                Self::Token
            }
            (_, route) if reads && is_material_route(route) => Self::Read,
            _ => Self::Administrator,
        }
    }
}

/// Whether the route serves owned resources, which its handler hides from other users.
fn is_owned_resource_route(route: &str) -> bool {
    ["/v1/teams", "/v1/cases", "/v1/invitations", "/v1/batches", "/v1/schedules"]
        .iter()
        .any(|start| route.strip_prefix(start).is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
}

fn is_material_route(route: &str) -> bool {
    ["/v1/materials/{id}", "/tiles/{id}/", "/dzi/{name}", "/iiif/{version}/{id}", "/regions/{id}"]
        .iter()
        .any(|start| route.starts_with(start))
}

/// Middleware that authorises a request against the cluster state. Redirects to nodes get a token limited to the
/// material.
pub(super) async fn guard(State(app): Shared, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    let caller = match Caller::of(&parts.extensions) {
        // Requests that need no token, such as preflights, have no caller and do not read the state.
        Err(_) if parts.method == Method::OPTIONS => return next.run(Request::from_parts(parts, body)).await,
        Err(problem) => return problem.into_response(),
        Ok(caller) => caller.clone(),
    };
    if let Err(problem) = app.record_activity(&caller).await {
        return problem.into_response();
    }
    let read = match caller.needs_permission_check() {
        true => app.authorise(&mut parts, &caller).await,
        false => Ok(app.auth.material_needing_token(&caller, (&parts.method, &parts.uri, &parts.headers))),
    };
    let read = match read {
        Ok(read) => read,
        Err(problem) => return problem.into_response(),
    };
    let mut response = next.run(Request::from_parts(parts, body)).await;
    if let Some(id) = read
        && response.status() == StatusCode::TEMPORARY_REDIRECT
        && let Err(problem) = app.auth.add_redirect_token(&caller, &id, &mut response)
    {
        return problem.into_response();
    }
    response
}

impl App {
    /// Checks the route's permission. Returns the material that the request is about, if any.
    async fn authorise(&self, parts: &mut Parts, caller: &Caller) -> Result<Option<MaterialId>, Problem> {
        let route = parts.extract::<MatchedPath>().await;
        let route = route.as_ref().map_or("", MatchedPath::as_str);
        let required = RequiredPermission::of(&parts.method, route);
        self.group.linearize_by_lease().await?;
        let principal = self.principal(caller)?;
        if principal == Principal::Anonymous
            && required != RequiredPermission::Read
            && required != RequiredPermission::Handler
        {
            return Err(denied(&principal, ""));
        }
        let allows: fn(Rights) -> bool = match required {
            RequiredPermission::Token | RequiredPermission::TokenAndHandler | RequiredPermission::Handler => {
                return Ok(None);
            }
            RequiredPermission::Administrator if self.read_state(|view| principal.is_administrator(view))? => {
                return Ok(None);
            }
            RequiredPermission::Administrator => {
                return Err(forbidden("only an administrator of the cluster may do this"));
            }
            RequiredPermission::Read => |rights| rights.read,
            RequiredPermission::Change => |rights| rights.change,
            RequiredPermission::Delete => |rights| rights.delete,
        };
        let id = material_in(
            &parts
                .extract::<RawPathParams>()
                .await
                .map_err(|error| Problem::new(Code::BadRequest, format!("invalid path: {error}")))?,
        );
        // The handler rejects an invalid material id.
        let Some(id) = id else { return Ok(None) };
        match self.rights_on(&principal, &id)? {
            // Do not reveal to anonymous callers whether a material exists.
            None if principal == Principal::Anonymous => Err(denied(&principal, "")),
            Some(rights) if !allows(rights) => {
                Err(denied(&principal, &format!("you do not have this permission on {id}")))
            }
            _ => Ok(Some(id)),
        }
    }

    /// Resolves the caller to a principal.
    ///
    /// # Errors
    /// `token_revoked` if the token's session has ended.
    pub(super) fn principal(&self, caller: &Caller) -> Result<Principal, Problem> {
        match caller.bearer() {
            Some(bearer) => self.principal_of(&Reader::from(bearer), bearer.material.as_ref()),
            None => Ok(if caller.needs_permission_check() { Principal::Anonymous } else { Principal::Administrator }),
        }
    }

    /// Returns the caller's account, if any. Also works for administrators from an identity provider.
    pub(super) fn account_of(&self, caller: &Caller) -> Result<Option<UserId>, Problem> {
        if let Some(user) = self.principal(caller)?.user() {
            return Ok(Some(user.clone()));
        }
        match caller.bearer().and_then(|bearer| bearer.person.as_ref()) {
            Some(person) => {
                let exists = self.read_state(|view| view.get_record::<Users>(&person.user))?.is_some();
                Ok(exists.then(|| person.user.clone()))
            }
            None => Ok(None),
        }
    }

    fn principal_of(&self, bearer: &Reader, material: Option<&MaterialId>) -> Result<Principal, Problem> {
        let owner =
            |space: &Option<String>| Owner { space: space.clone().unwrap_or_default(), name: bearer.name.clone() };
        let ended = || Problem::new(Code::TokenRevoked, "the session of this token has ended");
        Ok(match bearer.role {
            Role::Server | Role::Administrator => Principal::Administrator,
            Role::Member => {
                let account = match &bearer.user {
                    Some(id) => self.read_state(|view| view.get_record::<Users>(id))?.map(|user| (id, user)),
                    None => None,
                };
                match (account, &bearer.space, &bearer.user) {
                    (Some((_, user)), ..) if user.disabled => return Err(account_disabled()),
                    (Some((id, _)), Some(_), _) => Principal::ProviderUser(id.clone(), owner(&bearer.space)),
                    // A user without an account has no rights.
                    (_, None, Some(id)) => Principal::User(id.clone()),
                    _ => Principal::Member(owner(&bearer.space)),
                }
            }
            Role::Uploader => Principal::Uploader(owner(&bearer.space)),
            Role::Viewer => Principal::Viewer(material.cloned().ok_or_else(ended)?),
            Role::User => {
                let session = bearer.session.as_ref().ok_or_else(ended)?;
                let session = self.read_state(|view| view.get_record::<Sessions>(session))?.ok_or_else(ended)?;
                if session.user.as_str() != bearer.name || session.ends_at <= Timestamp::now() {
                    return Err(ended());
                }
                Principal::User(session.user)
            }
        })
    }

    /// Checks on behalf of a node that `reader` may read a material.
    pub(super) fn require_read(&self, reader: &Reader, id: &MaterialId) -> Result<(), Problem> {
        let principal = self.principal_of(reader, None)?;
        match self.rights_on(&principal, id)? {
            Some(rights) if rights.read => Ok(()),
            Some(_) => Err(forbidden(&format!("you do not have this permission on {id}"))),
            None => Err(Problem::new(Code::NotFound, format!("there is no material {id}"))),
        }
    }

    /// Returns the principal's rights on a material, or `None` if it does not exist.
    pub(super) fn rights_on(&self, principal: &Principal, id: &MaterialId) -> Result<Option<Rights>, Problem> {
        self.read_state(|view| match view.get_record::<Materials>(id)? {
            Some(record) => principal.rights_on(view, id, &record).map(Some),
            None => Ok(None),
        })
    }

    /// Reads this coordinator's copy of the cluster state.
    pub(super) fn read_state<T>(
        &self,
        read: impl FnOnce(&dyn StateReader) -> Result<T, StateError>,
    ) -> Result<T, Problem> {
        self.group.read(read).map_err(|error| unreadable(&error))
    }
}

/// Extractor for the actor to record in the audit log. `None` if a server acts on its own behalf.
pub(super) struct RequestActor(pub(super) Option<Actor>);

impl RequestActor {
    pub(super) async fn of(app: &App, parts: &Parts) -> Result<Self, Problem> {
        let caller = Caller::of(&parts.extensions)?;
        let name = match caller.bearer().map(|bearer| bearer.role) {
            // A server may act on behalf of a user.
            Some(Role::Server) => match parts.headers.get(ASKED_BY).map(HeaderValue::to_str) {
                Some(Ok(name)) => name,
                _ => return Ok(Self(None)),
            },
            _ => caller.name(),
        };
        Ok(Self(Some(Actor { name: name.to_owned(), address: leader::verified_peer(app, parts).await })))
    }
}

impl FromRequestParts<Arc<App>> for RequestActor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        Self::of(app, parts).await
    }
}

/// Extracts the material id from the path.
fn material_in(params: &RawPathParams) -> Option<MaterialId> {
    let named = |expected: &str| params.iter().find(|(name, _)| *name == expected).map(|(_, value)| value);
    match (named("id"), named("name")) {
        (Some(id), _) => id.parse().ok(),
        (None, Some(name)) => name.strip_suffix(".dzi").or(name.strip_suffix("_files"))?.parse().ok(),
        (None, None) => None,
    }
}

/// Returns 401 for anonymous callers and 403 for all others.
pub(super) fn denied(principal: &Principal, detail: &str) -> Problem {
    match principal {
        Principal::Anonymous => Problem::new(Code::Unauthorized, "the request carries no token"),
        _ => forbidden(detail),
    }
}

/// The error for a disabled account from an identity provider.
pub(super) fn account_disabled() -> Problem {
    forbidden("your account is disabled: ask an administrator of the cluster")
}

pub(super) fn forbidden(detail: &str) -> Problem {
    Problem::new(Code::Forbidden, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_routes_require_an_administrator() {
        let required = |request: &str| {
            let (method, route) = request.split_once(' ').unwrap();
            RequiredPermission::of(&method.parse().unwrap(), route)
        };
        for request in [
            "PUT /v1/materials/{id}",
            "POST /v1/nodes/{id}/{act}",
            "POST /v1/coordinators",
            "DELETE /v1/coordinators/{id}",
            "POST /v1/cluster/rebalance",
            "GET /metrics",
            "GET /v1/something/new",
            "GET /v1/users",
            "POST /v1/users",
            "PATCH /v1/users/{id}",
            "DELETE /v1/users/{id}",
            "POST /v1/users/{id}/tokens",
            "GET /v1/audit",
            "POST /v1/pipelines",
            "DELETE /v1/pipelines/{id}",
            "GET /v1/teamsters",
            "GET ",
        ] {
            assert_eq!(required(request), RequiredPermission::Administrator, "{request}");
        }
        for (request, expected) in [
            ("GET /v1/materials/{id}", RequiredPermission::Read),
            ("HEAD /v1/materials/{id}/file", RequiredPermission::Read),
            ("GET /tiles/{id}/{*rest}", RequiredPermission::Read),
            ("GET /dzi/{name}", RequiredPermission::Read),
            ("GET /iiif/{version}/{id}/{*rest}", RequiredPermission::Read),
            ("GET /regions/{id}", RequiredPermission::Read),
            ("POST /v1/materials/{id}/tokens", RequiredPermission::Read),
            ("PATCH /v1/materials/{id}", RequiredPermission::Change),
            ("DELETE /v1/materials/{id}", RequiredPermission::Delete),
            ("POST /v1/uploads", RequiredPermission::Handler),
            ("GET /v1/materials", RequiredPermission::Handler),
            ("PUT /v1/spaces/{space}/files/{*key}", RequiredPermission::Handler),
            ("GET /v1/me", RequiredPermission::Token),
            ("PUT /v1/me/password", RequiredPermission::Token),
            ("POST /v1/logout", RequiredPermission::Token),
            ("POST /v1/tokens/revoke", RequiredPermission::Token),
            ("GET /v1/users/{id}", RequiredPermission::TokenAndHandler),
            ("PUT /v1/teams/{id}/members/{user}", RequiredPermission::TokenAndHandler),
            ("DELETE /v1/cases/{id}", RequiredPermission::TokenAndHandler),
            ("POST /v1/runs", RequiredPermission::TokenAndHandler),
            ("POST /v1/runs/{id}/cancel", RequiredPermission::TokenAndHandler),
            ("GET /v1/runs/{id}/logs/{stream}", RequiredPermission::TokenAndHandler),
            ("GET /v1/events", RequiredPermission::TokenAndHandler),
            ("POST /v1/batches", RequiredPermission::TokenAndHandler),
            ("DELETE /v1/schedules/{id}", RequiredPermission::TokenAndHandler),
            ("GET /v1/cluster", RequiredPermission::Token),
            ("PATCH /v1/me", RequiredPermission::TokenAndHandler),
            ("GET /v1/people", RequiredPermission::TokenAndHandler),
            ("POST /v1/invitations", RequiredPermission::TokenAndHandler),
            ("DELETE /v1/invitations/{id}", RequiredPermission::TokenAndHandler),
            ("POST /v1/invitations/accept", RequiredPermission::TokenAndHandler),
        ] {
            assert_eq!(required(request), expected, "{request}");
        }
    }
}
