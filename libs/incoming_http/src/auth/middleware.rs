//! Authentication middleware.

use super::{Auth, guest_tokens, token_hash};
use axum::{
    extract::{Request, State},
    http::{Extensions, Method},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use microtome_proto::{
    Code, MaterialId, Problem, UserId,
    account::Confidential,
    material::Owner,
    token::{Bearer, Denied, Grantor, Parent, Pass, Right, Role, Ticket},
};
use std::sync::Arc;

/// Request extension that identifies the caller. It has no bearer if tokens are not checked or the request is
/// anonymous.
#[derive(Debug, Clone)]
pub struct Caller {
    pub(super) bearer: Option<Arc<Bearer>>,
    pub(super) pass: Option<Arc<Pass>>,
    pub(super) token: Option<Confidential>,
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
        Self { bearer: None, pass: None, token: None, needs_permission_check: false }
    }

    /// A caller without a token, limited to anonymous access.
    pub(super) const fn anonymous() -> Self {
        Self { bearer: None, pass: None, token: None, needs_permission_check: true }
    }

    /// Returns the verified token, if any.
    pub fn bearer(&self) -> Option<&Bearer> {
        self.bearer.as_deref()
    }

    /// Returns the pass that limits a server.
    pub fn pass(&self) -> Option<&Pass> {
        self.pass.as_deref()
    }

    /// Returns what the caller's ticket passes on, if the token is one.
    pub fn ticket(&self) -> Option<&Ticket> {
        self.bearer()?.ticket.as_ref()
    }

    /// Returns the application's user whom the caller's ticket names.
    pub fn user(&self) -> Option<&str> {
        self.ticket()?.user.as_deref()
    }

    /// Returns the material of the request, if the caller's ticket is for that and does not give its label.
    pub fn material_without_label(&self) -> Option<&MaterialId> {
        let ticket = self.ticket()?;
        // A request that takes a decision is for one of its results.
        if self.needs_permission_check || ticket.gives(Right::Label) { None } else { Some(&ticket.material) }
    }

    /// Whether the caller's ticket gives no file's name.
    pub fn hides_names(&self) -> bool {
        self.ticket().is_some_and(|ticket| !ticket.gives_name())
    }

    /// Returns the token if a redirect can reuse it: it is short-lived already, and a copy would survive its revocation.
    pub fn reusable_ticket(&self) -> Option<&str> {
        if self.bearer()?.role == Role::Ticket && Grantor::of_verified(self.token()?).is_some() {
            self.token()
        } else {
            None
        }
    }

    /// Returns the text of the verified token.
    pub fn token(&self) -> Option<&str> {
        self.token.as_ref().map(|token| token.0.as_str())
    }

    /// Returns the caller's own credential, as the parent of a grant.
    pub fn credential(&self) -> Parent {
        let Some(bearer) = self.bearer() else { return Parent::default() };
        let local_user = bearer.name.parse().ok().filter(|_| bearer.role == Role::User);
        Parent {
            account: bearer.person.as_ref().map(|person| person.user.clone()).or(local_user),
            session: bearer.session.clone(),
            share: None,
            token: self.token().map(token_hash),
            ends_at: Some(super::time_of(bearer.validity.until_s)),
        }
    }

    /// Returns whose rights the caller uses: their own, or those of the maker of their ticket.
    pub fn grantor(&self) -> Grantor {
        let own = || Grantor { owner: self.owner(), parent: self.credential(), ..Grantor::default() };
        match self.bearer() {
            None => Grantor { anonymous: self.needs_permission_check, ..own() },
            Some(bearer) if bearer.role == Role::Ticket => {
                self.token().and_then(Grantor::of_verified).unwrap_or_else(|| {
                    // Before protocol 8, a user's tickets named only the user.
                    let user = bearer.name.parse::<UserId>().ok();
                    Grantor { owner: user.map(|user| Owner { space: String::new(), name: user.to_string() }), ..own() }
                })
            }
            Some(_) => own(),
        }
    }

    /// Whether the request still has to be checked against the permissions in the cluster state.
    pub const fn needs_permission_check(&self) -> bool {
        self.needs_permission_check
    }

    /// Returns the name to record for the caller. For a member with an account, this is the account id, and for a guest
    /// that of the link.
    pub fn name(&self) -> &str {
        match self.bearer() {
            Some(Bearer { role: Role::Member, person: Some(person), .. }) => person.user.as_str(),
            Some(bearer) => guest_tokens::link_of(bearer).unwrap_or(&bearer.name),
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
