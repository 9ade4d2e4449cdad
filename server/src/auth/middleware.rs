//! Authentication middleware.

use super::Auth;
use axum::{
    extract::{Request, State},
    http::{Extensions, Method},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, Problem,
    material::Owner,
    token::{Bearer, Denied, Role},
};
use std::sync::Arc;

/// Request extension that identifies the caller. It has no bearer if tokens are not checked or the request is
/// anonymous.
#[derive(Debug, Clone)]
pub struct Caller {
    pub(super) bearer: Option<Arc<Bearer>>,
    pub(super) needs_permission_check: bool,
}

impl Caller {
    /// Returns the caller that the middleware has set.
    ///
    /// # Errors
    /// `internal` if the route lacks the middleware, so that it fails closed.
    pub fn of(extensions: &Extensions) -> Result<&Self, Problem> {
        extensions.get().ok_or_else(|| Problem::new(Code::Internal, "the request bypassed the token check"))
    }

    /// The caller when tokens are not checked.
    pub(super) const fn unrestricted() -> Self {
        Self { bearer: None, needs_permission_check: false }
    }

    /// A caller without a token, limited to anonymous access.
    pub(super) const fn anonymous() -> Self {
        Self { bearer: None, needs_permission_check: true }
    }

    /// Returns the verified token, if any.
    pub fn bearer(&self) -> Option<&Bearer> {
        self.bearer.as_deref()
    }

    /// Returns a copy marked as having passed the permission check.
    #[must_use]
    pub fn allowed(&self) -> Self {
        Self { needs_permission_check: false, ..self.clone() }
    }

    /// Whether the request still has to be checked against the permissions in the cluster state.
    pub const fn needs_permission_check(&self) -> bool {
        self.needs_permission_check
    }

    /// Returns the name to record for the caller. For a member with an account, this is the account id.
    pub fn name(&self) -> &str {
        match self.bearer() {
            Some(Bearer { role: Role::Member, person: Some(person), .. }) => person.user.as_str(),
            Some(bearer) => &bearer.name,
            None => "",
        }
    }

    /// Returns the owner of the caller's uploads. `None` for administrators and if tokens are not checked.
    pub fn owner(&self) -> Option<Owner> {
        self.bearer().and_then(Bearer::owner)
    }

    /// Whether the caller may access an upload of `owner`. Administrators may access all.
    pub fn owns(&self, owner: Option<&Owner>) -> bool {
        self.owner().is_none_or(|own| owner == Some(&own))
    }

    /// Requires the caller to be a server of the cluster.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn must_be_server(&self) -> Result<(), Problem> {
        match self.bearer() {
            Some(bearer) if bearer.role != Role::Server => Err(Denied::ServersOnly.into()),
            _ => Ok(()),
        }
    }
}

/// Middleware for the public API.
pub async fn user(State(auth): State<Auth>, request: Request, next: Next) -> Response {
    guarded(&auth, Role::Administrator, request, next).await
}

/// Middleware for the internal API.
pub async fn server(State(auth): State<Auth>, request: Request, next: Next) -> Response {
    guarded(&auth, Role::Server, request, next).await
}

/// Middleware for routes that are only for administrators. Must run after [`user`].
pub async fn administrators(request: Request, next: Next) -> Response {
    match Caller::of(request.extensions()) {
        Ok(caller) if caller.needs_permission_check() => Problem::from(Denied::AdministratorsOnly).into_response(),
        Ok(_) => next.run(request).await,
        Err(problem) => problem.into_response(),
    }
}

async fn guarded(auth: &Auth, role: Role, mut request: Request, next: Next) -> Response {
    // Preflight requests carry no token.
    if request.method() == Method::OPTIONS {
        return next.run(request).await;
    }
    match auth.check(role, request.method(), request.uri(), request.headers()).await {
        Ok(caller) => {
            request.extensions_mut().insert(caller);
            next.run(request).await
        }
        Err(problem) => problem.into_response(),
    }
}
