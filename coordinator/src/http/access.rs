//! Authorisation that depends on the cluster state. The guard runs before the handler.
//!
//! Each route has a [`Permission`]. Handlers do the checks that depend on the request body (see
//! [`super::materials::storage_options`]). The rules themselves are in [`Principal`].

use super::{App, leader_forwarding};
use crate::{
    control::unreadable,
    core::{
        access::{Principal, Rights},
        accounts::records::{Sessions, Users},
        command::Actor,
        materials::records::Materials,
        state::reader::{StateError, StateReader, TableReader as _},
    },
};
use axum::{
    RequestPartsExt as _,
    extract::{FromRequestParts, RawPathParams, Request, State},
    http::{HeaderValue, StatusCode, request::Parts},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, MaterialId, Problem, Timestamp, UserId,
    internal::{ASKED_BY, Reader},
    material::Owner,
    token::{Denied, Role},
};
use microtome_server::auth::Caller;
use std::sync::Arc;

/// The permission that an operation requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Permission {
    /// Anyone, without a token.
    Public,
    /// The handler decides, also for anonymous callers: it inspects the body or filters a list.
    CheckedByHandler,
    /// The caller is redirected to the node of an upload, which knows the owner.
    CheckedByNode,
    /// Any valid token. The handler checks ownership of the resource.
    Authenticated,
    /// Read access to the material in the path.
    ReadMaterial,
    ChangeMaterial,
    DeleteMaterial,
    Administrator,
}

/// Middleware that authorises a request against the cluster state. Redirects to nodes get a token limited to the
/// material.
pub(crate) async fn guard(
    State((app, required)): State<(Arc<App>, Permission)>,
    request: Request,
    next: Next,
) -> Response {
    let (mut parts, body) = request.into_parts();
    let caller = match Caller::of(&parts.extensions) {
        Err(problem) => return problem.into_response(),
        Ok(caller) => caller.clone(),
    };
    if let Err(problem) = app.record_activity(&caller).await {
        return problem.into_response();
    }
    let read = match caller.needs_permission_check() {
        true => Box::pin(app.authorise(&mut parts, &caller, required)).await,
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
    async fn authorise(
        &self,
        parts: &mut Parts,
        caller: &Caller,
        required: Permission,
    ) -> Result<Option<MaterialId>, Problem> {
        self.group.linearize_by_lease().await?;
        let principal = self.principal(caller)?;
        if principal == Principal::Anonymous
            && required != Permission::ReadMaterial
            && required != Permission::CheckedByHandler
        {
            return Err(denied(&principal, ""));
        }
        let allows: fn(Rights) -> bool = match required {
            Permission::Public
            | Permission::CheckedByNode
            | Permission::Authenticated
            | Permission::CheckedByHandler => {
                return Ok(None);
            }
            Permission::Administrator if self.read_state(|view| principal.is_administrator(view))? => {
                return Ok(None);
            }
            Permission::Administrator => {
                return Err(forbidden("only an administrator of the cluster may do this"));
            }
            Permission::ReadMaterial => |rights| rights.read,
            Permission::ChangeMaterial => |rights| rights.change,
            Permission::DeleteMaterial => |rights| rights.delete,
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
            Some(rights) if !rights.read && principal != Principal::Anonymous && self.is_trashed(&id)? => {
                Err(Problem::new(Code::NotFound, format!("material {id} was deleted")))
            }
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
    pub(crate) fn principal(&self, caller: &Caller) -> Result<Principal, Problem> {
        match caller.bearer() {
            Some(bearer) => self.principal_of(&Reader::from(bearer), bearer.material.as_ref()),
            None => Ok(if caller.needs_permission_check() { Principal::Anonymous } else { Principal::Administrator }),
        }
    }

    /// Returns the caller's account, if any. Also works for administrators from an identity provider.
    pub(crate) fn account_of(&self, caller: &Caller) -> Result<Option<UserId>, Problem> {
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

    /// Returns the id of the caller's account, or else the token's subject.
    pub(crate) fn subject_of(&self, caller: &Caller) -> Result<String, Problem> {
        Ok(self.account_of(caller)?.map_or_else(|| caller.name().to_owned(), |user| user.to_string()))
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
            Role::Metrics => return Err(Denied::MetricsOnly.into()),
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
    pub(crate) fn require_read(&self, reader: &Reader, id: &MaterialId) -> Result<(), Problem> {
        let principal = self.principal_of(reader, None)?;
        match self.rights_on(&principal, id)? {
            Some(rights) if rights.read => Ok(()),
            Some(_) => Err(forbidden(&format!("you do not have this permission on {id}"))),
            None => Err(Problem::new(Code::NotFound, format!("there is no material {id}"))),
        }
    }

    /// Returns the principal's rights on a material, or `None` if it does not exist.
    pub(crate) fn rights_on(&self, principal: &Principal, id: &MaterialId) -> Result<Option<Rights>, Problem> {
        self.read_state(|view| match view.get_record::<Materials>(id)? {
            Some(record) => principal.rights_on(view, id, &record).map(Some),
            None => Ok(None),
        })
    }

    fn is_trashed(&self, id: &MaterialId) -> Result<bool, Problem> {
        self.read_state(|view| {
            Ok(view.get_record::<Materials>(id)?.is_some_and(|record| record.trashed_until.is_some()))
        })
    }

    /// Reads this coordinator's copy of the cluster state.
    pub(crate) fn read_state<T>(
        &self,
        read: impl FnOnce(&dyn StateReader) -> Result<T, StateError>,
    ) -> Result<T, Problem> {
        self.group.read(read).map_err(|error| unreadable(&error))
    }
}

/// Extractor for the actor to record in the audit log. `None` if a server acts on its own behalf.
pub(crate) struct RequestActor(pub(super) Option<Actor>);

impl RequestActor {
    pub(crate) async fn of(app: &App, parts: &Parts) -> Result<Self, Problem> {
        let caller = Caller::of(&parts.extensions)?;
        let name = match caller.bearer().map(|bearer| bearer.role) {
            // A server may act on behalf of a user.
            Some(Role::Server) => match parts.headers.get(ASKED_BY).map(HeaderValue::to_str) {
                Some(Ok(name)) => name,
                _ => return Ok(Self(None)),
            },
            _ => caller.name(),
        };
        Ok(Self(Some(Actor { name: name.to_owned(), address: leader_forwarding::verified_peer(app, parts).await })))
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
pub(crate) fn denied(principal: &Principal, detail: &str) -> Problem {
    match principal {
        Principal::Anonymous => Problem::new(Code::Unauthorized, "the request carries no token"),
        _ => forbidden(detail),
    }
}

/// The error for a disabled account from an identity provider.
pub(crate) fn account_disabled() -> Problem {
    forbidden("your account is disabled: ask an administrator of the cluster")
}

pub(crate) fn forbidden(detail: &str) -> Problem {
    Problem::new(Code::Forbidden, detail)
}
