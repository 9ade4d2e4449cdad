//! Authenticates requests and issues tokens.
//!
//! A cluster with a secret or key checks a token on every request, except for health checks, the web pages, the API
//! description, login and `OPTIONS`, which browsers send without one. A cluster with neither checks nothing and may
//! listen only on loopback ([`Auth::check_address`]).
//!
//! Each server verifies tokens locally ([`keys`]), so a tile request involves no other server. The fast path accepts
//! only cached tokens and leaves signature checks to the router. Permissions by role are in
//! [`Bearer::may`](microtome_proto::token::Bearer::may).
//!
//! Nodes have no cluster state, and clients drop their `Authorization` header on a redirect. A redirect to a node
//! therefore carries a short-lived token for the material ([`Auth::add_redirect_token`]).

mod carried;
mod keys;
mod middleware;
mod revoked;
#[cfg(test)]
mod tests;

pub use middleware::{Asker, administrators, server, user};
pub use revoked::token_hash;

use axum::{
    http::{HeaderMap, HeaderValue, Method, Uri, header},
    response::Response,
};
use carried::{in_query, stands_for, token};
use keys::{Keys, Pace};
use microtome_proto::{
    Code, MaterialId, Problem, SessionId, Timestamp, UserId,
    token::{
        Allowed, Bearer, Claims, Denied, InvalidKey, LEEWAY_S, Link, MATERIAL_TOKEN_S, MadeToken, Purpose, Role,
        SERVER_LEEWAY_S, Settings, Signer, admits_wrong_clocks, material_read, may_be_for_all, now_s,
    },
};
use std::{
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
};
use tokio_util::sync::CancellationToken;

/// Lifetime of a server's own token, in seconds.
const SERVER_TOKEN_S: u64 = 300;
/// Seconds for which a server reuses its token, so that receivers find it in their cache.
const SERVER_TOKEN_USED_S: u64 = 60;

/// Checks tokens if the cluster has a secret or key. Clones share state.
#[derive(Clone, Default)]
pub struct Auth(Option<Arc<Checked>>, Tokenless);

/// How to treat requests without a token.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Tokenless {
    #[default]
    Refused,
    /// Let the cluster state decide on requests that may be anonymous.
    Asked,
}

struct Checked {
    keys: Arc<Keys>,
    signer: Signer,
    /// Subject, issue time and text of the last server token.
    own: Mutex<Option<(String, u64, String)>>,
}

impl Auth {
    /// Creates the checker from the configuration and reads the key files.
    ///
    /// # Errors
    /// Fails if a key or file is invalid.
    pub fn new(settings: &Settings) -> Result<Self, InvalidKey> {
        Self::paced(settings, Pace::default())
    }

    fn paced(settings: &Settings, pace: Pace) -> Result<Self, InvalidKey> {
        settings.check()?;
        let Some(signer) = settings.signer()? else { return Ok(Self(None, Tokenless::default())) };
        let keys = Arc::new(Keys::open(settings, pace)?);
        let checked = Checked { keys, signer, own: Mutex::default() };
        Ok(Self(Some(Arc::new(checked)), Tokenless::default()))
    }

    /// Lets requests without a token through to the permission check if [`may_be_anonymous`]. Only for servers that
    /// have the cluster state.
    #[must_use]
    pub fn asking_the_books(self) -> Self {
        Self(self.0, Tokenless::Asked)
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
        self.checked().map(|_| ())
    }

    /// Refreshes the keys from providers and files until `stop` is cancelled.
    pub async fn keep_up(self, stop: CancellationToken) {
        if let Some(checked) = &self.0 {
            stop.run_until_cancelled(checked.keys.follow()).await;
        }
    }

    /// Checks the listen address. Without a secret, only loopback is allowed.
    ///
    /// # Errors
    /// Returns the problem and its fix.
    pub fn check_address(&self, address: IpAddr) -> Result<(), String> {
        if self.is_on() {
            return Ok(());
        }
        if address.is_loopback() {
            tracing::warn!("no secret is set: anyone who can reach {address} may read and delete everything");
            return Ok(());
        }
        Err(format!(
            "without a secret, anyone who can reach {address} could read and delete everything: set 'secret' under \
             [auth] in cluster.toml (the same on every server), or listen on 127.0.0.1"
        ))
    }

    /// Authorises a request using only cached tokens, without blocking. `false` means that the router has to decide.
    pub fn at_hand(&self, method: &Method, uri: &Uri, headers: &HeaderMap) -> bool {
        let Some(checked) = &self.0 else {
            return check_origin(Role::Administrator, method, headers).is_ok();
        };
        let Some(token) = token(method, uri, headers) else { return false };
        let whatever = |bearer: Arc<Bearer>| bearer.may(method, uri.path()) == Ok(Allowed::Whatever);
        checked.keys.remembered(token, now_s()).is_some_and(whatever)
    }

    /// Authenticates and authorises a request. `role` is [`Role::Server`] for the internal API. For the public API it
    /// is [`Role::Administrator`], and the bearer's own role decides.
    ///
    /// # Errors
    /// Returns the reason for the rejection.
    pub async fn check(&self, role: Role, method: &Method, uri: &Uri, headers: &HeaderMap) -> Result<Asker, Problem> {
        let Some(checked) = &self.0 else {
            return check_origin(role, method, headers).map(|()| Asker::everybody());
        };
        let Some(token) = token(method, uri, headers) else {
            let is_asked = self.1 == Tokenless::Asked && role == Role::Administrator;
            return match is_asked && may_be_for_all(method, uri.path()) {
                true => Ok(Asker::nobody()),
                false => Err(Problem::new(Code::Unauthorized, "the request carries no token")),
            };
        };
        let leeway_s = if admits_wrong_clocks(method, uri.path()) { SERVER_LEEWAY_S } else { LEEWAY_S };
        let asker = Self::judge(role, checked.keys.prove(token, leeway_s).await?, method, uri, headers)?;
        // Some redirected clients send their own token along with the material token in the query. Prefer the latter.
        if asker.is_by_books()
            && let Some(given) = in_query(uri)
            && let Ok(bearer) = checked.keys.prove(given, LEEWAY_S).await
            && let Ok(by_material) = Self::judge(role, bearer, method, uri, headers)
        {
            return Ok(by_material);
        }
        Ok(asker)
    }

    /// Checks the bearer's role against the request.
    fn judge(
        role: Role,
        bearer: Arc<Bearer>,
        method: &Method,
        uri: &Uri,
        headers: &HeaderMap,
    ) -> Result<Asker, Problem> {
        if role == Role::Server && bearer.role != Role::Server {
            return Err(Denied::ServersOnly.into());
        }
        let mut allowed = bearer.may(method, uri.path())?;
        if let Some(meant) = stands_for(method, headers) {
            // The overriding method is the one that takes effect.
            allowed = bearer.may(&meant, uri.path())?;
        }
        Ok(Asker { bearer: Some(bearer), by_books: allowed == Allowed::ByBooks })
    }

    /// Returns a token for requests to other servers, if tokens are checked.
    pub fn server_token(&self, subject: &str) -> Option<String> {
        let checked = self.0.as_ref()?;
        let now = now_s();
        let mut own = checked.own.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((known, made, token)) = &*own
            && known == subject
            && (*made..made.saturating_add(SERVER_TOKEN_USED_S)).contains(&now)
        {
            return Some(token.clone());
        }
        let token = checked.signer.sign(&Claims::new(subject, Role::Server, now, SERVER_TOKEN_S)).ok()?;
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
        self.checked()?.signer.sign(&claims).map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }

    /// Issues the token for an e-mail link.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn link_token(&self, link: &Link) -> Result<String, Problem> {
        self.checked()?.signer.sign_link(link).map_err(|error| Problem::new(Code::Internal, error.to_string()))
    }

    /// Verifies a link token for `purpose`.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked, or the reason for rejecting the token.
    pub fn check_link(&self, token: &str, purpose: Purpose) -> Result<Link, Problem> {
        Ok(self.checked()?.keys.check_link(token, purpose)?)
    }

    /// Verifies a token and returns its bearer.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked, or the reason for rejecting the token.
    pub async fn bearer(&self, token: &str) -> Result<Arc<Bearer>, Problem> {
        Ok(self.checked()?.keys.prove(token, LEEWAY_S).await?)
    }

    /// Replaces the set of revoked [`token_hash`]es and session ids, if `version` is newer.
    pub fn revoke(&self, version: u64, tokens: Vec<String>) {
        if let Some(checked) = &self.0 {
            checked.keys.revoke(version, tokens);
        }
    }

    /// Returns the version of the revoked set, or 0 if there is none.
    pub fn revoked_version(&self) -> u64 {
        self.0.as_ref().map_or(0, |checked| checked.keys.revoked_version())
    }

    fn checked(&self) -> Result<&Checked, Problem> {
        self.0.as_deref().ok_or_else(|| {
            let detail = "this cluster has neither a secret nor a key, so it does not check or issue tokens and every user of \
                 this machine has full access: set 'secret' under [auth] in cluster.toml to enable logins";
            Problem::new(Code::Conflict, detail)
        })
    }

    /// Issues a token in the caller's name that can read one material for `seconds`.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn material_token(&self, asker: &Asker, material: &MaterialId, seconds: u64) -> Result<MadeToken, Problem> {
        self.checked()?.viewer(asker.name(), material, now_s().saturating_add(seconds))
    }

    /// Returns the material for which a redirect needs a token, if any. HTTP clients drop `Authorization` when the host
    /// or port changes. A sufficient token in the query is kept, so that the URL stays stable.
    pub fn material_needing_token(
        &self,
        asker: &Asker,
        (method, uri, headers): (&Method, &Uri, &HeaderMap),
    ) -> Option<MaterialId> {
        let goes_along =
            !asker.is_by_books() && !headers.contains_key(header::AUTHORIZATION) && in_query(uri).is_some();
        if !self.is_on() || goes_along {
            return None;
        }
        material_read(method, uri.path())?.parse().ok()
    }

    /// Adds a material token to the `Location` of a redirect. It replaces any token in the query, which would otherwise
    /// take precedence.
    ///
    /// # Errors
    /// `conflict` if tokens are not checked.
    pub fn hand_on(&self, asker: &Asker, material: &MaterialId, response: &mut Response) -> Result<(), Problem> {
        let Some(location) = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok()) else {
            return Ok(());
        };
        // Never outlive the caller's token, even one that is valid only through the leeway. Otherwise a material token
        // could be renewed for ever.
        let until_s = asker.bearer().map_or(u64::MAX, |bearer| bearer.validity.until_s);
        let until_s = until_s.min(now_s().saturating_add(MATERIAL_TOKEN_S));
        let made = self.checked()?.viewer(asker.name(), material, until_s)?;
        let (path, query) = location.split_once('?').unwrap_or((location, ""));
        let others = query.split('&').filter(|pair| !pair.is_empty() && !pair.starts_with("token="));
        let own = format!("token={}", made.token);
        let query = others.chain([own.as_str()]).collect::<Vec<_>>().join("&");
        let location = HeaderValue::try_from(format!("{path}?{query}"));
        let location = location.map_err(|_| Problem::new(Code::BadRequest, "the path cannot be used in a redirect"))?;
        response.headers_mut().insert(header::LOCATION, location);
        Ok(())
    }

    /// Issues a material token for an external upload check, if tokens are checked.
    pub fn token_for_check(&self, material: &MaterialId, seconds: u64) -> Option<String> {
        let checked = self.0.as_ref()?;
        checked.viewer("check", material, now_s().saturating_add(seconds)).ok().map(|made| made.token)
    }
}

impl Checked {
    fn viewer(&self, subject: &str, material: &MaterialId, until_s: u64) -> Result<MadeToken, Problem> {
        let material = Some(material.clone());
        let claims = Claims { exp: until_s, material, ..Claims::new(subject, Role::Viewer, now_s(), 0) };
        let token = self.signer.sign(&claims).map_err(|error| Problem::new(Code::Internal, error.to_string()))?;
        let ends = i64::try_from(claims.exp.saturating_mul(1000)).unwrap_or(i64::MAX);
        Ok(MadeToken { token, expires_at: Timestamp::from_millis(ends) })
    }
}

/// Protects a cluster without a secret from cross-site requests. A local browser runs arbitrary pages, so other origins
/// may read, as with any image server, but not write.
fn check_origin(role: Role, method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    let looks = matches!(*method, Method::GET | Method::HEAD) && role == Role::Administrator;
    match headers.get(header::ORIGIN) {
        Some(origin) if !looks && !is_loopback(origin) => Err(Problem::new(
            Code::Forbidden,
            "a page from another origin cannot modify a cluster that has no secret",
        )),
        _ => Ok(()),
    }
}

/// Whether an origin is on this machine.
fn is_loopback(origin: &HeaderValue) -> bool {
    let host = origin.to_str().ok().and_then(|origin| origin.parse::<Uri>().ok());
    let host = host.as_ref().and_then(Uri::host).unwrap_or_default();
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}
