//! Authenticates requests and issues tokens.
//!
//! A cluster with a secret or key checks a token on every request, except for health checks, the web pages, the API
//! description, login and `OPTIONS`, which browsers send without one. A cluster with neither checks no token. It may
//! listen only on loopback ([`Auth::check_address`]), and answers [only its owner](crate::OwnerOnly).
//!
//! Only coordinators sign. Nodes have public keys ([`on_node`]), and servers call each other with [`passes`].
//!
//! Each server verifies tokens locally ([`verifying_keys`]), and the fast path accepts only cached ones. Coordinators
//! decide what a caller may do. Nodes serve what is in a token's [scope](microtome_proto::token::Bearer::may).

mod guest_tokens;
mod middleware;
mod on_node;
mod passes;
mod recent_tokens;
mod request_token;
mod revoked;
mod secret_rotation;
#[cfg(test)]
mod tests;
mod tickets;
mod verifying_keys;

pub use guest_tokens::maker_of;
pub use middleware::{Caller, administrators, server, user};
pub use on_node::Confirmer;
pub(crate) use request_token::{in_query, token_cookie};
pub use revoked::{ISSUED_BEFORE, token_hash};
pub use tickets::{new_ticket, set_redirect_token};
pub use verifying_keys::with_remedy_for_any_holder;

use axum::http::{HeaderMap, Method, Uri};
use microtome_proto::{
    Code, Problem, SessionId, Timestamp, UserId,
    account::Confidential,
    internal::SecretsInUse,
    token::{
        Allowed, Bearer, Claims, Denied, Grantor, InvalidKey, LEEWAY_S, Link, PASS_PREFIX, Purpose, Role,
        SERVER_LEEWAY_S, Settings, Signer, TokenError, admits_wrong_clocks, may_be_anonymous, now_s,
    },
};
use request_token::{method_override, token};
use std::{
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
};
use tokio_util::sync::CancellationToken;
use verifying_keys::{RefreshIntervals, VerifyingKeys};

/// Lifetime of a server's own token, and of a coordinator's pass for a node, in seconds.
const SERVER_TOKEN_S: u64 = 300;
/// Seconds for which a server reuses its token, so that receivers find it in their cache.
const SERVER_TOKEN_REUSE_S: u64 = 60;

/// Checks tokens if the cluster has a secret or key. Clones share state.
#[derive(Clone, Default)]
pub struct Auth(Option<Arc<AuthState>>, AnonymousPolicy);

/// How to treat requests without a token.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum AnonymousPolicy {
    #[default]
    Reject,
    /// Let the cluster state decide on requests that may be anonymous.
    CheckState,
}

struct AuthState {
    keys: Arc<VerifyingKeys>,
    /// Signs the tokens by which servers show that they have the secret. `None` on a node without the secret.
    signer: Option<Signer>,
    /// Signs what nodes can verify without the secret. `None` on a node.
    public_signer: Option<Signer>,
    /// `None` on a coordinator.
    node: Option<on_node::NodeAuth>,
    passes: passes::PassCache,
    recent: recent_tokens::RecentTokens,
    /// Subject, issue time and text of the last server token.
    server_token: Mutex<Option<(String, u64, String)>>,
}

impl Auth {
    /// Creates the checker from the configuration and reads the key files.
    ///
    /// # Errors
    /// Fails if a key or file is invalid.
    pub fn new(settings: &Settings) -> Result<Self, InvalidKey> {
        Self::with_intervals(settings, RefreshIntervals::default())
    }

    fn with_intervals(settings: &Settings, intervals: RefreshIntervals) -> Result<Self, InvalidKey> {
        settings.check()?;
        if !settings.is_on() {
            return Ok(Self::default());
        }
        let public_signer = settings.public_signers()?.into_iter().next();
        let state = AuthState { public_signer, ..AuthState::new(settings, intervals)? };
        Ok(Self(Some(Arc::new(state)), AnonymousPolicy::default()))
    }

    /// Lets requests without a token through to the routes' guards if [`may_be_anonymous`]. Only for servers that have the
    /// cluster state.
    #[must_use]
    pub fn with_cluster_state(self) -> Self {
        Self(self.0, AnonymousPolicy::CheckState)
    }

    /// Whether tokens are checked.
    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Requires authentication to be on, as logins and new tokens do.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn must_be_on(&self) -> Result<(), Problem> {
        self.state().map(|_| ())
    }

    /// Refreshes the keys from providers and files until `stop` is cancelled.
    pub async fn refresh_keys(self, stop: CancellationToken) {
        if let Some(state) = &self.0 {
            stop.run_until_cancelled(state.keys.refresh_forever()).await;
        }
    }

    /// Checks the listen address. Without a secret, only loopback is allowed.
    ///
    /// # Errors
    /// Returns the problem and its fix.
    pub fn check_address(&self, address: IpAddr) -> Result<(), String> {
        if self.is_on() || address.is_loopback() {
            return Ok(());
        }
        Err(format!(
            "without a secret, anyone who can reach {address} could read and delete everything: set 'secret' under \
             [auth] in cluster.toml on coordinators, give nodes an admission key, or listen on 127.0.0.1"
        ))
    }

    /// Authorises a request using only cached tokens, without blocking. `None` means that the router has to decide.
    pub fn fast_path_caller(&self, method: &Method, uri: &Uri, headers: &HeaderMap) -> Option<Caller> {
        let Some(state) = &self.0 else {
            return Some(Caller::unrestricted());
        };
        let token = token(method, uri, headers)?;
        let bearer = state.keys.cached(&token, now_s())?;
        let is_allowed = bearer.may(method, uri.path()) == Ok(Allowed::Always);
        is_allowed.then(|| Caller {
            pass: None,
            bearer: Some(bearer),
            token: Some(Confidential(token.into_owned())),
            needs_permission_check: false,
        })
    }

    /// Returns the issuers of the identity providers whose keys could not be read last time.
    pub fn unreachable_providers(&self) -> Vec<String> {
        self.provider_errors().into_iter().filter(|(_, error)| error.is_some()).map(|(issuer, _)| issuer).collect()
    }

    /// Returns each issuer, with the reason if its keys could not be fetched last time.
    pub fn provider_errors(&self) -> Vec<(String, Option<String>)> {
        self.0.as_ref().map(|state| state.keys.provider_errors()).unwrap_or_default()
    }

    /// Fetches them now.
    pub async fn fetch_keys_of_providers(&self) {
        if let Some(state) = &self.0 {
            state.keys.fetch_all().await;
        }
    }

    /// Names the secrets whose tokens this server accepts.
    pub fn secrets_in_use(&self) -> Option<SecretsInUse> {
        if let Some(credential) = self.credential() {
            return credential.secrets.clone();
        }
        Some(self.0.as_ref()?.keys.rotation.as_ref()?.in_use())
    }

    /// Authenticates and authorises a request. `role` is [`Role::Server`] for the internal API. For the public API it
    /// is [`Role::Administrator`], and the bearer's own role decides.
    ///
    /// # Errors
    /// Returns the reason for the rejection.
    pub async fn check(&self, role: Role, method: &Method, uri: &Uri, headers: &HeaderMap) -> Result<Caller, Problem> {
        let Some(state) = &self.0 else {
            return Ok(Caller::unrestricted());
        };
        let Some(token) = token(method, uri, headers) else {
            let allows_anonymous = self.1 == AnonymousPolicy::CheckState && role == Role::Administrator;
            return if allows_anonymous && may_be_anonymous(method, uri.path()) {
                Ok(Caller::anonymous())
            } else {
                Err(Problem::new(Code::Unauthorized, "the request carries no token"))
            };
        };
        if token.starts_with(PASS_PREFIX) {
            return state.caller_with_pass(&token, method, uri.path());
        }
        let leeway_s = if admits_wrong_clocks(method, uri.path()) { SERVER_LEEWAY_S } else { LEEWAY_S };
        let bearer = match state.verify(&token, leeway_s).await {
            Ok(bearer) => bearer,
            Err(problem) if problem.code == Code::TokenRevoked || in_query(uri) == Some(&token) => return Err(problem),
            Err(problem) => return Box::pin(self.holder_of_upload_ticket(method, uri, headers)).await.ok_or(problem),
        };
        let needs_permission_check = Self::scope(role, &bearer, method, uri, headers)? == Allowed::DependsOnState;
        // Some redirected clients send their own token along with the ticket in the query. Prefer the latter.
        if needs_permission_check
            && let Some(given) = in_query(uri)
            && let Ok(bearer) = state.verify(given, LEEWAY_S).await
            && Self::scope(role, &bearer, method, uri, headers) == Ok(Allowed::Always)
 // A coordinator needs no stand-in for the token that it has, which may allow more.
 && (self.1 == AnonymousPolicy::Reject || Grantor::of_verified(given).is_none_or(|by| by.parent.token != Some(token_hash(&token))))
        {
            let token = Some(Confidential(given.to_owned()));
            return Ok(Caller { pass: None, bearer: Some(bearer), token, needs_permission_check: false });
        }
        Ok(Caller {
            pass: None,
            bearer: Some(bearer),
            token: Some(Confidential(token.into_owned())),
            needs_permission_check,
        })
    }

    /// A tus client that resumes still sends the token that it began with. The ticket in its address outlasts that.
    async fn holder_of_upload_ticket(&self, method: &Method, uri: &Uri, headers: &HeaderMap) -> Option<Caller> {
        let given = in_query(uri)?;
        let bearer = self.0.as_ref()?.verify(given, LEEWAY_S).await.ok()?;
        if !bearer.ticket.as_ref()?.gives(microtome_proto::token::Right::Upload) {
            return None;
        }
        Self::scope(Role::Administrator, &bearer, method, uri, headers).ok()?;
        let token = Some(Confidential(given.to_owned()));
        Some(Caller { pass: None, bearer: Some(bearer), token, needs_permission_check: false })
    }

    /// Checks that a request is in the token's scope.
    fn scope(role: Role, bearer: &Bearer, method: &Method, uri: &Uri, headers: &HeaderMap) -> Result<Allowed, Denied> {
        if role == Role::Server && bearer.role != Role::Server {
            return Err(Denied::ServersOnly);
        }
        let allowed = bearer.may(method, uri.path())?;
        // The overriding method is the one that takes effect.
        method_override(method, headers).map_or(Ok(allowed), |overridden| bearer.may(&overridden, uri.path()))
    }

    /// Verifies a token that a node has passed on.
    ///
    /// # Errors
    /// As [`Auth::bearer`].
    pub async fn caller_of(&self, token: Confidential) -> Result<Caller, Problem> {
        Ok(Caller {
            pass: None,
            bearer: Some(self.bearer(&token.0).await?),
            token: Some(token),
            needs_permission_check: true,
        })
    }

    /// Returns a token that allows everything, if this server has the secret. It is only for servers that have it too.
    pub fn server_token(&self, subject: &str) -> Option<String> {
        let state = self.0.as_ref()?;
        let now = now_s();
        let mut own = state.server_token.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((cached_subject, issued_at, token)) = &*own
            && cached_subject == subject
            && (*issued_at..issued_at.saturating_add(SERVER_TOKEN_REUSE_S)).contains(&now)
        {
            return Some(token.clone());
        }
        let token = state.signer.as_ref()?.sign(&Claims::new(subject, Role::Server, now, SERVER_TOKEN_S)).ok()?;
        *own = Some((subject.to_owned(), now, token.clone()));
        Some(token)
    }

    /// Issues a user token that is valid while the session lasts, for at most `seconds`.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn user_token(&self, user: &UserId, session: &SessionId, seconds: u64) -> Result<String, Problem> {
        let mut claims = Claims::new(user.as_str(), Role::User, now_s(), seconds);
        claims.session = Some(session.clone());
        self.state()?.signer()?.sign(&claims).map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }

    /// Issues the token for an e-mail link.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn link_token(&self, link: &Link) -> Result<String, Problem> {
        self.state()?.signer()?.sign_link(link).map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }

    /// Verifies a link token for `purpose`.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked, or the reason for rejecting the token.
    pub fn check_link(&self, token: &str, purpose: Purpose) -> Result<Link, Problem> {
        Ok(self.state()?.keys.check_link(token, purpose)?)
    }

    /// Verifies a token and returns its bearer.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked, or the reason for rejecting the token.
    pub async fn bearer(&self, token: &str) -> Result<Arc<Bearer>, Problem> {
        Ok(self.state()?.keys.verify(token, LEEWAY_S).await?)
    }

    /// Returns the bearer of a token whose only fault is that it has expired.
    pub fn expired_bearer(&self, token: &str) -> Option<Bearer> {
        let checker = self.state().ok()?.keys.current_checker();
        let now_s = now_s();
        let Err(TokenError::Expired(ago_s)) = checker.ring().check(token, now_s) else { return None };
        checker.ring().check(token, now_s.saturating_sub(ago_s)).ok()
    }

    /// Replaces the set of revoked [`token_hash`]es and session ids, if `version` is newer.
    pub fn revoke(&self, version: u64, tokens: Vec<String>) {
        if let Some(state) = &self.0 {
            state.keys.revoke(version, tokens);
        }
    }

    /// Returns the version of the revoked set, or 0 if there is none.
    pub fn revoked_version(&self) -> u64 {
        self.0.as_ref().map_or(0, |state| state.keys.revoked_version())
    }

    fn state(&self) -> Result<&AuthState, Problem> {
        self.0.as_deref().ok_or_else(|| {
            let detail = "this cluster has neither a secret nor a key, so it does not check or issue tokens: \
                          set 'secret' under [auth] in cluster.toml to enable logins";
            Problem::new(Code::Conflict, detail)
        })
    }
}

impl AuthState {
    fn new(settings: &Settings, intervals: RefreshIntervals) -> Result<Self, InvalidKey> {
        Ok(Self {
            keys: Arc::new(VerifyingKeys::open(settings, intervals)?),
            signer: settings.signer()?,
            public_signer: None,
            node: None,
            passes: passes::PassCache::default(),
            recent: recent_tokens::RecentTokens::default(),
            server_token: Mutex::default(),
        })
    }

    /// Returns the signer whose tokens all servers can verify.
    fn signer(&self) -> Result<&Signer, Problem> {
        self.public_signer.as_ref().ok_or_else(|| Problem::new(Code::NotReady, "only coordinators sign tokens"))
    }
}

/// Converts a time of a token's claims.
pub fn time_of(unix_s: u64) -> Timestamp {
    /// The start of the year 9999. Later times cannot be written.
    const UNIX_S_MAX: u64 = 253_370_764_800;
    Timestamp::default().plus_millis(unix_s.min(UNIX_S_MAX) * 1000)
}
